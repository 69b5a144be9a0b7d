"""A lease in Redis, which spares the stores the same repair by many shippers. No repair needs it to be right."""

from __future__ import annotations

import secrets
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import redis

from primetime.core.waiting import stretch

LEASE_S = 10


class Lease:
    def __init__(self, client: redis.Redis, key: str) -> None:
        self.owner = secrets.token_hex(8)
        self._client = client
        self._key = key
        self._renewed_s = time.monotonic()

    @contextmanager
    def held(self) -> Iterator[bool]:
        """Yield whether this process has got the lease."""
        try:
            yield bool(self._client.set(self._key, self.owner, nx=True, ex=round(stretch(LEASE_S))))
        finally:
            with suppress(redis.RedisError):
                if self._client.get(self._key) == self.owner:
                    self._client.expire(self._key, 0)

    def renew(self) -> None:
        """Call it often. It seldom asks Redis."""
        if time.monotonic() >= self._renewed_s + LEASE_S / 5:
            self._client.expire(self._key, round(stretch(LEASE_S)))
            self._renewed_s = time.monotonic()
