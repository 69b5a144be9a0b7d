"""Remembers the places to which this machine has written data, and warns if such a folder is empty."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from primetime.core import notices
from primetime.core.files import read_json, write_json
from primetime.core.messages.progress import Progress
from primetime.core.paths import home
from primetime.data.archive import shows
from primetime.data.archive.places import Destination, Folder

MAX_FOLDERS = 200
OWN_HDFS = "hdfs:///"


@contextmanager
def writing_to(place: Destination) -> Iterator[None]:
    """Only warns, since operators also move their exports away."""
    if not isinstance(place, Folder):
        yield
        return
    folder, file = str(place.path), known_file()
    if folder in _read(file, "folders") and _is_empty(place.path):
        notices.send(f"warning: {folder} had files of an earlier run, and is empty now: check that its disk is mounted")
    yield
    if not _is_empty(place.path):
        with suppress(OSError):  # the data was written
            _add(file, "folders", folder)


def remember_archive(topology: str, address: str, region: str) -> None:
    """Note an archive in S3 or HDFS before it is written. Another topology has another `hdfs:///`."""
    if "://" in address:
        owner = topology if address.startswith(OWN_HDFS) else ""
        _add(known_file(), "archives", {"address": address, "region": region, "topology": owner})


def list_archives(topology: str) -> list[tuple[str, str]]:
    """Return the address and region of each place that may have an archive of this topology's shows."""
    file = known_file()
    remote = [entry for entry in _read(file, "archives") if entry["topology"] in ("", topology)]
    regions = {entry["address"]: entry["region"] for entry in reversed(remote)}
    return [*((folder, "") for folder in _read(file, "folders")), *regions.items()]


def find_shows(place: Destination, is_wanted: Callable[[bytes], bool], progress: Progress) -> Iterator[str]:
    """Yield each archived show that has such an event. Raises PrimetimeError or OSError."""
    if isinstance(place, Folder):  # it may be any large folder
        names = sorted(path.name.removeprefix("show=") for path in place.path.glob("show=*"))
    else:
        names = shows.shows(place)
    for show in names:
        progress(f"searching the archive of {show}")
        if shows.has_event(show, place, is_wanted):
            yield show


def known_file() -> Path:
    return home() / "folders.json"


def _add(file: Path, kind: str, entry: object) -> None:
    others = [other for other in _read(file, kind) if other != entry]
    file.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    write_json(file, (read_json(file) or {}) | {kind: [entry, *others][:MAX_FOLDERS]})


def _read(file: Path, kind: str) -> list[Any]:
    return list((read_json(file) or {}).get(kind, ()))


def _is_empty(folder: Path) -> bool:
    return not any(folder.glob("[!.]*"))
