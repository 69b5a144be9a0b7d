"""Tokens with which graphics read secret counts. The stores have only their digests."""

from __future__ import annotations

import secrets
from hashlib import sha256

from primetime.core import notices
from primetime.core.errors import NotAsDeclared
from primetime.core.records import identity
from primetime.data.storage.polls.records import REVOKED, TOKEN, parse_tokens, record
from primetime.shows.polls.stores import HBASE, Stores
from primetime.topology import Topology


def create(stores: Stores) -> str:
    token = f"r1.{secrets.token_urlsafe(24)}"
    stores.save(record(stores.show, "", f"{TOKEN}-{sha256(token.encode()).hexdigest()}", {"by": identity.operator()}))
    return token


def revoke_all(stores: Stores) -> int:
    """Revoke the show's tokens, and return their number."""
    stores.sync()  # copies an earlier revocation that one store has missed
    digests = parse_tokens(stores.records)
    for digest in digests:
        stores.save(record(stores.show, "", f"{REVOKED}-{digest}", {"by": identity.operator()}))
    for store, cause in stores.failures.items():
        raise NotAsDeclared(f"{store} may still have a valid token: {cause}", hint="run this again when it is back")
    return len(digests)


def keep_out_of_restores(topology: Topology, stores: Stores) -> None:
    """Record the revocations like erasures, on this machine and with the backups. Warns of a place that lacks them."""
    from primetime.data.backup.polls import revocations  # imported late: other actions on polls must start quickly
    from primetime.shows.erasure import erasure_records

    if (revoked := revocations(stores.records)).tokens:
        hbase = None if HBASE in stores.failures else stores.hbase
        for failure in erasure_records.publish(topology, erasure_records.known_places(topology, hbase), revoked)[1]:
            notices.send(f"warning: the revocation is {failure}")
