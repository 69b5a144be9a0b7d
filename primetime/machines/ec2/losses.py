"""What `down` deletes for good: stored events first, then all other resources, with their number or size."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from primetime.core.plurals import plural
from primetime.drivers.aws.tags import SHIPPED
from primetime.inventory.ec2.resources import ExistingResource, Key
from primetime.rolespec.settings import data_dirs
from primetime.topology import Topology, cloud_of, inventory_groups


@dataclass(frozen=True)
class Losses:
    """`stored`: a sentence for each disk with irreplaceable data. `others`: kinds of resources, with their number."""

    stored: tuple[str, ...]
    others: tuple[str, ...]

    def text_lines(self) -> list[str]:
        found = [f"destroys {each}" for each in self.stored]
        return [*found, f"removes {', '.join(self.others)}"] if self.others else found


def find_losses(topology: Topology, found: Mapping[Key, ExistingResource]) -> Losses:
    """What removing the existing resources would delete."""
    things = [each for each in found.values() if each.kind not in ("rules", "addresses", "attachment", "protection")]
    kinds = Counter(
        each.kind
        for each in things
        if each.kind
        not in ("disk", "spool", "spread", "client-ip", "drain-delay", "hook", "action", "policy", "metrics", "alarm")
    )
    members = sum(len(each.sizes) for each in things if each.kind == "group")
    others = [plural(number, kind.replace("routes", "route-table")) for kind, number in kinds.items()]
    others += [plural(members, "member")] if members else []
    others += [
        f"dns {name}" for each in things if each.kind == "balancer" for name in each.values.get("dns", "").split()
    ]
    return Losses(tuple(_stored(topology, found)), tuple(others))


def _stored(topology: Topology, found: Mapping[Key, ExistingResource]) -> Iterator[str]:
    stores = {
        group.name: ", ".join(group.roles)
        for group in cloud_of(topology).groups
        if not group.scales and data_dirs(inventory_groups(list(group.roles)))
    }
    for thing in found.values():
        if thing.kind == "app-bucket":
            yield f"bucket {thing.id}: everything that the app stored in {thing.name}"
        roles = stores.get(thing.name.rpartition("-")[0], "")
        if thing.kind == "disk":
            yield f"disk {thing.id} of {thing.name} ({thing.values['gb']} GB): everything that {roles or 'it'} stored"
        elif thing.kind == "node" and roles and ("disk", thing.name) not in found:
            yield f"node {thing.name} ({thing.id}): everything that {roles} stored on its root disk"
        elif thing.kind == "spool" and SHIPPED not in thing.extra.tags:
            yield (
                f"spool {thing.id} ({thing.extra.gb} GB): events that are not stored yet (keep it with --leave-spools)"
            )
