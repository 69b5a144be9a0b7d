"""Notes each erased vote without its voter or choice, so that a result can give their number."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable

from primetime.core.event import DIGEST_LENGTH
from primetime.data.storage.classify import Rejected, kind, poll_and_choice, select
from primetime.data.storage.hbase import Cell, Hbase
from primetime.data.storage.hbase.key_values import ScannedCell
from primetime.data.storage.polls.in_hbase import ERASED, TABLE
from primetime.data.storage.tables.evidence import if_table_exists
from primetime.data.storage.tables.segment_polls import name_hash


def record(hbase: Hbase, events: Iterable[ScannedCell]) -> None:
    """Note the votes among cells of the table `events`. Call it before they are deleted. Safe to retry."""
    rows = defaultdict[bytes, list[Cell]](list)
    for _, qualifier, event, received_ms in events:
        fields = select(event)
        if isinstance(fields, Rejected) or kind(fields) != "vote":
            continue
        poll, _ = poll_and_choice(fields, event)
        if poll:
            receipt = qualifier[-DIGEST_LENGTH:] + received_ms.to_bytes(8)
            rows[_row(fields["show"], poll)].append((receipt, b"yes", received_ms))
    if rows:
        with if_table_exists(hbase, TABLE):
            hbase.put(TABLE, rows)


def read(hbase: Hbase, show: str, poll: str) -> dict[bytes, list[int]]:
    """Return digest → times of receipt for a poll's erased votes."""
    votes = defaultdict[bytes, list[int]](list)
    row = _row(show, poll)
    with if_table_exists(hbase, TABLE):
        for _, receipt, _, received_ms in hbase.scan(TABLE, row, row + b"\0"):
            votes[receipt[:DIGEST_LENGTH]].append(received_ms)
    return votes


def _row(show: str, poll: str) -> bytes:
    return f"{ERASED}{show}:{name_hash(poll)}".encode()
