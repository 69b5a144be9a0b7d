"""The calls to Auto Scaling, the load balancer and the metadata service for this instance."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from pathlib import Path

from primetime.agents.guard.show_freeze import Quiet
from primetime.drivers.aws.autoscaling import AutoScaleMember, AutoScalingDriver
from primetime.drivers.aws.drain_hook import DRAIN
from primetime.drivers.aws.errors import NotFound
from primetime.drivers.aws.load_balancer import BalancingDriver
from primetime.drivers.aws.metadata import Metadata
from primetime.drivers.aws.tags import is_held

TARGETS_KEPT_S = 300.0  # `up` can add a target group while the member runs
# A load balancer uses unhealthy targets when it has no healthy ones.
_RECEIVING_STATES = {"initial", "healthy", "unhealthy", "unhealthy.draining"}


class Member:
    """This instance as a member of its Auto Scaling group."""

    def __init__(self, metadata: Metadata, scaling: AutoScalingDriver, balancing: BalancingDriver) -> None:
        self._metadata = metadata
        self._scaling = scaling
        self._balancing = balancing
        self._id = ""
        self._group: str | None = None
        self._targets: tuple[str, ...] = ()
        self._targets_until = 0.0

    def is_terminating(self) -> bool:
        """Return whether its group is terminating it, or a spot interruption is announced."""
        return self.is_terminated_by_group() or self.is_interrupted()

    def is_interrupted(self) -> bool:
        """Return whether it has received the two-minute notice of a spot interruption."""
        return self._metadata.get("spot/instance-action") is not None

    def is_terminated_by_group(self) -> bool:
        """Return whether its group is terminating it, which is final."""
        state = self._metadata.get("autoscaling/target-lifecycle-state") or ""
        return state.strip() == "Terminated"

    def find_membership(self) -> AutoScaleMember | None:
        """Look up the instance's group, and return its membership. Return None if it is in no group yet."""
        self._id = self._id or (self._metadata.get("instance-id") or "").strip()
        group, member = self._scaling.ex_member(self._id)
        self._group = group
        return member

    def show_freeze(self, clock: Callable[[], float], metrics: Path | None) -> Quiet | None:
        """Return the controller that freezes the group during shows, or None if it is in no group yet."""
        return Quiet(self._scaling, self._group, clock, metrics) if self._group else None

    def tags(self) -> Mapping[str, str]:
        """Return the tags of its group."""
        groups = self._scaling.list_auto_scale_groups([self._group]) if self._group else []
        return groups[0].tags if groups else {}

    def protect(self, protected: bool) -> None:
        if self._group:
            self._scaling.ex_protect_members(self._group, [self._id], protected)

    def is_spare(self) -> bool:
        """Return whether the group's desired capacity is above its minimum, and no freeze holds it."""
        groups = self._scaling.list_auto_scale_groups([self._group]) if self._group else []
        return any(group.desired > group.min_size and not is_held(group.tags) for group in groups)

    def end(self) -> None:
        """Terminate the instance and decrement the desired capacity. AWS refuses to go below the minimum."""
        self._scaling.ex_terminate_member(self._id, shrink=True)

    def has_balancer(self) -> bool:
        """Return whether its group has a target group."""
        return bool(self._target_groups())

    def is_balanced(self) -> bool:
        """Return whether any load balancer still sends traffic to it."""
        return any(state in _RECEIVING_STATES for state in self._target_states())

    def is_healthy_target(self) -> bool:
        """Return whether each of its target groups calls it healthy."""
        return all(state == "healthy" for state in self._target_states())

    def leave(self) -> None:
        """Deregister from all target groups. Auto Scaling does so too, but at an unspecified time."""
        for arn in self._target_groups():
            self._balancing.ex_deregister(arn, [self._id])

    def _target_states(self) -> list[str | None]:
        """Return its state in each target group. If `up` has deleted one, the list of them is read again."""

        def read() -> list[str | None]:
            return [self._balancing.ex_target_health(arn).get(self._id) for arn in self._target_groups()]

        try:
            return read()
        except NotFound:
            self._targets = ()
            return read()

    def _target_groups(self) -> tuple[str, ...]:
        if self._group and (not self._targets or time.monotonic() >= self._targets_until):
            self._targets_until = time.monotonic() + TARGETS_KEPT_S  # after an error, the known ones stay in use
            for group in self._scaling.list_auto_scale_groups([self._group]):
                self._targets = tuple(group.extra.get("TargetGroupARNs") or ())
        return self._targets

    def heartbeat(self) -> None:
        """Extend the lifecycle action. Raises NotFound before it starts and after it ends."""
        if self._group:
            self._scaling.ex_heartbeat(self._group, DRAIN.name, self._id)

    def complete(self) -> None:
        """Complete the lifecycle action. Raises NotFound before it starts and after it ends."""
        if self._group:
            self._scaling.ex_complete_hook(self._group, DRAIN.name, self._id, proceed=True)
