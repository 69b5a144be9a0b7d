"""Counts the events of a rehearsal that arrived more than once."""

from __future__ import annotations

from collections.abc import Iterator

from primetime.core.event import rows_of_show
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.tables.slices import read_slices
from primetime.shows.rehearsal.ids import started_ms

CLOCK_MARGIN_MS = 5_000  # a collector's clock may be behind this machine's


def count_repeats(hbase: Hbase, show: str, run: str) -> int:
    """HBase keeps a version of an event's cell for each receipt. A certificate's `duplicates` include other traffic."""
    prefix = run.encode()
    since_ms = started_ms(run) - CLOCK_MARGIN_MS

    def count_slice(client: Hbase, salt: int) -> Iterator[int]:
        receipts = []
        for page in client.versions("events", *rows_of_show(salt, show), since_ms):
            receipts += [qualifier for _, qualifier, _, _ in page.cells() if qualifier.startswith(prefix)]
        yield len(receipts) - len(set(receipts))

    return sum(read_slices(hbase, count_slice))
