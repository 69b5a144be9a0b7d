"""A store and a backup that version 0.3.0 wrote: four events, one of them repeated, from a spool that is gone."""

import json
from base64 import b64decode
from pathlib import Path

import pytest

from primetime.core.records.verdict import Outcome
from primetime.data.archive.places import open_destination
from primetime.data.backup.vault import Vault
from primetime.data.storage.hbase.thrift_gateway import NoSuchTable
from primetime.data.storage.tables import ledger_merge
from primetime.shows.ledger import accepted_losses
from tests.support.backups import KEY, Store, back_up
from tests.support.ledger_checks import checked, drop_events, kinds, restore, ship
from tests.support.recorded_data import put_cells
from tests.support.shipping import SHOW, SPOOL, Writer, event

RECORDED = json.loads((Path(__file__).parents[1] / "recorded/store_of_0.3.0.json").read_text())
THIRD = event(3).replace(b"+tv@example.org", b"")  # as it was recorded
REDIS = {f"position:{SPOOL}-w00": "3:0", f"total:{SHOW}": "4"}


class OldStore(Store):
    is_converged = False

    def has_table(self, table):
        return self.is_converged or table != "evidence"

    def _call(self, method, table):
        if not self.has_table(table):
            raise NoSuchTable(table)
        return super()._call(method, table)


@pytest.fixture
def store():
    store = OldStore()
    put_cells(store, RECORDED["cells"])
    return store


@pytest.fixture
def vault(tmp_path):
    place = open_destination(str(tmp_path / "backups"), "")
    for name, content in RECORDED["backup"].items():
        place.write(name, b64decode(content))
    return Vault(place, KEY)


def test_its_drained_spool_and_its_repeat_raise_no_alarm_also_after_a_merge(store):
    before = checked(store, redis=REDIS, every_id=True)
    store.is_converged = True
    assert ledger_merge.merge_if_due(store, 1 << 42, min_rows=1) == 2
    after = checked(store, redis=REDIS, every_id=True)
    assert before.verdict.is_proved and after.verdict.is_proved
    assert before.totals() == after.totals() and after.totals()["stored"] == 5


def test_redis_shows_its_lost_spool_and_its_deleted_event(store):
    report = checked(store, redis={f"position:{SPOOL}-w00": "4:0", f"total:{SHOW}": "504"})
    assert (kinds(report), report.counted_only_by_redis) == (["lost"], 499)
    store.lose(THIRD)
    assert "fewer than the ledger" in checked(store, redis=REDIS, every_id=True).verdict.reasons[0]


def test_a_repeat_that_redis_has_counted_too_is_not_called_a_loss(store):
    store.is_converged, late = True, REDIS | {f"total:{SHOW}": "5"}
    assert checked(store, redis=late, every_id=True).verdict.outcome is Outcome.NOT_PROVED
    assert checked(store, redis=late).verdict.is_proved


def test_without_redis_a_repeat_is_not_proved_until_it_is_accepted(store):
    store.is_converged, report = True, checked(store, every_id=True)
    assert (report.verdict.outcome, report.problems) == (Outcome.NOT_PROVED, [])
    accepted_losses.accept(store, [report.comparisons[0].problem], "today", report.comparisons)
    assert checked(store, every_id=True).verdict.is_proved
    store.lose(THIRD)
    assert kinds(checked(store, every_id=True)) == kinds(checked(store)) == ["disappeared"]


def test_its_dropped_table_is_reported_until_a_restore_covers_it(store, vault):
    drop_events(store)
    assert kinds(checked(store)) == ["disappeared"]
    store.is_converged = True
    assert checked(restore(store, vault)).verdict.is_proved


def test_a_restore_does_not_cover_later_events(store, vault, tmp_path):
    store.is_converged = True
    Writer(tmp_path, 3).write(event(5), event(6)).seal()
    ship(tmp_path, store)
    drop_events(store)
    assert [problem.events for problem in checked(restore(store, vault)).problems] == [2]


def test_its_backup_restores_whole_and_is_continued_without_reading_the_show(store, vault):
    new = restore(Store(), vault)
    assert new.events() == store.events() and checked(new, every_id=True).verdict.is_proved
    assert (back_up(store, vault).backup.events, store.events_scans()) == (4, [])


def test_a_new_shipper_works_before_the_store_is_converged(store, tmp_path):
    Writer(tmp_path, 3).write(event(5)).seal()
    ship(tmp_path, store)
    assert (len(store.events()), list(tmp_path.iterdir())) == (5, [])


def test_new_shippers_without_their_table_prove_nothing(store, tmp_path):
    (tmp_path / "spool.ulid").write_text(f"{SPOOL}\n")
    assert checked(store, tmp_path).verdict.outcome is Outcome.NOT_PROVED


def test_a_table_that_was_not_created_again_is_a_loss_and_no_outage(store):
    store.has_table = lambda table: table != "events"
    store.identity = lambda: store.get("events", b"any row")
    assert kinds(checked(store)) == ["disappeared"]
