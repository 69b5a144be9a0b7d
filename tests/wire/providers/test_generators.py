"""The temporary instances of `rehearse --generators`, with an operator who has only the exported policy."""

import argparse
import subprocess
from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from moto.core import DEFAULT_ACCOUNT_ID
from moto.ec2 import ec2_backends

from primetime.cli import rehearse
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.terminal.console import Console
from primetime.drivers.aws.errors import PermissionMissing
from primetime.drivers.aws.parameters import tagged
from primetime.providers.ec2 import generators, up_down
from primetime.providers.ec2.hosts import live
from primetime.providers.ec2.lock import GENERATOR
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.resources.lookup import find
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names
from primetime.workflows.guards.changing import changing
from tests.support.aws.account import ADMINISTRATOR, OPERATOR, StrictAccount
from tests.support.aws.moto_server import IMAGE, REGION

pytestmark = pytest.mark.release


@dataclass
class Cluster:
    account: StrictAccount
    topology: Topology
    services: Aws

    def existing(self) -> list[str]:
        return sorted(generators.existing(self.services, self.topology.name))

    def upload_host_keys(self, _: str) -> None:
        """Play the generators' user-data."""
        (self.account.folder / "key").write_text("ssh-ed25519 AAAA")
        for instance in self.existing():
            self.services.keep("evening", ec2_names.host_key("collector", instance), self.account.folder / "key")

    def running(self, progress: Callable[[str], None]) -> AbstractContextManager[generators.Generators]:
        return generators.running(self.services, live.inventory(self.topology, self.services), 2, progress)

    def leave_generators(self) -> None:
        """As a rehearsal does that is killed."""
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(generators, "terminate", lambda *_: None)
            with self.running(self.upload_host_keys):
                pass
        assert len(self.existing()) == 2

    def describe(self) -> list[Any]:
        answer = self.services.ec2.connection.invoke("DescribeInstances", InstanceIds=self.existing())
        return [each for one in answer["Reservations"] for each in one["Instances"]]


@pytest.fixture
def cluster(account: StrictAccount, monkeypatch: pytest.MonkeyPatch) -> Cluster:
    monkeypatch.setenv("PRIMETIME_HOME", str(account.folder / "home"))
    monkeypatch.setattr(generators, "_POLL_S", 0.01)
    return Cluster(account, account.up(), account.as_user(OPERATOR))


def test_generators_run_in_the_cluster_s_subnets_and_are_no_part_of_it(cluster: Cluster) -> None:
    services, topology = cluster.services, cluster.topology
    hosts = live.machines(services, topology)
    subnets = {thing.id for thing in find(services, "evening").values() if thing.kind == "subnet"}
    with cluster.running(cluster.upload_host_keys) as found:
        instances = cluster.describe()
        assert {each["SubnetId"] for each in instances} == subnets
        launched = map(ec2_backends[DEFAULT_ACCOUNT_ID][REGION].get_instance, cluster.existing())
        assert [each.instance_initiated_shutdown_behavior for each in launched] == ["terminate"] * 2
        assert live.machines(services, topology) == hosts
        assert not up_down.make_plan(services, topology).plan.steps
        live.inventory(topology, services)  # rewrites the shared ssh files
        for each in instances:
            command = ["ssh", "-G", "-F", found.ssh_config, f"generator-{each['InstanceId']}"]
            lines = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
            options = dict(line.partition(" ")[::2] for line in lines)
            assert options["hostname"] == each["PublicIpAddress"]
            assert f"{each['PublicIpAddress']} ssh-ed25519 AAAA" in Path(options["userknownhostsfile"]).read_text()
    assert (cluster.existing(), cluster.account.authority.refused) == ([], [])


def test_generators_are_terminated_after_ctrl_c_and_if_they_do_not_start(cluster: Cluster) -> None:
    def interrupt(text: str) -> None:
        if text.startswith("waiting"):
            assert len(cluster.existing()) == 2
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt), cluster.running(interrupt):
        pass
    assert cluster.existing() == []
    cluster.account.patch.setattr(generators, "READY_S", 0)
    with pytest.raises(PrimetimeError, match=r"generator i-\w+ has not started"), cluster.running(lambda _: None):
        pass
    assert cluster.existing() == []


def test_the_next_rehearsal_and_down_remove_the_generators_of_a_killed_one(cluster: Cluster) -> None:
    cluster.leave_generators()
    with changing(cluster.topology, "rehearse"):
        assert cluster.existing() == []
    cluster.leave_generators()
    assert len([each for each in up_down.remaining(cluster.services, "evening")[0] if "generator i-" in each]) == 2
    up_down.down(cluster.services, "evening", lambda _: None)
    assert (up_down.remaining(cluster.services, "evening")[0], cluster.account.authority.refused) == ([], [])


def test_the_operator_cannot_terminate_generators_of_another_topology(account: StrictAccount) -> None:
    account.declare()
    others, ask = (account.as_user(key).ec2.connection.invoke for key in (ADMINISTRATOR, OPERATOR))
    made = others("RunInstances", ImageId=IMAGE, MinCount=1, MaxCount=1, **tagged("instance", {GENERATOR: "other"}))
    with pytest.raises(PermissionMissing, match="ec2:TerminateInstances"):
        ask("TerminateInstances", InstanceIds=[made["Instances"][0]["InstanceId"]])


@pytest.mark.parametrize(
    ("words", "problem"),
    [
        ("-t demo --generators 2", "works on EC2 only"),
        ("-t production --generators 51", "choose 1 to 50"),
        ("-t production --generators 2 --check RUN", "--check sends nothing"),
    ],
)
def test_impossible_generators_are_refused_before_any_call(words: str, problem: str) -> None:
    parser = argparse.ArgumentParser()
    rehearse.add(parser)
    with pytest.raises(UsageError, match=problem):
        rehearse.run(parser.parse_args(words.split()), Console())
