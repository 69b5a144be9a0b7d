"""Data types of Auto Scaling: groups, members, policies, scheduled actions, hooks; and their parsers."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

from primetime.drivers.aws import parameters

# A group needs these processes to grow on time, and to replace a dead member.
NEEDED_PROCESSES = ("Launch", "ScheduledActions", "AddToLoadBalancer", "HealthCheck", "ReplaceUnhealthy", "Terminate")


@dataclass(frozen=True)
class AutoScaleMember:
    """An instance of a group. `state` is its life-cycle state (InService, Terminating:Wait), `health` EC2's value."""

    id: str
    state: str
    health: str
    zone: str
    protected: bool
    size: str = ""
    version: str = ""  # version of its launch template


@dataclass(frozen=True)
class AutoScaleGroup:
    """An existing group. `extra` has AWS's whole answer as botocore parses it."""

    name: str
    min_size: int
    max_size: int
    desired: int
    members: tuple[AutoScaleMember, ...] = ()
    suspended: tuple[str, ...] = ()
    tags: Mapping[str, str] = field(default_factory=dict)
    extra: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class AutoScalePolicy:
    """A policy of a group. `extra` has AWS's whole answer as botocore parses it."""

    name: str
    kind: str  # TargetTrackingScaling, StepScaling, SimpleScaling
    extra: Mapping[str, Any] = field(default_factory=dict)

    @property
    def arn(self) -> str:
        """The identifier by which an alarm triggers the policy."""
        return str(self.extra.get("PolicyARN") or "")


@dataclass(frozen=True)
class ScheduledAction:
    """Group sizes from a given time on. `recurrence` (cron) is in `time_zone`; `start` and `end` are instants."""

    name: str
    min_size: int | None = None
    max_size: int | None = None
    desired: int | None = None
    start: datetime | None = None
    end: datetime | None = None
    recurrence: str | None = None
    time_zone: str | None = None


@dataclass(frozen=True)
class LifecycleHook:
    """A pause before an instance serves (`launching`) or stops (`terminating`), until the hook is completed."""

    name: str
    transition: str  # "launching" or "terminating"
    timeout_s: int
    otherwise: str = "ABANDON"  # the result at its timeout: ABANDON or CONTINUE

    @property
    def wire(self) -> dict[str, Any]:
        return {
            "LifecycleHookName": self.name,
            "LifecycleTransition": f"autoscaling:EC2_INSTANCE_{self.transition.upper()}",
            "HeartbeatTimeout": self.timeout_s,
            "DefaultResult": self.otherwise,
        }


def read_group(plain: Mapping[str, Any]) -> AutoScaleGroup:
    return AutoScaleGroup(
        name=plain["AutoScalingGroupName"],
        min_size=plain["MinSize"],
        max_size=plain["MaxSize"],
        desired=plain["DesiredCapacity"],
        members=tuple(read_member(each) for each in plain.get("Instances") or []),
        suspended=tuple(each["ProcessName"] for each in plain.get("SuspendedProcesses") or []),
        tags=parameters.untagged(plain.get("Tags")),
        extra=plain,
    )


def read_member(plain: Mapping[str, Any]) -> AutoScaleMember:
    return AutoScaleMember(
        id=plain["InstanceId"],
        state=plain["LifecycleState"],
        health=plain["HealthStatus"],
        zone=plain["AvailabilityZone"],
        protected=plain.get("ProtectedFromScaleIn", False),
        size=plain.get("InstanceType") or "",
        version=str((plain.get("LaunchTemplate") or {}).get("Version") or ""),
    )


def read_action(plain: Mapping[str, Any]) -> ScheduledAction:
    return ScheduledAction(
        name=plain["ScheduledActionName"],
        min_size=plain.get("MinSize"),
        max_size=plain.get("MaxSize"),
        desired=plain.get("DesiredCapacity"),
        start=plain.get("StartTime"),
        end=plain.get("EndTime"),
        recurrence=plain.get("Recurrence"),
        time_zone=plain.get("TimeZone"),
    )


def read_hook(plain: Mapping[str, Any]) -> LifecycleHook:
    return LifecycleHook(
        name=plain["LifecycleHookName"],
        transition=plain["LifecycleTransition"].rpartition("_")[2].lower(),
        timeout_s=plain["HeartbeatTimeout"],
        otherwise=plain["DefaultResult"],
    )
