"""Calculations from a cluster's data: rates from two readings, the current poll, counters that restart."""

import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from primetime.core.event import ulid
from primetime.core.records.verdict import Verdict
from primetime.core.texts import Texts
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables.ledger import Row
from primetime.providers.local import background, expiry
from primetime.shows.stage.expiry_time import Expiry
from primetime.shows.stage.report_summary import summary
from primetime.topology import load
from primetime.workflows.control import ledger_reader
from primetime.workflows.control.cluster_readers import PollSelector, map_areas, queues
from primetime.workflows.control.collector_metrics import CollectorState, CounterSum, read
from primetime.workflows.control.ledger_reader import RunComparisons
from primetime.workflows.control.node_details import parse_metrics
from primetime.workflows.control.own_commands import group_digits
from primetime.workflows.control.page_state import Poll, Queue
from tests.support.servers.stage import CERTIFICATE


def status(at_ms: int, events: int, waiting: int = 0, error: str = "") -> dict[str, Any]:
    sink = {"events": events, "lag_events": waiting, "lag_seconds": 1.5, "failing_s": 2.0 if error else 0.0}
    return {"at_ms": at_ms, "sinks": {"hbase": {**sink, "last_error": error or None}, "redis": {"disabled": True}}}


def test_a_rate_is_the_difference_of_two_looks() -> None:
    found = list(queues({"c1": status(1000, 500)}, {"c1": status(3000, 2500, 70)}))
    assert found == [Queue("c1", "hbase", 70, 1.5, 1000)]


def test_the_first_look_and_a_shipper_that_began_again_have_no_rate() -> None:
    assert [queue.rate for queue in queues({}, {"c1": status(3000, 2500)})] == [0]
    assert [queue.rate for queue in queues({"c1": status(1000, 500)}, {"c1": status(2000, 3)})] == [0]


def test_errors_of_a_sink_and_a_silent_shipper_are_shown() -> None:
    assert [q.failing for q in queues({}, {"c1": status(1, 1, 5, "no route"), "c2": None})] == [
        "no route",
        "no status from its shipper",
    ]


def test_the_poll_is_the_one_with_the_most_votes() -> None:
    polls = [Poll("old", (("x", 3),), "quiz"), Poll("q1", (("a", 9), ("b", 2)), "quiz")]
    assert PollSelector().select(polls) == polls[1]
    assert PollSelector().select([]) is None


def test_a_poll_is_shown_from_its_first_vote_until_it_has_stood_still_and_another_one_moves() -> None:
    polls = PollSelector()

    def shown(q1: int, room: int) -> Poll | None:
        both = [Poll("q1", (("a", q1),), "quiz"), Poll("room", (("b", room),), "quiz")]
        return polls.select(both if room else both[:1])

    assert shown(q1=900, room=0) == Poll("q1", (("a", 900),), "quiz")
    assert shown(q1=900, room=1) == Poll("room", (("b", 1),), "quiz")
    assert shown(q1=900, room=1) == Poll("room", (("b", 1),), "quiz")
    assert shown(q1=950, room=2) == Poll("room", (("b", 2),), "quiz")
    assert {shown(q1=950 + look, room=2) for look in range(PollSelector.HELD)} == {Poll("room", (("b", 2),), "quiz")}
    assert shown(q1=999, room=2) == Poll("q1", (("a", 999),), "quiz")
    assert polls.select([Poll("room", (("b", 2),), "quiz")]) == Poll("room", (("b", 2),), "quiz")


def test_every_host_of_the_demo_has_a_place_on_the_map() -> None:
    found = {node.name: map_areas(node.groups) for node in load("demo").nodes}
    assert {name: found[name] for name in ("collector-1", "store-1", "redis-1")} == {
        "collector-1": ["collector", "shipper"],
        "store-1": ["hbase"],
        "redis-1": ["redis"],
    }
    assert map_areas(("base", "jenkins")) == ["other"]
    assert map_areas(("base", "collector", "redis")) == ["collector", "redis"]


def test_a_sum_of_counters_grows_when_one_begins_again() -> None:
    growing = CounterSum()
    assert growing.add({"a": 100, "b": 10}) == 110
    assert growing.add({"a": 150}) == 160
    assert growing.add({"a": 7, "b": 12}) == 169


def test_what_a_collector_says_is_found_among_its_other_metrics() -> None:
    name = "primetime_collector_events_total"
    text = f"# TYPE {name} counter\n{name} 1234\nprimetime_collector_event_bytes_total 9\n"
    assert read(f"{text}primetime_collector_ready 1\n") == CollectorState(1234, is_ready=True)
    assert read(f"{text}primetime_collector_ready 0\n") == CollectorState(1234, is_ready=False)
    assert read("nginx_up 1\n") is None


def test_a_certificate_is_told_in_a_line() -> None:
    assert summary(CERTIFICATE) == "100,000 accepted in 4.8 s, all stored after 6.2 s. 0 missing."
    nothing = {"acked": 0, "missing": 0, "accept_seconds": None, "stored_seconds": None}
    assert summary(nothing) == "None were accepted. 0 missing."


def test_numbers_are_grouped_as_people_read_them() -> None:
    assert group_digits("48120 of 100000 answered in 999 s") == "48,120 of 100,000 answered in 999 s"


def test_metrics_of_a_host_are_in_the_page_s_language() -> None:
    output = "0.71\n17662476 24684092\n  23%  32505856\n"
    assert dict(parse_metrics(output, Texts("en"))) == {
        "load": "0.71",
        "memory free": "16.8 of 23.5 GiB",
        "disk": "23 % used, 31.0 GiB free",
    }
    dutch = [value for _, value in parse_metrics(output, Texts("nl"))]
    assert dutch == ["0,71", "16,8 van 23,5 GiB", "23 % gebruikt, 31,0 GiB vrij"]


def test_the_expiry_is_read_when_its_file_changes(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    reads: list[str] = []
    real = expiry.expires_at
    monkeypatch.setattr(background, "RUN", tmp_path)
    monkeypatch.setattr(expiry, "expires_at", lambda name: reads.append(name) or real(name))
    found = Expiry("a-test")
    assert (found.at_ms(), reads) == (None, [])
    for at_s in (1_796_000_010.5, 1_796_000_030.0):
        with expiry.waiting("a-test").attending("expires", at_s=at_s):
            assert [found.at_ms() for _ in range(3)] == [at_s * 1000] * 3
    assert found.at_ms() is None
    assert len(reads) == 3  # two of them, and the end


def test_a_later_count_replaces_the_certificate_s_numbers() -> None:
    compared = RunComparisons()
    run = {"run": "01M8MWF18M61V7J50Q", "missing": 3, "changed": 1_700_000_000 * 10**9}
    assert compared.last(run)[0] == 3
    compared.note({"01M8MWF18M61V7J50Q": 0})
    missing, at_ms = compared.last(run)
    assert (missing, at_ms > time.time() * 1000 - 60_000) == (0, True)
    later = {**run, "changed": int((time.time() + 60) * 10**9)}
    assert compared.last(later)[0] == 3


def test_a_replaced_table_and_a_failed_ledger_stay_on_the_page(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    hbase = SimpleNamespace(identity=lambda: "first")
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    monkeypatch.setattr(ledger_reader, "hbase_of", lambda *_, **__: hbase)
    monkeypatch.setattr(ledger_reader, "everything", lambda _: {SegmentId(f"{'0' * 26}-w00", 1): Row(table="first")})
    books = ledger_reader.LedgerReader(SimpleNamespace(topology=load("demo")))
    assert books.read().doubts == ()
    hbase.identity = lambda: "second"
    assert "was replaced" in books.read().doubts[0]
    books.note({"verdict": Verdict.failed("500 events are gone").to_json()})
    assert books.read().problems == ("500 events are gone",)
    books.note({"verdict": Verdict.proved("every event").to_json()})
    assert (books.read().problems, books.read().doubts) == ((), ())


def test_an_aborted_rehearsal_is_being_compared_only_until_a_check_covers_it(monkeypatch, tmp_path):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    folder = tmp_path / ulid(time.time_ns() // 1_000_000, 0)[:16]
    folder.mkdir()
    (folder / "run.json").write_text('{"burst": {"plan": {"updates": 500}}}')
    monkeypatch.setattr(ledger_reader, "hbase_of", lambda *_, **__: SimpleNamespace(identity=lambda: "first"))
    monkeypatch.setattr(ledger_reader, "everything", lambda _: {})
    monkeypatch.setattr(ledger_reader.audit_runs, "recent_runs", lambda *_: [folder])
    books = ledger_reader.LedgerReader(SimpleNamespace(topology=load("demo")))
    assert books.read().comparing == 500
    books.note({"runs": [{"run": folder.name, "missing": 0}]})
    assert books.read().comparing == 0
