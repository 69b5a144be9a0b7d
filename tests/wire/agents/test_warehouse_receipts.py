"""The warehouse keeps whether and when an event was verified, believes only such events, and upgrades from 0.6.0."""

import io
import json
import re
import shutil
from dataclasses import replace
from itertools import permutations
from random import Random

import duckdb
import pytest

from primetime.agents.audience import parquet, read
from primetime.agents.audience.forget import forget
from primetime.agents.audience.settle import settle
from primetime.agents.shipper import warehouse_lane
from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.core.paths import REPO
from primetime.data.storage.polls import in_hbase, in_warehouse
from primetime.data.storage.polls.records import FinalResult, Mark, record
from primetime.data.storage.polls.tally import Tally
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.warehouse import client
from primetime.data.storage.warehouse.audiences import Audience
from primetime.data.storage.warehouse.client import store, with_receipt
from primetime.shows.ledger.warehouse import check, rebuild
from tests.support import broadcasts
from tests.support.broadcasts import WEEKS, config, deliver, opened
from tests.support.polls import CLOSED_MS, OPENED_MS, SPEC, Operator, ballot, nonzero
from tests.support.servers.postgres_server import PostgresServer
from tests.support.shipper.warehouse_sink import resume, ship_events
from tests.support.shipping import SHOW, MemoryHbase, Writer, event
from tests.support.viewers import viewer

pytestmark = pytest.mark.release

RECEIPTS = "SELECT verified, received_ms, resent_ms FROM events ORDER BY id"


@pytest.fixture(scope="module")
def server():
    server = PostgresServer()
    yield server
    server.remove()


@pytest.fixture
def postgres(server):
    server.empty()
    with server.connect("controller") as connection:
        yield connection


def shipped_to_hbase(spool):
    sink = HbaseSink(Spool(spool), hbase := MemoryHbase(), settle_s=0)
    while sink.step() + sink.step():
        pass
    return hbase


def final_result(poll, votes):
    mark = Mark(1, replace(SPEC, votes_per_viewer=votes))
    return record(SHOW, poll, "result", FinalResult(mark, mark, Tally({"a": 1}), 1, "", (), {}))


def suggested_items(postgres, name):
    [(answer, items)] = postgres.execute(
        "SELECT answer, items FROM answers JOIN suggestions USING (viewer) WHERE viewer = %s", [name]
    )
    assert json.loads(answer)["suggestions"] == items
    return {entry["item"]: entry.get("friends", 0) for entry in items}


def test_the_verified_copies_make_the_row_in_any_order(postgres):
    for number, order in enumerate(permutations(range(4))):
        real, forged = event(number, "real"), event(number, "forged")
        copies = (real, 10, False), (real, 20, True), (real, 30, True), (forged, 5, False)
        lines = [with_receipt(*copies[index]) for index in order]
        for piece in (lines[0], b"\n".join(lines[1:]), lines[0], real):
            store(postgres, "a-w00", piece)
    assert postgres.execute(RECEIPTS).fetchall() == [(True, 20, [30])] * 24
    assert postgres.execute("SELECT DISTINCT type FROM events").fetchall() == [("real",)]
    assert [json.loads(text)["type"] for (text,) in postgres.execute("SELECT event FROM odd")] == ["forged"] * 24


def test_a_row_has_the_first_100_receipts(postgres):
    store(postgres, "a-w00", b"\n".join(with_receipt(event(1), ms, False) for ms in range(101, 0, -1)))
    assert postgres.execute(RECEIPTS).fetchall() == [(False, 1, list(range(2, 101)))]


@pytest.mark.parametrize("votes", [1, 3])
def test_the_manual_s_query_gives_the_final_result_also_after_a_rebuild(votes, server, postgres, tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    random, users, choices = Random(1), [None, "", *map(viewer, range(150))], [*SPEC.choices, 1989, "unknown"]
    places = [{}, *({"place": place} for place in (None, 1, 2, "2", 2.0, 3, 4, 0, True, "02", [1]))]
    ballots = [
        ballot(random.choice(users), random.choice(choices), random.randrange(4) * 700, **random.choice(places))
        for _ in range(400)
    ]
    for number in range(20):  # for the table `odd`: votes with another one's id, and those that PostgreSQL refuses
        ballots[number] = ballots[-1 - number][:34] + ballots[number][34:]
        note = [rb'"\u0000"', rb'"\ud83d"', b"1e100"][number % 3]
        ballots[20 + number] = ballots[20 + number][:-2] + b', "note": %b}}' % note
    writer = Writer(tmp_path)
    for at_ms in (OPENED_MS - 1, OPENED_MS, CLOSED_MS - 1, CLOSED_MS):
        writer.write(*random.sample(ballots, 100), unverified=random.sample(ballots, 100), received_ms=at_ms)
    writer.seal()
    ship_events(tmp_path, server)
    operator = Operator(None, hbase := shipped_to_hbase(tmp_path), replace(SPEC, votes_per_viewer=votes))
    operator.open()
    operator.close()
    result = operator.result()
    assert result.is_final, result.verdict
    assert nonzero(result.tally.uncounted).keys() == {"early", "late", "replaced", "unverified", "invalid"}
    in_warehouse.copy_results(postgres, in_hbase.read(hbase, SHOW))
    [query] = re.findall(r"(?s)```sql\n(WITH poll .*?)```", (REPO / "docs/data/warehouse.md").read_text())
    query = query.replace("quiz-20261114", SHOW).replace("q3", "final")
    assert dict(postgres.execute(query).fetchall()) == nonzero(result.tally.votes)
    assert dict(postgres.execute(query.replace("all_events", "events")).fetchall()) != nonzero(result.tally.votes)

    shipped = postgres.execute(RECEIPTS).fetchall()
    postgres.execute("DELETE FROM events")
    rebuild.rebuild(postgres, SHOW, rebuild.stored_lines(lambda: hbase, SHOW), len)
    assert postgres.execute(RECEIPTS).fetchall() == shipped


def test_unverified_events_count_only_if_the_setting_asks_for_them(server, postgres, tmp_path):
    real, forged, stranger = map(str.encode, opened(bob="rf", eve="e"))
    Writer(tmp_path).write(real, unverified=[forged]).write(unverified=[stranger]).seal()
    ship_events(tmp_path, server)
    postgres.execute("INSERT INTO friends VALUES ('ann', 'bob')")
    audiences = {"any": Audience(), "own": Audience(sql="SELECT viewer FROM events")}
    declared, members = config(server, tmp_path / "shows", audiences=audiences), "SELECT viewer FROM audience_members"
    assert settle(declared, [WEEKS[-1]]).warnings == []
    assert (suggested_items(postgres, "ann"), postgres.execute(members).fetchall()) == ({"r": 1}, [("bob",)] * 2)
    assert postgres.execute("SELECT events FROM seconds").fetchall() == [(3,)]
    assert settle(replace(declared, unverified=True)).audiences == {"any": 2, "own": 2}
    assert suggested_items(postgres, "ann") == {"r": 1, "f": 1}


def test_a_file_keeps_its_verified_event_when_a_new_database_gets_a_forged_one(server, postgres, tmp_path):
    for type_, verified in (("real", True), ("forged", False)):
        postgres.execute("DELETE FROM events")
        store(postgres, "a-w00", with_receipt(event(1, type_), 10, verified))
        settle(config(server, tmp_path), [SHOW])
    assert duckdb.execute(f"SELECT type, verified FROM '{parquet.file_of(tmp_path, SHOW)}'").fetchall() == [
        ("real", True)
    ]


def test_a_forgotten_viewer_s_items_leave_the_suggestions_of_others(server, postgres, tmp_path):
    deliver(server, opened(bob="xsy", cleo="yz", dora="x"))
    postgres.execute("INSERT INTO friends VALUES ('ann', 'bob'), ('ann', 'cleo')")
    declared = config(server, tmp_path)
    settle(declared, [WEEKS[-1]])
    assert (suggested_items(postgres, "ann")["y"], suggested_items(postgres, "dora")) == (2, {"s": 0, "y": 0})
    forget(declared, "bob")
    assert (suggested_items(postgres, "ann"), suggested_items(postgres, "dora")) == ({"z": 1}, {"y": 0})
    settle(declared)  # as the timer does
    assert suggested_items(postgres, "ann") == {"y": 1, "z": 1}
    assert settle(declared).rows == {}


def test_neither_a_test_nor_a_rebuilt_old_show_displaces_the_latest_broadcast(server, postgres, tmp_path):
    for week, events in ((2, 1001), (3, 1001), (1, 1001), (4, 1)):
        deliver(server, [broadcasts.event(number, f"quiz-{week}", "ann", "vote") for number in range(events)])
    settle(config(server, tmp_path), list(WEEKS))
    server.run("tidy.sh.j2", keep=1)
    assert postgres.execute("SELECT show_id FROM shows WHERE dropped IS NOT NULL").fetchall() == [("quiz-2",)]


def test_a_dropped_show_s_file_gets_its_receipts_after_a_rebuild_with_as_many_events(server, postgres, tmp_path):
    declared = config(server, tmp_path, audiences={"any": Audience()}, quiet_s=0)
    for line, viewers in ((event(1), 1), (with_receipt(event(1), 10, False), 0)):
        rebuild.rebuild(postgres, SHOW, [line], len)
        postgres.execute("SELECT pg_stat_force_next_flush()")
        settled = settle(declared)  # as the timer does
        assert (settled.shows, settled.audiences) == ({SHOW: 1}, {"any": viewers})
        assert settle(declared).shows == {}
        server.run("tidy.sh.j2", keep=0)
        assert postgres.execute(RECEIPTS).fetchall() == []


def test_rows_and_files_of_0_6_0_stay_readable_and_a_rebuild_adds_their_receipts(server, tmp_path, monkeypatch):
    released = shutil.copytree(
        REPO / "primetime/agents/standalone/warehouse", tmp_path / "released", ignore=shutil.ignore_patterns("0[4-9]-*")
    )
    shutil.copy(REPO / "tests/unit/recorded/warehouse_lane_of_0.6.0.sql", released / "functions/lane.sql")
    with server.connect("postgres", dbname="postgres") as connection:
        connection.execute("DROP DATABASE warehouse WITH (FORCE)")
    server.prepare(released)
    (spool := tmp_path / "spool").mkdir()
    Writer(spool).write(event(1), unverified=[event(2)], received_ms=10).seal()
    with monkeypatch.context() as patch:  # the shipper of 0.6.0 has sent no receipts
        patch.setattr(warehouse_lane, "Lines", lambda piece: client.Lines(client._RECEIPT.sub(b"", piece)))
        sink = ship_events(spool, server)
    declared = config(server, tmp_path / "shows", audiences={"any": Audience()})
    for show in ("dropped", SHOW):
        (file := parquet.file_of(declared.parquet, show)).parent.mkdir(parents=True)
        row = f"'{json.loads(event(1))['id']}' AS id, 500 AS pos_ms, 'old' AS viewer, 'vote' AS type, '1' AS data"
        duckdb.execute(f"COPY (SELECT {row}) TO '{file}'")
    read.run_query(declared, "SELECT count(*), count(verified) FROM events", counted := io.BytesIO())
    assert counted.getvalue().endswith(b"\n2,0\n")

    with server.connect("shipper") as old_shipper, server.connect("controller") as postgres:
        ship = "SELECT stored, refused FROM lane.take_and_move('old-w00', %s, %s, false, %s)"
        assert old_shipper.execute(ship, ["", "1:9", event(1).decode()]).fetchone() == (0, None)
        assert not in_warehouse.copy_results(postgres, results := final_result("one", 1) | final_result("five", 5))
        server.prepare()
        numbers = "SELECT DISTINCT poll, votes_per_viewer FROM poll_results"
        assert dict(postgres.execute(numbers).fetchall()) == {"one": 1}
        assert in_warehouse.copy_results(postgres, results)
        assert dict(postgres.execute(numbers).fetchall()) == {"one": 1, "five": 5}
        assert old_shipper.execute(ship, ["1:9", "2:0", (event(1) + b"\n" + event(3)).decode()]).fetchone() == (1, None)
        Writer(spool, 2).write(unverified=[event(4)], received_ms=30).seal()
        resume(sink, "3:0")
        assert postgres.execute(RECEIPTS).fetchall() == [(None, None, None)] * 3 + [(False, 30, None)]
        settled = settle(declared, [SHOW])
        assert (settled.audiences, [text.split()[-1] for text in settled.warnings]) == ({"any": 4}, ["dropped", SHOW])

        Writer(spool, worker=1).write(event(1), event(3), received_ms=20).seal()  # that of the old shipper
        hbase = shipped_to_hbase(spool)
        assert rebuild.incomplete_shows(postgres, lambda: hbase, 8, len) == ([SHOW], [])
        assert rebuild.rebuild(postgres, SHOW, rebuild.stored_lines(lambda: hbase, SHOW), len) == 0
        rebuilt = [(True, 10, [20]), (False, 10, None), (True, 20, None), (False, 30, None)]
        assert postgres.execute(RECEIPTS).fetchall() == rebuilt
        assert rebuild.incomplete_shows(postgres, lambda: hbase, 8, len) == ([], [])
        assert check.check(postgres, lambda: hbase, SHOW, len).is_complete
        assert settle(declared, [SHOW]).audiences == {"any": 3}
        assert forget(declared, "old") == 1
