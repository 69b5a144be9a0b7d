"""Checks require what primetime declares, and accept what a team's templates have added."""

from types import SimpleNamespace

import pytest

from primetime.rolespec import alerts
from roles.monitoring import verify
from roles.monitoring.settings import Monitoring

OURS = {"labels": {"job": "redis_exporter", "instance": "10.0.0.2:9121", "node": "redis-1"}, "health": "up"}
THEIRS = [
    {"labels": {"job": "encoder", "instance": "192.0.2.8:9100"}, "health": "down"},
    {"labels": {"job": "own", "instance": "own.example.org", "node": "redis-1"}, "health": "down"},
]
NODE = SimpleNamespace(
    data={
        "scrapes": [{"targets": ["10.0.0.2:9121"], "labels": {"node": "redis-1"}}],
        "probes": [],
        "discovery": {"now": []},
        "cluster": ["redis"],
    },
    peers=lambda group: [],
    settings=lambda cls: Monitoring(),
)


@pytest.fixture
def answer(monkeypatch):
    """The `data` of Prometheus' responses."""
    data = {}
    monkeypatch.setattr(verify, "_query", lambda *_, **__: data)
    monkeypatch.setattr(verify, "_remaining_problems", lambda node, check: check())
    return data


def test_a_team_s_targets_are_accepted_but_replace_none_of_ours(answer):
    answer["activeTargets"] = [OURS, *THEIRS]
    verify.test_scrape_targets_match_the_declaration(NODE)
    verify.test_scrapes_every_reachable_target(NODE, None)
    answer["activeTargets"] = THEIRS
    with pytest.raises(AssertionError, match="redis-1"):
        verify.test_scrape_targets_match_the_declaration(NODE)


def test_a_team_s_recording_rule_is_accepted(answer):
    ours = [{"name": each.name, "duration": each.lasts_s, "health": "ok"} for each in alerts.of(["redis"])]
    answer["groups"] = [{"rules": ours}, {"rules": [{"name": "job:up:sum", "health": "err"}]}]
    verify.test_alerting_rules_match_the_declaration(NODE)
