"""The copies of a service's files, from before a change until it runs on the new ones (converge/removal/FORMAT.md).

Its text is sent to the host, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import hashlib
import json
import os
import shutil
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import TypedDict

from primetime.core.filesystem import fsync

FOLDER = "/var/lib/primetime-kept"


class _Name(TypedDict, total=False):
    """With `link`, the name itself is kept, and not the file that it leads to. It is empty if that was no link."""

    link: str


class Entry(_Name):
    """`copy` is empty if there was no file. `risk` is a reason not to go back."""

    copy: str
    saved: float
    risk: str


def is_within_any(key: str, roots: Iterable[str]) -> bool:
    return any(key == root or key.startswith(f"{root}/") for root in roots)


class KeptFiles:
    """`entries` has one for each changed path, and one for the name of each operation that cannot be undone."""

    def __init__(self, service: str) -> None:
        self._folder = Path(FOLDER, service)
        self._index = self._folder / "index.json"
        self.entries: dict[str, Entry] = json.loads(self._index.read_text()) if self._index.exists() else {}

    def save(self, risks: Mapping[str, str], follows_links: bool = True) -> None:
        """Copy each of these files, unless an earlier version of it is kept."""
        Path(FOLDER).mkdir(mode=0o700, exist_ok=True)
        self._folder.mkdir(mode=0o700, exist_ok=True)
        for key, risk in risks.items():
            if key not in self.entries:
                self.entries[key] = self._new_entry(key, follows_links)
            self.entries[key]["risk"] = self.entries[key]["risk"] or risk
        self._write_index()

    def restore(self, keys: Iterable[str]) -> None:
        """Put files back with their owners, modes and times, and delete those that are new."""
        for key in reversed(list(keys)):  # a new folder may have taken the place of a link
            if "link" in self.entries[key]:
                _restore_name(Path(key), self.entries[key]["link"])
            if self.entries[key].get("link"):
                continue
            path = Path(key).resolve()
            if copy := self.entries[key]["copy"]:
                path.parent.mkdir(parents=True, exist_ok=True)
                _copy_file(self._folder / copy, path)
            elif path.is_file():
                path.unlink()

    def forget(self, keys: Iterable[str]) -> None:
        dropped = [self.entries.pop(key) for key in list(keys)]
        if not self.entries:
            self._index.unlink(missing_ok=True)
            shutil.rmtree(self._folder, ignore_errors=True)
            with suppress(OSError):  # other services have copies
                Path(FOLDER).rmdir()
        elif dropped:
            self._write_index()
            for copy in filter(None, (entry["copy"] for entry in dropped)):
                (self._folder / copy).unlink()

    def earlier_content(self, key: str) -> bytes:
        """The content that the service has last run with."""
        if key not in self.entries:
            return content(key)
        copy = self.entries[key]["copy"]
        return (self._folder / copy).read_bytes() if copy else b""

    def is_untouched(self, key: str) -> bool:
        """Whether a file is still as it was kept, as after a write that has failed."""
        link = self.entries[key].get("link")
        if link is not None and (link or link_target(key)):
            return link == link_target(key)
        copy = self.entries[key]["copy"]
        return key.startswith("/") and fingerprint(key) == (fingerprint(str(self._folder / copy)) if copy else "")

    def changed_at(self, key: str) -> float:
        changed = Path(key).stat().st_ctime if _is_file(key) else 0
        return max(changed, self.entries[key]["saved"])

    def _new_entry(self, key: str, follows_links: bool) -> Entry:
        if follows_links:
            return {"copy": self._copy(key), "saved": time.time(), "risk": ""}
        link = link_target(key)
        return {"copy": "" if link else self._copy(key), "saved": time.time(), "risk": "", "link": link}

    def _copy(self, key: str) -> str:
        if not _is_file(key):
            return ""
        name = os.urandom(8).hex()
        _copy_file(Path(key), self._folder / name)
        return name

    def _write_index(self) -> None:
        write_json(self._index, self.entries)


def write_json(path: Path, value: object) -> None:
    """Replace a file that only root may read, atomically and durably."""
    new = path.with_suffix(".new")
    new.touch(mode=0o600)
    new.write_text(json.dumps(value))
    _rename_durably(new, path)


def replace_content(path: Path, data: bytes) -> None:
    """Replace a file atomically, and keep its owner and mode."""
    new = path.with_name(f".{path.name}.edited")
    _copy_file(path, new)
    new.write_bytes(data)
    _rename_durably(new, path)


def content(key: str) -> bytes:
    return Path(key).read_bytes() if _is_file(key) else b""


def fingerprint(path: str) -> str:
    """Changes with the content, owner or mode of a file. It is empty if there is nothing at the path."""
    if not Path(path).is_file():
        return "other" if os.path.lexists(path) else ""
    digest = hashlib.sha256()
    with Path(path).open("rb") as file:
        while block := file.read(1 << 20):
            digest.update(block)
    attributes = Path(path).stat()
    return f"{digest.hexdigest()} {attributes.st_uid}:{attributes.st_gid} {attributes.st_mode:o}"


def link_target(path: str) -> str:
    """The target of a symbolic link, or an empty string for anything else."""
    return os.readlink(path) if Path(path).is_symlink() else ""  # noqa: PTH115 (pathlib would drop a last slash)


def remove_empty_folders(top: Path) -> None:
    """Delete a folder, and those in it, as far as they have no files."""
    if not top.is_symlink():
        for folder, _, _ in os.walk(top, topdown=False):
            with suppress(OSError):
                Path(folder).rmdir()


def _restore_name(path: Path, link: str) -> None:
    """Make the name a link again, or free it for a file."""
    remove_empty_folders(path)
    if path.is_symlink() or (link and path.is_file()):
        path.unlink()
    if link and not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.symlink_to(link)


def _is_file(key: str) -> bool:
    return key.startswith("/") and Path(key).is_file()


def _copy_file(source: Path, target: Path) -> None:
    """Nobody else can read the copy before it has the owner and the mode of its source."""
    new = target.with_name(f"{target.name}.new")
    new.unlink(missing_ok=True)
    descriptor = os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    with os.fdopen(descriptor, "wb") as copy, source.open("rb") as original:
        shutil.copyfileobj(original, copy)
    attributes = source.stat()
    os.chown(new, attributes.st_uid, attributes.st_gid)
    shutil.copystat(source, new)
    _rename_durably(new, target)


def _rename_durably(new: Path, target: Path) -> None:
    fsync.flush(new)
    new.replace(target)
    fsync.flush(target.parent)
