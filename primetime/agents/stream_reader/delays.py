"""How far a stream has been read, and when its events were late. A poll's result depends on both: FORMAT.md."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

USUAL_MS = 3000  # an idle shard is read once a second, so a shorter delay is a part of every event's way
MAX_DELAYS = 1000


class Delay(NamedTuple):
    """Events from `since_ms` on have reached the collector by `until_ms`, each within `longest_ms`."""

    since_ms: int
    until_ms: int
    longest_ms: int

    def join(self, other: Delay) -> Delay:
        since_ms = min(self.since_ms, other.since_ms)
        return Delay(since_ms, max(self.until_ms, other.until_ms), max(self.longest_ms, other.longest_ms))


class Delays:
    """The record of one flow. Without its file, all earlier time counts as a delay, so the file needs no sync."""

    def __init__(self, file: Path, clock: Callable[[], float] = time.time) -> None:
        self._file = file
        self._clock = clock
        self._read_until_ms = 0
        self._delays: list[Delay] = []
        with suppress(OSError, ValueError, KeyError, TypeError):
            saved = json.loads(file.read_text())
            self._delays = [Delay(*delay) for delay in saved["delays"]]
            self._read_until_ms = int(saved["read_until_ms"])

    def now_ms(self) -> int:
        return round(self._clock() * 1000)

    def advance(self, read_until_ms: int) -> None:
        """Note that a collector has all events that were in the stream at this time."""
        if read_until_ms > self._read_until_ms:
            self._add(self._read_until_ms)
            self._read_until_ms = read_until_ms
            self._write()

    def note_receipt(self, received_ms: int) -> None:
        """Note that a collector has just got an event which another cluster had received at this time."""
        self._add(received_ms)
        self._write()

    def to_json(self) -> dict[str, Any]:
        """Another thread may call this. It never gets a time without the delays up to it."""
        return {"read_until_ms": self._read_until_ms, "delays": self._delays}

    def _add(self, since_ms: int) -> None:
        now_ms = self.now_ms()
        if now_ms - since_ms <= USUAL_MS:
            return
        delay = Delay(since_ms, now_ms, now_ms - since_ms)
        delays = list(self._delays)
        if delays and delays[-1].until_ms >= since_ms and _are_alike(delays[-1], delay):
            delay = delays.pop().join(delay)
        delays.append(delay)
        if len(delays) > MAX_DELAYS:
            delays[:2] = [delays[0].join(delays[1])]
        self._delays = delays

    def _write(self) -> None:
        temporary = self._file.with_name(f"{self._file.name}.new")
        temporary.write_text(json.dumps(self.to_json()))
        temporary.rename(self._file)


def _are_alike(one: Delay, other: Delay) -> bool:
    """Whether joining them loses little. A long outage must not lengthen the short delays after it."""
    shorter_ms, longer_ms = sorted((one.longest_ms, other.longest_ms))
    return longer_ms <= 2 * shorter_ms
