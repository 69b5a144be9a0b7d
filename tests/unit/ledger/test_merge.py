"""Merged rows say the same as the rows that they replace, to the ledger, the shippers and the backups."""

import copy
import time
from contextlib import suppress
from types import SimpleNamespace

import pytest

from primetime.agents.shipper import spool_recorder
from primetime.data.archive.places import open_destination
from primetime.data.backup.taking import Shrunk
from primetime.data.backup.vault import Vault
from primetime.data.storage.hbase import HbaseUnavailable
from primetime.data.storage.tables import digests, forgotten, ledger_merge, spool_records
from primetime.data.storage.tables.ledger import events_read, scan_rows
from primetime.data.storage.tables.spool_records import SpoolRecord, SpoolState
from primetime.shows.erasure import retention
from primetime.shows.rehearsal.read_back import ShippedCounter
from tests.support.backups import KEY, SHOWS, Store, back_up
from tests.support.ledger_checks import checked, kinds, restore, ship
from tests.support.shipping import SHOW, SPOOL, ShipperKilled, Writer, event

SOURCE = f"{SPOOL}-w00"


def merge(store, turn=1):
    return ledger_merge.merge_if_due(store, time.time_ns() // 1_000_000 + turn * ledger_merge.LEASE_MS, min_rows=1)


def add(spool, store, *numbers):
    for number in numbers:
        Writer(spool, number).write(event(number)).seal()
    ship(spool, store)
    last = {SOURCE: max(numbers)}
    spool_records.write(store, SPOOL, SpoolRecord("c-1", SpoolState.DRAINED, 0, last, last))
    return store


@pytest.fixture
def store(tmp_path):
    return add(tmp_path, Store(), 1, 2, 3)


@pytest.fixture
def vault(tmp_path):
    return Vault(open_destination(str(tmp_path / "backups"), ""), KEY)


@pytest.mark.parametrize("share", [0, 1])
def test_a_merge_that_is_killed_at_any_call_changes_no_total(store, share):
    totals, shows = checked(store).totals(), retention.received_shows(store)
    store.calls.clear()
    merge(whole := copy.deepcopy(store))
    for call in range(len(whole.calls)):
        killed = copy.deepcopy(store)
        killed.fail = {call + 1: (ShipperKilled, share)}
        with suppress(ShipperKilled):
            merge(killed)
        assert (checked(killed).totals(), checked(killed).problems) == (totals, [])
        assert sum(events_read(killed, SHOW).values()) == 3
        merge(killed, 2)
        assert (checked(killed).totals(), retention.received_shows(killed)) == (totals, shows)
        assert (len(killed.tables["ledger"]), spool_records.read_all(killed)) == (1, {})


def test_losses_and_segments_that_are_still_in_the_spool_keep_their_rows(store, tmp_path):
    add(tmp_path, store, 5, 6)
    spool_records.write(store, SPOOL, SpoolRecord("c-1", SpoolState.DRAINED, 0, {SOURCE: 6}, {SOURCE: 5}))
    assert merge(store) == 4
    assert [problem.segment.number for problem in checked(store).problems] == [4]


@pytest.mark.parametrize(("method", "removed"), [("scan", 3), ("delete_rows", 3), ("put", 0)])
def test_a_failed_merge_blocks_the_next_only_if_its_row_may_still_arrive(store, monkeypatch, method, removed):
    def without_ledger(table, *arguments, **named):
        if table == "ledger":
            raise HbaseUnavailable("its region is moving")
        return getattr(Store, method)(store, table, *arguments, **named)

    totals = checked(store).totals()
    with monkeypatch.context() as outage, pytest.raises(HbaseUnavailable):
        outage.setattr(store, method, without_ledger)
        merge(store)
    next_ms = time.time_ns() // 1_000_000 + ledger_merge.LEASE_MS + ledger_merge.EVERY_MS
    assert (ledger_merge.merge_if_due(store, next_ms, min_rows=1), checked(store).totals()) == (removed, totals)


def test_only_one_shipper_merges_in_a_period(store, tmp_path):
    assert [merge(store), merge(add(tmp_path, store, 4)), merge(store, 2)] == [3, 0, 1]


def test_a_restarted_shipper_takes_merged_segments_neither_for_lost_nor_for_new(store, tmp_path):
    merge(store)
    Writer(tmp_path, 2).write(event(77)).seal()  # from a volume that has gone back in time
    report = checked(add(tmp_path, store, 4), every_id=True)
    assert (report.problems, report.totals()["stored"], len(store.events())) == ([], 5, 5)


def test_a_backup_accepts_merged_rows_but_not_their_loss(store, vault):
    back_up(store, vault)
    merge(store)
    assert checked(restore(copy.deepcopy(store), vault)).totals()["stored"] == 3
    back_up(store, vault)
    store.tables["ledger"].clear()
    with pytest.raises(Shrunk):
        back_up(store, vault)


@pytest.mark.parametrize(("number", "problems"), [(4, []), (5, ["lost"])])
def test_restored_merged_rows_shorten_what_a_shipper_has_declared_lost(store, vault, tmp_path, number, problems):
    merge(store)
    back_up(store, vault)
    report = checked(restore(add(tmp_path, Store(), number), vault))
    assert (kinds(report), report.totals()["lost"]) == (problems, len(problems))


def test_after_a_complete_forget_a_backup_reads_only_the_viewers_shows(vault):
    store = Store()
    store.ship(SHOWS[0], "ben")
    store.ship(SHOWS[1], "anna", "ben")
    back_up(store, vault)
    store.forget("anna")
    digests.mark_swept(store, forgotten.read(store).hashes)
    store.scans.clear()
    assert back_up(store, vault).backup.events == 2
    assert {start[1:-5].decode() for start, _ in store.events_scans()} == {SHOWS[1]}


@pytest.mark.parametrize("method", ["put_if", "get"], ids=["for the lease", "after the lease has ended"])
def test_of_two_shippers_that_race_only_one_merges(store, method):
    def overtaken(*arguments):
        delattr(store, method)
        merged.append(merge(store, 1 + (method == "get")))
        return getattr(store, method)(*arguments)

    totals, merged = checked(store).totals(), []
    setattr(store, method, overtaken)
    assert (merge(store), merged, checked(store).totals()) == (0, [3], totals)


def test_rows_of_a_store_that_has_returned_to_a_snapshot_meanwhile_are_not_merged(store):
    store.before_scan = lambda table: table == "ledger" and setattr(store, "created", "later")
    assert merge(store) == 0


@pytest.mark.parametrize("age_ms", [ledger_merge.MIN_AGE_MS, ledger_merge.UNRECORDED_AGE_MS])
@pytest.mark.parametrize("early_ms", [0, 1])
def test_a_row_is_merged_from_a_certain_age_on(tmp_path, age_ms, early_ms):
    store = add(tmp_path, Store(), 1)
    if age_ms == ledger_merge.UNRECORDED_AGE_MS:
        spool_records.delete(store, [SPOOL])
    [(_, _, written_ms)] = scan_rows(store)
    assert ledger_merge.merge_if_due(store, written_ms + age_ms - early_ms, min_rows=1) == (not early_ms)


def test_a_backup_reads_a_show_again_after_a_late_event_but_not_after_a_merge(store, vault):
    show = min(back_up(store, vault).backup.shows)
    assert merge(store)
    store.scans.clear()
    before = back_up(store, vault).backup
    assert store.events_scans() == []
    store.ship(show, "late")
    assert back_up(store, vault).backup.events == before.events + 1


def test_a_backup_notices_a_lost_row_that_follows_merged_ones(store, vault):
    store.put("ledger", {(row := f"{SOURCE}-{4:010}".encode()): [(b"state", b"open", 1)]})
    back_up(store, vault)
    merge(store)
    store.delete("ledger", row)
    with pytest.raises(Shrunk):
        back_up(store, vault)


@pytest.mark.parametrize(("until_ms", "lists"), [(99, 1), (100, 0)])
def test_the_digests_of_a_deleted_show_go_but_not_those_of_its_successor(until_ms, lists):
    digests.add_cells(store := Store(), "origin", "quiz", [(b"", b"12345678", b"", 100)])
    digests.delete(store, "quiz", until_ms)
    assert b"".join(listed for listed, _ in digests.read(store, "quiz", -1)) == b"12345678" * lists


def merge_on_air(store, minutes):
    return ledger_merge.merge_if_due(store, int((time.time() + minutes * 60) * 1000), min_rows=1, is_quick=True)


def test_a_merge_follows_within_minutes_unless_the_last_one_has_not_ended(store, tmp_path):
    assert [merge_on_air(store, 3), merge_on_air(add(tmp_path, store, 4), 6)] == [3, 1]
    add(tmp_path, store, 5)
    store.fail = {len(store.calls) + 5: (ShipperKilled, 0)}
    with pytest.raises(ShipperKilled):
        merge_on_air(store, 9)
    assert merge_on_air(store, 300) == 0


def test_on_air_the_row_after_a_loss_stays_and_so_do_those_without_a_record(store, tmp_path):
    merge_on_air(add(tmp_path, store, 5, 6), 3)
    assert [segment.number for segment, _, _ in scan_rows(store, stop=b"merged")] == [4, 5]
    spool_records.delete(store, [SPOOL])
    assert merge_on_air(store, 30 * 24 * 60) == 0


def test_a_rehearsal_counts_its_own_events_across_a_merge(store, tmp_path):
    shipped = ShippedCounter(store, SHOW)
    assert merge_on_air(add(tmp_path, store, 4, 5), 3) == 5
    add(tmp_path, store, 6)
    assert shipped.count() == 3


@pytest.mark.parametrize(("waiting", "merges"), [(0, spool_recorder.QUIET_POLLS - 1), (10**6, 0)])
def test_a_shipper_merges_for_a_while_after_its_last_segment_unless_it_is_behind(monkeypatch, waiting, merges):
    calls, polls = [], iter([False] * 20)
    monkeypatch.setattr(ledger_merge, "merge_if_due", lambda *_, is_quick: calls.append(is_quick))
    spool = SimpleNamespace(last_numbers=lambda: {SOURCE: 7})
    stop = SimpleNamespace(wait=lambda _: next(polls, True))
    spool_recorder.keep_merging(spool, None, lambda: waiting, stop)
    assert calls == [True] * merges
