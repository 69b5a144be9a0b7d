"""Invented viewers stay out of broadcasts and declared polls, and a drill does not take dead letters for stored."""

import json
from types import SimpleNamespace

import pytest

from primetime.cli import _run
from primetime.core.errors import NotAsDeclared
from primetime.core.terminal.console import Console
from primetime.shows.drills import checks, preconditions
from primetime.shows.drills.cluster import Cluster
from primetime.shows.drills.traffic import BurstTraffic
from primetime.topology import parse
from primetime.topology.shows import series
from tests.support.hbase.memory_hbase import ReadHbase

TIMES = 'start: "2026-11-28 20:35", time_zone: UTC, lasts: 90m, updates: 1000, within: 5s'
WEEKLY = f"{{name: quiz, {TIMES}, repeat: weekly}}"


def declaring(shows):
    return (
        f"name: invented\nprovider: nspawn\nimage: bookworm\npartial: true\nshows: [{shows}]\npolls: {{q1: [a, b]}}\n"
        "groups: {collector: {roles: [collector], count: 1, memory_mb: 384}}\n"
    )


@pytest.mark.parametrize(
    ("shows", "expected"),
    [
        (f"test, {WEEKLY}", "test"),
        (WEEKLY, "drill"),
        (f"{{name: final, {TIMES}}}, other", "drill"),
        (f"quiz-20261205, {WEEKLY}", "drill"),
    ],
)
def test_the_default_show_has_no_declared_time_and_collectors_accept_it(shows, expected):
    topology = parse(declaring(shows), "invented.yml")
    assert series.rehearsal_show(topology) == preconditions.show_for(topology, []) == expected
    assert expected in series.accepted_shows(topology)


@pytest.mark.parametrize(("named", "voted_in"), [("", "q3"), ("q1", "q1")])
def test_a_burst_votes_in_a_declared_poll_only_if_it_names_it(named, voted_in):
    cluster = Cluster("drill", list, ReadHbase, declared_polls=("q1", "q2"))
    events = map(json.loads, BurstTraffic(cluster, 100, 1, named).burst.events(range(100)))
    assert {event["data"]["poll"] for event in events if event["type"] == "vote"} == {voted_in}


def test_an_exported_plan_avoids_the_broadcast_and_its_poll(tmp_path, capsys):
    (tmp_path / "t.yml").write_text(declaring(WEEKLY))
    assert _run(["export", "wrk", "--to", "http://127.0.0.1:1", "-t", str(tmp_path / "t.yml")], Console()) == 0
    plan = capsys.readouterr().out
    assert "drill" in plan and "quiz" not in plan and "q1" not in plan


def test_a_dead_letter_fails_a_drill():
    hbase = ReadHbase()
    cluster = Cluster("drill", list, lambda timeout_s: hbase)
    traffic = BurstTraffic(cluster, 10, 1)
    traffic.acknowledged = list(range(10))
    hbase.store_numbers(traffic.burst, range(9))
    hbase.bury(traffic.burst.event(9))
    no_phones = SimpleNamespace(acknowledged=[], missing=lambda hbase: [])
    with pytest.raises(NotAsDeclared, match="1 valid event stored only as dead letters"):
        checks.none_is_missing(checks.Observations(cluster, no_phones, None, print, 0, (0, 0), [traffic]))


@pytest.mark.parametrize("tokens", ["off", "marked", "required"])
def test_an_export_warns_if_its_viewers_would_need_tokens(tmp_path, capsys, tokens):
    (tmp_path / "t.yml").write_text(f"{declaring(WEEKLY)}settings: {{collector_tokens: {tokens}}}\n")
    assert _run(["export", "k6", "--to", "http://127.0.0.1:1", "-t", str(tmp_path / "t.yml")], Console()) == 0
    plan, errors = capsys.readouterr()
    assert ("sends no viewer tokens" in errors) == (tokens != "off") and "warning" not in plan
