"""What puts a cluster on air, and which steps would interrupt its votes. The hosts' answers are scripted."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest
import yaml

from primetime.core.errors import PrimetimeError
from primetime.core.guards.interruptions import Interruption
from primetime.inventory import service_health
from primetime.inventory.model import HostAccess, Inventory
from primetime.inventory.service_health import Fault, Health
from primetime.topology import parse
from primetime.workflows.guards import air
from tests.support.aws.answers import Answers
from tests.support.guarded_cluster import NAME, declaration

GROUPS = {
    "edge": {"roles": ["collector"], "count": 5, "memory_mb": 384},
    "cache": {"roles": ["redis"], "count": 2, "memory_mb": 1024},
    "watch": {"roles": ["monitoring"], "count": 1, "memory_mb": 1024},
}
SHOW = {"name": "quiz", "start": "2030-01-05 20:00", "time_zone": "UTC", "lasts": "1h", "updates": 10, "within": "5s"}
FIXED = parse(yaml.safe_dump(declaration("nspawn") | {"groups": GROUPS}), "cluster.yml")
SCALING = parse(yaml.safe_dump(declaration("ec2")), "cluster.yml")


def locate(monkeypatch, topology, missing=(), down=()):
    located = {node.name: HostAccess("10.40.0.5", "", "", "") for node in topology.nodes if node.name not in missing}
    inventory = Inventory(topology, located, "", (), down=dict.fromkeys(down, "is stopped"))
    monkeypatch.setattr(
        air, "locator_of", lambda _: SimpleNamespace(inventory=lambda here: None if here else inventory)
    )


def read(topology, frozen=(), groups=None):
    provider = SimpleNamespace(topology=topology, frozen_groups=lambda: list(frozen))
    return air.read(provider, topology, timedelta(), groups, ())


@pytest.mark.parametrize(
    ("now", "lead", "margin_h", "is_on_air"),
    [
        ("05 19:29:59", "30m", 0, False),
        ("05 19:30:00", "30m", 0, True),
        ("05 21:29:59", "30m", 0, True),
        ("05 21:30:00", "30m", 0, False),
        ("05 18:29:59", "30m", 1, False),
        ("05 18:30:00", "30m", 1, True),
        ("05 14:00:00", "6h", 0, True),
        ("03 19:30:00", "30m", 48, True),
    ],
)
def test_a_show_counts_from_its_lead_less_the_margin_to_the_end_of_its_overrun(
    monkeypatch, now, lead, margin_h, is_on_air
):
    topology = parse(yaml.safe_dump(declaration("nspawn") | {"shows": [SHOW | {"lead": lead}]}), "cluster.yml")
    instant = datetime.fromisoformat(f"2030-01-{now}").replace(tzinfo=UTC)
    monkeypatch.setattr(air, "datetime", SimpleNamespace(now=lambda _: instant))
    assert bool(air.shows_within(topology, timedelta(hours=margin_h))) is is_on_air


@pytest.mark.parametrize(("groups", "is_frozen"), [(None, True), (["collector"], True), (["web"], False), ([], False)])
def test_a_freeze_counts_only_for_the_groups_of_the_action(monkeypatch, groups, is_frozen):
    locate(monkeypatch, SCALING)
    frozen = [f"{NAME}-collector"]
    assert read(SCALING, frozen, groups) == (air.Air(frozen=frozen) if is_frozen else air.Air())


@pytest.mark.parametrize(
    ("votes", "voted_s", "is_on_air"),
    [(3, 9401, True), (3, 9400, False), (0, 0, False), (3, None, True), (0, None, False)],
)
def test_three_running_collectors_are_asked_once_for_the_last_vote(monkeypatch, votes, voted_s, is_on_air):
    def examine(_, node, pages):
        asked.append((node.name, [page.path for page in pages]))
        samples = {"report_timestamp_seconds": 10_000, f"open_poll_votes{poll}": votes}
        if voted_s is not None:  # a collector of 0.12.0 lacks it
            samples[f"last_vote_timestamp_seconds{poll}"] = voted_s
        text = "".join(f"primetime_collector_{name} {value}\n" for name, value in samples.items())
        return Health(node, pages=dict.fromkeys(pages, text))

    asked, poll = [], '{show="quiz",poll="final"}'
    locate(monkeypatch, FIXED, missing=["edge-1"], down=["edge-2"])
    monkeypatch.setattr(service_health, "examine", examine)
    assert list(read(FIXED).polls) == ["poll final of quiz"] * is_on_air
    assert sorted(asked) == [(f"edge-{number}", ["/metrics"]) for number in (3, 4, 5)]


@pytest.mark.parametrize(
    ("topology", "is_searched"),
    [
        (FIXED, True),
        (SCALING, True),
        (replace(FIXED, nodes=tuple(FIXED.in_group("redis"))), False),
        (SimpleNamespace(timed=(), in_group=lambda _: [], scaling_groups=[SimpleNamespace(roles=["app"])]), False),
    ],
)
def test_hosts_are_searched_only_for_collectors_and_without_any_no_poll_is_on_air(monkeypatch, topology, is_searched):
    monkeypatch.setattr(air, "locator_of", locator := Answers(PrimetimeError("no host runs")))
    assert not read(topology).polls
    assert bool(locator.calls) is is_searched


@pytest.mark.parametrize(
    ("unit", "is_needed"),
    [("", True), ("primetime-redis", True), ("primetime-shipper@vol-0a@1", True), ("primetime-prometheus", False)],
)
def test_votes_need_each_whole_host_and_the_services_on_their_way(unit, is_needed):
    assert bool(air.find_needed([Interruption("stop it", "cache-1", unit)])) is is_needed


@pytest.mark.parametrize(
    ("fault", "stays"),
    [
        (Fault("redis", "is stopped", unit="primetime-redis"), False),
        (Fault("redis", "is not installed", needs_converge=True), False),
        (Fault("redis", "does not answer"), True),
        (Fault("shipper", "is stopped", unit="primetime-shipper"), True),
    ],
)
def test_the_restart_of_a_service_that_has_stopped_is_no_interruption(monkeypatch, fault, stays):
    def examine(_, node):
        asked.append(node.name)
        return Health(node, faults=(fault,))

    asked = []
    locate(monkeypatch, FIXED, down=["cache-2"])
    monkeypatch.setattr(service_health, "examine", examine)
    restart = Interruption("restart", "cache-1", "primetime-redis")
    others = [restart._replace(host="cache-2"), Interruption("replace", "edge-1")]
    assert air.without_repairs(FIXED, [restart, *others]) == [restart] * stays + others
    assert asked == ["cache-1"]


def test_a_repair_on_each_of_several_hosts_is_no_interruption(monkeypatch):
    locate(monkeypatch, FIXED)
    fault = Fault("redis", "is stopped", unit="primetime-redis")
    monkeypatch.setattr(service_health, "examine", lambda _, node: Health(node, faults=(fault,)))
    assert air.without_repairs(FIXED, [Interruption("restart", f"cache-{n}", fault.unit) for n in (1, 2)]) == []


@pytest.mark.parametrize("unit", ["primetime-redis", ""])
def test_without_hosts_no_step_is_a_repair_and_only_a_service_needs_a_search(monkeypatch, unit):
    monkeypatch.setattr(air, "locator_of", locator := Answers(PrimetimeError("no host runs")))
    planned = [Interruption("stop it", "cache-1", unit)]
    assert (air.without_repairs(FIXED, planned), bool(locator.calls)) == (planned, bool(unit))


def test_a_step_of_several_hosts_is_named_once():
    planned = [Interruption(f"restart nginx on edge-{number}", f"edge-{number}") for number in range(1, 43)]
    planned.append(Interruption("restart redis on cache-1", "cache-1"))
    assert air.describe(planned) == "restart nginx on edge-1 and 41 more hosts, restart redis on cache-1"


@pytest.mark.parametrize(("texts", "sentence"), [("", ""), ("abac", "a, b, c"), ("abcde", "a, b, c, d, e")])
def test_each_different_step_is_named(texts, sentence):
    assert air.describe(list(map(Interruption, texts))) == sentence


@pytest.mark.parametrize(
    ("host", "is_needed"),
    [("cache-1", True), ("cache-9", True), ("watch-1", False), ("watch-9", False), ("watch-tower-1", True)],
)
def test_an_undeclared_host_is_like_its_group_or_else_needed(host, is_needed):
    assert air.carries_votes(FIXED, host) is is_needed


def test_a_declared_host_is_judged_by_its_own_roles():
    [watch] = FIXED.in_group("monitoring")
    mixed = replace(FIXED, nodes=(*FIXED.nodes, replace(watch, name="cache-3")))
    assert not air.carries_votes(mixed, "cache-3")
