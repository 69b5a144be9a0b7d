# Managed by primetime (roles/logs); edits are lost
# ruff: noqa: PTH118, PTH208  (pathlib would be slow in each scan)
"""Finds and opens declared log files. An application controls their folder, so its links are never followed."""

from __future__ import annotations

import ctypes
import errno
import gzip
import os
import re
import stat
import struct
import zlib
from collections.abc import Collection, Iterator
from fnmatch import fnmatchcase

MAX_LINKS = 8
_NUMBER = r"[._-]\d[\d._T-]*"  # .1, -20270306 or .2027-03-06
_DATE = r"[._-]20\d\d[-_.]?\d\d[-_.]?\d\d"
_UNREADABLE = (".bz2", ".lz4", ".xz", ".zip", ".zst")
_AT_EMPTY_PATH, _STATX_BTIME = 0x1000, 0x800
_LIBC = ctypes.CDLL(None)


def matches(name: str, pattern: str) -> bool:
    """As in a shell, a wildcard does not match a leading dot."""
    return fnmatchcase(name, pattern) and (pattern.startswith(".") or not name.startswith("."))


def original_name(name: str, pattern: str, neighbours: Collection[str]) -> str:
    """The declared name that a file has, or had before its rotation. Empty for any other file."""
    if name.endswith(_UNREADABLE):
        return ""
    plain = name.removesuffix(".gz")
    is_declared = matches(plain, pattern)
    if parts := re.fullmatch(rf"(.+?)({_NUMBER})(\.[a-z]+)?", plain):
        base, numbers, extension = parts.groups("")
        # The first numbers may belong to the name, as in app-2-2027-03-06.log.
        for cut in (0, *(date.start() for date in re.finditer(_DATE, numbers))):
            stem = base + numbers[:cut] + extension
            is_rotation = not extension or re.match(_DATE, numbers[cut:])  # app-2.log may be of another program
            if matches(stem, pattern) and (stem in neighbours if is_declared else is_rotation):
                return stem
    return plain if is_declared else ""


def open_folders(pattern: str, problems: dict[str, str]) -> Iterator[tuple[str, int]]:
    """Yield (path, descriptor) of each matching folder. Only root's links before the first wildcard are followed."""

    def walk(parent: int | None, path: str, name: str, rest: list[str], links: int) -> Iterator[tuple[str, int]]:
        folder = None
        try:
            folder = _enter(parent, name, links)
            if not rest:
                yield path, folder
            elif re.search(r"[*?[]", rest[0]):
                for child in list_folder(folder):
                    if matches(child, rest[0]):
                        yield from walk(folder, os.path.join(path, child), child, rest[1:], 0)
            else:
                yield from walk(folder, os.path.join(path, rest[0]), rest[0], rest[1:], links)
        except (FileNotFoundError, NotADirectoryError):  # it may appear later
            pass
        except OSError as error:
            problems[path] = str(error.strerror)
        finally:
            if folder is not None:
                os.close(folder)

    return walk(None, "/", "/", list(filter(None, pattern.split("/"))), MAX_LINKS)


def _enter(parent: int | None, name: str, links: int) -> int:
    entry = os.open(name, os.O_PATH | os.O_NOFOLLOW, dir_fd=parent)
    try:
        status = os.fstat(entry)
        if stat.S_ISLNK(status.st_mode):
            if status.st_uid or not links:
                os.stat(f"{name}/", dir_fd=parent)  # a link to a file is no folder of logs
                raise OSError(errno.ELOOP, "It is a link")
            target = os.readlink("", dir_fd=entry)
            for part in ("/" if target.startswith("/") else ".", *filter(None, target.split("/"))):
                parent = _enter(parent, part, links - 1)
                os.close(entry)
                entry = parent
        return os.open(".", os.O_PATH, dir_fd=entry)
    finally:
        os.close(entry)


def list_folder(folder: int) -> set[str]:
    return set(os.listdir(f"/proc/self/fd/{folder}"))


class Content:
    """An open file. Inode and time of birth identify it, since a device's number can change with a reboot."""

    is_packed = False

    def __init__(self, folder: int, name: str) -> None:
        self._file = os.fdopen(os.open(name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=folder), "rb", 0)
        self.at_opening = self.status()
        answer = ctypes.create_string_buffer(256)  # struct statx; its time stays 0 if the file system has none
        _LIBC.statx(self._file.fileno(), b"", _AT_EMPTY_PATH, _STATX_BTIME, answer)
        seconds, nanoseconds = struct.unpack_from("qI", answer, 80)
        self.inode, self.born_ns = self.at_opening.st_ino, seconds * 10**9 + nanoseconds

    def status(self) -> os.stat_result:
        return os.fstat(self._file.fileno())

    def size(self) -> int:
        return self.status().st_size

    def read(self, offset: int, count: int) -> bytes:
        return os.pread(self._file.fileno(), count, offset)

    def __del__(self) -> None:
        if hasattr(self, "_file"):
            self._file.close()


class PackedContent(Content):
    """A gzip file. It keeps the last piece, because each step back would unpack the file from its start."""

    is_packed = True

    def __init__(self, folder: int, name: str) -> None:
        super().__init__(folder, name)
        self._unpacked, self._piece, self._size = gzip.GzipFile(fileobj=self._file), b"", -1

    def size(self) -> int:
        if self._size < 0:
            self.read(1 << 62, 0)
            self._size = self._unpacked.tell()
        return self._size

    def read(self, offset: int, count: int) -> bytes:
        try:
            if 0 < (back := self._unpacked.tell() - offset) <= len(self._piece):
                self._piece = self._piece[-back:]
            else:
                self._piece = b""
                self._unpacked.seek(offset)
            self._piece += self._unpacked.read(max(0, count - len(self._piece)))
        except (EOFError, zlib.error, gzip.BadGzipFile) as error:
            raise OSError(errno.EBADMSG, "It is no complete gzip file") from error
        return self._piece[:count]
