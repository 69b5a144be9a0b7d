"""Fixed nodes that EC2 or an operator has stopped, with moto."""

import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.drivers.aws.connection import AwsConnection
from primetime.drivers.aws.errors import Refusal, refused
from primetime.inventory.host_data import groups_of
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.hosts import health, live
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.resources.lookup import find
from primetime.topology import Topology
from tests.conftest import Cli
from tests.support import evening
from tests.support.aws.moto_server import Moto

pytestmark = pytest.mark.release


@dataclass(frozen=True)
class Running:
    services: Aws
    topology: Topology

    def stop(self, name: str) -> str:
        [instance] = [each.id for each in live.machines(self.services, self.topology) if each.name == name]
        self.services.ec2.connection.invoke("StopInstances", InstanceIds=[instance])
        return instance

    def member(self) -> str:
        return next(each.name for each in live.machines(self.services, self.topology) if each.group == "collector")

    def up(self, saved: Path | None = None) -> int:
        return up_down.up(self.services, self.topology, lambda _: None, saved, wait=False)


@pytest.fixture
def cluster(moto: Moto, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Running:
    return Running(*evening.create(tmp_path, monkeypatch))


def test_a_member_gets_the_same_data_while_all_fixed_nodes_are_stopped(cluster: Running) -> None:
    before = groups_of(live.inventory(cluster.topology, cluster.services, here=True), cluster.member())
    for name in ("cache-1", "cache-2"):
        cluster.stop(name)
    assert groups_of(live.inventory(cluster.topology, cluster.services, here=True), cluster.member()) == before


def test_an_operator_cannot_converge_without_a_stopped_node(cluster: Running) -> None:
    cluster.stop("cache-2")
    with pytest.raises(UsageError, match="cache-2 not running: start them with"):
        live.inventory(cluster.topology, cluster.services)


def test_a_stopped_member_of_a_scaling_group_is_left_out(cluster: Running) -> None:
    member = cluster.member()
    cluster.stop(member)
    assert member not in live.inventory(cluster.topology, cluster.services, with_stopped=True).located
    assert live.stopped_nodes(cluster.services, cluster.topology) == []


def test_plan_shows_a_stopped_node_and_up_starts_the_same_instance(cluster: Running) -> None:
    instance = cluster.stop("cache-2")
    [step] = up_down.make_plan(cluster.services, cluster.topology).plan.steps
    assert str(step).startswith("~ node cache-2 ") and str(step).endswith(": is stopped and will be started")
    assert (cluster.up(), cluster.up()) == (1, 0)
    node = find(cluster.services, "evening")["node", "cache-2"]
    assert (node.id, node.extra) == (instance, "running")


def test_up_waits_until_a_stopping_node_can_be_started(cluster: Running, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster.stop("cache-2")
    once, refusals = AwsConnection._perform, [1, 2]

    def stopping(self: Any, action: str, *more: Any, **options: Any) -> Any:
        if action == "StartInstances" and refusals:
            refusals.pop()
            raise refused(Refusal("IncorrectInstanceState", "it cannot be started", "ec2:StartInstances", 400))
        return once(self, action, *more, **options)

    monkeypatch.setattr(AwsConnection, "_perform", stopping)
    assert (cluster.up(), refusals) == (1, [])
    assert live.stopped_nodes(cluster.services, cluster.topology) == []


def test_a_plan_that_was_saved_before_a_node_stopped_is_refused(cluster: Running, tmp_path: Path) -> None:
    up_down.save(up_down.make_plan(cluster.services, cluster.topology), cluster.topology, tmp_path / "plan")
    cluster.stop("cache-2")
    with pytest.raises(NotAsDeclared, match="the existing resources changed"):
        cluster.up(tmp_path / "plan")


def test_a_wait_for_groups_ignores_stopped_nodes(cluster: Running) -> None:
    cluster.stop("cache-2")
    health.wait_until_healthy(cluster.services, cluster.topology, print, within_s=0, groups_only=True)
    with pytest.raises(PrimetimeError, match=r"node cache-2 \(i-\w+\) is stopped"):
        health.wait_until_healthy(cluster.services, cluster.topology, print, within_s=0)


def test_status_names_a_stopped_node_and_exits_3(cluster: Running, tmp_path: Path) -> None:
    cluster.stop("cache-2")
    done = Cli(tmp_path / "evening.yml").run("status", "--json", check=False)
    assert done.returncode == 3, done.stderr
    result = json.loads(done.stdout.splitlines()[-1])
    assert [each.partition(":")[0] for each in result["lacking"]] == ["node cache-2 is stopped"]
    assert {"cache-1", "cache-2"} < {node["name"] for node in result["nodes"]}


def test_scale_does_not_wait_for_a_stopped_node(cluster: Running, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster.stop("cache-2")
    monkeypatch.setattr(health, "healthy_s", lambda topology: 0)
    up_down.scale(cluster.services, cluster.topology, "collector", 2, print)
    assert len(cluster.services.scaling.list_auto_scale_group_members("evening-collector")) == 2
