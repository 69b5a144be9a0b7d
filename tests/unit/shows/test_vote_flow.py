"""The first lines of `status`, from the answers of the nodes."""

import json
from dataclasses import replace

import pytest

from primetime.inventory.model import SILENT, STOPPED
from primetime.inventory.service_health import Fault, Health
from primetime.shows.flow import firing_alerts, vote_flow
from primetime.topology import NodeSpec, load

REFUSED = 'requests_total{route="events",code="400"}'
ANSWERED = REFUSED.replace("400", "204")
NO_TOKEN = 'show_refusals_total{show="quiz",reason="none"}'


def judge(added=None, lag_s=0, last_batch_s=1000, failing_s=0, **changes):
    """The steps of the topology ha at the time 1000. Each collector's counters grow by `added`."""
    topology, added = load("ha"), {"events_total": 0} | (added or {})
    sink = {"lag_seconds": lag_s, "failing_seconds": failing_s, "last_batch_timestamp_seconds": last_batch_s}
    pages = {
        vote_flow.BEFORE: "".join(f"primetime_collector_{name} 70\n" for name in added),
        vote_flow.AFTER: "".join(f"primetime_collector_{name} {70 + more}\n" for name, more in added.items()),
        vote_flow.SHIPPER: "".join(f'primetime_shipper_{name}{{sink="hbase"}} {sink[name]}\n' for name in sink)
        + "primetime_shipper_report_timestamp_seconds 1000",
    }
    nodes = [Health(node, pages=pages if "collector" in node.groups else {}) for node in topology.nodes]
    nodes = [replace(health, **changes.get(health.node.name.replace("-", "_"), {})) for health in nodes]
    return vote_flow.judge(nodes, topology.all_groups())


@pytest.mark.parametrize(
    ("added", "state", "words"),
    [
        ({}, "idle", "0 events"),
        ({"events_total": 19, REFUSED: 1}, "yes", "38 events in 1.5 s, 2 requests refused"),
        ({"events_total": 9, REFUSED: 1}, "partly", "10 % failed in 1.5 s, mostly because the events are invalid"),
        ({"events_total": 90, ANSWERED: 9, REFUSED: 1}, "partly", "10 % failed"),  # in batches of ten
        ({"events_total": 1, REFUSED.replace("400", "503"): 1}, "partly", "draining (503), on collector-1"),
        ({REFUSED: 5, 'invalid_requests_total{reason="show"}': 5}, "no", "the show is not declared (400)"),
        ({"events_total": 5, "unverified_events_total": 5, NO_TOKEN: 5}, "no", "10 without a valid token"),
        ({'requests_total{route="other",code="404"}': 5}, "idle", "0 events"),
    ],
)
def test_votes_are_accepted_if_valid_events_arrive(added, state, words):
    step = judge(added)["accepted"]
    assert step.state == state and words in step.detail


@pytest.mark.parametrize(
    ("sink", "state"),
    [
        ({}, "yes"),
        ({"last_batch_s": 900}, "idle"),
        ({"lag_s": 40}, "late"),
        ({"lag_s": 40, "last_batch_s": 960}, "no"),
        ({"failing_s": 2}, "no"),
    ],
)
def test_votes_are_stored_if_the_spools_drain(sink, state):
    assert judge(**sink)["stored"].state == state


def test_the_lag_of_the_live_counts_is_that_of_the_slowest_shipper_and_unknown_if_one_is_silent():
    def lag_of(*lags_s):
        pages = [f'primetime_shipper_lag_seconds{{sink="redis"}} {lag_s}' if lag_s else "" for lag_s in lags_s]
        shippers = zip(load("ha").in_group("shipper"), pages, strict=True)
        return vote_flow.live_lag_s([Health(node, pages={vote_flow.SHIPPER: page}) for node, page in shippers])

    assert (lag_of(1, 40), lag_of(1, None)) == (40, None)


def test_missing_metrics_are_no_success():
    assert {step.state for step in judge(collector_1={"pages": {}}, collector_2={"pages": {}}).values()} == {"unknown"}


@pytest.mark.parametrize(("absence", "one", "all_"), [(SILENT, "unknown", "unknown"), (STOPPED, "partly", "no")])
def test_a_host_that_was_not_asked_is_named_and_fails_only_if_it_is_stopped(absence, one, all_):
    away = {"absence": absence, "pages": {}}
    for hosts, expected in (({"collector_2": away}, one), ({"collector_1": away, "collector_2": away}, all_)):
        steps = judge({"events_total": 5}, **hosts)
        for state, detail in (steps["accepted"], steps["stored"]):
            assert state == expected and f"collector-2 {absence}" in detail


def test_a_silent_store_is_unknown_until_the_shippers_fail():
    silent = {f"store_{number}": {"absence": SILENT} for number in (1, 2, 3)}
    assert judge(**silent)["stored"].state == "unknown"
    state, detail = judge({"events_total": 5}, failing_s=9, **silent)["stored"]
    assert state == "no" and "store-1 does not answer" in detail and "100 % of the events" in detail


def test_the_time_between_two_readings_is_measured():
    assert "10 events in 3.5 s" in judge({"events_total": 5, "report_timestamp_seconds": 3.5})["accepted"].detail


def test_the_store_needs_a_majority_also_while_nothing_is_sent():
    hung = {"faults": (Fault("zookeeper", "it hangs"),)}
    assert judge(store_1=hung)["stored"].state == "yes"
    assert judge(store_1=hung, store_2=hung)["stored"] == ("no", "store-1: it hangs; store-2: it hangs")


def read_alerts(*alerts):
    body = [
        {"labels": {"alertname": name, "severity": kind, "node": node}, "annotations": {"says": node}, "state": state}
        for name, kind, node, state in map(str.split, alerts)
    ]
    pages = {firing_alerts.PAGE: json.dumps({"data": {"alerts": body}})}
    return firing_alerts.read([Health(NodeSpec("watch-1", ("monitoring",), 256), pages=pages)])


def test_pages_come_first_and_each_alert_once():
    alerts = ("A ticket a firing", "B page c firing", "B page b firing", "C page a pending", "Watchdog none a firing")
    assert read_alerts(*alerts) == ([("page", "B", ["b", "c"], "b"), ("ticket", "A", ["a"], "a")], "")


def test_a_prometheus_without_a_heartbeat_does_not_mean_no_alerts():
    assert read_alerts() == ([], "watch-1: Prometheus has no fresh samples")


@pytest.mark.parametrize(
    ("counted", "faulty", "state"),
    [
        ((1, 1), (1560, 1566), "no"),
        ((1, 1), (1566, 1566), "no"),
        ((1, 10), (0, 1), "partly"),
        ((1, 20), (90, 91), "idle"),
    ],
)
def test_votes_are_not_counted_if_more_than_one_in_twenty_is_faulty(counted, faulty, state):
    poll = 'show="quiz",poll="final"'
    pages = {}
    for collector, shipper, good, bad in zip(vote_flow.PAGES[:2], vote_flow.PAGES[2:4], counted, faulty, strict=True):
        pages[collector] = f"primetime_collector_open_poll_votes{{{poll}}} {2 * good}"
        pages[shipper] = 'primetime_shipper_lag_seconds{sink="redis"} 0\nprimetime_shipper_report_timestamp_seconds 99'
        for outcome, votes in (("counted", good), ("choice", bad)):
            pages[shipper] += f'\nprimetime_shipper_votes_total{{{poll},outcome="{outcome}"}} {votes}'
    step = judge(collector_1={"pages": pages}, collector_2={"pages": pages})["counted"]
    is_named = step.detail.startswith("poll final of quiz: ") and "because the choice" in step.detail
    assert (step.state, is_named) == (state, state != "idle")


@pytest.mark.parametrize(("earlier_s", "looks"), [(998, 1), (1000, 2), (None, 2)])
def test_a_node_is_examined_again_only_without_a_page_that_is_earlier(monkeypatch, earlier_s, looks):
    def page(at_s):
        return f"primetime_collector_report_timestamp_seconds {at_s}\nprimetime_collector_events_total {at_s * 5}\n"

    def examine():
        now_s = next(clock)
        earlier = {vote_flow.BEFORE: page(earlier_s)} if earlier_s else {}
        return Health(NodeSpec("edge-1", ("collector",), 256), pages={**earlier, vote_flow.AFTER: page(now_s)})

    clock = iter([1000, 1002][:looks])
    monkeypatch.setattr(vote_flow, "pause", lambda _: None)
    step = vote_flow.judge([vote_flow.with_two_readings(examine)], ["collector"])["accepted"]
    assert (step.detail, list(clock)) == ("10 events in 2 s; 1 ready collector", [])
