"""Reads a store in the background, so that the live page never waits for one that is down."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import redis

from primetime.core.errors import PrimetimeError


class StoreReader:
    """Reads one store, with one request at a time."""

    def __init__(self, read: Callable[[], None], every_s: float) -> None:
        self._read = read
        self._every_s = every_s
        self._due = threading.Lock()
        self._reading = threading.Lock()
        self.has_read = False
        self.has_failed = False  # at the last attempt

    @property
    def answers(self) -> bool:
        return self.has_read and not self.has_failed

    def start_if_due(self) -> None:
        if self._due.acquire(blocking=False):
            threading.Thread(target=self._run, daemon=True).start()

    def read(self) -> None:
        with self._reading:
            try:
                self._read()
            except (PrimetimeError, redis.RedisError):  # the map shows a store that is down
                self.has_failed = True
            else:
                self.has_read = True
                self.has_failed = False

    @contextmanager
    def restarting(self) -> Iterator[None]:
        """Forget earlier attempts. None is under way during the block."""
        with self._reading:
            self.has_read = False
            self.has_failed = False
            yield

    def _run(self) -> None:
        try:
            self.read()
            time.sleep(self._every_s)
        finally:
            self._due.release()
