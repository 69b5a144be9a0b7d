"""The links with which people use a desk (FORMAT.md). Each request reads them, so a withdrawal holds at once."""

import secrets
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime, timedelta
from hashlib import sha256
from pathlib import Path
from typing import Literal

import msgspec

from primetime.core import files
from primetime.core.errors import UsageError
from primetime.core.filesystem import file_lock
from primetime.core.paths import home
from primetime.topology import Topology
from primetime.topology.shows import series

WITHOUT_TIME = timedelta(hours=24)  # a link's life, if its show has no declared end


class Link(msgspec.Struct, frozen=True):
    format: Literal[1]
    show: str
    person: str
    may_run: bool
    given_ms: int
    sha256: str

    def end(self, topology: Topology) -> datetime:
        """The end of the show's overrun in today's calendar. A show that has left the calendar is over."""
        given = datetime.fromtimestamp(self.given_ms / 1000, UTC)
        if not series.declared_show(topology, self.show):
            return given
        broadcast = series.broadcast_named(topology, self.show)
        return broadcast.until if broadcast else given + WITHOUT_TIME

    def has_ended(self, topology: Topology) -> bool:
        return self.end(topology) <= datetime.now(UTC)

    def admits(self, token: str) -> bool:
        return secrets.compare_digest(self.sha256, _digest(token))


def create(show: str, person: str, *, may_run: bool) -> tuple[Link, str]:
    """A link that is not stored, and its token."""
    token = secrets.token_urlsafe(24)
    now_ms = int(datetime.now(UTC).timestamp() * 1000)
    return Link(1, show, person, may_run, now_ms, _digest(token)), token


def store(topology: Topology, link: Link) -> None:
    """Replace the person's link for this show."""
    folder = _folder(topology)
    folder.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    folder.mkdir(exist_ok=True)
    name = _digest(f"{link.show} {link.person.casefold()}")
    files.write_bytes(folder / f"{name}.json", msgspec.json.encode(link), mode=0o600)


def stored(topology: Topology) -> list[Link]:
    return list(_stored(topology).values())


def valid(topology: Topology) -> list[Link]:
    """The links that have not ended, by show and person."""
    current = [link for link in stored(topology) if not link.has_ended(topology)]
    return sorted(current, key=lambda link: (link.show, link.person))


def withdraw(topology: Topology, person: str) -> list[Link]:
    """Delete a person's links for all shows, and return them. UsageError if there is none."""
    theirs = {path: link for path, link in _stored(topology).items() if link.person.casefold() == person.casefold()}
    if not theirs:
        others = ", ".join(sorted({link.person for link in stored(topology)}))
        hint = f"choose from {others}" if others else "run this on the machine that serves the desk"
        raise UsageError(f"{person} has no link to a desk of {topology.name}", hint=hint)
    for path in theirs:
        path.unlink(missing_ok=True)
    files.sync_folder(_folder(topology))
    _remove_empty_folders(topology)
    return list(theirs.values())


def running_desks(topology: Topology) -> dict[str, str]:
    """Show → the address of its desk on this machine."""
    paths = sorted(_folder(topology).parent.glob("*.url"))
    return {path.stem: path.read_text() for path in paths if file_lock.is_locked(path.with_suffix(".lock"))}


@contextmanager
def announcing(topology: Topology, show: str, url: str) -> Iterator[None]:
    """Be this machine's desk of a show during the block. Raises Locked if there is one."""
    folder = _folder(topology).parent
    folder.mkdir(parents=True, exist_ok=True, mode=0o700)
    address = folder / f"{show}.url"
    try:
        with file_lock.locked(address.with_suffix(".lock"), f"stage --desk {show}"):
            files.write_text(address, url)
            try:
                yield
            finally:
                address.unlink(missing_ok=True)
    finally:
        _remove_empty_folders(topology)


def delete_ended(topology: Topology) -> None:
    for path, link in _stored(topology).items():
        if link.has_ended(topology):
            path.unlink(missing_ok=True)


def _folder(topology: Topology) -> Path:
    return home() / "desk" / topology.name / "links"


def _stored(topology: Topology) -> dict[Path, Link]:
    stored = {}
    for path in _folder(topology).glob("*.json"):
        with suppress(OSError, msgspec.DecodeError):
            stored[path] = msgspec.json.decode(path.read_bytes(), type=Link)
    return stored


def _remove_empty_folders(topology: Topology) -> None:
    folder = _folder(topology)
    for path in (folder, folder.parent, folder.parent.parent):
        with suppress(OSError):
            path.rmdir()


def _digest(text: str) -> str:
    return sha256(text.encode()).hexdigest()
