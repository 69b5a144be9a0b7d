"""Builds Vagrant boxes with roles for a topology of containers.

Creates a second set of the topology's machines, converges and verifies them, saves them as boxes and removes them. The
machines have their own name, network and secrets, so a running topology is not touched and no box contains a secret
that is in use.
"""

from __future__ import annotations

import os
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

import yaml

from primetime import artifacts
from primetime.artifacts import jvm_class_archive
from primetime.converge import converge
from primetime.converge.facts.commands import requests_file
from primetime.core import ssh
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.core.messages.progress import Progress
from primetime.core.parsing import yaml_text
from primetime.drivers.nspawn import network
from primetime.drivers.nspawn.state import Network
from primetime.drivers.vagrant import boxes, project
from primetime.inventory.live import live
from primetime.inventory.providers import driver_for
from primetime.providers.local import hosts
from primetime.providers.vagrant import lxc_box
from primetime.topology import Topology, load
from primetime.topology.secrets import topology as secrets
from primetime.verify import readiness, verify

PROVIDER = "vagrant:lxc"
SUFFIX = "-bake"
ARCHIVED_S = 240.0  # each JVM of a host needs some seconds of CPU to write its archive


def bake(topology: Topology, progress: Progress) -> list[str]:
    """Build one box for each set of roles; returns their names.

    PrimetimeError if a machine cannot be created or fails its checks. Then there is no box and nothing is left behind.
    """
    base_box = boxes.ensure(topology.image, progress)
    with tempfile.TemporaryDirectory(prefix="primetime-bake-") as folder:
        data = _scratch_topology(yaml_text.load(topology.text), _choose_network(topology))
        for node in topology.nodes:
            data["groups"][node.name.rpartition("-")[0]].pop("optional", None)
        path = Path(folder) / f"{data['name']}.yml"
        path.write_text(yaml.safe_dump(data, sort_keys=False))
        scratch = load(str(path))
        with driver_for(scratch).ex_lock("up --bake"), _plain_machines(scratch, progress):
            return [box.name for box in _build_boxes(scratch, base_box, progress)]


def _scratch_topology(text: dict[str, Any], network: str) -> dict[str, Any]:
    """The topology file's data with another name and network. Without a network, a free one is chosen later."""
    name = text["name"][: 31 - len(SUFFIX)] + SUFFIX
    scratch = {**text, "network": network, "name": name, "provider": PROVIDER}
    if not network:
        del scratch["network"]
        scratch["groups"] = {group: _without_addresses(spec) for group, spec in text["groups"].items()}
    return scratch


def _without_addresses(spec: dict[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in spec.items() if key != "addresses"}


def _choose_network(topology: Topology) -> str:
    """The network that the topology itself would get now, so that its boxes contain the final addresses.

    Empty if the topology is up, or if these addresses are in use.
    """
    if driver_for(topology).ex_network():
        return ""
    try:
        declared = IPv4Network(topology.network) if topology.network else None
        return str(network.choose_subnet(Network(topology.name), declared))
    except PrimetimeError:
        return ""


@contextmanager
def _plain_machines(topology: Topology, progress: Progress) -> Iterator[None]:
    """Machines created from plain boxes, converged and verified. On exit they are removed, with their state."""
    hosts.down(topology, progress)  # leftovers of a killed run
    os.environ[project.PLAIN] = "1"
    try:
        artifacts.ensure(topology.all_groups(), topology.image, progress)
        hosts.up(topology, progress)
        _on_each(topology, jvm_class_archive.record)
        report = converge(topology, progress=progress)
        if report.failures:
            raise PrimetimeError(report.complaint())
        readiness.wait_after(report, topology, progress)
        verified = verify(live(topology), topology.file, progress)
        if verified.failed:
            raise NotAsDeclared(
                "\n".join(f"check failed, so no box was created: {broken}" for broken in verified.failed)
            )
        progress("archiving the classes that the JVMs have loaded")
        _on_each(topology, jvm_class_archive.activate)
        yield
    finally:
        del os.environ[project.PLAIN]
        hosts.down(topology, progress)
        secrets.forget(topology)
        requests_file(topology.name).unlink(missing_ok=True)


def _on_each(topology: Topology, do: Callable[[tuple[str, ...], jvm_class_archive.Run], None]) -> None:
    """Run `do` for every machine, with its groups and a function that runs a script there."""
    located = live(topology).located
    for node in topology.nodes:
        do(node.groups, partial(ssh.Host(located[node.name].ssh_config, node.name).run, within_s=ARCHIVED_S))


def _build_boxes(topology: Topology, plain: Path, progress: Progress) -> Iterator[Path]:
    """Stop all machines, then build a box from the first machine of each group."""
    driver: Any = driver_for(topology)  # vagrant's driver knows the names of its containers
    nodes = {node.name: node for node in driver.list_nodes()}
    values = [secrets.value(topology, name).text.encode() for name in secrets.declared(topology)]
    driver.ex_stop_nodes(list(nodes.values()))
    done = set[Path]()
    for node in topology.nodes:
        box = lxc_box.box_of(plain, node.groups)
        if box not in done:
            lxc_box.make(driver.ex_container(nodes[node.name]), box, values, progress)
            done.add(box)
            yield box


def require_containers(provider: str) -> None:
    """UsageError if --bake does not support the provider."""
    if provider != PROVIDER:
        raise UsageError(f"--bake builds images on EC2 and boxes for {PROVIDER}", hint=f"leave it out for {provider}")
