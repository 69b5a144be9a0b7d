"""The shows into which a restore has written events, as rows of the table `forgotten`.

A restore that fails leaves no trace in the ledger. These rows tell the next backup to read its shows.
"""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from contextlib import contextmanager

from primetime.data.storage.hbase import Hbase
from primetime.data.storage.tables.erasures import overwrite
from primetime.data.storage.tables.forgotten import TABLE

_PREFIX = b"restored:"
_WRITING = b"writing"


@contextmanager
def writing(hbase: Hbase, show: str) -> Iterator[None]:
    """Mark a show while its events are written. The mark stays after an error, since a write may still arrive."""
    _mark(hbase, show, _WRITING)
    yield
    _mark(hbase, show, _new_version())


def versions(hbase: Hbase) -> dict[str, bytes]:
    """Return show → a value that changes with each restore, and with each call while a restore is unfinished."""
    return {
        row.removeprefix(_PREFIX).decode(): _new_version() if value == _WRITING else value
        for row, _, value, _ in hbase.scan(TABLE, _PREFIX, _PREFIX[:-1] + b";")
    }


def _new_version() -> bytes:
    return secrets.token_hex(8).encode()


def _mark(hbase: Hbase, show: str, value: bytes) -> None:
    overwrite(hbase, _PREFIX + show.encode(), b"version", value)
