"""A show in an archive: `show=SHOW/hour=2026-11-28T20/part-0.jsonl.gz`, by the UTC hour in which events were received.

A line is a receipt, which wraps an event's bytes. An event that was sent twice has two. Events are ordered by their
position in the show, so a repeated export writes the same files with the same bytes. Up to version 0.11.0, a line could
be a bare event, and an export converts such files.
"""

from __future__ import annotations

import gzip
import hashlib
import heapq
import io
import re
import tempfile
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import IO

from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.plurals import plural
from primetime.data.archive.places import Destination, warn_of_versions
from primetime.data.storage.classify import Rejected, select
from primetime.data.storage.receipts import Receipt, unwrap

PART_EVENTS = 1_000_000  # per file at most, about 30 MB
LEVEL = 6  # of gzip's compression
_OWN_FILE = re.compile(r"show=([^/]+)/hour=[0-9T-]+/part-[0-9]+\.jsonl\.gz")  # others are never read or removed


@dataclass(frozen=True)
class Written:
    """The archive of a show after an export."""

    events: int  # without repeats
    files: int
    changed: int  # new files, and files with other bytes than before
    removed: int


def write(
    receipts: Iterable[Receipt],
    show: str,
    to: Destination,
    progress: Progress,
    *,
    is_erased: Callable[[bytes], bool] = lambda event: False,
    accept_loss: bool = False,
    preview: Callable[[str], None] | None = None,
) -> Written:
    """Archive all receipts of a show, in the order of its events. They replace what the archive has of it.

    Raises NotAsDeclared, before any change, if the archive has other events that are not erased. `accept_loss` removes
    them too, unless there are no `receipts` at all. With `preview`, nothing changes, and it gets the name of each file
    that would lose such events.
    """
    number, parts = 0, dict[str, _Part]()
    last = None
    with tempfile.TemporaryDirectory(prefix="primetime-archive-") as scratch, ExitStack() as open_files:
        counts = dict[str, int]()
        for receipt in receipts:
            hour = f"{datetime.fromtimestamp(receipt.received_ms / 1000, UTC):%Y-%m-%dT%H}"
            place = counts.get(hour, 0)
            counts[hour] = place + 1
            name = f"show={show}/hour={hour}/part-{place // PART_EVENTS}.jsonl.gz"
            if name not in parts:
                parts[name] = _Part(Path(scratch) / str(len(parts)), open_files)
            parts[name].file.write(receipt.wrap() + b"\n")
            if (receipt.event, receipt.verified) == last:
                continue
            last = receipt.event, receipt.verified
            number += 1
            if number % 100_000 == 0:
                progress(f"{plural(number, 'event')} of {show} read")
        open_files.close()
        there = set(_files(to, show))
        changed = [name for name, part in parts.items() if name not in there or _digest(to.read(name)) != part.digest()]
        is_loss_accepted = accept_loss and number > 0
        if preview or not is_loss_accepted:
            for name in sorted(there - (parts.keys() - set(changed))):
                if _would_lose(_events(name, to.read(name)), name, parts, is_erased):
                    if not (preview and is_loss_accepted):
                        raise _refusal(show, name, number)
                    preview(name)
        written = Written(number, len(parts), len(changed), len(there - parts.keys()))
        if preview:
            return written
        for name in changed:
            progress(f"writing {name}")
            to.write(name, parts[name].path.read_bytes())
        for name in there - parts.keys():
            to.remove(name)
        if written.removed or there.intersection(changed):
            warn_of_versions(to)
    return written


def _would_lose(
    old: Iterable[bytes], name: str, parts: Mapping[str, _Part], is_erased: Callable[[bytes], bool]
) -> bool:
    """Whether the file `name` has an event that no new file has. A bare event has the hour of its last receipt."""
    missing = set(map(unwrap, old))
    for other in sorted(parts, key=lambda other: other != name):
        if missing:
            missing.difference_update(map(unwrap, _events(other, parts[other].path.read_bytes())))
    return not all(map(is_erased, missing))


def _refusal(show: str, name: str, stored: int) -> NotAsDeclared:
    if not stored:
        return NotAsDeclared(
            f"the store has no events of {show}, so its archive may be the last copy and was not changed",
            hint=f"restore the store, or delete the folder show={show} yourself",
        )
    return NotAsDeclared(
        f"{name} has events that the store lacks, so the archive was not changed",
        hint="restore the store, or add --accept-loss to remove them from the archive too",
    )


def _files(place: Destination, show: str) -> Iterator[str]:
    return filter(_OWN_FILE.fullmatch, place.names(f"show={show}/"))


def read(show: str, place: Destination) -> Iterator[bytes]:
    """Yield the lines of an archived show, by position and id."""
    files = (_lines(name, place.read(name)) for name in _files(place, show))
    for _, _, event in heapq.merge(*files):
        yield event


def has_event(show: str, place: Destination, is_wanted: Callable[[bytes], bool]) -> bool:
    """Whether an archived show has such an event."""
    lines = (line for name in _files(place, show) for line in _events(name, place.read(name)))
    return any(is_wanted(unwrap(line)) for line in lines)


def shows(place: Destination) -> list[str]:
    """Return the shows in an archive."""
    matches = map(_OWN_FILE.fullmatch, place.names(""))
    return sorted({match[1] for match in matches if match})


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


def _events(name: str, content: bytes) -> Iterator[bytes]:
    try:
        for line in gzip.GzipFile(fileobj=io.BytesIO(content)):
            yield line.rstrip(b"\n")
    except (gzip.BadGzipFile, EOFError, zlib.error) as error:
        raise _damaged(name, str(error)) from error


def _lines(name: str, content: bytes) -> Iterator[tuple[int, str, bytes]]:
    for event in _events(name, content):
        fields = select(unwrap(event))
        if isinstance(fields, Rejected):
            raise _damaged(name, "a line is not an event")
        yield int(fields["pos_ms"]), str(fields["id"]), event


def _damaged(name: str, reason: str) -> PrimetimeError:
    return PrimetimeError(f"{name} of the archive is damaged ({reason})", hint="archive the show with --accept-loss")
