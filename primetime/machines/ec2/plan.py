"""Computes the steps from the existing resources to the declared ones, in order. A pure function."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from primetime.core import architectures, program
from primetime.core.errors import NotAsDeclared
from primetime.inventory.ec2.kinds import Kind, original, spare
from primetime.inventory.ec2.resources import ExistingResource, Key
from primetime.machines.ec2.resources.desired_state import KINDS, Resource
from primetime.topology.ec2_names import EXPIRY_ACTION

_SIGNS = {"make": "+", "change": "~", "remove": "-"}
_EMPTY = {spare("network"), spare("gateway"), spare("routes")}
_KEPT: set[Kind] = {
    "bundle",
    "parameter",
    "baking",
    "image",
    "spool",
    "queue",
    "app-bucket",
    "metrics",
    "client-ip",
    "drain-delay",
}  # never removed by a plan: they hold data or do no harm
_CHANGES: set[Kind] = {
    "role",
    "gateway",
    "routes",
    "rules",
    "template",
    "group",
    "hook",
    "action",
    "disk",
    "queue",
    "policy",
    "alarm",
    "certificate",
}  # other kinds cannot be changed after their creation


@dataclass(frozen=True)
class Step:
    """One change. `resource` is the wanted state; for a removal, the state before."""

    verb: str  # make, change, remove
    resource: Resource
    why: str = ""
    spare: ExistingResource | None = None  # an empty duplicate or a listener to remove

    @property
    def sign(self) -> str:
        return _SIGNS[self.verb]

    def __str__(self) -> str:
        return f"{self.sign} {self.resource}" + (f": {self.why}" if self.why else "")


@dataclass(frozen=True)
class Plan:
    """The steps, and what prevents them, as sentences."""

    steps: tuple[Step, ...]
    undeclared: tuple[str, ...] = ()
    conflicts: tuple[str, ...] = ()
    missing: tuple[str, ...] = ()  # in a company's account, each with its next step
    removable: tuple[str, ...] = ()  # names of the undeclared nodes and groups

    def removal(self, topology: str) -> str:
        """The command that drains and removes only the undeclared nodes and groups."""
        return program.command("down", "--node", ",".join(self.removable), topology=topology)

    def require_clear(self, topology: str) -> None:
        """NotAsDeclared if something exists that no step may change, or the account lacks something."""
        if self.missing:
            raise NotAsDeclared("\n".join([f"{topology} cannot be applied, so nothing was changed:", *self.missing]))
        if self.removable:
            raise NotAsDeclared(
                f"{topology} has resources that are not declared: {', '.join(self.undeclared)}",
                hint=f"declare them, or drain and remove them with {self.removal(topology)}",
            )
        if self.undeclared:
            raise NotAsDeclared(
                f"{topology} has resources that are not declared: {', '.join(self.undeclared)}",
                hint=f"declare them, or remove everything with {program.command('down', topology=topology)}",
            )
        if self.conflicts:
            raise NotAsDeclared(
                f"{topology} has resources that cannot be changed: {'; '.join(self.conflicts)}",
                hint="declare their existing values, or remove everything with "
                f"{program.command('down', topology=topology)} and create it again",
            )


def plan(wanted: Iterable[Resource], found: Mapping[Key, ExistingResource], now: datetime) -> Plan:
    """Return the steps from `found` to `wanted`. The autoscaler controls desired capacity, so it never differs."""
    wanted = list(wanted)
    steps: list[Step] = []
    restarts: list[Step] = []  # last, because they wait until all other nodes serve
    conflicts = []
    for resource in wanted:
        thing = found.get(resource.key)
        if thing is None:
            if resource.values.get("rules") != ():
                steps.append(Step("make", resource))
        elif why := differs(resource, thing):
            if not _can_change(resource, thing):
                conflicts.append(f"{resource.kind} {resource.name} has {why}")
            elif resource.kind == "node" and not thing.is_stopped_node:
                restarts.append(Step("change", resource, f"{why}; it will be stopped and started"))
            else:
                steps.append(Step("change", resource, why))
        elif thing.is_stopped_node:
            steps.append(Step("change", resource, "is stopped and will be started"))
    steps += restarts
    if not _due(steps):  # the only changes are for shows that are not near yet
        steps = []
    closed = _closed_listeners(wanted, found)
    first = next((number for number, step in enumerate(steps) if step.resource.kind == "listener"), len(steps))
    steps[first:first] = [Step("remove", Resource(*key), spare=found[key]) for key in closed]
    gone, undeclared = _surplus(wanted, {key: thing for key, thing in found.items() if key not in closed}, now)
    return Plan((*steps, *gone), tuple(undeclared), tuple(conflicts))


def _closed_listeners(wanted: list[Resource], existing: Mapping[Key, ExistingResource]) -> list[Key]:
    """The undeclared listeners of a load balancer that has or gets TLS. They must go before another takes the port."""
    groups = {resource.details["target"] for resource in wanted if "certificate" in resource.values}
    groups |= {thing.extra for thing in existing.values() if "certificate" in thing.values}
    declared = {resource.key for resource in wanted}
    targets = {
        f"{group}{endpoint}" for group in groups if ("balancer", group) in declared for endpoint in ("", "/https")
    }
    surplus = [thing for key, thing in existing.items() if thing.kind == "listener" and key not in declared]
    return [thing.key for thing in surplus if thing.extra in targets]


def _can_change(resource: Resource, thing: ExistingResource) -> bool:
    if resource.kind == "role" and thing.values.get("boundary") and not resource.values["boundary"]:
        return False  # only the account's administrators may remove a permissions boundary
    if resource.kind == "node":  # only its size, and its disk has programs for one architecture
        before, after = (architectures.of_size(each.values["size"]) for each in (thing, resource))
        return before == after and all(
            thing.values.get(key) == resource.values[key] for key in resource.values.keys() - {"size"}
        )
    return resource.kind in _CHANGES or ("certificate" in resource.values and "certificate" in thing.values)


def differs(resource: Resource, thing: ExistingResource) -> str:
    """The differences between the existing and the wanted resource; empty if there are none."""
    return ", ".join(
        f"{key} {_json(thing.values.get(key))}, not {_json(value)}"
        for key, value in resource.values.items()
        if thing.values.get(key) != value
    )


def _json(value: Any) -> str:
    return json.dumps(value, default=str)


def _due(steps: Iterable[Step]) -> bool:
    return any(step.resource.details.get("due", True) for step in steps)


def _surplus(
    wanted: Iterable[Resource], found: Mapping[Key, ExistingResource], now: datetime
) -> tuple[list[Step], list[str]]:
    """(steps that remove outdated actions, rules and policies; everything else that is not declared, by name)."""
    names = {resource.key for resource in wanted}
    gone, rest = [], []
    for key, thing in sorted(found.items(), key=lambda pair: KINDS.index(original(pair[0][0]))):
        if key in names or thing.kind in _KEPT:
            continue
        if thing.kind in _EMPTY and not thing.values["holds"]:
            why = "an empty duplicate"
            gone.append(Step("remove", Resource(*key), why, thing))
            continue
        if thing.kind == "action":
            if (start := thing.values["start"]) and start > now and thing.id != EXPIRY_ACTION:
                gone.append(Step("remove", Resource(*key, thing.values)))
        elif thing.kind in ("rules", "policy", "alarm", "certificate"):
            gone.append(Step("remove", Resource(*key, thing.values)))
        else:
            rest.append(f"{thing.kind} {thing.name} ({thing.id})")
    return gone, rest


def fingerprint(found: Mapping[Key, ExistingResource]) -> str:
    """A digest of the existing resources, compared by `up --plan`. Members of scaling groups do not count."""
    world = sorted([*key, thing.id, _json(dict(thing.values))] for key, thing in found.items() if thing.kind != "spool")
    world += sorted([*key, "stopped"] for key, thing in found.items() if thing.is_stopped_node)
    return hashlib.sha256(json.dumps(world).encode()).hexdigest()
