"""A show in an archive: `show=SHOW/hour=2026-11-28T20/part-0.jsonl.gz`, by the UTC hour in which events were received.

A line is an event's bytes. Events are ordered by their position in the show, so a repeated export writes the same
files with the same bytes.
"""

from __future__ import annotations

import gzip
import hashlib
import heapq
import io
import tempfile
from collections.abc import Iterable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import IO

import orjson

from primetime.archive.places import Place
from primetime.core.plurals import plural
from primetime.core.progress import Progress

PART_EVENTS = 1_000_000  # per file at most, about 30 MB
LEVEL = 6  # of gzip's compression


@dataclass(frozen=True)
class Written:
    """The archive of a show after an export."""

    events: int
    files: int
    changed: int  # new files, and files with other bytes than before
    removed: int


def write(events: Iterable[tuple[bytes, int]], show: str, to: Place, progress: Progress) -> Written:
    """Archive all events of a show, as (bytes, received_ms) in their order. They replace what the archive has of it."""
    number, parts = 0, dict[str, _Part]()
    with tempfile.TemporaryDirectory(prefix="primetime-archive-") as scratch, ExitStack() as open_files:
        counts = dict[str, int]()
        for event, received_ms in events:
            hour = f"{datetime.fromtimestamp(received_ms / 1000, UTC):%Y-%m-%dT%H}"
            place = counts.get(hour, 0)
            counts[hour] = place + 1
            name = f"show={show}/hour={hour}/part-{place // PART_EVENTS}.jsonl.gz"
            if name not in parts:
                parts[name] = _Part(Path(scratch) / str(len(parts)), open_files)
            parts[name].file.write(event + b"\n")
            number += 1
            if number % 100_000 == 0:
                progress(f"{plural(number, 'event')} of {show} read")
        open_files.close()
        there = set(to.names(f"show={show}/"))
        changed = [name for name, part in parts.items() if name not in there or _digest(to.read(name)) != part.digest()]
        for name in changed:
            progress(f"writing {name}")
            to.write(name, parts[name].path.read_bytes())
        for name in there - parts.keys():
            to.remove(name)
    return Written(number, len(parts), len(changed), len(there - parts.keys()))


def read(show: str, place: Place) -> Iterator[bytes]:
    """Yield the events of an archived show by position and id, as `events` reads them from the store."""
    files = (_lines(place.read(name)) for name in place.names(f"show={show}/"))
    for _, _, event in heapq.merge(*files):
        yield event


def shows(place: Place) -> list[str]:
    """Return the shows in an archive."""
    return sorted({name.split("/")[0].removeprefix("show=") for name in place.names("") if name.startswith("show=")})


class _Part:
    """A file that is being written, without a timestamp or name inside: the same events give the same bytes."""

    def __init__(self, path: Path, open_files: ExitStack) -> None:
        self.path = path
        raw = open_files.enter_context(path.open("wb"))
        self.file: IO[bytes] = open_files.enter_context(
            gzip.GzipFile(filename="", mode="wb", compresslevel=LEVEL, fileobj=raw, mtime=0)  # type: ignore[arg-type]
        )

    def digest(self) -> str:
        return _digest(self.path.read_bytes())


def _digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


def _lines(content: bytes) -> Iterator[tuple[int, str, bytes]]:
    for line in gzip.GzipFile(fileobj=io.BytesIO(content)):
        event = line.rstrip(b"\n")
        fields = orjson.loads(event)
        yield int(fields["pos_ms"]), str(fields["id"]), event
