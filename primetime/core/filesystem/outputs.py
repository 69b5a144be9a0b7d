"""Files and folders that the caller names. They get the caller's umask, which a command replaces for its other work."""

from __future__ import annotations

import errno
import os
import stat
import sys
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO

from primetime.core import files, notices
from primetime.core.errors import UsageError

PRIVATE = 0o600  # of files with viewers' names

_FORMATS = (".pdf", ".doc", ".docx", ".xlsx", ".csv", ".json", ".md", ".txt", ".png", ".xml", ".zip")
_callers_umask = 0  # until `replace_umask`, the kernel applies it


def replace_umask(umask: int) -> None:
    """Set the umask of this process, and keep the caller's for outputs."""
    global _callers_umask
    _callers_umask |= os.umask(umask)


def mode(widest: int = 0o644) -> int:
    return widest & ~_callers_umask


def make_folder(folder: Path) -> None:
    """Create a folder and its missing parents."""
    if not folder.parent.exists():
        make_folder(folder.parent)
    folder.mkdir(mode(0o777), exist_ok=True)


def create(path: Path, widest: int = 0o666) -> BinaryIO:
    """Open a file for writing. An existing one keeps its mode."""
    return open(path, "wb", opener=lambda name, flags: os.open(name, flags, mode(widest)))


def make_stdout_private() -> None:
    """Call this before printing viewers' names. It concerns only a file that the shell's `>` has just emptied."""
    with suppress(OSError):  # no descriptor, another's file, or a file system without modes
        status = os.fstat(sys.stdout.fileno())
        if stat.S_ISREG(status.st_mode) and not status.st_size:
            os.fchmod(sys.stdout.fileno(), status.st_mode & PRIVATE)


def write(path: Path, content: str | bytes) -> None:
    with create(path) as file:
        file.write(content.encode() if isinstance(content, str) else content)


def replace(path: Path, text: str, widest: int = 0o644) -> None:
    """Write a file atomically, also on a share that refuses chmod. A device or a pipe is written to, not replaced."""
    if _is_stream(path):
        write(path, text)
    else:
        files.write_bytes(path, text.encode(), mode(widest), is_mode_required=False)


def try_chmod(path: Path, wanted: int) -> bool:
    """Set the mode of an own file. False on a file system without modes, such as SMB or exFAT."""
    try:
        path.chmod(wanted)
    except OSError as error:
        if error.errno not in (errno.EPERM, errno.EACCES, errno.ENOTSUP, errno.ENOSYS):
            raise
        return False
    return True


def check_page(path: Path) -> None:
    """Check the --output of an HTML page before the work begins. Raises UsageError, or OSError."""
    if path.is_dir():
        raise UsageError(f"{path} is a folder", hint="give --output the name of a file")
    parent = next(folder for folder in path.absolute().parents if folder.exists())
    if not parent.is_dir():
        raise OSError(errno.ENOTDIR, os.strerror(errno.ENOTDIR), str(parent))
    if not _is_stream(path) and not os.access(parent, os.W_OK):
        number = errno.EROFS if os.statvfs(parent).f_flag & os.ST_RDONLY else errno.EACCES
        raise OSError(number, os.strerror(number), str(parent))
    warn_of_suffix(path, "an HTML page", "end its name with .html; a browser can print the page as a PDF")


def warn_of_suffix(path: Path, content: str, hint: str, fitting: tuple[str, ...] = ()) -> None:
    """Warn if the name of an output promises a format that primetime does not write there."""
    if path.suffix.lower() in set(_FORMATS) - set(fitting):
        notices.send(f"warning: {path} will be {content}, despite its name: {hint}")


def _is_stream(path: Path) -> bool:
    return path.exists() and (not path.is_file() or path.parent == Path("/dev"))
