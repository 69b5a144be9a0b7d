"""The shipper's status: each sink's lag and errors, for `verify`, the metrics and operators.

The supervisor writes it every second, independently of the sinks.
"""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Mapping
from typing import Any, NotRequired, TypedDict, cast

from primetime.agents.shipper import ALONE
from primetime.agents.shipper.sink_kinds import sink_of
from primetime.data.storage.spool.directory import Kind, SegmentId, Spool
from primetime.data.storage.spool.record import LINE_MAX, Header, ends, head

_SUMS = ("batches", "events", "dead_letters", "resent", "retries")
_LANE_KEYS = (*_SUMS, "clients", "skipped_reports", "polls")
_SEARCH_BYTES = 1024 * 1024  # how far to search for a record header
_HEADER_MARKERS = (b"\nP1 ", b"\nP2 ")


class Lag(TypedDict):
    lag_bytes: int
    lag_events: int
    lag_seconds: float


class Totals(TypedDict):
    """The reports of a sink's lanes, merged."""

    batches: int
    events: int
    dead_letters: int
    resent: int
    retries: int
    failing_s: float
    last_batch_ms: int | None
    last_error: str | None
    kept: dict[str, str]  # segment → why it cannot be shipped; a guard does not wait for these
    lost: NotRequired[dict[str, Any]]


class SinkStatus(Lag, Totals):
    pass


class Disabled(TypedDict):
    disabled: bool


def compose(spool: Spool, lanes: Mapping[str, dict[str, Any]], **supervisor: Any) -> dict[str, Any]:
    """Build the status from each lane's latest report (empty if it has none yet) and the supervisor's fields."""
    segments = spool.scan()
    sinks: dict[str, SinkStatus | Disabled] = {}
    for name in dict.fromkeys((*ALONE, *map(sink_of, lanes))):
        reports = [report for lane, report in lanes.items() if sink_of(lane) == name]
        if reports or name == "hbase":
            lag = _lag(spool, segments, _offsets(segments, reports))
            sinks[name] = {**lag, **_merged(reports)}
        else:
            sinks[name] = {"disabled": True}
    counters = {lane: _lane_counters(report) for lane, report in lanes.items()}
    spool_bytes = sum(_on_disk(spool, segment) for segment in segments)
    summary = {"at_ms": time.time_ns() // 1_000_000, "segments": len(segments), "spool_bytes": spool_bytes}
    return {**summary, **supervisor, "covered": spool.covered(), "sinks": sinks, "lanes": counters}


def _lane_counters(report: Mapping[str, Any]) -> dict[str, Any]:
    return {key: report[key] for key in _LANE_KEYS if key in report}


def _merged(reports: list[dict[str, Any]]) -> Totals:
    merged = cast("Totals", {key: sum(report.get(key, 0) for report in reports) for key in _SUMS})
    merged["failing_s"] = max((report.get("failing_s", 0) for report in reports), default=0)
    merged["last_batch_ms"] = max((report.get("last_batch_ms") or 0 for report in reports), default=0) or None
    failing_first = sorted(reports, key=lambda report: -report.get("failing_s", 0))  # a lane keeps an old error
    merged["last_error"] = next((report["last_error"] for report in failing_first if report.get("last_error")), None)
    merged["kept"] = {segment: reason for report in reports for segment, reason in report.get("kept", {}).items()}
    if reports and all("lost" in report for report in reports):  # otherwise the losses are not known yet
        merged["lost"] = {segment: numbers for report in reports for segment, numbers in report["lost"].items()}
    return merged


def _offsets(segments: Mapping[SegmentId, Kind], reports: list[dict[str, Any]]) -> dict[SegmentId, int]:
    """Return the segments that a sink has not finished, with its offset in each.

    A sink reports its progress by segment (`offsets`, `done`, `kept`) or by source (`positions`).
    """
    offsets: dict[str, int] = {}  # by segment
    positions: dict[str, str] = {}  # by source
    ended: set[str] = set()
    for report in reports:
        offsets.update(report.get("offsets", {}))
        positions.update(report.get("positions", {}))
        ended.update(report.get("done", ()), report.get("kept", ()))
    behind = {}
    for segment in segments:
        number, _, offset = positions.get(segment.source, "0:0").partition(":")
        if str(segment) not in ended and segment.number >= int(number):
            behind[segment] = int(offset) if segment.number == int(number) else offsets.get(str(segment), 0)
    return behind


def _lag(spool: Spool, segments: Mapping[SegmentId, Kind], offsets: Mapping[SegmentId, int]) -> Lag:
    """Return the lag in bytes, in events (estimated from the first record's mean size) and in seconds."""
    lag_bytes = lag_events = 0
    oldest_ms = now_ms = time.time_ns() // 1_000_000
    for segment, offset in offsets.items():
        with contextlib.suppress(OSError), spool.opened(segment) as fd:  # gone, or its lane reports the error
            unshipped_bytes = max(0, _written_end(fd, offset, segments[segment]) - offset)
            first = _first_unshipped(fd, offset) if unshipped_bytes else None
            lag_bytes += unshipped_bytes
            if first:
                lag_events += max(1, unshipped_bytes * first.events // first.payload_bytes)
                oldest_ms = min(oldest_ms, first.received_ms)
    return {"lag_bytes": lag_bytes, "lag_events": lag_events, "lag_seconds": round((now_ms - oldest_ms) / 1000, 1)}


def _first_unshipped(fd: int, offset: int) -> Header | None:
    """Return the header of the first unshipped record, or None if only the trailer remains.

    Redis' position may be inside a record. Then use the next record, which was received a moment later. If none is
    near, use the enclosing record, or else the segment's first.
    """
    line = os.pread(fd, LINE_MAX, offset)
    if ends(line):
        return None
    header = head(line)
    if header:
        return header
    after = os.pread(fd, _SEARCH_BYTES, offset)
    before = os.pread(fd, min(offset, _SEARCH_BYTES), max(0, offset - _SEARCH_BYTES))
    # A marker begins with the newline before its header. Without a marker, these offsets are 0.
    next_markers = [at for at in map(after.find, _HEADER_MARKERS) if at >= 0]
    next_at = min(next_markers, default=-1) + 1
    enclosing_at = max(map(before.rfind, _HEADER_MARKERS)) + 1
    return (
        head(after[next_at : next_at + LINE_MAX])
        or head(before[enclosing_at : enclosing_at + LINE_MAX])
        or head(os.pread(fd, LINE_MAX, 0))
    )


def _on_disk(spool: Spool, segment: SegmentId) -> int:
    """Return a segment's disk usage, including preallocated space."""
    with contextlib.suppress(OSError), spool.opened(segment) as fd:
        return os.fstat(fd).st_blocks * 512
    return 0


def _written_end(fd: int, offset: int, kind: Kind) -> int:
    """Return the end of the written bytes: the first zero byte, found by binary search, or the end of the file."""
    end = os.fstat(fd).st_size
    if kind is Kind.SEALED:
        return end
    while offset < end:
        middle = (offset + end) // 2
        if os.pread(fd, 1, middle) in (b"\0", b""):
            end = middle
        else:
            offset = middle + 1
    return end
