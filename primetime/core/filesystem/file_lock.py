"""Locks between processes, for commands on the same topology and changes of the same files.

The file of a lock names its holder, and is deleted when the lock is released. Descriptors are close-on-exec, so that a
host started under a lock does not inherit it.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import time
from collections.abc import Iterator
from pathlib import Path

from primetime.core.errors import PrimetimeError
from primetime.core.guards.refusals import Locked
from primetime.core.paths import RUN, STATE
from primetime.core.records import identity
from primetime.core.waiting import attempts


@contextlib.contextmanager
def locked(path: Path, command: str, timeout_s: float = 0) -> Iterator[int]:
    """Hold the lock at `path`, and yield its descriptor. Raises PrimetimeError with the holder after a timeout."""
    fd = _acquire(path, command, timeout_s)
    try:
        yield fd
    finally:
        # Unlinked while still held, so that waiting processes notice that their file is outdated, and retry.
        path.unlink(missing_ok=True)
        os.close(fd)
        remove_empty(path.parent)


def is_locked(path: Path) -> bool:
    """Whether a running process holds the lock at `path`."""
    try:
        fd = os.open(path, os.O_RDONLY)
    except FileNotFoundError:
        return False
    try:
        return is_locked_by_other(fd)
    finally:
        os.close(fd)


def is_locked_by_other(fd: int) -> bool:
    """Whether another process holds the lock of an open file, even if the file was deleted."""
    try:
        fcntl.flock(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    return False


def remove_empty(folder: Path) -> None:
    """Remove an empty folder in /run/primetime, or that folder itself. That of existing hosts stays: ssh needs it."""
    if folder == RUN or (RUN in folder.parents and not (STATE / folder.relative_to(RUN)).is_dir()):
        with contextlib.suppress(OSError):
            folder.rmdir()


def _acquire(path: Path, command: str, timeout_s: float) -> int:
    for _ in attempts(timeout_s, 0.01):  # not a blocking flock, which under gevent could block the holder itself
        fd = _try(path)
        if fd is not None:
            os.truncate(fd, 0)
            content = {"pid": os.getpid(), "command": command, "since": time.time(), "by": identity.operator()}
            os.pwrite(fd, json.dumps(content).encode(), 0)
            return fd
    raise Locked(
        f"{command} has to wait: {holder(path) or 'another process'} holds {path}",
        hint="run it again when that has ended",
    )


def _try(path: Path) -> int | None:
    """Open and lock the file at `path`. Returns None if another process holds it."""
    while True:
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            fd = os.open(path, os.O_RDWR | os.O_CREAT, 0o644)
        except PermissionError:
            raise PrimetimeError(f"cannot write {path}", hint="run the same command as root, or with sudo") from None
        except FileNotFoundError:  # another process has just removed the folder
            continue
        try:
            fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            os.close(fd)
            return None
        if os.fstat(fd).st_nlink:
            return fd
        os.close(fd)


def holder(path: Path) -> str | None:
    """The command that holds the lock at `path`, with its pid, start and operator, or None."""
    if not is_locked(path):
        return None
    try:
        record = json.loads(path.read_text())
        return identity.lock_holder(record["command"], record["pid"], record["since"], record.get("by", "this machine"))
    except (OSError, ValueError, KeyError):  # the holder is still writing the file
        return "another process"
