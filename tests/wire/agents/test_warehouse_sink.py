"""The warehouse sink with a real PostgreSQL: its rows and odd events are HBase's events, whatever is repeated."""

import contextlib
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import pytest

from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.agents.shipper.positioned_sink import AppliedBatch
from primetime.agents.shipper.warehouse_lane import Batch, WarehouseSink
from primetime.core.event import ULID
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.warehouse.client import pieces, set_aside, with_receipt
from tests.support import client_reports
from tests.support.servers.postgres_server import PostgresServer
from tests.support.shipper.warehouse_sink import ODD, SOUND, SOURCE, login, resume, ship_events, write_all_kinds
from tests.support.shipping import SHOW, SPOOL, MemoryHbase, ShipperKilled, Writer, event, record
from tests.support.waiting import TIMEOUT_S, stretch, wait_for

pytestmark = pytest.mark.release


@pytest.fixture(scope="module")
def server() -> Iterator[PostgresServer]:
    server = PostgresServer()
    yield server
    server.remove()


@pytest.fixture(autouse=True)
def _empty(server: PostgresServer) -> None:
    server.empty()


def ids(server: PostgresServer) -> dict[str, list[str]]:
    """Table → the ids that it has, in order."""
    with server.connect() as connection:
        return {
            table: [row[0] for row in connection.execute(f"SELECT id FROM {table} ORDER BY id")]
            for table in ("events", "odd")
        }


def in_hbase(spool: Path) -> list[str]:
    """The id of each identity that HBase stores of the same spool."""
    hbase = MemoryHbase()
    sink = HbaseSink(Spool(spool), hbase, settle_s=0)
    while sink.step():
        pass
    return sorted(qualifier[:26].decode() for cells in hbase.tables["events"].values() for qualifier in cells)


@pytest.mark.parametrize("batch_events", [1, 3, 1000])
def test_rows_and_odd_events_are_those_of_hbase(tmp_path: Path, server: PostgresServer, batch_events: int) -> None:
    write_all_kinds(tmp_path)
    ship_events(tmp_path, server, batch_events=batch_events)
    found = ids(server)
    assert sorted(found["events"] + found["odd"]) == in_hbase(tmp_path)
    assert len(found["events"]) == len(SOUND) + 2


@pytest.mark.parametrize(("more", "reason"), ODD.items(), ids=lambda text: text[:24])
def test_an_event_that_postgresql_refuses_is_kept_with_its_bytes_and_the_reason(
    tmp_path: Path, server: PostgresServer, more: str, reason: str
) -> None:
    refused = event(2, more=more)
    Writer(tmp_path).write(event(1), refused, event(3)).seal()
    ship_events(tmp_path, server)
    with server.connect() as connection:
        rows = connection.execute("SELECT show_id, id, event, reason FROM odd").fetchall()
    assert rows == [(SHOW, ULID.findall(refused.decode())[0], refused, reason)]
    assert len(ids(server)["events"]) == 2


def test_an_odd_event_of_a_forgotten_viewer_is_not_kept(tmp_path: Path, server: PostgresServer) -> None:
    with server.connect() as connection:
        connection.execute("INSERT INTO forgotten (hash) VALUES (lane.viewer_hash('u1+tv@example.org'))")
    nameless = event(3, more=r',"data":"\u0000"').replace(b'"u3+tv@example.org"', rb'"\u0000"')
    Writer(tmp_path).write(event(1, more=r',"data":"\u0000"'), event(2, more=r',"data":"\u0000"'), nameless).seal()
    ship_events(tmp_path, server)
    assert len(ids(server)["odd"]) == 2


def test_many_odd_events_do_not_delay_the_others(tmp_path: Path, server: PostgresServer) -> None:
    crowd = [event(number, more=r',"data":"\u0000"' if number % 2 else "") for number in range(2000)]
    Writer(tmp_path).write(*crowd).seal()
    ship_events(tmp_path, server, batch_events=2000)
    assert [len(found) for found in ids(server).values()] == [1000, 1000]


class Truncated(WarehouseSink):
    """A sink whose call number `at` is cut short: before PostgreSQL has committed it, or before the answer is there."""

    at = 0
    answer_lost = False
    failure: type[Exception] = ShipperKilled

    def apply(self, source: str, batch: Batch) -> AppliedBatch | str | None:
        self.at -= 1
        if self.at or self.answer_lost:
            answer = super().apply(source, batch)
        else:
            with self._use_connection() as connection, connection.transaction():
                values = [source, batch.start, batch.end, batch.pieces[0].decode()]
                connection.execute("SELECT lane.take_and_move(%s, %s, %s, false, %s)", values)
                raise self.failure("cut short")
        if self.at == 0:
            raise self.failure("cut short")
        return answer


@pytest.mark.parametrize("answer_lost", [False, True], ids=["before the commit", "before the answer"])
@pytest.mark.parametrize("failure", [ShipperKilled, psycopg.OperationalError])
def test_each_event_is_stored_once_after_an_interruption_at_any_batch(
    tmp_path: Path, server: PostgresServer, answer_lost: bool, failure: type[Exception]
) -> None:
    writer = Writer(tmp_path)
    for number in (0, 1, 2, 3, 3, 4, 0, 5):
        writer.write(event(number), event(number + 10))
    writer.seal()
    for at in range(1, 5):
        server.empty()
        sink = Truncated(Spool(tmp_path), login(server), batch_events=3)
        sink.at, sink.answer_lost, sink.failure = at, answer_lost, failure
        with pytest.raises(failure):
            while True:
                sink.step()
        if failure is ShipperKilled:
            ship_events(tmp_path, server)
        else:
            resume(sink)
        assert len(ids(server)["events"]) == 12, at


def test_shipping_continues_after_a_kill_of_postgresql(tmp_path: Path) -> None:
    server = PostgresServer()
    try:
        writer = Writer(tmp_path)
        for number in range(9):
            writer.write(event(number))
        writer.seal()
        sink = WarehouseSink(Spool(tmp_path), login(server), batch_events=3)
        sink.step()
        server.kill()
        with pytest.raises(psycopg.OperationalError):
            sink.step()
        server.start()
        resume(sink)
        assert len(ids(server)["events"]) == 9
    finally:
        server.remove()


def test_lanes_that_meet_in_a_new_show_store_each_event_once(tmp_path: Path, server: PostgresServer) -> None:
    """Two collectors got the same phones' events, each in an order of its own."""
    crowd = [event(number, show=f"show-{number % 5}") for number in range(600)]
    for worker, order in enumerate((crowd, crowd[::-1])):
        writer = Writer(tmp_path, worker=worker)
        for first in range(0, 600, 50):
            writer.write(*order[first : first + 50])
        writer.seal()

    def run(worker: int) -> None:
        sink = WarehouseSink(
            Spool(tmp_path), login(server), owns=lambda segment: segment.worker == worker, batch_events=50
        )
        deadline = time.monotonic() + stretch(TIMEOUT_S)
        while "2:0" not in sink.report()["positions"].values() and time.monotonic() < deadline:
            with contextlib.suppress(psycopg.Error):
                sink.step()

    with ThreadPoolExecutor() as lanes:
        list(lanes.map(run, range(2)))
    assert len(ids(server)["events"]) == 600


PAUSE_AFTER_FAILURE = """
ALTER FUNCTION lane.add RENAME TO real_add;
CREATE FUNCTION lane.add(lines text[]) RETURNS integer LANGUAGE plpgsql AS $$
BEGIN
    RETURN lane.real_add(lines);
EXCEPTION WHEN check_violation THEN
    PERFORM pg_advisory_xact_lock(1);
    RAISE;
END $$
"""


def test_a_show_s_first_event_is_stored_although_another_lane_has_just_opened_the_show(server: PostgresServer) -> None:
    waiting = "SELECT count(*) FROM pg_locks WHERE NOT granted"
    with ThreadPoolExecutor(1) as pool, server.connect() as lane, lane.transaction(force_rollback=True):
        lane.execute(PAUSE_AFTER_FAILURE)
        with server.connect() as other:
            other.execute("SELECT pg_advisory_lock(1)")
            taking = pool.submit(lane.execute, "SELECT * FROM lane.take(%s, %s)", [SOURCE, event(1).decode()])
            wait_for(lambda: other.execute(waiting).fetchone() == (1,), "the lane has found no place for the event")
            other.execute("SELECT lane.open_show(%s)", [SHOW])
        assert taking.result().fetchone() == (1, None, None)


@pytest.mark.parametrize("receipt", [(10, True), (10, False), (None, None)])
def test_a_converge_gives_a_row_to_a_first_event_that_an_earlier_release_has_refused(server: PostgresServer, receipt):
    received_ms, verified = receipt
    events = [event(1), event(2, more=r',"data":"\u0000"')]
    lines = [with_receipt(each, received_ms, verified) if received_ms else each for each in events]
    with server.connect("shipper") as shipper:
        set_aside(shipper, [line.decode() for line in lines], ['no partition of relation "events" found for row'] * 2)
    first, second = ids(server)["odd"]
    for _ in range(2):
        server.prepare()
        assert ids(server) == {"events": [first], "odd": [second]}
    with server.connect() as connection:
        assert connection.execute("SELECT received_ms, verified FROM events").fetchall() == [receipt]


def test_events_of_a_dropped_show_are_not_stored_again(tmp_path: Path, server: PostgresServer) -> None:
    Writer(tmp_path).write(event(1), event(2, show="news")).seal()
    ship_events(tmp_path, server)
    server.run("tidy.sh.j2", keep=1)
    Writer(tmp_path, 2).write(event(3), event(4, show="news")).seal()
    ship_events(tmp_path, server, until="3:0")
    assert len(ids(server)["events"]) == 2


def test_what_arrives_is_counted_from_the_first_batch_on(tmp_path: Path, server: PostgresServer) -> None:
    Writer(tmp_path).write(event(1), event(2)).write(event(2), event(3)).seal()
    ship_events(tmp_path, server, batch_events=1)
    with server.connect() as connection:
        assert connection.execute("SELECT arrived, resent FROM positions").fetchall() == [(4, 1)]


def test_segments_removed_before_they_were_stored_are_a_gap(tmp_path: Path, server: PostgresServer) -> None:
    Writer(tmp_path, 1).write(event(1)).seal()
    ship_events(tmp_path, server)
    Writer(tmp_path, 5).write(event(5)).seal()
    ship_events(tmp_path, server, until="6:0")
    with server.connect() as connection:
        assert connection.execute("SELECT source, start, stop FROM gaps").fetchall() == [(SOURCE, "2:0", "5:0")]


def test_a_failing_source_does_not_stop_the_other(tmp_path: Path, server: PostgresServer) -> None:
    Writer(tmp_path, worker=0).write(event(1)).append(record(9, [event(9)])).seal()
    Writer(tmp_path, worker=1).write(event(2)).seal()
    assert ship_events(tmp_path, server).report()["positions"] == {SOURCE: "2:0", f"{SPOOL}-w01": "2:0"}


def test_client_reports_are_neither_rows_nor_duplicates(tmp_path: Path, server: PostgresServer) -> None:
    report = client_reports.line()
    Writer(tmp_path).write(report, event(1), report).write(report).write(event(2)).write(report).seal()
    status = ship_events(tmp_path, server, batch_events=1).report()
    with server.connect() as connection:
        query = "SELECT (SELECT count(*) FROM events), (SELECT count(*) FROM odd), arrived, resent FROM positions"
        assert connection.execute(query).fetchall() == [(2, 0, 2, 0)]
    assert (status["events"], status["resent"]) == (2, 0)


def test_large_events_are_sent_in_calls_of_about_a_megabyte() -> None:
    """A call of 8 MB takes 127 MB in PostgreSQL."""
    assert [len(piece) // 250_000 for piece in pieces([b"x" * 250_000] * 10)] == [4, 4, 2]
