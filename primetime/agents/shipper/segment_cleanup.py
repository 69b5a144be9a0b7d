"""Removes segments from the spool once HBase has stored them and the other sinks have consumed them.

The wait for other sinks is limited. Their data can be rebuilt from HBase, whereas a full spool would make the collector
reject events. A segment's ledger row is read again before its removal, because the store may have been created again.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from primetime.data.storage.spool.directory import SegmentId, Spool
from primetime.data.storage.tables.ledger import Ledger, Row

log = logging.getLogger("shipper")


@dataclass(frozen=True)
class OtherSink:
    """Another sink: which segments it has consumed, how long to wait for it, and how long to retain them afterwards."""

    passed: Callable[[SegmentId], bool]
    grace_s: float
    keep_s: float = 0.0


@dataclass
class _Waiting:
    row: Row
    since_s: float
    passed_s: dict[str, float]  # sink → time at which it was first seen past the segment


class SegmentCleanup:
    """Removes segments whose ledger row is `done`. `others` holds the other sinks by name."""

    def __init__(self, spool: Spool, ledger: Ledger, others: Mapping[str, OtherSink]) -> None:
        self._spool = spool
        self._ledger = ledger
        self._others = others
        self._waiting: dict[SegmentId, _Waiting] = {}
        self._stuck: set[SegmentId] = set()  # segments whose deletion failed

    def add(self, segment: SegmentId, row: Row) -> None:
        """Queue a segment for removal. `row` must be stored and `done`."""
        self._waiting[segment] = _Waiting(row, time.monotonic(), {})

    def waiting(self) -> list[SegmentId]:
        return list(self._waiting)

    def rows(self) -> dict[SegmentId, Row]:
        """Return the ledger rows of the queued segments."""
        return {segment: waiting.row for segment, waiting in self._waiting.items()}

    def discard(self, segment: SegmentId) -> None:
        """Take a segment out of the queue without removing it."""
        self._waiting.pop(segment, None)
        self._stuck.discard(segment)

    def run(self) -> list[SegmentId]:
        """Remove the segments that are due, except those that the store no longer has. Return the latter.

        Raises HbaseUnavailable if the ledger cannot be read, or cannot record a skipped sink.
        """
        now = time.monotonic()
        due = [segment for segment in self._waiting if segment not in self._stuck and self._is_due(segment, now)]
        missing = self._ledger.differing({segment: self._waiting[segment].row for segment in due})
        for segment in [*self._stuck, *due]:
            if segment in missing:
                continue
            if segment not in self._stuck and not self._record_skipped_sinks(segment):
                missing.append(segment)
            elif self._remove(segment):
                self._ledger.forget(segment)
                del self._waiting[segment]
        return missing

    def _is_due(self, segment: SegmentId, now: float) -> bool:
        waiting = self._waiting[segment]
        blocking = [name for name in self._others if not self._is_released_by(segment, name, waiting, now)]
        return all(now >= waiting.since_s + self._others[name].grace_s for name in blocking)

    def _record_skipped_sinks(self, segment: SegmentId) -> bool:
        """Note in the ledger which sinks have not consumed the segment. Return False if its row is gone."""
        waiting = self._waiting[segment]
        skipped = sorted(self._others.keys() - waiting.passed_s.keys())
        if skipped:
            row = waiting.row.with_notes(**dict.fromkeys(skipped, "not waited for"))
            differing = self._ledger.advance({segment: row}, {segment: row.bytes})
            if differing:
                return False
            log.warning(
                "%s: removed before %s consumed it: that sink will log the repair command when it recovers",
                segment,
                " and ".join(skipped),
            )
        return True

    def _is_released_by(self, segment: SegmentId, name: str, waiting: _Waiting, now: float) -> bool:
        """Return whether a sink passed the segment at least `keep_s` ago. A failover can move its position back."""
        if not self._others[name].passed(segment):
            waiting.passed_s.pop(name, None)
            return False
        passed_s = waiting.passed_s.setdefault(name, now)
        return now >= passed_s + self._others[name].keep_s

    def _remove(self, segment: SegmentId) -> bool:
        """Return whether the segment was deleted. On a read-only file system segments stay, and shipping continues."""
        try:
            self._spool.remove(segment)
        except OSError as error:
            if segment not in self._stuck:
                log.error("%s: is stored, but cannot be removed: %s", segment, error)
            self._stuck.add(segment)
            return False
        self._stuck.discard(segment)
        return True
