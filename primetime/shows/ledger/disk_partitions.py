"""Stores more lines than fit in memory in partitions on disk, which are processed one at a time."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack
from tempfile import TemporaryFile
from types import TracebackType
from typing import IO
from zlib import crc32

from primetime.core.paths import home

PARTITIONS = 256
_BUFFER_BYTES = 4096  # of each file; from Python 3.14, the default is 128 KiB


class DiskPartitions:
    """Unnamed temporary files in PRIMETIME_HOME, which disappear with this process."""

    def __init__(self) -> None:
        home().mkdir(parents=True, exist_ok=True)
        self._open = ExitStack()
        self._files = [self._open.enter_context(_temporary_file()) for _ in range(PARTITIONS)]

    def __enter__(self) -> DiskPartitions:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, _: TracebackType | None) -> None:
        self._open.close()

    def keep(self, key: bytes, line: bytes) -> None:
        """Store a line without newline. Lines with the same key are in the same partition."""
        self._files[crc32(key) % PARTITIONS].write(line + b"\n")

    def __iter__(self) -> Iterator[Iterator[bytes]]:
        """The lines of each partition, in order of arrival."""
        for file in self._files:
            file.seek(0)
            yield (line[:-1] for line in file)


def _temporary_file() -> IO[bytes]:
    return TemporaryFile(dir=home(), buffering=_BUFFER_BYTES)
