"""Whatever a backup would save is an only copy until one has it."""

from dataclasses import replace

import msgspec
import pytest

from primetime.data.archive.places import Folder
from primetime.data.backup import coverage, manifest, polls
from primetime.data.backup.cells import scanned
from primetime.data.backup.taking import NOTES
from primetime.data.backup.vault import Vault
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.polls.records import CLOSED, OPENED, RESULT, FinalResult, Mark, Tally
from primetime.data.storage.tables import digests, spool_records
from primetime.data.storage.tables.spool_records import SpoolRecord, SpoolState
from tests.support import backups
from tests.support.hbase.memory_hbase import RECEIVED_MS
from tests.support.polls import SPEC

SHOW = backups.SHOWS[0]
INVENTED = '.*"user": "viewer-'


@pytest.fixture
def vault(tmp_path):
    return Vault(Folder(tmp_path), backups.KEY)


def lacking(store, vault, backup=None, ignored=()):
    backup = backup or manifest.newest_readable(vault, backups.TOPOLOGY) or manifest.Backup(backups.TOPOLOGY, 0)
    return coverage.list_lacking(store, vault, backup, ignored, INVENTED)


def note(store, show, poll, name):
    """Store a record of a poll. Those of a second round have `2.` before their name."""
    opened = Mark(RECEIVED_MS, SPEC)
    result = FinalResult(opened, opened, Tally({"a": 1}), RECEIVED_MS, "0" * 64, (), {})
    record = result if name.endswith(RESULT) else opened
    in_hbase.add(store, {f"{show}:{poll}:{name}": msgspec.json.encode(record).decode()})


def test_a_closing_and_a_final_result_are_only_copies_until_the_next_backup(vault):
    store = backups.Store()
    store.ship(SHOW, "ann")
    note(store, SHOW, "final", OPENED)
    steps = {
        CLOSED: f"the times and tokens of the polls of {SHOW}",
        RESULT: f"the final result of the poll final of {SHOW}",
    }
    for name, named in steps.items():
        backups.back_up(store, vault)
        assert lacking(store, vault) == []
        note(store, SHOW, "final", name)
        assert lacking(store, vault) == [named]
    backups.back_up(store, vault)
    assert lacking(store, vault) == []


def test_the_polls_of_rehearsals_and_of_seeded_shows_are_no_data(vault):
    store = backups.Store()
    store.ship(SHOW, "viewer-1")
    store.ship("seeded", "ann")
    for show in (SHOW, "seeded"):
        for name in (OPENED, CLOSED, RESULT):
            note(store, show, "final", name)
    assert lacking(store, vault, ignored=["seeded"]) == []


def test_each_part_of_a_backup_is_compared(vault):
    """A new kind of part needs a comparison. The ledger only counts the events."""
    store = backups.Store()
    [event] = store.ship(SHOW, "ann")
    row, name, _, at_ms = next(scanned(store, "events", SHOW))
    store.put("events", {row: [(name, event, at_ms + 1)]})
    store.add_letter(SHOW, "bob")
    note(store, SHOW, "final", OPENED)
    spool_records.write(store, "S", SpoolRecord("collector-2", SpoolState.GIVEN_UP, 5))
    digests.restore_notes(store, SHOW, {"accepted": 1}, RECEIVED_MS)
    whole = backups.back_up(store, vault).backup
    assert lacking(store, vault) == []
    assert {name.partition(":")[0] for name in whole.tables} >= {*polls.TABLES, *(kind.PART for kind in NOTES)}
    for name in whole.tables.keys() - {"ledger"}:
        others = {other: part for other, part in whole.tables.items() if other != name}
        assert len(lacking(store, vault, replace(whole, tables=others))) == 1, name
