"""Helpers of the shipper's tests: a writer of the collector's format, and an HBase in memory for the client."""

import fcntl
import json
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any
from zlib import crc32

from primetime.core.event import ulid
from primetime.data.storage.hbase import Cell, Hbase, HbaseUnavailable
from primetime.data.storage.hbase.encoding import NO_HINT, ConditionalPut
from primetime.data.storage.hbase.key_values import in_pages

SPOOL = ulid(1_700_000_000_000, 7)
RECEIVED_MS = 1_700_000_000_000
SHOW = "quiz-20261121"
Answer = Callable[[str, str, Mapping[bytes, list[Cell]]], None]


def event(number: int, type_: str = "answer", pos_ms: int | None = None, show: str = SHOW, more: str = "") -> bytes:
    """The event of that number: its own id, its own second of the show."""
    event_id = ulid(RECEIVED_MS, number)
    pos_ms = number * 500 if pos_ms is None else pos_ms
    user = f"u{number}+tv@example.org"
    return f'{{"id":"{event_id}","show":"{show}","pos_ms":{pos_ms},"user":"{user}","type":"{type_}"{more}}}'.encode()


def vote(number: int, user: str, choice: str, pos_ms: int, poll: str = "final") -> bytes:
    event_id = ulid(RECEIVED_MS, number)
    return (
        f'{{"id":"{event_id}","show":"{SHOW}","pos_ms":{pos_ms},"user":"{user}","type":"vote",'
        f'"data":{{"poll":"{poll}","choice":"{choice}"}}}}'
    ).encode()


def record(seq: int, events: list[bytes], received_ms: int = RECEIVED_MS, unverified: int = 0) -> bytes:
    """A committed group, as in primetime/data/storage/spool/FORMAT.md. Its last `unverified` events had no token."""
    payload = b"".join(event + b"\n" for event in events)
    header = b"P%d %d %d %d %d " % (2 if unverified else 1, seq, len(payload), len(events), received_ms)
    header += b"%d " % unverified if unverified else b""
    return header + b"%08x\n" % crc32(header + payload) + payload


class Writer:
    """One worker of a collector: writes a segment while holding its lock, seals it, or dies."""

    def __init__(self, spool: Path, number: int = 1, worker: int = 0, reserve: int = 0, name: str = SPOOL) -> None:
        self.name = f"{name}-w{worker:02d}-{number:010d}"
        self.path = spool / f"{self.name}.open"
        self._spool = spool
        self.seq = self.events = self.bytes = 0
        following = spool / f"w{worker:02d}.next"
        self._fd = os.open(following, os.O_RDWR | os.O_CREAT, 0o640)
        fcntl.flock(self._fd, fcntl.LOCK_EX)
        os.ftruncate(self._fd, reserve)
        following.rename(self.path)

    def write(self, *events: bytes, received_ms: int = RECEIVED_MS, unverified: Sequence[bytes] = ()) -> Writer:
        self.seq += 1
        self.append(record(self.seq, [*events, *unverified], received_ms, len(unverified)))
        self.events += len(events) + len(unverified)
        return self

    def append(self, data: bytes) -> Writer:
        """Append raw bytes to the segment."""
        os.pwrite(self._fd, data, self.bytes)
        self.bytes += len(data)
        return self

    def take_back(self, data: bytes) -> Writer:
        """Remove the unacknowledged bytes from the segment, as after a failed sync."""
        self.bytes -= len(data)
        return self

    def seal(self) -> Path:
        end = b"E1 %d %d %d\n" % (self.seq, self.events, self.bytes)
        os.pwrite(self._fd, end, self.bytes)
        os.ftruncate(self._fd, self.bytes + len(end))
        sealed = self.path.with_suffix(".sealed")
        self.path.rename(sealed)
        self.die()
        return sealed

    def die(self) -> Path:
        os.close(self._fd)
        return self.path


def shipper_config(**values: Any) -> str:
    """The text of shipper.toml. A mapping becomes the table of a sink."""
    plain = {name: value for name, value in values.items() if not isinstance(value, dict)}
    lines = [f"{name} = {json.dumps(value)}\n" for name, value in plain.items()]
    for name in values.keys() - plain.keys():
        lines += [f"[{name}]\n", *(f"{key} = {json.dumps(value)}\n" for key, value in values[name].items())]
    return "".join(lines)


class ShipperKilled(Exception):
    """The shipper's process ends here."""


class MemoryHbase(Hbase):
    """HBase's tables in memory: per cell the newest time wins. It outlives the shippers that are killed.

    `fail` maps the number of a call (from 1) to how it fails: an exception, and which share of its rows was applied
    (a row of few cells is written whole or not at all).
    """

    def __init__(self, fail: Mapping[int, tuple[type[Exception], float]] | None = None) -> None:
        self.tables: dict[str, dict[bytes, dict[bytes, tuple[bytes, int]]]] = {}
        self.receipts = {}  # (row, qualifier) → the times of all versions, which only `events` keeps
        self.calls: list[tuple[str, str]] = []
        self.fail = dict(fail or {})
        self.down = False
        self.created = self.letters_created = "1790000000000"

    def another(self) -> MemoryHbase:
        return self

    def _call(self, method: str, table: str) -> float:
        self.calls.append((method, table))
        if self.down:
            raise HbaseUnavailable("HBase is down")
        failure = self.fail.get(len(self.calls))
        if failure is None:
            return 2.0
        if method != "put" or failure[1] == 0:
            raise failure[0](f"call {len(self.calls)}")
        return failure[1]

    def put(self, table: str, rows: Mapping[bytes, list[Cell]]) -> None:
        share = self._call("put", table)
        for row, cells in list(rows.items())[: int(len(rows) * share)]:
            stored = self.tables.setdefault(table, {}).setdefault(row, {})
            for qualifier, value, time_ms in cells:
                if table == "events":
                    earlier = self.receipts.get((row, qualifier), ()) if qualifier in stored else ()
                    self.receipts[row, qualifier] = (*earlier, time_ms)
                if qualifier not in stored or stored[qualifier][1] <= time_ms:
                    stored[qualifier] = value, time_ms
        if share <= 1:
            raise self.fail[len(self.calls)][0](f"call {len(self.calls)}")

    def put_if(self, table: str, puts: Iterable[ConditionalPut]) -> set[bytes]:
        """Counts as one call of `put`."""
        rows, unchanged = {}, set()
        for row, cells, qualifier, expected in puts:
            if self.tables.get(table, {}).get(row, {}).get(qualifier, (None,))[0] == expected:
                rows[row] = cells
            else:
                unchanged.add(row)
        self.put(table, rows)
        return unchanged

    def identity(self, table: str = "events") -> str:
        self._call("get", "hbase:meta")
        return self.created if table == "events" else self.letters_created

    def get(self, table: str, row: bytes) -> dict[bytes, bytes]:
        self._call("get", table)
        return {qualifier: value for qualifier, (value, _) in self.tables.get(table, {}).get(row, {}).items()}

    def scan(
        self,
        table: str,
        start: bytes,
        stop: bytes,
        *,
        prefix: bytes = b"",
        keys_only: bool = False,
        paging: object = None,
    ) -> Iterator[tuple[bytes, bytes, bytes, int]]:
        self._call("scan", table)
        for row, cells in sorted(self.tables.get(table, {}).items()):
            if start <= row and (not stop or row < stop):
                for qualifier, (value, time_ms) in sorted(cells.items()):
                    if qualifier.startswith(prefix):
                        yield row, qualifier, b"" if keys_only else value, time_ms

    def versions(self, table, start, stop, since_ms=0, until_ms=2**63, hint=NO_HINT):
        return in_pages(
            (row, qualifier, value, time_ms)
            for row, qualifier, value, newest_ms in self.scan(table, start, stop)
            for time_ms in sorted({newest_ms, *self.receipts.get((row, qualifier), ())}, reverse=True)
            if since_ms <= time_ms <= newest_ms and time_ms < until_ms
            if re.search(hint.pattern.encode(), value)
        )

    def table_names(self):
        return sorted(self.tables)

    def has_table(self, table):
        self._call("get", "hbase:meta")
        return table in self.tables

    def delete(self, table: str, row: bytes, qualifier: bytes | None = None) -> None:
        self._call("delete", table)
        cells = self.tables.get(table, {}).get(row, {})
        for name in list(cells) if qualifier is None else [qualifier]:
            cells.pop(name, None)
        if not cells:
            self.tables.get(table, {}).pop(row, None)

    def delete_rows(self, table: str, rows: Sequence[bytes]) -> None:
        self._call("delete", table)
        for row in rows:
            self.tables.get(table, {}).pop(row, None)

    def close(self) -> None:
        """There is no connection."""

    def events(self) -> list[bytes]:
        """The bytes of every stored event, sorted; one stored under two keys is there twice."""
        rows = self.tables.get("events", {}).values()
        return sorted(value for cells in rows for value, _ in cells.values())

    def ledger(self, name: str) -> dict[str, str]:
        """A segment's row as text."""
        cells = self.tables.get("ledger", {}).get(name.encode(), {})
        return {qualifier.decode(): value.decode() for qualifier, (value, _) in cells.items()}

    def letters(self) -> list[dict[str, bytes]]:
        """The dead letters in the order of their rows."""
        rows = sorted(self.tables.get("deadletters", {}).items())
        return [{qualifier.decode(): value for qualifier, (value, _) in cells.items()} for _, cells in rows]
