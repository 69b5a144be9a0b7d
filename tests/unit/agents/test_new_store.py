"""A store that loses its content under a running shipper gets every event that is still in the spool."""

from collections.abc import Mapping
from copy import deepcopy
from pathlib import Path

import pytest

from primetime.agents.shipper import hbase_sink, lane_status
from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.data.storage.hbase import Cell
from primetime.data.storage.spool.directory import SegmentId, Spool
from tests.support.shipper.hbase_sink import FIRST, empty, ship, sink
from tests.support.shipping import SHOW, SPOOL, MemoryHbase, ShipperKilled, Writer, event

BAD = b'{"id":"nonsense","show":"%s","pos_ms":1}' % SHOW.encode()


def write(spool: Path, records: int, size: int) -> list[bytes]:
    """Write one sealed segment, and return its events."""
    writer = Writer(spool)
    for first in range(0, records * size, size):
        writer.write(*map(event, range(first, first + size)))
    writer.seal()
    return sorted(map(event, range(records * size)))


def test_a_segment_in_progress_is_shipped_again_from_its_start(tmp_path: Path) -> None:
    events, hbase = write(tmp_path, 10, 100), MemoryHbase()
    shipper = sink(tmp_path, hbase, batch_events=100)
    ship(shipper, lambda: hbase.ledger(FIRST).get("stored") == "600")
    hbase.tables.clear()
    ship(shipper, empty(tmp_path))
    assert (hbase.events(), hbase.ledger(FIRST)["stored"]) == (events, "1000")


class ReplacedStore(MemoryHbase):
    """Loses all tables after a number of puts. With `kills`, the shipper is killed after the next put."""

    def __init__(self, after_puts: int, kills: bool) -> None:
        super().__init__()
        self.remaining, self._kills = after_puts, kills

    def put(self, table: str, rows: Mapping[bytes, list[Cell]]) -> None:
        super().put(table, rows)
        self.remaining -= 1
        if self.remaining == 0:
            self.tables.clear()
        if self.remaining == -1 and self._kills:
            raise ShipperKilled


@pytest.mark.parametrize("kills", [False, True], ids=["running", "then restarted"])
@pytest.mark.parametrize("after_puts", range(1, 8))  # the first row, and three batches of two puts
def test_no_event_is_lost_whenever_the_store_is_replaced(tmp_path: Path, after_puts: int, kills: bool) -> None:
    events, hbase = write(tmp_path, 3, 4), ReplacedStore(after_puts, kills)
    try:
        ship(sink(tmp_path, hbase), empty(tmp_path))
    except ShipperKilled:
        ship(sink(tmp_path, hbase), empty(tmp_path))
    assert hbase.remaining <= 0
    assert (hbase.events(), hbase.ledger(FIRST)["stored"]) == (events, "12")


def test_after_a_return_to_a_snapshot_the_shipper_continues_from_its_position(tmp_path: Path) -> None:
    events, hbase = write(tmp_path, 5, 4), MemoryHbase()
    shipper = sink(tmp_path, hbase)
    shipper.step()
    snapshot = deepcopy(hbase.tables)
    ship(shipper, lambda: hbase.ledger(FIRST)["stored"] == "12")
    hbase.tables = snapshot
    ship(shipper, empty(tmp_path))
    assert (hbase.events(), hbase.ledger(FIRST)["stored"]) == (events, "20")


@pytest.mark.parametrize("is_consumed", [True, False], ids=["consumed", "not waited for"])
def test_a_segment_that_waits_for_another_sink_is_shipped_again(tmp_path: Path, is_consumed: bool) -> None:
    Writer(tmp_path).write(event(1), BAD).seal()
    hbase = MemoryHbase()
    shipper = sink(tmp_path, hbase, passed=lambda segment: is_consumed, most_dead_letters=1)
    shipper.step()
    assert shipper.report()["done"] == [FIRST]
    hbase.tables.clear()
    ship(shipper, empty(tmp_path))
    assert (hbase.events(), [letter["event"] for letter in hbase.letters()]) == ([event(1)], [BAD])


@pytest.mark.parametrize("state", ["open", "done", "corrupt"])
def test_an_idle_segment_is_shipped_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, state: str) -> None:
    monkeypatch.setattr(hbase_sink, "COMPARE_EVERY_S", 0.0)
    writer, hbase = Writer(tmp_path, reserve=4096).write(event(1)), MemoryHbase()
    if state != "open":
        writer.append(b"garbage\n" if state == "corrupt" else b"").seal()
    shipper = sink(tmp_path, hbase, passed=lambda segment: False, grace_s=3600)
    for _ in range(2):
        hbase.tables.clear()
        ship(shipper, lambda: hbase.events() == [event(1)] and hbase.ledger(FIRST).get("state") == state)
    assert len(Spool(tmp_path).scan()) == 1
    if state == "open":
        writer.die()


def lose_events(hbase: MemoryHbase) -> None:
    """Create the table `events` again, and keep the ledger."""
    hbase.tables.pop("events", None)
    hbase.created = str(int(hbase.created) + 1)


@pytest.mark.parametrize("is_restarted", [False, True], ids=["running", "restarted"])
@pytest.mark.parametrize("steps", [1, 2, 3])
def test_no_event_is_lost_if_only_the_table_of_events_is(tmp_path: Path, steps: int, is_restarted: bool) -> None:
    events, hbase = write(tmp_path, 3, 4), MemoryHbase()
    shipper = sink(tmp_path, hbase)
    for _ in range(steps):
        shipper.step()
    assert hbase.ledger(FIRST)["stored"] == str(4 * steps)
    lose_events(hbase)
    ship(sink(tmp_path, hbase) if is_restarted else shipper, empty(tmp_path))
    assert (hbase.events(), hbase.ledger(FIRST)["stored"]) == (events, "12")


def test_an_idle_segment_is_shipped_again_if_only_the_table_of_events_is_lost(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(hbase_sink, "COMPARE_EVERY_S", 0.0)
    writer, hbase = Writer(tmp_path, reserve=4096).write(event(1)), MemoryHbase()
    shipper = sink(tmp_path, hbase)
    for _ in range(2):
        lose_events(hbase)
        ship(shipper, lambda: hbase.events() == [event(1)])
    writer.die()


def test_a_row_of_an_earlier_version_is_continued(tmp_path: Path) -> None:
    write(tmp_path, 3, 4)
    hbase = MemoryHbase()
    sink(tmp_path, hbase).step()
    del hbase.tables["ledger"][FIRST.encode()][b"table"]
    shipper = sink(tmp_path, hbase)
    ship(shipper, empty(tmp_path))
    assert (shipper.report()["events"], hbase.ledger(FIRST)["table"]) == (8, hbase.created)


def test_a_vanished_segment_claims_no_events_in_the_new_store(tmp_path: Path) -> None:
    writer, hbase = Writer(tmp_path).write(event(1)), MemoryHbase()
    shipper = sink(tmp_path, hbase)
    ship(shipper, lambda: hbase.events() == [event(1)])
    hbase.tables.clear()
    writer.die().unlink()
    ship(shipper, lambda: bool(hbase.ledger(FIRST)))
    assert (hbase.ledger(FIRST)["state"], hbase.ledger(FIRST)["stored"]) == ("lost", "0")


def test_segments_wait_again_for_a_sink_that_has_lost_its_position(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lane_status, "_POLL_INTERVAL_S", -1.0)
    segment, file = SegmentId(f"{SPOOL}-w00", 7), lane_status.lane_file(tmp_path, "redis-0")
    progress = lane_status.Progress(tmp_path, "redis", 1)
    lane_status.write(file, {"positions": {segment.source: "8:0"}})
    assert progress.passed(segment)
    lane_status.write(file, {"positions": {}})
    assert not progress.passed(segment)


@pytest.mark.parametrize("is_restarted", [False, True])
def test_dead_letters_return_to_a_table_that_was_created_again(tmp_path, is_restarted):
    def run(sink):
        for _ in range(6):
            sink.step()
        return sink

    hbase, writer = MemoryHbase(), Writer(tmp_path).write(b"first", event(1))
    sink = run(HbaseSink(Spool(tmp_path), hbase, settle_s=0, most_dead_letters=2))
    assert len(hbase.letters()) == 1
    hbase.tables["deadletters"], hbase.letters_created = {}, "later"
    path = writer.write(b"second").seal()
    run(HbaseSink(Spool(tmp_path), hbase, settle_s=0) if is_restarted else sink)
    assert [letter["event"] for letter in hbase.letters()] == [b"first", b"second"] and not path.exists()
