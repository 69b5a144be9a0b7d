"""Logs in an archive: `logs/host=store-1/hour=2026-11-28T20/part-0.jsonl.gz`, by the UTC hour of each line.

A line is a journal entry as JSON, without the fields that only concern the journal's file. Journals are deleted after
some time and the archive is not: an existing file keeps its lines, and new ones are added.
"""

from __future__ import annotations

import gzip
import heapq
import io
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import groupby
from operator import itemgetter

import orjson

from primetime.archive.places import Destination

FOLDER = "logs"
LEVEL = 6  # of gzip's compression
AT = "__REALTIME_TIMESTAMP"
NUMBER = "PRIMETIME_SEQNUM"  # tells equal lines of one microsecond apart; versions up to 0.8.0 did not write it
HOUR_US = 3_600_000_000
RUN_BYTES = 8 << 20  # of lines that are sorted at once
_NUMBER_FIELD = re.compile(rb'"%b":"\d+",' % NUMBER.encode())
_OWN_FILE = re.compile(rf"{FOLDER}/host=[^/]+/hour=[0-9T-]+/part-0\.jsonl\.gz")
_OF_THE_FILE = ("__CURSOR", "__SEQNUM", "__SEQNUM_ID")  # differs when a line is sent again or forwarded

Entry = tuple[int, bytes]  # Unix time in microseconds, and the line


@dataclass(frozen=True)
class ArchivedHour:
    """The archived lines of a host's hour."""

    lines: int
    is_new: bool  # lines were added, or the file is new


def entry(text: bytes, is_original: bool = False) -> Entry | None:
    """Parse a line of `journalctl -o json`. None if the line is cut off.

    A line that `is_original` comes from its host's own journal, and gets the number that the sender would add.
    """
    try:
        fields = orjson.loads(text)
        at_us = int(fields[AT])
    except (ValueError, KeyError, TypeError):
        return None
    if is_original and (number := re.search(r";i=([0-9a-f]+)", fields.get("__CURSOR", ""))):
        fields[NUMBER] = str(int(number[1], 16))
    kept = {name: value for name, value in fields.items() if name not in _OF_THE_FILE}
    return at_us, orjson.dumps(kept, option=orjson.OPT_SORT_KEYS)


class Hours:
    """Collects lines in any order, and adds them to their hours' files. They wait in sorted and compressed runs."""

    def __init__(self, to: Destination) -> None:
        self._to, self._unpacked_bytes, self.packed_bytes = to, 0, 0
        self._lines: dict[tuple[str, int], list[Entry]] = {}
        self._runs: dict[tuple[str, int], list[bytes]] = {}

    def add(self, host: str, line: Entry) -> None:
        self._lines.setdefault((host, line[0] // HOUR_US), []).append(line)
        self._unpacked_bytes += len(line[1])
        if self._unpacked_bytes > RUN_BYTES:
            self._pack()

    def write(self) -> list[ArchivedHour]:
        self._pack()
        runs, self._runs, self.packed_bytes = self._runs, {}, 0
        return [
            _add_runs(of_hour, host, datetime.fromtimestamp(hour * 3600, UTC), self._to)
            for (host, hour), of_hour in runs.items()
        ]

    def _pack(self) -> None:
        for key, lines in self._lines.items():
            self._runs.setdefault(key, []).append(run := _packed(sorted(lines), 1))
            self.packed_bytes += len(run)
        self._lines, self._unpacked_bytes = {}, 0


def archive_hour(entries: Iterable[Entry], host: str, hour: datetime, to: Destination) -> ArchivedHour:
    """Archive a host's log lines of an hour. Each line is stored once, so this can be repeated at any time."""
    return _add_runs([_packed(sorted(entries), 1)], host, hour, to)


def _add_runs(runs: list[bytes], host: str, hour: datetime, to: Destination) -> ArchivedHour:
    name = f"{FOLDER}/host={host}/hour={hour.astimezone(UTC):%Y-%m-%dT%H}/part-0.jsonl.gz"
    before = to.read(name) if name in to.names(name.rpartition("/")[0]) else b""
    after = _packed(_distinct(heapq.merge(*map(_entries, (before, *runs)))))
    there, both = (sum(1 for _ in gzip.GzipFile(fileobj=io.BytesIO(content))) for content in (before, after))
    if both > there:
        to.write(name, after)
    return ArchivedHour(both, both > there)


def _distinct(entries: Iterable[Entry]) -> Iterator[Entry]:
    """Each of the sorted lines once. A line with a number replaces its copy without one."""
    for at_us, group in groupby(entries, itemgetter(0)):
        lines = dict.fromkeys(line for _, line in group)
        replaced = {plain for line in lines if len(lines) > 1 and (plain := _NUMBER_FIELD.sub(b"", line)) != line}
        yield from ((at_us, line) for line in lines if line not in replaced)


def read(place: Destination) -> Iterator[bytes]:
    """Yield all lines of an archive, ordered by time."""
    hours: dict[str, list[str]] = {}
    for name in filter(_OWN_FILE.fullmatch, place.names(FOLDER)):
        hours.setdefault(name.partition("/hour=")[2], []).append(name)
    for _, names in sorted(hours.items()):
        for _, line in heapq.merge(*(_entries(place.read(name)) for name in names)):
            yield line


def _packed(entries: Iterable[Entry], level: int = LEVEL) -> bytes:
    """Compress lines without a timestamp or file name, so that the same lines give the same bytes."""
    packed = io.BytesIO()
    with gzip.GzipFile(filename="", mode="wb", compresslevel=level, fileobj=packed, mtime=0) as file:
        for _, line in entries:
            file.write(line + b"\n")
    return packed.getvalue()


def _entries(content: bytes) -> Iterator[Entry]:
    for line in gzip.GzipFile(fileobj=io.BytesIO(content)):
        yield int(orjson.loads(line)[AT]), line.rstrip(b"\n")
