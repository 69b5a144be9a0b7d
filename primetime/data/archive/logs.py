"""Logs in an archive: `logs/host=store-1/hour=2026-11-28T20/part-0.jsonl.gz`, by the UTC hour of each line.

Journals are deleted after some time and the archive is not: an existing file keeps its lines, and new ones are added.

Adding lines writes a file again, so a large hour has several parts. Each is named after the microsecond of the hour at
which it begins. The time of a line thus decides its part, and a repetition meets its first copy there.
"""

from __future__ import annotations

import gzip
import heapq
import io
import re
from bisect import bisect_right
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import groupby

from primetime.data.archive.log_lines import Entry, distinct, from_archive
from primetime.data.archive.places import Destination

FOLDER = "logs"
LEVEL = 6  # of gzip's compression
HOUR_US = 3_600_000_000
RUN_BYTES = 8 << 20  # of lines that are sorted at once
PART_BYTES = 64 << 20  # of lines in a part, after which later ones begin the next
_OWN_FILE = re.compile(rf"{FOLDER}/host=[^/]+/hour=(?P<hour>[0-9T-]+)/part-(?P<start_us>0|\d{{10}})\.jsonl\.gz")


@dataclass(frozen=True)
class ArchivedPart:
    """A file with lines of a host's hour."""

    lines: int
    is_new: bool  # lines were added, or the file is new


class Hours:
    """Collects lines in any order, and adds them to their hours' files. They wait in sorted and compressed runs."""

    def __init__(self, to: Destination) -> None:
        self.waiting_bytes = 0  # of the lines that are not written yet
        self._to = to
        self._unpacked_bytes = 0
        self._lines: dict[tuple[str, int], list[Entry]] = {}
        self._runs: dict[tuple[str, int], list[bytes]] = {}

    def add(self, host: str, line: Entry) -> None:
        self._lines.setdefault((host, line[0] // HOUR_US), []).append(line)
        self.waiting_bytes += len(line[1])
        self._unpacked_bytes += len(line[1])
        if self._unpacked_bytes > RUN_BYTES:
            self._pack()

    def write(self) -> list[ArchivedPart]:
        """Each line is stored once, so the same lines can be added again at any time."""
        self._pack()
        parts: list[ArchivedPart] = []
        for (host, hour), runs in self._runs.items():
            entries = heapq.merge(*map(_unpack, runs))
            parts += _Hour(self._to, host, hour).add(entries)
        self._runs = {}
        self.waiting_bytes = 0
        return parts

    def _pack(self) -> None:
        for key, lines in self._lines.items():
            text = b"".join(line + b"\n" for _, line in sorted(lines))
            self._runs.setdefault(key, []).append(gzip.compress(text, compresslevel=1))
        self._lines = {}
        self._unpacked_bytes = 0


class _Part:
    """Compresses lines without a timestamp or file name, so that the same lines give the same bytes."""

    def __init__(self, start_us: int) -> None:
        self.start_us = start_us
        self.lines = 0
        self.text_bytes = 0
        self._packed = io.BytesIO()
        packer = gzip.GzipFile(filename="", mode="wb", compresslevel=LEVEL, fileobj=self._packed, mtime=0)
        self._file = io.BufferedWriter(packer, 1 << 16)

    def add(self, line: bytes) -> None:
        self._file.write(line + b"\n")
        self.lines += 1
        self.text_bytes += len(line) + 1

    def finish(self) -> bytes:
        self._file.close()
        return self._packed.getvalue()


class _Hour:
    """The parts of a host's hour."""

    def __init__(self, to: Destination, host: str, hour: int) -> None:
        self._to = to
        self._start_us = hour * HOUR_US
        self._folder = f"{FOLDER}/host={host}/hour={datetime.fromtimestamp(hour * 3600, UTC):%Y-%m-%dT%H}"
        found = filter(None, map(_OWN_FILE.fullmatch, to.names(self._folder)))
        self._stored = {self._start_us + int(match["start_us"]) for match in found}
        self._starts = sorted({self._start_us, *self._stored})

    def add(self, entries: Iterable[Entry]) -> Iterator[ArchivedPart]:
        """Add lines that are in the order of time."""
        for start_us, of_part in groupby(entries, self._find_start):
            yield from self._add_to_part(start_us, of_part)

    def _find_start(self, entry: Entry) -> int:
        return self._starts[bisect_right(self._starts, entry[0]) - 1]

    def _add_to_part(self, start_us: int, entries: Iterable[Entry]) -> Iterator[ArchivedPart]:
        """A new part begins only after the last stored line. So no line moves, and a crash leaves none twice."""
        before = self._to.read(self._name(start_us)) if start_us in self._stored else b""
        stored_lines = 0
        latest_us = 0
        for at_us, _ in distinct(_unpack(before)):
            stored_lines += 1
            latest_us = at_us
        is_last = start_us == self._starts[-1]
        part = _Part(start_us)
        for at_us, line in distinct(heapq.merge(_unpack(before), entries)):
            if is_last and part.text_bytes >= PART_BYTES and at_us > latest_us:
                yield self._store(part, stored_lines)
                part = _Part(at_us)
                stored_lines = 0
            part.add(line)
            latest_us = max(latest_us, at_us)
        yield self._store(part, stored_lines)

    def _store(self, part: _Part, stored_lines: int) -> ArchivedPart:
        content = part.finish()
        is_new = part.lines > stored_lines
        if is_new:
            self._to.write(self._name(part.start_us), content)
        return ArchivedPart(part.lines, is_new)

    def _name(self, start_us: int) -> str:
        within_us = start_us - self._start_us
        number = f"{within_us:010d}" if within_us else "0"
        return f"{self._folder}/part-{number}.jsonl.gz"


def read(place: Destination) -> Iterator[bytes]:
    """Yield all lines of an archive, ordered by time."""
    hours: dict[str, dict[str, list[str]]] = {}  # hour → a host's folder → its parts
    for name in sorted(place.names(FOLDER)):
        if match := _OWN_FILE.fullmatch(name):
            folders = hours.setdefault(match["hour"], {})
            folders.setdefault(name.rpartition("/")[0], []).append(name)
    for _, folders in sorted(hours.items()):
        hosts = [_read_parts(place, names) for names in folders.values()]
        for _, line in heapq.merge(*hosts):
            yield line


def _read_parts(place: Destination, names: list[str]) -> Iterator[Entry]:
    for name in names:
        yield from _unpack(place.read(name))


def _unpack(content: bytes) -> Iterator[Entry]:
    unpacker = gzip.GzipFile(fileobj=io.BytesIO(content))
    return map(from_archive, io.BufferedReader(unpacker, 1 << 16))
