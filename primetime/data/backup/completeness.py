"""Compares a backup with its own ledger. Intact files prove nothing if the store had lost the events before."""

from __future__ import annotations

from collections import Counter

from primetime.core.plurals import plural
from primetime.core.records.verdict import Verdict
from primetime.data.backup.backup_set import cells_of
from primetime.data.backup.manifest import Backup
from primetime.data.backup.vault import Vault
from primetime.data.storage.tables.ledger import TABLE, rows_of, without_covered


def has_every_show(vault: Vault, backup: Backup) -> Verdict:
    """The verdict of "the backup has events of every show that its ledger counts". Raises Damaged."""
    ledger_cells = cells_of(vault, backup.tables[TABLE])
    rows = without_covered({segment: row for segment, row, _ in rows_of(ledger_cells)})
    stored = Counter[str]()
    for row in rows.values():
        stored.update(row.stored_by_show)
    reasons = [
        f"{backup.name} has no event of {show}, but its ledger counts {events:,}; `ledger --every-id` tells whether "
        f"they were lost. If not, its viewers were forgotten: run `show delete {show}`, and then `backup`"
        for show, events in sorted(stored.items())
        if show not in backup.shows and show not in backup.erased.shows
    ]
    # Format 1 has no erasures, and the events of a small show may all be those of forgotten viewers.
    may_be_intended = backup.events or backup.version == 1 or backup.erased.viewers.hashes or backup.accepted_loss
    if reasons:
        return Verdict.not_proved(*reasons) if may_be_intended else Verdict.failed(*reasons)
    if not backup.events:
        return Verdict.not_proved(f"{backup.name} has no events")
    return Verdict.proved(f"{plural(len(backup.shows), 'show')} of {backup.name} with its ledger")
