"""The live machines of a topology on EC2, found by their tags: declared nodes and members of scaling groups."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from primetime.core import architectures
from primetime.core.errors import PrimetimeError, UsageError
from primetime.drivers.aws.ec2 import ec2_filters
from primetime.drivers.aws.parameters import untagged
from primetime.drivers.aws.tags import DATA_DEVICE, NAME, OWNER, SPOOL_DEVICE
from primetime.inventory.locator import hosts_down
from primetime.inventory.model import HostAccess, Inventory, NoHostUp
from primetime.providers.ec2 import parking_record
from primetime.providers.ec2.hosts import ssh as ec2_ssh
from primetime.providers.ec2.hosts.lost_nodes import without_lost_nodes
from primetime.providers.ec2.hosts.ssh import Machine, SshFiles
from primetime.providers.ec2.resources.existing import ALIVE, BAKE, NODE, RELEASE, STOPPED, Aws, aws
from primetime.topology import NodeSpec, Topology, advice, cloud_of, inventory_groups
from primetime.topology.ec2.account import DIRECT
from primetime.topology.ec2.cluster import Cloud, CloudGroup


def machines(services: Aws, topology: Topology, with_stopped: bool = False) -> list[Machine]:
    """All pending and running machines. Members of scaling groups are named after their instance.

    `with_stopped` adds stopped fixed nodes, which keep their private address and their volumes.
    """
    every = [
        each
        for each in _describe_instances(services, topology, ALIVE)
        if each["State"]["Name"] not in STOPPED or (with_stopped and _is_fixed(each))
    ]
    return sorted(map(_parse_machine, every), key=lambda each: each.name)


def stopped_nodes(services: Aws, topology: Topology) -> list[str]:
    """Names of the fixed nodes that are stopped or stopping."""
    return sorted(
        _parse_machine(each).name for each in _describe_instances(services, topology, STOPPED) if _is_fixed(each)
    )


def _describe_instances(services: Aws, topology: Topology, states: list[str]) -> list[Mapping[str, Any]]:
    filters = ec2_filters({f"tag:{OWNER}": topology.name, "instance-state-name": states})
    answer = services.ec2.connection.invoke("DescribeInstances", Filters=filters)
    return [each for one in answer.get("Reservations") or [] for each in one["Instances"]]


def _is_fixed(plain: Mapping[str, Any]) -> bool:
    return NODE in untagged(plain["Tags"])


def _parse_machine(plain: Mapping[str, Any]) -> Machine:
    tags = untagged(plain["Tags"])
    name = tags.get(NODE) or f"{tags[NAME]}-{plain['InstanceId']}"
    group = name.rpartition("-")[0] if NODE in tags else tags[NAME]
    public = plain.get("PublicIpAddress") or ""
    zone = plain["Placement"]["AvailabilityZone"]
    return Machine(
        plain["InstanceId"],
        name,
        group,
        plain["PrivateIpAddress"],
        public,
        zone,
        attached_volume(plain),
        BAKE in tags,
        attached_volume(plain, DATA_DEVICE),
        architecture=architectures.of_size(plain["InstanceType"]),
        release=tags.get(RELEASE, ""),
    )


def attached_volume(plain: Mapping[str, Any], device: str = SPOOL_DEVICE) -> str:
    """The volume attached to an instance as `device`, by default its spool; empty if there is none."""
    for each in plain.get("BlockDeviceMappings") or []:
        if each["DeviceName"] == device and each.get("Ebs"):
            return str(each["Ebs"]["VolumeId"])
    return ""


def inventory(
    topology: Topology,
    services: Aws | None = None,
    here: bool = False,
    with_stopped: bool = False,
    needs_disks: bool = True,
) -> Inventory:
    """Return the live inventory. UsageError if declared nodes are not up; `with_stopped` accepts stopped ones.

    `here`: for a host that configures itself, without SSH to other hosts. Its configuration names stopped nodes like
    running ones, so it is still right when they return.
    """
    cloud = cloud_of(topology)
    services = services or aws(cloud.region)
    instances = [each for each in machines(services, topology, here or with_stopped) if here or not each.baking]
    if not (instances or here) and parking_record.read(services, topology):
        raise parking_record.ClusterParked(topology)
    topology = without_lost_nodes(services, topology, instances) if here else topology
    _require_nodes(topology, instances)
    disks = {group.name: group.disk_gb or 0 for group in cloud.groups}
    if needs_disks:
        _require_disks(topology, instances, disks)
    is_inside = here or _is_inside(topology, cloud, instances)
    reached = {each.name: each.address if is_inside else each.public or each.address for each in instances}
    ssh = SshFiles("", "", "") if here else ec2_ssh.write_ssh_files(services, topology, instances, reached)
    located = {
        each.name: HostAccess(
            each.address,
            ssh.key,
            ssh.known_hosts,
            ssh.config,
            reached[each.name],
            each.spool,
            each.disk,
            disks.get(each.group, 0),  # its group may no longer be declared
            each.baking,
            architecture=each.architecture,
            proxy_command=() if here else ec2_ssh.proxy_command(topology, each, reached[each.name]),
            zone=each.zone,
        )
        for each in instances
    }
    scaling = {group.name: group for group in cloud.groups if group.scales}
    coming = tuple(_member_spec(group, name) for name, group in scaling.items())
    members = frozenset(each.name for each in instances if each.group in scaling)
    live = replace(topology, nodes=tuple(_node_specs(topology, cloud, instances)))
    return Inventory(live, located, cloud.network, cloud.controllers, coming, members)


def survivors(topology: Topology, services: Aws, needs_disks: bool = True) -> Inventory:
    """The inventory of the existing machines, whose `down` has the stopped and the missing nodes."""
    is_running = dict.fromkeys(stopped_nodes(services, topology), False)
    is_running |= {host.name: True for host in machines(services, topology) if not host.baking}
    existing = replace(topology, nodes=tuple(node for node in topology.nodes if node.name in is_running))
    surviving = inventory(existing, services, with_stopped=True, needs_disks=needs_disks)
    members = tuple(node for node in surviving.topology.nodes if node.name in surviving.members)
    every = replace(topology, nodes=(*topology.nodes, *members))
    return replace(surviving, topology=every, down=hosts_down(topology, is_running))


def _node_specs(topology: Topology, cloud: Cloud, instances: Sequence[Machine]) -> Iterator[NodeSpec]:
    """The declared nodes in order, then the existing members of scaling groups."""
    yield from topology.nodes
    for group in cloud.groups:
        for each in instances:
            if group.scales and each.group == group.name:
                yield _member_spec(group, each.name)


def _member_spec(group: CloudGroup, name: str) -> NodeSpec:
    return NodeSpec(name, inventory_groups(list(group.roles)), group.memory_mb)


def _require_nodes(topology: Topology, instances: Iterable[Machine]) -> None:
    missing = sorted({node.name for node in topology.nodes} - {each.name for each in instances})
    if not instances:
        raise NoHostUp(topology)
    if missing:
        which = f"{', '.join(missing)} not running"
        raise UsageError(f"{topology.name}: {which}", hint=advice.start_hosts(topology))


def _require_disks(topology: Topology, machines: Iterable[Machine], disks: Mapping[str, int]) -> None:
    """Raise PrimetimeError if a node's data disk is not attached: its roles would use the root disk."""
    needing_disk = [machine for machine in machines if disks.get(machine.group) and not machine.baking]
    lacking = [machine.name for machine in needing_disk if not machine.disk]
    if lacking:
        raise PrimetimeError(
            f"{topology.name}: the data disk of {', '.join(lacking)} is not attached yet",
            hint=f"attach it with {topology.command('up', '--yes')}",
        )


def _is_inside(topology: Topology, cloud: Cloud, instances: Sequence[Machine]) -> bool:
    """Whether this machine uses private addresses. With both private and public controllers, it tries them."""
    private = cloud.private_controllers
    if cloud.vpc:
        return True
    if cloud.access.kind != DIRECT or len(private) in (0, len(cloud.controllers)):
        return bool(private)
    return ec2_ssh.is_any_reachable([machine.address for machine in instances], ec2_ssh.ssh_port(topology))
