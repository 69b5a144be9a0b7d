"""Finds the steps of a plan that can stop a host, or cut the way to it. Steps that only add something cannot."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from primetime.core.guards.interruptions import Interruption
from primetime.providers.ec2 import kinds
from primetime.providers.ec2.hosts import outdated_nodes
from primetime.providers.ec2.resources.existing import ExistingResource, Key
from primetime.providers.ec2.resources.resource import Step


def list_interruptions(steps: Iterable[Step], found: Mapping[Key, ExistingResource]) -> list[Interruption]:
    texts = (_describe_harm(step, found.get(step.resource.key)) for step in steps)
    return [Interruption(text) for text in texts if text]


def _describe_harm(step: Step, existing: ExistingResource | None) -> str:
    """Empty for a harmless step."""
    kind = step.resource.kind
    name = step.resource.name
    if step.restarts_host:
        return f"stop and start {name}"
    if kind == outdated_nodes.KIND:
        return f"replace {name}"
    if step.verb == "remove":
        return f"remove {kind} {name}" if kinds.named(kind).carries_traffic else ""
    if step.verb == "make" or not existing:
        return ""
    return kinds.named(kind).describe_harm(step, existing)
