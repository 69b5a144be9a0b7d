"""Viewers who were forgotten: HBase has the list, and no sink stores an event of theirs that comes again.

The list has hashes, so it names nobody. Lanes of HBase read it and write it to a file for the other lanes of their
shipper, which may have no way to HBase. While nobody was forgotten, an event costs nothing more.
"""

from __future__ import annotations

import json
import time
from collections.abc import Sequence
from dataclasses import dataclass
from hashlib import sha256
from typing import Any

import msgspec

from primetime.storage.classify import Unfit, select
from primetime.storage.hbase import Hbase, HbaseUnavailable

TABLE = "forgotten"
SALT = b"salt"  # a row of its own: the name of the topology, so that a store that is made anew has the same hashes
VIEWER = b"viewer:"  # what other rows begin with, before the hash
READ_S, LOOK_S = 20.0, 1.0  # how often lanes of HBase read the table, and others look at the file
KNOWN_S = READ_S + LOOK_S + 10  # after which every lane that works knows a new entry


class _Sent(msgspec.Struct, gc=False):
    user: Any = None


_sent = msgspec.json.Decoder(_Sent).decode


def viewer_of(event: bytes) -> str | None:
    """Whose event it is, as PostgreSQL reads it: a number as its digits."""
    try:
        user = _sent(event).user
    except (msgspec.MsgspecError, RecursionError):
        selected = select(event)
        user = None if isinstance(selected, Unfit) else selected.get("user")
    return user if isinstance(user, str) else None if user is None else json.dumps(user)


@dataclass(frozen=True)
class Forgotten:
    """The list as it was read."""

    salt: bytes = b""
    hashes: frozenset[bytes] = frozenset()

    def hash(self, viewer: str) -> bytes:
        """As lane.viewer_hash of PostgreSQL."""
        return sha256(self.salt + viewer.encode(errors="replace")).digest()

    def places(self, events: Sequence[bytes]) -> set[int]:
        """Which events, counted from 0, are of forgotten viewers."""
        if not self.hashes:
            return set()
        viewers = map(viewer_of, events)
        return {
            place for place, viewer in enumerate(viewers) if viewer is not None and self.hash(viewer) in self.hashes
        }

    def without(self, events: list[bytes]) -> list[bytes]:
        """The events of others."""
        gone = self.places(events)
        return [event for place, event in enumerate(events) if place not in gone] if gone else events


def read(hbase: Hbase) -> Forgotten:
    """The list of a store; HbaseUnavailable also when there is no such table yet."""
    salt, hashes = b"", set[bytes]()
    for row, _, value, _ in hbase.scan(TABLE, b"", b""):
        if row == SALT:
            salt = value
        else:
            hashes.add(row.removeprefix(VIEWER))
    return Forgotten(salt, frozenset(hashes))


def add(hbase: Hbase, topology: str, viewer: str) -> Forgotten:
    """Put a viewer on the list; the list. Lanes know it KNOWN_S later."""
    before = read(hbase)
    now_ms = time.time_ns() // 1_000_000
    salted = before if before.salt else Forgotten(topology.encode())
    rows = {VIEWER + salted.hash(viewer): [(b"since", str(now_ms).encode(), now_ms)]}
    hbase.put(TABLE, rows if before.salt else {SALT: [(SALT, salted.salt, now_ms)], **rows})
    return read(hbase)


def read_if_any(hbase: Hbase) -> Forgotten:
    """The same; nobody when the store was made before there was such a list."""
    try:
        return read(hbase)
    except HbaseUnavailable:
        return Forgotten()
