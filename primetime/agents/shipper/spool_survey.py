"""Reads a spool to its last byte and reports the contents, including any spools that the host has adopted.

`primetime ledger` runs `python -m primetime.agents.shipper.spool_survey --config FILE` on a collector over ssh.
Standard input is a JSON object with the positions to validate, and standard output is a JSON report. The input is
`{"hbase": {segment: [bytes, records, events]}, "redis": {source: "number:offset"}}`.

With `--pending`, the output is one line per event after the given Redis positions: its identity and received_ms.

The survey takes no lock and writes nothing, so the shipper may be running or stopped.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any
from zlib import crc32

from primetime.agents.shipper.config import load
from primetime.core.event import digest, unverified
from primetime.data.storage.spool.directory import Kind, SegmentId, Spool, adopted
from primetime.data.storage.spool.record import Record
from primetime.data.storage.spool.segment_reader import Fault, SegmentReader

_EMPTY: dict[str, Any] = {"bytes": 0, "records": 0, "events": 0, "misplaced": [], "seconds": []}

Positions = Mapping[str, Mapping[str, Any]]


def survey(spool: Spool, positions: Positions) -> dict[str, Any]:
    """Return `{"at_ms", "last": {source: number}, "segments": {name: contents}, "spools": [ULID]}`, in this order.

    The order guarantees that a segment numbered up to `last` is lost if it is neither in the result nor in a ledger
    that is read afterwards.
    """
    at_ms = time.time_ns() // 1_000_000
    last = spool.last_numbers()
    segments = {}
    for segment, kind in spool.scan().items():
        try:
            segments[str(segment)] = _segment(spool, segment, kind, positions)
        except FileNotFoundError:  # shipped and removed meanwhile
            continue
        except OSError as error:
            fault = Fault(0, f"cannot be read: {error.strerror}")
            segments[str(segment)] = {**_EMPTY, "kind": kind.value, "fault": fault._asdict()}
    name = spool.ulid()
    return {"at_ms": at_ms, "last": last, "segments": segments, "spools": [name] if name else []}


def _segment(spool: Spool, segment: SegmentId, kind: Kind, positions: Positions) -> dict[str, Any]:
    """Describe one segment. `seconds` has [received_ms, preceding events] for each second with events."""
    hbase_position = positions.get("hbase", {}).get(str(segment), [0, 0, 0])
    number, _, offset = str(positions.get("redis", {}).get(segment.source, "")).partition(":")
    redis_offset = int(offset) if number == str(segment.number) and offset.isdecimal() else 0
    valid = {"hbase": tuple(hbase_position) == (0, 0, 0), "redis": redis_offset == 0}
    seconds: list[tuple[int, int]] = []
    crc = 0
    with spool.opened(segment) as fd:
        reader = SegmentReader(fd, error_timeout_s=0)
        for record in _records(reader, spool, segment, kind):
            crc = crc32(record.crc.to_bytes(4), crc)
            if not seconds or record.received_ms // 1000 != seconds[-1][0] // 1000:
                seconds.append((record.received_ms, reader.events - record.number))
            valid["hbase"] |= [reader.offset, reader.records, reader.events] == list(hbase_position)
            valid["redis"] |= record.offset < redis_offset <= record.end and _is_event_boundary(record, redis_offset)
            # The shipper has counted the lines up to its position, and the checksum shows that they are the same.
            reader.unsplit = not redis_offset and reader.offset < hbase_position[0]
        return {
            "kind": kind.value,
            "bytes": reader.offset,
            "records": reader.records,
            "events": reader.events,
            "crc": crc,
            "fault": reader.fault._asdict() if reader.fault else None,
            "misplaced": [sink for sink, is_valid in valid.items() if not is_valid],
            "seconds": seconds,
            "modified_ms": os.fstat(fd).st_mtime_ns // 1_000_000,
        }


def _is_event_boundary(record: Record, offset: int) -> bool:
    """Return whether `offset` is the start of an event of `record`, or the end of its last event."""
    at = record.payload_at
    for event in record.events:
        if at >= offset:
            break
        at += len(event) + 1
    return at == offset


def _records(reader: SegmentReader, spool: Spool, segment: SegmentId, kind: Kind) -> Iterator[Record]:
    """Yield each record, with `reader` positioned just after it."""
    state = spool.state(segment, kind)
    while not reader.ended:
        records = reader.read(state, 1)
        if not records:
            return
        yield from records


def pending(spool: Spool, positions: Mapping[str, str]) -> Iterator[tuple[bytes, int]]:
    """Yield (second half of the identity, received_ms) for each event after its source's Redis position.

    If a source has no position, all of its events are yielded.
    """
    for segment, kind in spool.scan().items():
        number, _, offset = (positions.get(segment.source) or "1:0").partition(":")
        if segment.number < int(number):
            continue
        start_offset = int(offset) if segment.number == int(number) else 0
        with contextlib.suppress(FileNotFoundError), spool.opened(segment) as fd:
            for record in _records(SegmentReader(fd, error_timeout_s=0), spool, segment, kind):
                at = record.payload_at
                for index, event in enumerate(record.events):
                    if at >= start_offset:
                        identity = digest(event)
                        if not record.has_verified(index):
                            identity = unverified(identity)
                        yield identity, record.received_ms
                    at += len(event) + 1


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="primetime.agents.shipper.spool_survey", description="Report the contents of the spool."
    )
    parser.add_argument("--config", type=Path, required=True, help="the file that the shipper role writes")
    parser.add_argument("--pending", action="store_true", help="the events that Redis has yet to count")
    options = parser.parse_args()
    own_spool = load(options.config).spool
    spools = [Spool(path) for path in (own_spool, *adopted(own_spool))]
    positions = json.load(sys.stdin)
    if options.pending:
        for spool in spools:
            for identity, received_ms in pending(spool, positions):
                print(identity.hex(), received_ms)
    else:
        report = merge([survey(spool, positions) for spool in spools])
        print(json.dumps(report | {"covered": spools[0].covered()}))
    return 0


def merge(reports: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """Merge the surveys of one host's spools. `at_ms` is that of the earliest."""
    merged: dict[str, Any] = {"at_ms": min(report["at_ms"] for report in reports), "last": {}, "segments": {}}
    for report in reports:
        merged["last"] |= report["last"]
        merged["segments"] |= report["segments"]
    return merged | {"spools": [name for report in reports for name in report["spools"]]}


if __name__ == "__main__":
    sys.exit(main())
