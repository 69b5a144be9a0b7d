"""Finds the instances and load balancers of a cluster on EC2."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import asdict
from functools import cache
from typing import Any

from primetime.certificates.trust import Trust
from primetime.core.errors import UsageError
from primetime.inventory.live import live
from primetime.inventory.locator import Locator
from primetime.inventory.model import HostAccess, Inventory, NoHostUp
from primetime.providers.ec2.hosts import discovery
from primetime.providers.ec2.hosts import live as ec2_live
from primetime.providers.ec2.hosts import members as ec2_members
from primetime.providers.ec2.hosts.entrance import public_entrance, tls_entrance
from primetime.providers.ec2.resources.existing import aws
from primetime.providers.ec2.resources.lookup import find, find_balancers
from primetime.topology import cloud_of
from primetime.topology.ec2 import names as ec2_names


class Ec2Locator(Locator):
    def inventory(self, here: bool) -> Inventory:
        topology = self.topology
        try:
            return ec2_live.inventory(topology, here=here)
        except UsageError as error:  # only now are the stopped nodes worth their calls
            if here or isinstance(error, NoHostUp):
                raise
        return ec2_live.survivors(topology, aws(cloud_of(topology).region))

    def list_existing(self) -> list[str]:
        """Also hosts of which only the data disk is left."""
        found = find(aws(self.topology.region), self.topology.name)
        return sorted({name for kind, name in found if kind in ("node", "disk")})

    def mark_silent_hosts(self, inventory: Inventory) -> Inventory:
        return inventory

    def ssh_config(self, name: str) -> str:
        inventory = live(self.topology)
        if name not in inventory.located:
            inventory.topology.require_nodes([name])
        return inventory.located[name].ssh_config

    def host_data(self, inventory: Inventory) -> dict[str, Any]:
        cloud = cloud_of(self.topology)
        fixed = [inventory.located[node.name] for node in inventory.fixed]
        zones = {access.address: access.zone for access in fixed if access.zone}
        trusted = [cidr for cidr in inventory.controllers if cidr not in cloud.ssh_only]
        return super().host_data(inventory) | {
            "is_network_shared": bool(cloud.vpc),
            "shared_key": ec2_names.key_comment(self.topology.name),
            "is_on_ec2": True,
            "host_zones": zones,
            "controllers": trusted,  # a change of the others restarts no service
        }

    def app_data(self) -> dict[str, Any]:
        """The account that owns the app's queues and buckets."""
        return {"aws_account": _account(self.topology.region)}

    def service_discovery(self, inventory: Inventory, source: str) -> dict[str, Any]:
        if not inventory.coming:
            return super().service_discovery(inventory, source)
        return discovery.service_discovery(inventory, source)

    def tls_entrance(self) -> tuple[tuple[str, int], Trust]:
        return tls_entrance(self.topology)

    def entrance(self, inventory: Inventory, endpoint: str) -> list[tuple[str, int]]:
        return public_entrance(inventory, endpoint)

    def dns_targets(
        self, inventory: Callable[[], Inventory], entrance: Callable[[], list[tuple[str, int]]]
    ) -> set[str]:
        return {address for address, _ in entrance()}

    def visitor_address(self, access: HostAccess) -> str:
        return access.reached_at or access.address

    def launching_members(self) -> set[str]:
        return ec2_members.launching(aws(self.topology.region), self.topology)

    def unshipped_volumes(self) -> list[str]:
        return ec2_members.unshipped_volumes(aws(self.topology.region), self.topology)

    def managed_balancer(self, role: str) -> str:
        groups = {group.name for group in self.topology.scaling_groups if role in group.roles}
        things = find_balancers(aws(self.topology.region), self.topology.name) if groups else []
        balancers = (thing for thing in things if thing.kind == "balancer" and thing.name in groups)
        return next((str(balancer.extra.address) for balancer in balancers), "")


@cache
def _account(region: str) -> dict[str, str]:
    return asdict(aws(region).account)
