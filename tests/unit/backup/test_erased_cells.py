"""An erasure covers the same data in a backup and in the store, to the millisecond."""

import json

import pytest

from primetime.core.errors import UsageError
from primetime.data.backup.erased_cells import without
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import erasures, forgotten
from primetime.data.storage.tables.dead_letters import DeadLetter
from primetime.data.storage.tables.erasures import Erasures
from primetime.shows.erasure import erase_again
from primetime.workflows.data import forget
from tests.support.backups import SOURCE, Store
from tests.support.shipping import RECEIVED_MS, SHOW, event, vote


@pytest.mark.parametrize("is_declared", [False, True])
@pytest.mark.parametrize(("show", "early_ms", "stays"), [(SHOW, 0, False), (SHOW, 1, True), (SHOW[:-1], 0, True)])
def test_a_deletion_covers_its_own_show_until_its_time(show, early_ms, stays, is_declared):
    store, erased = Store(), Erasures(shows={show: RECEIVED_MS - early_ms})
    store.store(vote(1, "anna", "a", 1))
    store.put("polls", {f"poll:{SHOW}:final".encode(): [(b"note", b"{}", RECEIVED_MS)]})
    for index, text in enumerate((event(2), b'{"show": "%b", "id' % SHOW.encode())):
        letter = DeadLetter(SegmentId(SOURCE, 1), 0, index, RECEIVED_MS, text, "id")
        store.put("deadletters", {letter.row(): letter.cells()})
    before = {table: list(store.scan(table, b"", b"")) for table in store.tables}
    if is_declared:  # a deleted row would hide events that are still on their way
        store.delete_rows = lambda table, rows: table == "events" or Store.delete_rows(store, table, rows)
    erase_again.from_hbase(store, erased, [SHOW] * is_declared)
    for table, cells in before.items():
        assert list(without(erased, table, SHOW, cells)) == list(store.scan(table, b"", b"version")) == cells * stays
    assert any(without(erased, "rundown", "", [(SHOW.encode(), b"", b"", RECEIVED_MS)])) == stays


def test_the_deletion_of_a_show_reads_no_event_of_another():
    store, cells = Store(), []
    store.store(vote(1, "anna", "a", 1))

    def scan(table, *bounds, **options):
        page = list(Store.scan(store, table, *bounds, **options))
        cells.extend(page * (table == "events"))
        return iter(page)

    store.scan = scan
    erase_again.from_hbase(store, Erasures(shows={"earlier": RECEIVED_MS}))
    assert not cells
    erase_again.from_hbase(store, Erasures(shows={SHOW: RECEIVED_MS}))
    assert [value for _, _, value, _ in cells] == [b""] and not store.events()


def test_a_viewer_is_found_by_a_number_and_on_both_sides_of_a_friendship():
    store = Store()
    forgotten.add(store, "t", "17")
    erased = Erasures(forgotten.add(store, "renamed", "null"))
    events = [json.dumps({"user": user}).encode() for user in (17, "null", None, 170)]
    assert (erased.viewers.salt, erased.viewers.without(events)) == (b"t", events[2:])
    pairs = [(*pair.split(), b"", 0) for pair in (b"17 ben", b"ben 17", b"ben cleo")]
    assert list(without(erased, "friends", "", pairs)) == pairs[2:]
    assert list(without(erased, "ledger", "", cells := [(b"\xff", b"", b"", 0)])) == cells


def test_only_a_later_deletion_is_new_and_it_leaves_the_salt_unset():
    first, store = Erasures(shows={SHOW: 5}), Store()
    assert [Erasures(shows={SHOW: ms}).since(first).shows for ms in (5, 6)] == [{}, {SHOW: 6}]
    erasures.record(store, first)
    assert erasures.SALT not in store.tables[erasures.TABLE]


@pytest.mark.parametrize(("watch_s", "seen"), [(1, {SHOW: 5}), (100, {})])
def test_a_writer_reads_the_erasures_again_after_its_interval(monkeypatch, watch_s, seen):
    monkeypatch.setattr(erasures, "WATCH_S", watch_s)
    monkeypatch.setattr(erasures.time, "monotonic", lambda: 1000)
    store = Store()
    erasures.record(store, Erasures(shows={"earlier": 1}))
    watch = erasures.ErasureCache(store)
    erasures.record(store, Erasures(shows={SHOW: 5}))
    monkeypatch.setattr(erasures.time, "monotonic", lambda: 1001)
    assert watch.cached_new().shows == seen


def test_a_set_of_backups_is_recorded_after_one_from_a_later_clock():
    store = Store()
    erasures.add_place(store, "/nas", "")
    store.put("forgotten", {erasures.SETS + b"/nas": [(b"names", b"a", 2**50)]})
    erasures.add_place(store, "/nas", "", "b")
    assert erasures.backup_sets(store, "/nas") == {"a", "b"}


@pytest.mark.parametrize("names", [[], [""], ["a\0"], ["\udc80"], ["a", "b", "c"]])
def test_forget_refuses_impossible_names_and_too_many(monkeypatch, names):
    monkeypatch.setattr(forget, "MAX_VIEWERS", 2)
    assert forget.require_names("abb") == {"a", "b"}
    with pytest.raises(UsageError):
        forget.require_names(names)
