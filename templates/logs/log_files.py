# Managed by primetime (roles/logs); edits are lost
# ruff: noqa: PTH118  (pathlib would be slow in each scan)
"""Follows log files through their rotations, and cuts them into records.

A position belongs to a content, not to a name. It stays with a renamed file. If its file is truncated or deleted, it
moves to the copy or gzip file that has the same first bytes, and the same bytes before the position.
"""

from __future__ import annotations

import errno
import os
import re
import stat
import time
import zlib
from collections.abc import Iterator
from contextlib import contextmanager

from log_folders import Content, PackedContent, list_folder, matches, open_folders, original_name

RECORD_BYTES = 64 << 10  # a longer record is split
READ_BYTES, READ_LINES = 256 << 10, 2000  # of one file, before the next one has its turn
HEAD_BYTES, TAIL_BYTES = 256, 1024  # compared to recognize a content
RECORD_S = 2.0  # silence that ends a record of several lines
LINE_S = 30.0  # silence that ends the half-written line of a rotated file
COPY_S = 1.0  # time to find the copy of a truncated or deleted file
DELETED_S = 600.0  # the longest that a deleted file is kept open, and so on the disk


class Source:
    """An entry of logs_sender_files."""

    def __init__(self, name: str, path: str, starts: str = "") -> None:
        self.name, self.path, self.starts = name, path, re.compile(starts.encode()) if starts else None
        self.since_s = time.time() - 1  # files that were rotated earlier are not sent; their clock is coarse

    def covers(self, path: str) -> bool:
        names, patterns = path.split("/"), self.path.split("/")
        return len(names) == len(patterns) and all(map(matches, names, patterns))


class LogFile:
    """The position in one file. `path` is its name before any rotation."""

    SAVED = ("path", "inode", "born_ns", "start", "head", "offset", "tail_crc", "size", "is_rotated", "is_truncated")

    def __init__(self, source: Source, path: str, content: Content | None = None, is_rotated: bool = False) -> None:
        self.source, self.path, self.content, self.is_rotated = source, path, content, is_rotated
        self.inode: int = content.inode if content else 0
        self.born_ns: int = content.born_ns if content else 0
        self.start = self.offset = self.size = self.tail_crc = 0
        self.head = ""  # the bytes from `start` on, as Latin-1
        self.grown_at = self.listed_at = time.monotonic()
        self.missed_at = 0.0
        self.was_watched = self.is_truncated = self.has_half_line = False

    def is_in(self, content: Content, may_be_shorter: bool = False) -> bool:
        """Whether a file has this content. A copy lacks the lines that were written just before the truncation."""
        head = content.read(self.start, len(self.head)).decode("latin-1")
        if may_be_shorter and content.size() < self.offset:
            return bool(head) and self.head.startswith(head)
        count = min(self.offset - self.start, TAIL_BYTES)
        is_same = head == self.head or (may_be_shorter and bool(head) and self.head.startswith(head))
        return is_same and zlib.crc32(content.read(self.offset - count, count)) == self.tail_crc

    def measure(self) -> bool:
        """Note the file's size and first bytes. False if it has another content now."""
        assert self.content
        if self.content.is_packed and self.head:
            return True
        size = self.content.size()
        if not self.head:  # after a truncation, a writer without O_APPEND leaves a hole
            self.start = 0
            while zeros := len(piece := self.content.read(self.start, READ_BYTES)) - len(piece.lstrip(b"\0")):
                self.start += zeros
            self.offset = self.start
        head = self.content.read(self.start, HEAD_BYTES).decode("latin-1")
        if self.head and (size < self.size or not self.is_in(self.content)):
            return False
        if size != self.size:
            self.grown_at, self.has_half_line = time.monotonic(), False
        self.size, self.head, self.was_watched = size if head else self.start, head, True
        return True

    def take(self) -> tuple[list[bytes], bool]:
        """Move past the next complete records. Return them, and whether they are only a part of one."""
        if not self.content or self.offset >= self.size:
            return [], False
        back = min(self.offset - self.start, TAIL_BYTES)
        piece = self.content.read(self.offset - back, back + min(READ_BYTES, self.size - self.offset))
        if len(piece) <= back or not (self.content.is_packed or self.is_in(self.content)):
            return [], False  # truncated since the last scan
        data = piece[back:]
        records = self._cut(data)
        if records and max(map(len, records)) > RECORD_BYTES:
            records = records[: next(n for n, record in enumerate(records) if len(record) > RECORD_BYTES) or 1]
        used = min(sum(map(len, records)) + len(records), len(data))
        if is_part := len(records[0]) > RECORD_BYTES if records else len(data) == READ_BYTES:
            # not within a character of UTF-8
            used = next((n for n in range(RECORD_BYTES, RECORD_BYTES - 4, -1) if data[n] >> 6 != 2), RECORD_BYTES)
            records = [data[:used]]
        self.offset += used
        self.tail_crc = zlib.crc32(piece[max(0, back + used - TAIL_BYTES) : back + used])
        self.has_half_line = self.offset + len(data) - used == self.size and data.find(b"\n", used) < 0
        return records, is_part

    def _cut(self, data: bytes) -> list[bytes]:
        starts = self.source.starts
        *lines, rest = data.split(b"\n", -1 if starts else READ_LINES)
        is_at_end = self.offset + len(data) == self.size and b"\n" not in rest
        silent_s = time.monotonic() - self.grown_at if is_at_end else 0
        if rest and self.is_rotated and silent_s > LINE_S:
            lines.append(rest)
        if not starts or not lines:
            return lines
        ends = [number for number, line in enumerate(lines) if number and starts.match(line)]
        if (rest and starts.match(rest)) or silent_s > (LINE_S if rest else RECORD_S):
            ends.append(len(lines))
        return [b"\n".join(lines[first:end]) for first, end in zip([0, *ends], ends[:READ_LINES], strict=False)]


class LogFiles:
    """All declared files. `problems` has the reason for each unreadable path, and `gaps` grows by each loss."""

    def __init__(self, sources: list[Source]) -> None:
        self.sources, self.files = sources, list[LogFile]()
        self.problems: dict[str, str] = {}
        self.gaps: list[tuple[LogFile, str]] = []
        self._damaged: dict[tuple[int, int], OSError] = {}  # gzip files by inode and time, which are unpacked once

    def unsent_bytes(self) -> int:
        return sum(max(0, file.size - file.offset) for file in self.files if not file.has_half_line)

    def take(self) -> Iterator[tuple[LogFile, list[bytes], bool]]:
        """Yield some records of each path in turn, from its oldest file that has any."""
        by_path: dict[str, list[LogFile]] = {}
        for file in self.files:
            by_path.setdefault(file.path, []).append(file)
        for path, files in by_path.items():
            if any(not file.content and time.monotonic() - file.missed_at < COPY_S for file in files):
                continue  # its copy may have earlier lines
            waiting = [file for file in files if file.content and file.offset < file.size]
            for file in sorted(waiting, key=lambda file: (not file.is_rotated, _age(file))):
                records, is_part = list[bytes](), False
                with self._reading(path):
                    records, is_part = file.take()
                if records:
                    self.files.sort(key=lambda other: other.path == path)
                    yield file, records, is_part
                if records or not (file.has_half_line or path in self.problems):
                    break

    def scan(self) -> None:
        """Look for new, grown, rotated and lost files.

        Folders are listed before files are measured. So the original of a listed copy has either been measured with
        that content, or has been truncated, and then the copy is complete.
        """
        self.problems, began = {}, time.monotonic()
        new = self._list()
        self.files += [file for file in new if not file.is_rotated]
        for file in self.files:  # including those that this loop adds
            with self._reading(file.path):
                if file.content and not file.measure():
                    self.files.append(LogFile(file.source, file.path, file.content, file.is_rotated))
                    file.content, file.inode, file.is_truncated = None, 0, True
        for file in new:
            if file.is_rotated:
                with self._reading(file.path):
                    self._add_rotated(file)
        self.files = [file for file in self.files if (file.content and file.listed_at >= began) or self._keeps(file)]

    @contextmanager
    def _reading(self, path: str) -> Iterator[None]:
        """One unreadable file must not stop the others."""
        try:
            yield
        except FileNotFoundError:  # rotated just now
            pass
        except OSError as error:
            self.problems[path] = str(error.strerror)

    def _list(self) -> list[LogFile]:
        """Find the known files again, and return the others, the oldest first."""
        opened = {_key(file.content.at_opening): file for file in self.files if file.content}
        closed = {(file.inode, file.born_ns): file for file in self.files if not file.content}
        inodes, new, links = {inode for inode, _ in closed}, list[LogFile](), dict[str, tuple[int, int]]()
        for source, path, folder, name, original in self._entries():
            with self._reading(shown := os.path.join(path, name)):
                status = os.lstat(name, dir_fd=folder)
                if original and stat.S_ISLNK(status.st_mode):
                    links[shown] = _key(os.stat(name, dir_fd=folder))
                is_wanted = original and (source.covers(shown) or status.st_mtime >= source.since_s)
                file = opened.get(_key(status))
                if not file and stat.S_ISREG(status.st_mode) and (is_wanted or status.st_ino in inodes):
                    content = (PackedContent if name.endswith(".gz") else Content)(folder, name)
                    if _key(content.at_opening) != _key(status):
                        continue  # rotated just now
                    if file := closed.get((content.inode, content.born_ns)):
                        file.content = content
                    elif is_wanted and content.at_opening.st_nlink > 1:
                        raise OSError(errno.EMLINK, "It is a hard link")
                    elif is_wanted:
                        new.append(file := LogFile(source, os.path.join(path, original), content))
                if file:
                    opened[_key(status)] = file
                    file.listed_at, file.missed_at = time.monotonic(), 0.0
                    if source is file.source:
                        file.is_rotated = name != original
        self.problems |= {path: "It is a link" for path, target in links.items() if target not in opened}
        return sorted(new, key=_age)

    def _entries(self) -> Iterator[tuple[Source, str, int, str, str]]:
        """Yield (source, folder, its descriptor, name, name before rotation) for all entries of the folders."""
        for source in self.sources:
            folders, pattern = os.path.split(source.path)
            for path, folder in open_folders(folders, self.problems):
                with self._reading(path):
                    for name in (names := list_folder(folder)):
                        if not (name.endswith(".gz") and name[:-3] in names):  # gzip is still at work
                            yield source, path, folder, name, original_name(name, pattern, names)

    def _add_rotated(self, new: LogFile) -> None:
        """Continue a known content in this file, or else read it whole, unless it is being copied from its original."""
        content = new.content
        assert content
        if not content.at_opening.st_size:
            return
        if damage := self._damaged.get(version := (content.inode, content.at_opening.st_ctime_ns)):
            raise damage.with_traceback(None)
        try:
            new.measure()
        except OSError as error:
            self._damaged[version] = error
            raise
        related = [file for file in self.files if file.head and file.source is new.source]
        for file in sorted(related, key=lambda file: file.path != new.path):
            is_gone = not file.content or not file.content.status().st_nlink
            if is_gone and (file.path == new.path or content.is_packed) and file.is_in(content, file.is_truncated):
                if (lost := file.size - max(file.offset, new.size)) > 0:
                    self.gaps.append((file, f"{lost} bytes of {file.path} were lost between its copy and truncation"))
                new.offset = min(file.offset, new.size)
                count = min(new.offset - new.start, TAIL_BYTES)
                is_shorter = new.offset < file.offset
                new.tail_crc = zlib.crc32(content.read(new.offset - count, count)) if is_shorter else file.tail_crc
                self.files[self.files.index(file)] = new
                return
        originals = [file for file in related if file.path == new.path and file.born_ns <= new.born_ns]
        if new.head and not any(_may_be_copy(new, file) for file in originals):
            # A file that was empty when the sender stopped has no bytes to be recognized by.
            self.files = [*(file for file in self.files if file.content or file.head or file.path != new.path), new]

    def _keeps(self, file: LogFile) -> bool:
        """Whether to keep the position of a file that was not in its folder. Otherwise, its unsent rest is a gap."""
        now, unsent = time.monotonic(), file.size - file.offset
        file.missed_at = file.missed_at or now
        if now - file.missed_at < COPY_S:
            return True
        if file.content:
            file.is_rotated = True
            is_in_use = unsent > 0 or now - max(file.grown_at, file.missed_at) < LINE_S
            if is_in_use and (file.content.status().st_nlink or now - file.missed_at < DELETED_S):
                return True
        elif not file.is_truncated and any(file.path.startswith(p) or p.startswith(file.path) for p in self.problems):
            return True  # it may only be unreadable
        what = f"{file.path} was {'truncated' if file.is_truncated else 'removed'}"
        if unsent > 0:
            self.gaps.append((file, f"{what} before it was sent: at least {unsent} bytes are lost"))
        elif not file.was_watched and not file.is_rotated:
            self.gaps.append((file, f"{what} while the sender was stopped: any lines after byte {file.size} are lost"))
        return False


def _may_be_copy(new: LogFile, original: LogFile) -> bool:
    assert new.content
    if new.content.is_packed or not original.content or original.is_rotated:
        return False
    count = min(new.size, TAIL_BYTES)
    ends = (content.read(new.size - count, count) for content in (new.content, original.content))
    return next(ends) == next(ends) or not original.is_in(original.content)


def _age(file: LogFile) -> tuple[int, int]:
    return file.content.status().st_mtime_ns if file.content else 0, file.born_ns


def _key(status: os.stat_result) -> tuple[int, int]:
    return status.st_dev, status.st_ino
