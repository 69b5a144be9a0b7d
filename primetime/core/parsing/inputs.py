"""Opens files that users give, with a limit on their size. docs/supported.md lists the limits."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import BinaryIO

from primetime.core.errors import UsageError

MAX_BYTES = 10_000_000  # of a text file; a topology with 5,000 shows has 600 KB
MAX_PLAN_BYTES = 100_000_000  # enough for thousands of operations with the longest diffs
_BLOCK = 1 << 20


def read_bytes(path: Path, kind: str, most_bytes: int = MAX_BYTES) -> bytes:
    """The content of a file that should be `kind`, such as "a saved plan". Raises OSError, and UsageError."""
    with path.open("rb") as file:
        require_size(os.fstat(file.fileno()).st_size, str(path), kind, most_bytes)
        return read_stream(file, str(path), kind, most_bytes)


def read_stream(file: BinaryIO, where: str, kind: str, most_bytes: int = MAX_BYTES) -> bytes:
    """The same for an open file of unknown size, such as a pipe."""
    return b"".join(_blocks(file, where, kind, most_bytes))


@contextmanager
def opened(name: str, kind: str, most_bytes: int) -> Iterator[BinaryIO]:
    """A file that can be read more than once. A pipe is copied to a temporary file. Raises UsageError."""
    import tempfile  # imported late: every command loads this module

    try:
        file = Path(name).open("rb")  # noqa: SIM115 (errors of the caller's work are not about this file)
    except OSError as error:
        raise UsageError(f"{name} cannot be read ({error.strerror})", hint=f"choose {kind}") from None
    with file:
        status = os.fstat(file.fileno())
        require_size(status.st_size, name, kind, most_bytes)
        if stat.S_ISREG(status.st_mode):
            yield file
        else:
            with tempfile.TemporaryFile() as copy:
                copy.writelines(_blocks(file, name, kind, most_bytes))
                yield copy


def require_size(size: int, where: str, kind: str, most_bytes: int = MAX_BYTES) -> None:
    if size > most_bytes:
        unit, factor = next(pair for pair in (("GB", 10**9), ("MB", 10**6), ("KB", 1000)) if most_bytes >= pair[1])
        raise UsageError(f"{where} has more than {most_bytes / factor:g} {unit}", hint=f"choose {kind}")


def _blocks(file: BinaryIO, where: str, kind: str, most_bytes: int) -> Iterator[bytes]:
    size = 0
    while block := file.read(_BLOCK):
        size += len(block)
        require_size(size, where, kind, most_bytes)
        yield block
