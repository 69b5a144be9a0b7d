"""The hash `polls` in Redis: a copy of the records, by which votes are counted live."""

from __future__ import annotations

import secrets
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from primetime.storage.polls.records import Records

if TYPE_CHECKING:
    import redis

KEY, VERSION = "polls", "version"  # also in apply.lua


def read(client: redis.Redis, show: str = "") -> Records:
    """The records of one show, or of all."""
    fields: Any = client.hgetall(KEY)
    return {key: text for key, text in fields.items() if key != VERSION and key.startswith(show and f"{show}:")}


def version(client: redis.Redis) -> str:
    """A value that changes together with the records."""
    return str(client.hmget(KEY, [VERSION])[0] or "")


def add(client: redis.Redis, records: Records, obsolete_keys: Sequence[str] = ()) -> bool:
    """Store records and delete other keys, in one transaction. Returns whether any of these keys existed."""
    with client.pipeline() as transaction:
        for key, text in {**records, VERSION: secrets.token_hex(8)}.items():
            transaction.hset(KEY, key, text)
        if obsolete_keys:
            transaction.unlink(*obsolete_keys)
        return bool(transaction.execute()[-1] and obsolete_keys)


def remove_show(client: redis.Redis, show: str) -> None:
    if keys := read(client, show):
        client.hdel(KEY, VERSION, *keys)  # a full Redis still deletes
