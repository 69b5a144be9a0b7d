"""The fence in Redis. While it exists, apply.lua changes no counts and no positions."""

from __future__ import annotations

import secrets
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import redis

from primetime.core.errors import PrimetimeError

FENCE_KEY = "fence"
FENCE_TTL_S = 30  # it expires after this time if its holder has died


@contextmanager
def hold_fence(client: redis.Redis) -> Iterator[str]:
    """Stop changes to the counts, and yield the token. A thread renews the fence for as long as HBase takes."""
    token = secrets.token_hex(8)
    if not client.set(FENCE_KEY, token, nx=True, ex=FENCE_TTL_S):
        raise PrimetimeError(
            "another command is reconciling", hint=f"wait until it has finished, or {FENCE_TTL_S} s if it was killed"
        )
    ended = threading.Event()

    def renew() -> None:
        while not ended.wait(FENCE_TTL_S / 6):
            try:
                client.expire(FENCE_KEY, FENCE_TTL_S)
            except redis.RedisError:
                continue  # try again; if the fence expires meanwhile, nothing is applied

    renewer = threading.Thread(target=renew, daemon=True)
    renewer.start()
    try:
        yield token
    finally:
        ended.set()
        renewer.join()
        if client.get(FENCE_KEY) == token:
            client.delete(FENCE_KEY)


def transact(client: redis.Redis, token: str, queue_commands: Callable[[Any], None]) -> None:
    """Run the queued commands as one transaction. Raises PrimetimeError if the fence has expired."""
    with client.pipeline() as pipe:
        while True:
            pipe.watch(FENCE_KEY)  # type: ignore[no-untyped-call]  # the transaction also fails if it expires
            if pipe.get(FENCE_KEY) != token:
                raise PrimetimeError("the fence expired before all corrections were made", hint="run the command again")
            pipe.multi()
            queue_commands(pipe)
            try:
                pipe.execute()
            except redis.WatchError:
                continue  # usually the fence was only renewed
            return
