"""Watches when Redis counts the events of the steady phones."""

import threading
import time
from contextlib import suppress
from typing import Self

import redis

from primetime.core import waiting
from primetime.inventory.clients.redis import translate_redis_errors
from primetime.shows.rehearsal.steady_phones import POS_MS, SteadyPhones

EVERY_S = 0.1


class LiveCounts:
    """During a `with` block, `counted_at[n]` becomes the monotonic time at which n + 1 events were counted."""

    def __init__(self, client: redis.Redis, phones: SteadyPhones, ready_s: float = 0) -> None:
        self.counted_at: list[float] = []
        self._ready_s = ready_s  # for a Redis whose host has just been repaired
        self._client = client
        self._phones = phones
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._watch, daemon=True)

    def __enter__(self) -> Self:
        waiting.wait_for(self._answers, self._ready_s)
        with translate_redis_errors():
            self._others = self._read()
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        self._thread.join()

    def _answers(self) -> bool:
        with suppress(redis.ConnectionError, redis.TimeoutError):  # also while it loads its file
            self._read()
            return True
        return False

    def _read(self) -> int:
        return int(self._client.hget(f"count:{self._phones.show}", f"{POS_MS // 1000}:join") or 0)

    def _watch(self) -> None:
        while not self._ended.wait(EVERY_S):
            with suppress(redis.RedisError):
                total = self._read()
                self._others = max(self._others, total - len(self._phones.sent))  # late ones of an earlier drill
                self.counted_at += [time.monotonic()] * (total - self._others - len(self.counted_at))
