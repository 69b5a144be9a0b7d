"""The hash `polls` in Redis: a copy of the records, by which votes are counted live."""

from __future__ import annotations

import re
import secrets
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from primetime.data.storage.counts import basis
from primetime.data.storage.polls.records import Mark, Poll, Records

if TYPE_CHECKING:
    import redis

# apply.lua has these names too.
KEY = "polls"
VERSION = "version"

_ALL_AT_ONCE = 10**8  # fields of one HSCAN, which is then atomic


def read(client: redis.Redis, show: str = "") -> Records:
    """Return the records of one show, or of all."""
    if show:  # a season's records have megabytes
        pattern = re.sub(r"[][*?\\]", r"\\\g<0>", show)
        return dict(client.hscan_iter(KEY, f"{pattern}:*", _ALL_AT_ONCE))
    fields: Any = client.hgetall(KEY)
    return {key: text for key, text in fields.items() if key != VERSION}


def version(client: redis.Redis) -> str:
    """Return a value that changes together with the records."""
    return str(client.hmget(KEY, [VERSION])[0] or "")


def add(client: redis.Redis, records: Records, orders: Sequence[tuple[Poll, str, Mark]] = ()) -> None:
    """Store records. In the same transaction, the live counts follow `orders`: (poll, kind, its new mark)."""
    with client.pipeline() as transaction:
        for key, text in {**records, VERSION: secrets.token_hex(8)}.items():
            transaction.hset(KEY, key, text)
        for order in orders:
            basis.queue_order(transaction, *order)
        transaction.execute()


def remove_show(client: redis.Redis, show: str) -> None:
    keys = read(client, show)
    if keys:
        client.hdel(KEY, VERSION, *keys)  # a full Redis still deletes
