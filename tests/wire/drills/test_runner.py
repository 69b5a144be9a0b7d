"""Scenarios through a real collector, shipper and Redis, into a simulated HBase."""

import json
from collections.abc import Iterator
from dataclasses import replace
from functools import partial

import pytest

from primetime.core.event import ID_LENGTH, qualifier, row_key, ulid
from primetime.core.records.steps import ERROR, FAILED, OK, SKIPPED
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.hbase.encoding import Cell
from primetime.shows.drills import feature, runner
from primetime.shows.drills.cluster import Cluster
from primetime.shows.drills.runner import BEFORE, StepResult
from primetime.shows.rehearsal.probe import Entrance
from tests.support.servers.collector_server import SHOW
from tests.support.shipper.process import Shipper
from tests.support.waiting import wait_for

DRILL = "news"  # the other show of the tests' collector
BURST = "Given 20 viewers vote in poll final within 200 ms"


class NoHosts:
    """Stands for the Changes. These scenarios have no faults."""

    def repair_all(self) -> list[str]:
        return []


@pytest.fixture(scope="module")
def shipper(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shipper]:
    made = Shipper(tmp_path_factory.mktemp("drill"))
    yield made
    made.close()


@pytest.fixture(scope="module")
def cluster(shipper: Shipper) -> Iterator[Cluster]:
    with shipper.collector() as server:
        shipper.gateway.start()
        shipper.start_redis()
        shipper.start(redis={"nice": 0, "waits_s": 0, "share": 1.0})
        assert shipper.redis
        entrances, hbase = (
            [Entrance("127.0.0.1", server.settings.port)],
            partial(Hbase, "127.0.0.1", shipper.gateway.port),
        )
        yield Cluster(DRILL, lambda: entrances, hbase, shipper.redis.client())


def run(cluster: Cluster, *steps: str) -> tuple[StepResult, ...]:
    [scenario] = feature.parse("\n".join(["Scenario: s", *steps]), "f")
    return runner.run(scenario, cluster, NoHosts(), lambda text: None).steps


def stored(cluster: Cluster, show: str) -> dict[tuple[bytes, bytes], dict]:
    cells = {(row, name): json.loads(event) for row, name, event, _ in cluster.hbase(60).scan("events", b"", b"")}
    return {cell: event for cell, event in cells.items() if event["show"] == show}


def test_generous_limits_pass_and_tight_ones_fail(cluster: Cluster) -> None:
    limits = ("accepting resumes", "storing resumes", "live counts resume", "100 % of requests are acknowledged")
    steps = run(
        cluster,
        "Given a burst of 205 events in 200 ms",
        "Then no acknowledged event is missing",
        "And every event is acknowledged",
        *(f"And {limit} within {time}" for time in ("10 min", "0.01 ms") for limit in limits),
    )
    assert [step.verdict for step in steps] == [OK] * 7 + [FAILED] * 4, steps
    assert steps[2].message == "205 of 205 events acknowledged"


@pytest.mark.parametrize("user", ["viewer-0000007", "steady-0"])
def test_an_event_that_the_store_loses_is_missing(
    cluster: Cluster, shipper: Shipper, monkeypatch: pytest.MonkeyPatch, user: str
) -> None:
    put, lost, earlier = shipper.gateway.hbase.put, set(), stored(cluster, DRILL)

    def put_and_lose(table: str, rows: dict[bytes, list[Cell]]) -> None:
        all_cells = [(row, name, value) for row, own in rows.items() for name, value, _ in own]
        cells = all_cells if table == "events" else []
        lost.update(name for row, name, value in cells if f'"{user}"'.encode() in value and (row, name) not in earlier)
        kept = {}
        for row, own in rows.items():
            kept[row] = [cell for cell in own if cell[0] not in lost]
        put(table, kept)

    monkeypatch.setattr(shipper.gateway.hbase, "put", put_and_lose)
    *_, check = run(cluster, BURST, "Then no acknowledged event is missing after 1 s")
    assert check.verdict == FAILED
    wait_for(lambda: lost, "the event reaches the store", 600)
    [name] = lost
    assert name[:ID_LENGTH].decode() in check.message or check.message.endswith("...")  # a busy machine lags


def test_a_replay_is_stored_and_counted_in_the_drill_s_show_only(cluster: Cluster) -> None:
    for number in range(30):
        vote = {"user": f"anna-{number}", "type": "vote", "data": {"poll": "q9", "choice": "b"}}
        id_, pos_ms = ulid(1, number), 599_000 + number * 100
        event = json.dumps({"id": id_, "show": SHOW, "pos_ms": pos_ms, **vote}).encode()
        cell = (qualifier(id_.encode(), event), event, 1)
        cluster.hbase(60).put("events", {row_key(id_.encode(), SHOW.encode(), pos_ms): [cell]})
    before = stored(cluster, SHOW)
    replay, check = run(
        cluster,
        f"Given the audience of {SHOW} from 10:00 to 10:01, three times as large",
        "Then no acknowledged event is missing",
    )
    assert (replay.verdict, check.verdict) == (OK, OK)
    assert "30 of 30 events acknowledged" in replay.message
    assert stored(cluster, SHOW) == before
    assert "anna" not in str(stored(cluster, DRILL))
    wait_for(lambda: cluster.counts.hgetall(f"tally:{DRILL}:q9") == {"b": "30"}, "the votes are counted", 600)


def test_a_show_without_events_is_an_error_and_nothing_passes(cluster: Cluster) -> None:
    replay, check = run(cluster, "Given the audience of quiz-19991231", "Then no acknowledged event is missing")
    assert (replay.verdict, check.verdict) == (ERROR, SKIPPED)
    assert replay.message.startswith("HBase has no events of quiz-19991231")


def test_collectors_that_do_not_know_the_show_end_the_scenario(cluster: Cluster) -> None:
    first, *others = run(replace(cluster, show="drill"), BURST, "Then every event is acknowledged")
    assert (first.step, first.verdict, [step.verdict for step in others]) == (BEFORE, ERROR, [SKIPPED] * 2)
    assert first.message.endswith("converge")
