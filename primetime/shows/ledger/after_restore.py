"""Corrects the ledger and the digests after a restore, and reads the restored shows back."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace

from primetime.core.messages.progress import Progress
from primetime.core.plurals import plural
from primetime.data.backup import backup_set
from primetime.data.backup.cells import StoredCell, batches
from primetime.data.backup.manifest import Backup
from primetime.data.backup.vault import Vault
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls import erased_votes
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import digests
from primetime.data.storage.tables.ledger import (
    LOST,
    OPEN,
    RESTORED,
    TABLE,
    Ledger,
    Row,
    everything,
    is_merged,
    read_merged,
    rows_of,
    scan_rows,
    without_covered,
)
from primetime.shows.ledger.segment_status import reconcile_segments
from primetime.shows.ledger.stored_events import StoredEvents


def correct(hbase: Hbase, cells: Iterable[StoredCell], backup: str, now_ms: int) -> bool:
    """Correct the ledger by the `cells` of the restored one. Returns whether `lost` rows have changed.

    A shipper that met the empty store has declared all its earlier segments lost, in rows that are newer than the
    restored ones. Open segments and the last one of each source are marked, since more may have followed.
    """
    restored = _parse_rows(cells)
    ledger = Ledger(hbase)
    has_changed = _shorten_by_merged_rows(hbase)
    for segment, row in everything(hbase).items():
        if row.state != LOST:
            continue
        replacements = dict(_replacement_rows(segment, row.last_number(segment.number), restored))
        for key in sorted(replacements, reverse=True):  # the first row goes last: until then it covers the whole range
            _write(ledger, key, replacements[key])
            has_changed = True
    last_of_source = {segment.source: segment for segment in sorted(restored) if not is_merged(segment)}
    open_segments = [segment for segment, row in restored.items() if row.state == OPEN]
    marked = {*last_of_source.values(), *open_segments}
    if restored and not marked:  # all rows are merged ones
        marked = {max(restored)}
    if marked:
        cell = (RESTORED.encode(), backup.encode(), now_ms)  # only this cell, since a shipper may be writing the row
        hbase.put(TABLE, {str(segment).encode(): [cell] for segment in marked})
    return has_changed


def record_digests(hbase: Hbase, vault: Vault, backup: Backup) -> None:
    """List the events of a restored backup as stored, and write off the erased ones. Backups have no digests."""
    stored = Counter[str]()
    notes = digests.read_notes(hbase)
    for row in _parse_rows(backup_set.cells_of(vault, backup.tables[TABLE])).values():
        stored.update(row.stored_by_show)
    for show, part in backup.shows.items():
        cells = backup_set.cells_of(vault, part)
        if backup.erased:
            cells = _write_off_erased(hbase, backup, show, cells)
            if receipts := backup.tables.get(f"receipts:{show}"):  # the first receipt may be in time
                _note_erased_votes(hbase, backup, show, backup_set.cells_of(vault, receipts))
        digests.add_cells(hbase, f"backup/{part.digest[:16]}", show, cells)
        # HBase hides a restored cell that was deleted before, so the next check must read the show.
        digests.write_notes(hbase, show, {"listed": max(stored[show], notes[show].listed), "compared": -1})


def _write_off_erased(hbase: Hbase, backup: Backup, show: str, cells: Iterable[StoredCell]) -> Iterator[StoredCell]:
    """Yield the cells that are not erased."""
    for batch in batches(cells, digests.PUT_EVENTS):
        erased_names = {name for _, name, event, at_ms in batch if backup.erased.has_event(show, event, at_ms)}
        _note_erased_votes(hbase, backup, show, (cell for cell in batch if cell[1] in erased_names))
        digests.write_off(hbase, show, sorted(erased_names))
        yield from (cell for cell in batch if cell[1] not in erased_names)


def _note_erased_votes(hbase: Hbase, backup: Backup, show: str, cells: Iterable[StoredCell]) -> None:
    deleted_until_ms = backup.erased.shows.get(show, -1)

    def is_of_forgotten_viewer(cell: StoredCell) -> bool:
        _, _, event, at_ms = cell
        return at_ms > deleted_until_ms and backup.erased.has_event(show, event, at_ms)

    erased_votes.record(hbase, filter(is_of_forgotten_viewer, cells))


def unreadable_events(hbase: Hbase, backup: Backup, progress: Progress) -> list[str]:
    """Read the restored shows back. Returns a sentence for each that has fewer events than were written."""
    accounts = reconcile_segments(everything(hbase), [])
    stored = StoredEvents(hbase, accounts.segments, {})
    sentences = []
    for show, part in backup.shows.items():
        for comparison in stored.check(show, every_id=True, progress=progress):
            if comparison.events < part.cells:
                sentences.append(
                    f"HBase returns {comparison.events:,} of the {plural(part.cells, 'restored event')} of {show}: "
                    "it hides deleted cells until a major compaction, so restore again after one"
                )
    return sentences


def _shorten_by_merged_rows(hbase: Hbase) -> bool:
    """Take the segments of restored merged rows out of the lost ranges. Returns whether there were any."""
    merged = read_merged(hbase)
    ledger = Ledger(hbase)
    lost_rows = [(segment, row) for segment, row, _ in scan_rows(hbase) if row.state == LOST]
    has_changed = False
    for segment, row in lost_rows:
        lost_range = (segment.number, row.last_number(segment.number))
        still_lost = list(merged.gaps(segment.source, *lost_range))
        if still_lost == [lost_range]:
            continue
        for first, last in reversed(still_lost):
            new_row = row if first == segment.number else Row(LOST, notes=row.notes)
            _write(ledger, SegmentId(segment.source, first), new_row.with_notes(last=str(last)))
        if segment in merged:
            hbase.delete(TABLE, str(segment).encode())
        has_changed = True
    return has_changed


def _write(ledger: Ledger, segment: SegmentId, row: Row) -> None:
    ledger.load(segment.source, segment.number, segment.number)  # so that the new row gets a later time
    ledger.write({segment: row})


def _replacement_rows(
    first: SegmentId, last: int, restored: Mapping[SegmentId, Row]
) -> Iterator[tuple[SegmentId, Row]]:
    """The rows that replace a lost range, if the backup has stored segments in it."""
    in_range = sorted(key for key in restored if key.source == first.source and first.number <= key.number <= last)
    if all(restored[key].state == LOST for key in in_range):
        return
    next_number = first.number
    for key in [*in_range, SegmentId(first.source, last + 1)]:
        if next_number < key.number:
            yield SegmentId(first.source, next_number), Row(LOST).with_notes(last=str(key.number - 1))
        if key.number <= last:
            row = restored[key]
            end = row.last_number(key.number)
            if row.state == OPEN:  # it has left the spool, so its rest is lost
                yield key, replace(row, state=LOST).with_notes(last=str(end))
            elif key == first:
                yield key, row.with_notes(last=str(end))
            next_number = max(next_number, end + 1)


def _parse_rows(cells: Iterable[StoredCell]) -> dict[SegmentId, Row]:
    return without_covered({segment: row for segment, row, _ in rows_of(cells)})
