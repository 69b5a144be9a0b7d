"""Knows whether events were accepted that no comparison has covered. The page then cannot say that none is missing."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager

from primetime.shows.stage.cue_script import now_ms


class Coverage:
    """Times are epoch milliseconds. The page's own rehearsals compare their events themselves."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._uncompared: tuple[int, int] | None = None  # the times of the first and the last such event
        self._is_rehearsing = False
        self._was_rehearsing = False  # at the last reading
        self._total: int | None = None
        self.compared_ms = 0  # the time of the last proof

    @property
    def is_whole(self) -> bool:
        return self._uncompared is None

    @contextmanager
    def rehearsing(self) -> Iterator[None]:
        """Take the events that collectors accept during the block for those of a rehearsal."""
        self._is_rehearsing = self._was_rehearsing = True
        try:
            yield
        except BaseException:  # it has not compared what it has sent
            self.note_event()
            raise
        finally:
            self._is_rehearsing = False

    def note_reading(self, total: int) -> None:
        """Note the number of events that the collectors have accepted."""
        with self._lock:
            has_grown = self._total is not None and total > self._total
            self._total = total
        if has_grown and not self._was_rehearsing:
            self.note_event()
        self._was_rehearsing = self._is_rehearsing

    def note_event(self) -> None:
        """Note that an event of no rehearsal was accepted just now."""
        with self._lock:
            at_ms = now_ms()
            first_ms = self._uncompared[0] if self._uncompared else at_ms
            self._uncompared = first_ms, at_ms

    def note_comparison(self, from_ms: int, to_ms: int) -> None:
        """Note the proof that all events of this period are stored."""
        with self._lock:
            self.compared_ms = max(self.compared_ms, to_ms)
            if not self._uncompared:
                return
            first_ms, last_ms = self._uncompared
            if from_ms <= first_ms <= to_ms:
                self._uncompared = None if last_ms <= to_ms else (to_ms, last_ms)

    def start_over(self, compared_ms: int) -> None:
        """Forget all events after a reset, which has compared its own at this time, or never for 0."""
        with self._lock:
            self._uncompared = None
            self._total = None
            self.compared_ms = compared_ms
