"""Removes segments from the spool: what HBase has whole, as soon as the other sinks are through with it too.

They are waited for, and not for ever: what they have can be made again from HBase, and a full spool would turn the
audience away.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from primetime.storage.spool.directory import SegmentId, Spool
from primetime.storage.tables.ledger import Ledger, Row

log = logging.getLogger("shipper")


@dataclass(frozen=True)
class Awaited:
    """Another sink: which segments it has passed, how long one waits for it, and how long one stays after it."""

    passed: Callable[[SegmentId], bool]
    grace_s: float
    keep_s: float = 0.0


@dataclass
class _Waiting:
    row: Row
    since_s: float
    passed_s: dict[str, float]  # sink → since when it has passed the segment


class Retirement:
    """Segments whose ledger row says `done`. `others`: sink → what is known of it."""

    def __init__(self, spool: Spool, ledger: Ledger, others: Mapping[str, Awaited]) -> None:
        self._spool, self._ledger, self._others = spool, ledger, others
        self._waiting: dict[SegmentId, _Waiting] = {}
        self._stuck: set[SegmentId] = set()  # the disk does not let them go

    def add(self, segment: SegmentId, row: Row) -> None:
        """`row` is stored, and says done."""
        self._waiting[segment] = _Waiting(row, time.monotonic(), {})

    def waiting(self) -> list[SegmentId]:
        return list(self._waiting)

    def run(self) -> None:
        """Remove what may go. Raises HbaseUnavailable when the ledger could not be told that a sink was left behind."""
        now = time.monotonic()
        for segment, waiting in list(self._waiting.items()):
            if segment not in self._stuck:
                wanted = {
                    name for name, other in self._others.items() if not self._is_through(segment, name, waiting, now)
                }
                if any(now < waiting.since_s + self._others[name].grace_s for name in wanted):
                    continue
                if late := {name for name in wanted if name not in waiting.passed_s}:
                    self._ledger.write({segment: waiting.row.noted(**dict.fromkeys(late, "not waited for"))})
                    log.warning(
                        "%s: removed before %s had it: that says what to do once it is back",
                        segment,
                        " and ".join(sorted(late)),
                    )
            if self._remove(segment):
                self._ledger.forget(segment)
                del self._waiting[segment]

    def _is_through(self, segment: SegmentId, name: str, waiting: _Waiting, now: float) -> bool:
        """Whether a sink has passed the segment, and for long enough. After a failover it may be before it again."""
        if not self._others[name].passed(segment):
            waiting.passed_s.pop(name, None)
            return False
        return now >= waiting.passed_s.setdefault(name, now) + self._others[name].keep_s

    def _remove(self, segment: SegmentId) -> bool:
        """Whether it is gone. A file system that has gone read-only keeps everything, and what it holds is shipped."""
        try:
            self._spool.remove(segment)
        except OSError as error:
            if segment not in self._stuck:
                log.error("%s: is stored, and cannot be removed: %s", segment, error)
            self._stuck.add(segment)
            return False
        self._stuck.discard(segment)
        return True
