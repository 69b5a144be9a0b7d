"""The records of spools that `ledger accept` has given up. Without them, a restored store would seem complete."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from primetime.data.backup.cells import StoredCell
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.tables import spool_records
from primetime.data.storage.tables.spool_records import SpoolState

PART = "given_up_spools"  # in the manifest's `tables`, where earlier versions skip it


def read_cells(hbase: Hbase) -> list[StoredCell]:
    """A cell for each such spool, in order."""
    return [
        (spool.encode(), b"record", msgspec.json.encode(record), record.at_ms)
        for spool, record in sorted(spool_records.read_all(hbase).items())
        if record.state is SpoolState.GIVEN_UP
    ]


def restore(hbase: Hbase, cells: Iterable[StoredCell]) -> None:
    """Write the records that the store lacks. A spool that has come back keeps its own."""
    known = spool_records.read_all(hbase)
    for spool, _, record, _ in cells:
        if spool.decode() not in known:
            spool_records.write(hbase, spool.decode(), spool_records.decode(record))
