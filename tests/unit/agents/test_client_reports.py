"""Client reports become a bounded number of time series, and are no events for any sink."""

import time
from pathlib import Path
from typing import Any

import pytest

from primetime.agents.shipper.client_reports import MAX_VERSIONS, OTHER, REPLACE_EVERY_S, ClientReports
from primetime.data.storage.spool.directory import SegmentId, Spool
from primetime.data.storage.spool.record import Record, parse
from primetime.data.storage.spool.segment_stream import SourceReader
from primetime.data.storage.tables import batch
from primetime.data.storage.tables.forgotten import ForgottenViewers
from primetime.data.storage.tables.ledger import everything
from tests.support.client_reports import line
from tests.support.shipper.hbase_sink import empty, ship, sink
from tests.support.shipping import SHOW, SPOOL, MemoryHbase, Writer, event, record


def now_ms() -> int:
    return time.time_ns() // 1_000_000 + 3_600_000  # not late, however slow the test is


class Lane:
    """The sums of a lane, with a clock that the test moves."""

    def __init__(self) -> None:
        self.now_s = 0.0
        self.reports = ClientReports(lambda: self.now_s)
        self.ever: set[str] = set()

    def send(self, *versions: str) -> None:
        for version in versions:
            self.reports.add([(now_ms(), line(version=version))])
            assert len(self.versions()) <= MAX_VERSIONS + 1
            self.ever |= self.versions()

    def versions(self) -> set[str]:
        return {sums["version"] for sums in self.reports.status()["clients"]}


def test_reports_are_summed_by_version_and_device() -> None:
    reports = ClientReports()
    assert reports.status() == {}
    lines = [line(retries=2), line(acked=[1, 0, 0, 0, 0, 0, 0, 4], errors=500), line(refusals=1), line(device="tv")]
    reports.add([(now_ms(), each) for each in lines])
    phone, tv = reports.status()["clients"]
    counts = {"reports": 3, "failing_reports": 2, "retries": 2, "refusals": 1, "errors": 500}
    assert phone == {"version": "1.0", "device": "phone", "acked": [7, 0, 0, 0, 0, 0, 0, 4], **counts}
    assert (tv["device"], tv["reports"]) == ("tv", 1)


def test_late_and_invalid_reports_are_only_counted() -> None:
    reports = ClientReports()
    reports.add([(0, line()), (now_ms(), line(device="watch"))])
    assert reports.status() == {"clients": [], "skipped_reports": {"late": 1, "invalid": 1}}


def test_a_flood_of_names_creates_few_series_and_leaves_the_real_versions_their_places() -> None:
    lane = Lane()
    for step in range(120):  # for an hour
        lane.now_s = 30.0 * step
        lane.send("1.0", "1.1", *(f"fake-{step}-{number}" for number in range(20)))
        assert {"1.0", "1.1"} <= lane.versions()
    assert len(lane.ever) <= MAX_VERSIONS + 1 + 3600 / REPLACE_EVERY_S


def test_a_real_version_gets_its_place_during_a_flood_that_came_first() -> None:
    lane = Lane()
    lane.send(*[f"fake-{number}" for number in range(100)] * 3)
    for step in range(31):
        lane.now_s = 10.0 * step
        lane.send(*["2.0"] * 5, *(f"fake-{step}-{number}" for number in range(50)))
    assert {"2.0", OTHER} <= lane.versions()


def test_after_a_flood_the_real_versions_return() -> None:
    lane = Lane()
    for minute in range(20):
        lane.now_s = 60.0 * minute
        lane.send("1.0", "1.1", *[f"fake-{number}" for number in range(MAX_VERSIONS)] * 10)
    assert not {"1.0", "1.1"} & lane.versions()
    for _ in range(12):
        lane.now_s += 60
        lane.send("1.0", "1.1")
    assert {"1.0", "1.1"} <= lane.versions()


def test_a_new_release_replaces_an_unused_one_at_once() -> None:
    lane = Lane()
    for number in range(3 * MAX_VERSIONS):
        lane.now_s += 86_400
        lane.send(f"1.{number}")
        assert f"1.{number}" in lane.versions()


def test_hbase_stores_no_report_and_the_ledger_adds_up(tmp_path: Path) -> None:
    events = [event(number) for number in range(4)]
    writer = Writer(tmp_path).write(line(), events[0], line(), b"unfit", events[1], received_ms=now_ms())
    writer.write(line(), received_ms=now_ms()).write(events[2], line(), unverified=events[3:], received_ms=now_ms())
    writer.seal()
    hbase = MemoryHbase()
    shipper = sink(tmp_path, hbase, clients=ClientReports())
    ship(shipper, empty(tmp_path))
    assert sorted(value for _, _, value, _ in hbase.scan("events", b"", b"")) == events
    (row,) = everything(hbase).values()
    assert (row.read, row.stored_by_show, row.dead, row.probes) == (9, {SHOW: 4}, 1, 4)
    assert (shipper.report()["events"], shipper.report()["clients"][0]["reports"]) == (5, 4)


def added(lines: list[bytes], forgotten: ForgottenViewers) -> batch.Batch:
    parsed = parse(record(1, lines), 0, 0, 1)
    assert isinstance(parsed, Record)
    made = batch.Batch(forgotten)
    made.add(SegmentId(f"{SPOOL}-w00", 1), [parsed])
    return made


def test_a_report_does_not_shift_which_event_is_forgotten() -> None:
    forgotten = ForgottenViewers(b"salt", frozenset({ForgottenViewers(b"salt").hash("u1+tv@example.org")}))
    made = added([line(), event(1), line(), b"unfit", event(2)], forgotten)
    (progress,) = made.progress.values()
    assert (progress.forgotten, progress.stored, len(made.reports)) == (1, {SHOW: 1}, 2)
    assert [(letter.index, letter.event) for letter in made.dead] == [(3, b"unfit")]


def test_events_beside_a_report_take_the_fast_path(monkeypatch: pytest.MonkeyPatch) -> None:
    added([event(0)], ForgottenViewers())  # the first event of a show is always checked alone
    monkeypatch.setattr(batch, "select", lambda _: pytest.fail("an event was checked alone"))
    (progress,) = added([event(1), line(), event(2)], ForgottenViewers()).progress.values()
    assert progress.stored == {SHOW: 2}


@pytest.mark.parametrize("options", [{"unsplit": True}, {}], ids=str)
@pytest.mark.parametrize("most", [1, 2, 100])
def test_a_move_has_reports_apart_from_its_events(tmp_path: Path, options: dict[str, Any], most: int) -> None:
    events = [event(number) for number in range(3)]
    Writer(tmp_path).write(line(), events[0], line()).write(events[1], line(), unverified=events[2:]).write(line())
    spool = Spool(tmp_path)
    kinds = {segment.number: kind for segment, kind in spool.scan().items()}
    reader, moves = SourceReader(spool, f"{SPOOL}-w00", "", **options), []
    while move := reader.next(kinds, most):
        moves.append(move)
        reader.seek(move.end)  # as after a restart
    assert b"\n".join(each for move in moves for each in move.events + move.unverified) == b"\n".join(events)
    assert (sum(move.count for move in moves), sum(len(move.reports) for move in moves)) == (3, 4)
