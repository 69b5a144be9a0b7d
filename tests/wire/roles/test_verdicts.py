"""The first page, Grafana's file and `status` give the same verdicts for the same samples, on a real Prometheus."""

import re
import time
from collections import defaultdict
from contextlib import contextmanager

import pytest
import requests

from primetime.core.vote_verdicts import DESPITE_ALERT, STATES, STEPS, alert_of
from primetime.inventory.model import SILENT
from primetime.inventory.service_health import Fault, Health
from primetime.shows.flow import vote_flow, vote_losses
from primetime.topology import NodeSpec
from roles.monitoring import verdict_library
from tests.support.monitoring.first_page import read_card
from tests.support.monitoring.grafana_viewer import GrafanaViewer
from tests.support.monitoring.pages import page_options
from tests.support.monitoring.written_prometheus import written_prometheus

pytestmark = pytest.mark.needs("prometheus")

SHOW = "quiz-20270109"
GROUPS = ("collector", "shipper", "hbase_thrift", "redis")


def series(job, name, node="a", **labels):
    name = name if name == "up" else f"primetime_{job}_{name}"
    return name + "{" + "".join(f'{label}="{labels[label]}",' for label in labels) + f'job="{job}",node="{node}"}}'


def requests_with(code):
    return series("collector", "requests_total", route="events", code=code)


def votes(outcome):
    return series("shipper", "votes_total", show=SHOW, poll="final", outcome=outcome)


def refusals(reason, show="quiz"):
    return series("collector", "show_refusals_total", show=show, reason=reason)


def invalid(reason, rate):
    return {requests_with(400): rate, series("collector", "invalid_requests_total", reason=reason): rate}


def sink(name, of="hbase", node="a"):
    return series("shipper", name, node, sink=of)


def host(node):
    healthy = {series(job, "up", node): 1 for job in ("collector", "shipper")}
    healthy[series("collector", "ready", node)] = 1
    healthy[series("collector", "events_total", node)] = 0
    healthy[series("shipper", "report_timestamp_seconds", node)] = 100
    for name in ("hbase", "redis"):
        healthy |= {sink("lag_seconds", name, node): 1, sink("last_batch_timestamp_seconds", name, node): 100}
    return healthy


def without(node, *jobs):
    """The changes if these jobs of a host stop answering."""
    ended = [key for key in host(node) if any(f'job="{job}"' in key for job in jobs)]
    return {key: 0 if key.startswith("up") else None for key in ended}


# Counters have their increase in a second.
FLOW = (series("collector", "events_total"), series("collector", "show_events_total", show="quiz"), requests_with(204))
POLL = series("collector", "open_poll_votes", show=SHOW, poll="final")
HEALTHY = host("a") | host("b") | dict.fromkeys((*FLOW, votes("counted"), sink("events_total"), POLL), 90)
HEALTHY[f'primetime_show_begins_timestamp_seconds{{show="{SHOW}"}}'] = 1
NO_FLOW = dict.fromkeys((*FLOW, votes("counted")), 0)
REFUSED_VOTES = series("collector", "refused_votes_total", show=SHOW, poll="final", reason="format")
OLDEST = series("collector", "spool_oldest_seconds")
NEW_MEMBER = "edge-i-0123456789abcdef0"
# The changes of a healthy show, the three states, and words that stand below them and in the lines of `status`.
CASES = {
    "healthy": ({}, "yes yes yes", ()),
    "few refusals": (invalid("show", 4), "yes yes yes", ()),
    "an undeclared show": (invalid("show", 10), "partly yes yes", ("10 %", "show is not declared")),
    "only an undeclared show": (NO_FLOW | invalid("show", 10), "no", ("100 %",)),
    "a full spool": ({requests_with(503): 30}, "partly yes yes", ("25 %", "(503), on a")),
    "batches of ten": (
        {requests_with(204): 9, requests_with(401): 1, refusals("ended"): 1},
        "partly yes yes",
        ("10 %", "token has expired"),
    ),
    "two small causes": ({requests_with(413): 3, refusals("none"): 4}, "partly yes yes", ("7 %", "no token")),
    "invalid votes among many other events": (
        invalid("format", 1) | {refusals("format"): 1, REFUSED_VOTES: 1, votes("counted"): 4},
        "partly yes yes",
        ("20 %", "events are invalid"),
    ),
    "a wrong choice": ({votes("choice"): 10}, "yes yes partly", ("10 %", "choice is not one")),
    "only a wrong choice": ({votes("choice"): 10, votes("counted"): 0}, "yes yes no", ("100 %",)),
    "a small loss in two steps": (invalid("show", 3) | {votes("place"): 3}, "yes yes partly", ("3 %", "place")),
    "dead letters": ({sink("dead_letters_total"): 10}, "yes partly yes", ("10 %", "cannot store")),
    "a kept segment": ({sink("kept_segments"): 1}, "yes partly yes", ("cannot be stored",)),
    "a late sink": ({sink("lag_seconds", "redis"): 15}, "yes yes late", ("100 % of the events", "15 s")),
    "a stalled shipper": ({sink("failing_seconds"): 3}, "yes partly yes", ("100 % of the events",)),
    "a stalled sink": ({sink("failing_seconds", node=node): 3 for node in "ab"}, "yes no yes", ()),
    "a collector that is not ready": ({series("collector", "ready", "b"): 0}, "partly yes yes", ("not ready",)),
    "a silent shipper": (without("b", "shipper"), "yes unknown unknown", ()),
    "a silent host": (without("b", "collector", "shipper"), "unknown unknown unknown", ()),
    "a team's job": ({requests_with(503).replace('"collector"', '"staging"'): 90}, "yes yes yes", ()),
}


@contextmanager
def prometheus_with(folder, changes):
    """Yields the address and the values. The samples go on into the future, so a slow machine reads the same."""
    values = {key: value for key, value in (HEALTHY | changes).items() if value is not None}
    times = range(int(time.time()) - 60, int(time.time()) + 600, 5)
    curves = {}
    for key, value in values.items():
        curves[key] = [value * at if "_total" in key else value for at in times]
    with written_prometheus(folder, "", *page_options(folder)) as server:
        server.write_history(times, curves)
        yield f"http://127.0.0.1:{server.port}", values


def answers_of(name, values):
    """What `status` gets from a host."""
    node = NodeSpec(name, GROUPS if name == "a" else GROUPS[:2], 256)
    if not values[series("collector", "up", name)]:
        return Health(node, SILENT)
    pages = defaultdict(str)
    for job, pair in (("collector", vote_flow.PAGES[:2]), ("shipper", vote_flow.PAGES[2:4])):
        ending = f'job="{job}",node="{name}"}}'
        for key in (key for key in values if key.endswith(ending) and not key.startswith("up")):
            sample = (key.removesuffix(ending).rstrip(",") + "}").removesuffix("{}")
            for page, factor in zip(pair, (0, 1), strict=True):
                pages[page] += f"{sample} {values[key] * factor if '_total' in key else values[key]}\n"
    faults = () if values[series("collector", "ready", name)] else (Fault("collector", "collector is not ready"),)
    return Health(node, faults=faults, pages=dict(pages))


@pytest.mark.parametrize("case", CASES)
def test_all_three_give_the_same_verdicts(tmp_path, case):
    changes, states, words = CASES[case]
    expected = dict(zip(STEPS, states.split(), strict=False))
    with prometheus_with(tmp_path, changes) as (url, values):
        card = read_card(url, SHOW)
        grafana = GrafanaViewer(url, "index", "tv")
        ranks = {step: grafana.read_panel(step.title())["A"] for step in expected}
        history = {vote_losses.HISTORY: requests.get(url + vote_losses.HISTORY.path, timeout=60).text}
    assert {step: card.steps[step].state for step in expected} == expected
    assert ranks == {step: [STATES.index(state)] for step, state in expected.items()}
    assert "bad" not in [word.colour for word in card.steps.values()]
    texts = [" ".join(word.below for word in card.steps.values())]
    nodes = [answers_of(name, values) for name in "ab"]
    watcher = Health(NodeSpec("watch-1", ("monitoring",), 256), pages=history)
    assert vote_losses.read_history([watcher])
    for asked in (nodes, [*nodes, watcher]):
        steps = vote_flow.judge(asked, GROUPS)
        assert {step: steps[step].state for step in expected} == expected
        texts.append(" ".join(step.detail for step in steps.values()))
    assert [text for text in texts if not all(word in text for word in words)] == []


@pytest.mark.parametrize(
    ("changes", "step", "state", "below"),
    [
        (NO_FLOW, "accepted", "idle", "0 events a minute"),
        (invalid("format", 90) | {refusals("format", "other"): 90}, "accepted", "yes", "about"),
        (without("b", "shipper"), "stored", "unknown", "lag unknown Stored: the shipper on b does not report"),
        (without("a", "shipper") | {OLDEST: 120}, "stored", "unknown", "120 s behind Stored: the shipper on a"),
        (without("a", "shipper") | {OLDEST: 120}, "counted", "unknown", "lag unknown Counted: the shipper on a"),
        ({series(job, "up", NEW_MEMBER): 0 for job in GROUPS[:2]}, "stored", "yes", "1 s behind"),
        ({series("hbase_thrift", "up"): 0}, "stored", "unknown", "1 s behind Stored: no answer from hbase_thrift on a"),
        ({series("hbase_thrift", "up", node): node == "a" for node in "ab"}, "stored", "yes", ""),
        ({sink("lag_seconds", "redis", node): None for node in "ab"}, "counted", "unknown", "lag unknown"),
    ],
)
def test_the_page_judges_a_show_by_itself_and_names_what_is_silent(tmp_path, changes, step, state, below):
    with prometheus_with(tmp_path, changes) as (url, _):
        word = read_card(url, SHOW).steps[step]
    assert word.state == state and word.below.startswith(below)


@pytest.mark.parametrize(("flow", "state"), [({}, "yes"), (NO_FLOW, "idle")])
def test_only_its_own_alert_turns_a_word_red(tmp_path, flow, state):
    shows = dict(zip(STEPS, (f',show="{SHOW}"', "", ',show="other"'), strict=True))
    alerts = {f'ALERTS{{alertname="{alert_of(step)}",alertstate="pending"{shows[step]}}}': 1 for step in STEPS}
    with prometheus_with(tmp_path, flow | alerts) as (url, _):
        words = list(read_card(url, SHOW).steps.values())
    assert [word[:2] for word in words[:2]] == [(DESPITE_ALERT[state], "bad")] * 2
    assert words[2].state == state and "VotesNotStored is pending" in words[1].below


def test_the_graph_of_the_lag_has_the_spool_of_a_silent_shipper(tmp_path):
    with prometheus_with(tmp_path, without("a", "shipper") | {OLDEST: 120}) as (url, _):
        assert max(GrafanaViewer(url, "index", "tv").read_panel("Lag of each sink")["A"]) == 120


def test_a_long_scrape_interval_widens_the_window():
    assert "[20s]" not in verdict_library.render([], 15) and "[45s]" in verdict_library.render([], 15)


def test_a_quiet_poll_is_judged_by_its_earlier_votes(tmp_path):
    with written_prometheus(tmp_path, "", *page_options(tmp_path)) as server:
        server.write(HEALTHY | {votes("choice"): 270})
        word = read_card(f"http://127.0.0.1:{server.port}", SHOW).steps["counted"]
    assert word.state == "no" and "75 % of final have failed so far, mostly because the choice" in word.below


def test_an_unopened_poll_is_amber_and_gives_its_show_a_card(tmp_path):
    unopened = {
        series("collector", "unopened_poll_votes", show=show, poll=poll): 940
        for show, poll in (("talent", "jury"), (SHOW, "final"))  # another collector knows that the second is open
    }
    with prometheus_with(tmp_path, unopened) as (url, _):
        assert read_card(url, "talent").amber_polls == ["jury is not open: 940 votes"]
        assert read_card(url, SHOW).amber_polls == []
        assert GrafanaViewer(url, "index", "tv").read_panel("Votes of polls that nobody has opened") == {"A": [940]}


def page_after(folder, last_event_s, changes, broadcast=""):
    """The first page's text and Grafana's verdicts, so long after the last event of `quiz`. Its poll has closed."""
    now = int(time.time())
    times = [*range(now - 7200, now - 60, 60), *range(now - 60, now + 600, 5)]
    values = {key: value for key, value in (host("a") | host("b") | changes).items() if value is not None}
    curves = {key: [value] * len(times) for key, value in values.items()}
    curves[FLOW[1]] = [min(at, now - last_event_s) for at in times]
    curves[series("collector", "show_events_total", show="unused")] = [0] * len(times)
    curves[POLL.replace(SHOW, "quiz")] = [1234 if at < now - 60 else None for at in times]
    if broadcast:
        curves[f'primetime_show_begins_timestamp_seconds{{show="{broadcast}"}}'] = [1] * len(times)
    with written_prometheus(folder, "", *page_options(folder)) as server:
        for part in (slice(0, 60), slice(60, None)):  # Prometheus refuses samples an hour older than its newest
            server.write_history(times[part], {key: curve[part] for key, curve in curves.items()})
        url = f"http://127.0.0.1:{server.port}"
        page = requests.get(f"{url}/consoles/index.html", timeout=60).text
        ranks = GrafanaViewer(url, "index", "tv").read_panel("Stored")["A"]
    return " ".join(re.sub(r"<[^>]+>", " ", page).split()), [STATES[int(rank)] for rank in ranks]


@pytest.mark.parametrize(
    ("last_event_s", "changes", "stored"),
    [
        (-600, {}, "yes"),
        (1800, {sink("lag_seconds"): 1810}, "late"),
        (1800, without("a", "shipper") | {OLDEST: 1810}, "unknown"),
    ],
)
def test_a_show_keeps_its_verdicts_while_it_gets_events_or_they_wait(tmp_path, last_event_s, changes, stored):
    page, in_grafana = page_after(tmp_path, last_event_s, changes)
    assert "quiz has no scheduled time" in page and f"Stored {stored.title()}" in page
    assert "final 1234 votes were counted when it closed" in page
    assert in_grafana == [stored]


def test_a_show_whose_events_are_stored_loses_its_verdicts(tmp_path):
    assert "No show is on air" in page_after(tmp_path, 1800, {})[0]


def test_the_events_of_a_broadcast_give_its_series_no_second_card(tmp_path):
    assert page_after(tmp_path, -600, {}, broadcast=SHOW)[0].count("Accepted Yes") == 1


def test_several_silent_services_are_one_sentence(tmp_path):
    with prometheus_with(tmp_path, {series("hbase_thrift", "up"): 0, series("hdfs_datanode", "up", "b"): 0}) as (
        url,
        _,
    ):
        below = read_card(url, SHOW).steps["stored"].below
    assert below.endswith("no answer from hbase_thrift on a and hdfs_datanode on b, which HBase needs")
