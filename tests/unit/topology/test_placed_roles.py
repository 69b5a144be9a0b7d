"""Wherever roles are placed, either `check` objects, or every collector has a way to the store."""

import os
import random
import subprocess
import sys

import pytest
import yaml

from primetime.core.paths import REPO
from primetime.inventory.model import HostAccess, Inventory
from primetime.topology import NodeSpec, inventory_groups, load
from tests.support import seeds

pytestmark = pytest.mark.merge

TOPOLOGIES = 60
STORE = ("zookeeper", "hdfs/namenode", "hdfs/datanode", "hbase/master", "hbase/regionserver", "hbase/thrift")
FRONT = ("collector", "shipper", "guard", "redis")
LOCAL = {"provider": "nspawn", "image": "bookworm"}
EC2 = {
    "provider": "ec2",
    "region": "eu-central-1",
    "zones": ["eu-central-1a", "eu-central-1b"],
    "network": "10.40.0.0/20",
    "image": "ami-0123456789abcdef0",
    "controllers": ["203.0.113.7/32"],
}


def place_roles(draw):
    """The roles of up to four groups. Roles tend to follow the collector, or few topologies would be correct."""
    groups = [[] for _ in range(draw.randint(2, 4))]
    for role in STORE:
        if draw.random() < 0.97:
            draw.choice(groups[:2]).append(role)
    for roles in draw.sample(groups, draw.randint(1, 2)):
        roles.append("collector")
    for roles in groups:
        share = 0.75 if "collector" in roles else 0.1
        roles.extend(role for role in FRONT[1:] if draw.random() < share)
    return [roles for roles in groups if roles]


def declare_group(draw, roles, is_on_ec2):
    group = {"roles": roles, "memory_mb": 16384}
    if not is_on_ec2:
        return {**group, "count": 1, "optional": draw.random() < 0.1}
    group |= {"size": "m6i.xlarge", "cores": 4}
    if "collector" in roles:
        group["spool_gb"] = 20
    can_scale = "collector" in roles and set(STORE).isdisjoint(roles)
    return group | ({"min": 1, "max": 4} if can_scale else {"count": 1})


def declare(draw, name):
    head = draw.choice([LOCAL, LOCAL, EC2])
    groups = {f"g{number}": declare_group(draw, roles, head is EC2) for number, roles in enumerate(place_roles(draw))}
    return {"name": name, **head, "shows": ["quiz"], "groups": groups}


def collectors_without_a_way(topology):
    """Follows an event: to a shipper on the same host, and through the firewall to a gateway of a complete store."""
    members = [NodeSpec(group.name, inventory_groups(list(group.roles)), 0) for group in topology.scaling_groups]
    addresses = {node.name: f"10.40.0.{number}" for number, node in enumerate([*topology.nodes, *members], 10)}
    located = {name: HostAccess(address, "", "", "") for name, address in addresses.items()}
    inventory = Inventory(topology, located, "10.40.0.0/20", (), coming=tuple(members))
    gateways = [flow for flow in inventory.flows if flow.name.endswith("thrift")]
    has_store = all(topology.in_group(role.replace("/", "_")) for role in STORE)

    def has_way(node):
        is_admitted = any(flow.open_to(addresses[node.name]) for flow in gateways)
        return has_store and is_admitted and "shipper" in node.groups

    return [node.name for node in (*topology.nodes, *members) if "collector" in node.groups and not has_way(node)]


def test_either_check_objects_or_every_collector_has_a_way_to_the_store(tmp_path):
    draw = random.Random(f"placed roles {seeds.seed}")
    (tmp_path / "primetime.toml").touch()
    (tmp_path / "inventories").mkdir()
    files = [tmp_path / "inventories" / f"t{number}.yml" for number in range(TOPOLOGIES)]
    for file in files:
        file.write_text(yaml.safe_dump(declare(draw, file.stem), sort_keys=False))

    def remove_objected():
        environment = {**os.environ, "PRIMETIME_PROJECT": str(tmp_path)}
        words = [sys.executable, "-m", "primetime", "check"]
        done = subprocess.run(words, cwd=REPO, env=environment, capture_output=True, text=True)
        for file in files:
            if f"inventories/{file.name}:" in done.stdout + done.stderr:
                file.unlink()
        return done.returncode

    assert remove_objected() == 3
    assert remove_objected() == 0  # warnings are printed only if there is no problem
    accepted = [load(str(file)) for file in files if file.exists()]
    for topology in accepted:
        assert collectors_without_a_way(topology) == [], topology.text
    assert len(accepted) >= TOPOLOGIES // 10
