"""Removes all EC2 resources of a topology, in an order that AWS accepts."""

from __future__ import annotations

import time
from collections.abc import Mapping
from functools import partial
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.waiting import pause
from primetime.drivers.aws.errors import InUse
from primetime.providers.ec2 import kinds
from primetime.providers.ec2.resources.deletion import delete_unless_gone
from primetime.providers.ec2.resources.existing import Aws, ExistingResource, Key, original

# For each resource. Terminating an instance takes a minute or two, releasing a balancer's addresses several.
DEADLINE_S = 600.0


class Remover:
    """Removes resources. Every call can be repeated."""

    def __init__(self, services: Aws, progress: Progress) -> None:
        self.aws = services
        self.progress = progress

    def all(self, existing: Mapping[Key, ExistingResource]) -> None:
        """Remove everything. PrimetimeError at the deadline, naming what is still in use."""
        for kind in kinds.in_deletion_order():
            for thing in existing.values():
                if original(thing.kind) == kind.name:
                    self.progress(f"remove {kind.name} {thing.name}")
                    self.remove(thing)
            if kind.name == "node":
                self._await_termination(existing)

    def remove(self, thing: ExistingResource) -> None:
        """Remove one resource; wait while something else uses it."""
        delete = partial(kinds.named(thing.kind).delete, self.aws, thing)
        until = time.monotonic() + DEADLINE_S
        while True:
            try:
                delete_unless_gone(self.aws.ec2, thing.id, delete)
                return
            except InUse as error:
                self._wait(f"{thing.kind} {thing.name} is still in use ({error.refusal.message})", until)

    def _await_termination(self, existing: Mapping[Key, ExistingResource]) -> None:
        """Wait until groups and instances are gone: their interfaces block the following steps.

        In a borrowed network, other instances stay.
        """
        until = time.monotonic() + DEADLINE_S
        groups = [thing.id for thing in existing.values() if thing.kind == "group"]
        while groups and (left := self.aws.scaling.list_auto_scale_groups(groups)):
            self._wait(f"groups {', '.join(group.name for group in left)} still exist", until)
        networks = [thing.id for thing in existing.values() if thing.kind == "network"]
        states = ["pending", "running", "shutting-down", "stopping", "stopped"]
        ours = [thing.id for thing in existing.values() if original(thing.kind) in ("node", "baking")]
        which = {"Name": "vpc-id", "Values": networks} if networks else {"Name": "instance-id", "Values": ours}
        filters = [which, {"Name": "instance-state-name", "Values": states}]
        while which["Values"] and (answer := self._invoke("DescribeInstances", Filters=filters).get("Reservations")):
            ids = [instance["InstanceId"] for one in answer for instance in one["Instances"]]
            self._wait(f"instances {', '.join(ids)} still exist", until)

    def _wait(self, why: str, until: float) -> None:
        if time.monotonic() > until:
            raise PrimetimeError(
                f"down stopped after its deadline: {why}", hint="see the AWS console, then run the command again"
            )
        self.progress(f"waiting: {why}")
        pause(2)

    def _invoke(self, action: str, **values: Any) -> Any:
        return self.aws.ec2.connection.invoke(action, **values)
