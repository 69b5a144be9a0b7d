"""The notes of stored events that `ledger accept` has given up. Without them, a restored show would seem complete."""

from __future__ import annotations

from collections.abc import Iterable

from primetime.data.backup.cells import StoredCell
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.tables import digests

PART = "given_up_events"  # in the manifest's `tables`, where earlier versions skip it


def read_cells(hbase: Hbase) -> list[StoredCell]:
    """A cell for each such show, in order."""
    notes = sorted(digests.read_notes(hbase).items())
    return [
        (show.encode(), b"accepted", b"%d" % note.accepted, note.accepted_ms) for show, note in notes if note.accepted
    ]


def restore(hbase: Hbase, cells: Iterable[StoredCell]) -> None:
    """Write the notes that the store lacks. Backups have no digests, so these events are then known only by number."""
    known = digests.read_notes(hbase)
    for row, _, accepted, at_ms in cells:
        show = row.decode()
        note = known[show]
        unnoted = int(accepted) - note.accepted
        if unnoted > 0:
            numbers: dict[digests.Note, int] = {"accepted": int(accepted), "given_up": note.given_up + unnoted}
            digests.restore_notes(hbase, show, numbers, max(at_ms, note.accepted_ms + 1))
