"""A running topology in the simulated EC2, for its tests."""

import time
from collections.abc import Callable
from dataclasses import dataclass

from primetime.core.waiting import scale_by_load
from primetime.drivers.aws.drain_hook import DRAIN
from primetime.drivers.aws.tags import OWNER
from primetime.providers.ec2.hosts import live
from primetime.providers.ec2.resources.existing import Aws
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names
from tests.conftest import Cli
from tests.support.simulated_ec2.instances import SimulatedEc2

CONFIGURED_S = 300.0


@dataclass(frozen=True)
class Cluster:
    """A topology with a fixed machine and a group of collectors."""

    cli: Cli
    aws: SimulatedEc2
    services: Aws
    topology: Topology

    @property
    def group(self) -> str:
        """AWS's description of the collectors' group."""
        return f"{self.topology.name}-collector"

    def log(self, group: str, instance: str) -> str:
        """An instance's log, from the bucket."""
        return (self.services.read(self.topology.name, ec2_names.log(group, instance)) or b"").decode()

    def declare(self, text: str) -> None:
        """Another topology of the same name, and `up`."""
        self.cli.topology.write_text(text)
        self.cli.run("up", "--yes")

    def members(self) -> dict[str, str]:
        """Instance → lifecycle state, for the collectors."""
        return {each.id: each.state for each in self.services.scaling.list_auto_scale_group_members(self.group)}

    def serving(self) -> list[str]:
        """The members in service."""
        return [instance for instance, state in self.members().items() if state == "InService"]

    def time_is_over(self, instance: str) -> None:
        """A member that is held at its end is held no longer, as AWS does it after a hook's last heartbeat."""
        scaling, named = self.aws.client("autoscaling"), {"AutoScalingGroupName": self.group, "InstanceId": instance}
        scaling.complete_lifecycle_action(LifecycleHookName=DRAIN.name, LifecycleActionResult="CONTINUE", **named)
        self.wait_until(lambda: instance not in self.aws.hosts, f"{instance} still runs")

    def machine(self, name: str) -> str:
        """The instance of a node."""
        return next(each.id for each in live.machines(self.services, self.topology) if each.name == name)

    def wait_for(self, name: str) -> None:
        """Wait until a node's user-data has finished."""
        instance = self.machine(name)
        self.wait_until(lambda: instance in self.aws.booted, f"the user-data of {name} has not come to an end")

    @staticmethod
    def wait_until(so: Callable[[], bool], otherwise: str | Callable[[], str]) -> None:
        until = time.monotonic() + scale_by_load(CONFIGURED_S)
        while not so():
            assert time.monotonic() < until, otherwise if isinstance(otherwise, str) else otherwise()
            time.sleep(0.2)

    def spools(self) -> list[str]:
        """The volumes of the collectors."""
        owned = [{"Name": f"tag:{OWNER}", "Values": [self.topology.name]}]
        found = self.aws.client("ec2").describe_volumes(Filters=owned)["Volumes"]
        return [each["VolumeId"] for each in found if each["VolumeId"] in self.aws.volumes.devices]
