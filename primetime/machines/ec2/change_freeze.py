"""Freezes a topology's scaling groups, so that AWS terminates none of their members."""

from __future__ import annotations

from primetime.core.errors import PrimetimeError
from primetime.drivers.aws import tags
from primetime.drivers.aws.autoscaling import AutoScaleGroup
from primetime.drivers.aws.tags import BY_HAND, ENDED, FROZEN, OWNER, RESUMED, SUSPENDED
from primetime.inventory.ec2.resources import Aws
from primetime.topology import Topology


def freeze(services: Aws, topology: Topology, frozen: bool) -> list[str]:
    """Suspend or resume the processes that terminate members of scaling groups; returns the changed groups.

    The state is a tag of each group, so every operator sees it. Guards, which freeze groups during shows, respect it.
    """
    groups = _list_groups(services, topology)
    if not groups:
        raise PrimetimeError(f"{topology.name} is not up", hint=f"start it with {topology.command('up', '--yes')}")
    changed = [each.name for each in groups if is_frozen(each) != frozen]
    for each in groups:
        mark = BY_HAND if frozen else ENDED
        if each.tags.get(FROZEN, "") != mark and (frozen or is_frozen(each)):
            services.scaling.ex_tag_auto_scale_group(each.name, {FROZEN: mark}, propagate=False)
    for name in changed:
        (services.scaling.ex_suspend if frozen else services.scaling.ex_resume)(name, SUSPENDED if frozen else RESUMED)
    return changed


def is_frozen(group: AutoScaleGroup) -> bool:
    return tags.is_frozen(group.suspended, group.tags)


def frozen_groups(services: Aws, topology: Topology) -> list[str]:
    """AWS's names of the topology's frozen groups."""
    return [group.name for group in _list_groups(services, topology) if is_frozen(group)]


def _list_groups(services: Aws, topology: Topology) -> list[AutoScaleGroup]:
    return services.scaling.list_auto_scale_groups(ex_tags={OWNER: topology.name})
