"""Simulates the members of a scaling group during a roll."""

import threading
from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import Any

from primetime.core.messages.progress import SILENT
from primetime.providers.ec2.resources.existing import Aws
from primetime.topology import Topology, parse
from primetime.workflows.ec2.scaling_groups import replace_members
from primetime.workflows.guards.policy import Overrides
from tests.support.aws import guarded
from tests.support.aws.topologies import QUIET
from tests.support.simulated_ec2.hooks import ENDING, LAUNCHING

GROUP = "evening-collector"
CHANGED = QUIET.replace("ami-0123456789abcdef0", "ami-0123456789abcdef1")
NEWER = parse(CHANGED, "evening.yml")


@dataclass
class SimulatedGroup:
    """Simulates members during a wait: new ones pass or fail their checks, and terminating ones are drained."""

    services: Aws
    client: Any  # not ours: a process of ours may be dead
    fails: bool = False
    drains: bool = True
    least: int = 99  # the fewest that served at any time
    progress_lines: list[str] = field(default_factory=list)
    asked: int = 0
    _turning: threading.RLock = field(default_factory=threading.RLock)

    def turn(self, seconds: float = 0) -> None:
        with self._turning:  # several threads may wait at once
            self._turn()

    def _turn(self) -> None:
        self.asked += 1
        assert self.asked < 100, "it waits for what will not come"
        self.least = min(self.least, len(self.serving()))
        for each in self.group()["Instances"]:
            if each["LifecycleState"] == LAUNCHING:
                self.complete(each["InstanceId"], "configure", "ABANDON" if self.fails else "CONTINUE")
            elif each["LifecycleState"] == ENDING and self.drains:
                self.complete(each["InstanceId"], "drain", "CONTINUE")

    def complete(self, instance: str, hook: str, result: str) -> None:
        self.client.complete_lifecycle_action(
            AutoScalingGroupName=GROUP, InstanceId=instance, LifecycleHookName=hook, LifecycleActionResult=result
        )

    def group(self) -> Any:
        found = self.client.describe_auto_scaling_groups(AutoScalingGroupNames=[GROUP])["AutoScalingGroups"]
        return found[0] if found else {"Instances": [], "DesiredCapacity": 0}  # `down` waits for more than the group

    def serving(self) -> dict[str, str]:
        """Instance → the version that it was made of."""
        members = self.group()["Instances"]
        serving = [each for each in members if each["LifecycleState"] == "InService"]
        return {each["InstanceId"]: each["LaunchTemplate"]["Version"] for each in serving}

    def desired(self) -> int:
        return int(self.group()["DesiredCapacity"])

    @guarded.without_history()
    def roll(self, topology: Topology = NEWER, during_show: bool = False, **how: Any) -> list[str]:
        self.asked = 0
        reporter, overrides = (
            SimpleNamespace(stage=SILENT.stage, progress=self.progress_lines.append),
            Overrides(during_show),
        )
        return replace_members(guarded.provider(self.services, topology), overrides=overrides, reporter=reporter, **how)
