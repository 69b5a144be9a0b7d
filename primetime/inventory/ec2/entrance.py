"""The public addresses to which phones connect on EC2."""

from __future__ import annotations

from primetime.core.errors import PrimetimeError
from primetime.inventory.ec2.resources import aws, find_balancers
from primetime.inventory.model import Inventory
from primetime.topology import cloud_of


def public_entrance(inventory: Inventory, endpoint: str) -> list[tuple[str, int]]:
    """(host, port) of an endpoint: the load balancer of each scaling group, and fixed hosts by their own address.

    Raises PrimetimeError if a scaling group has no load balancer yet.
    """
    topology, cloud = inventory.topology, cloud_of(inventory.topology)
    things = find_balancers(aws(cloud.region), topology.name)
    balancers = {thing.name: str(thing.extra.address) for thing in things if thing.kind == "balancer"}
    names = {where.address: name for name, where in inventory.located.items()}

    def public_host(address: str) -> str:
        node = names[address]
        if node not in inventory.members:
            return inventory.located[node].reached_at or address
        group = node.rpartition("-i-")[0]  # a member is named after its group and its instance
        if group not in balancers:
            hint = f"create it with {topology.command('up', '--yes')}"
            raise PrimetimeError(f"{topology.name}: group {group} has no load balancer", hint=hint)
        return balancers[group]

    return list(dict.fromkeys((public_host(address), port) for address, port in inventory.entrance(endpoint)))
