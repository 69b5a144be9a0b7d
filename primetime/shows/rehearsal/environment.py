"""Records the environment of a rehearsal: machine, versions and topology. Unavailable values are "not known"."""

from __future__ import annotations

import json
import os
import platform
import re
import subprocess
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass
from pathlib import Path

from primetime.artifacts import jar_pins, programs
from primetime.core import ssh
from primetime.core.files import write_bytes
from primetime.core.version import UNKNOWN, revision
from primetime.inventory.clients.answering import answering
from primetime.inventory.model import HostsDown, Inventory
from primetime.inventory.providers import provider_of
from primetime.topology.abilities import Ability

_NAMES = {"hbase": "HBase", "hadoop": "Hadoop", "zookeeper": "ZooKeeper"}
_PACKAGES = {"nginx": "collector", "redis-server": "redis"}  # Debian package → a group that has it


@dataclass(frozen=True)
class RunEnvironment:
    """`machine` and `versions` are name → value, in display order; `nodes` are (name, memory in MiB, roles)."""

    topology: str
    provider: str
    machine: dict[str, str]
    versions: dict[str, str]
    nodes: list[tuple[str, int, str]]

    def save(self, folder: Path) -> None:
        write_bytes(folder / "circumstances.json", json.dumps(asdict(self), indent=1).encode())

    @classmethod
    def load(cls, folder: Path) -> RunEnvironment | None:
        """Read the environment of a run, or None if it was not saved."""
        try:
            return cls(**json.loads((folder / "circumstances.json").read_text()))
        except FileNotFoundError:
            return None


def current(inventory: Inventory) -> RunEnvironment:
    """The present environment."""
    topology = inventory.topology
    nodes = [(node.name, node.memory_mb, " ".join(group for group in node.groups)) for node in topology.nodes]
    return RunEnvironment(topology.name, provider_of(topology), machine(), _versions(inventory), nodes)


def machine() -> dict[str, str]:
    """Cores, processor, memory and kernel of this machine."""
    memory = re.search(r"MemTotal: +(\d+)", _read("/proc/meminfo"))
    cpu = re.search(r"model name\s*: (.+)", _read("/proc/cpuinfo"))
    return {
        "cores": str(os.cpu_count() or UNKNOWN),
        "processor": cpu[1] if cpu else UNKNOWN,
        "memory": f"{int(memory[1]) / (1 << 20):.1f} GiB" if memory else UNKNOWN,
        "kernel": platform.release(),
    }


def _versions(inventory: Inventory) -> dict[str, str]:
    jars = dict(
        re.findall(r"<(hbase|hadoop|zookeeper)\.version>([^<]+)<", _read(str(jar_pins.in_use() / jar_pins.POM)))
    )
    with ThreadPoolExecutor() as pool:
        asked = {package: pool.submit(_installed, inventory, group, package) for package, group in _PACKAGES.items()}
        return {
            "primetime": revision(),
            **{package.removesuffix("-server"): answer.result() for package, answer in asked.items()},
            **{_NAMES[name]: version for name, version in jars.items()},
            "image": inventory.topology.image if inventory.topology.can(Ability.LOG_IN) else "none",
        }


def _installed(inventory: Inventory, group: str, package: str) -> str:
    nodes = inventory.topology.in_group(group)
    if not nodes:
        return "none"
    if inventory.processes(nodes[0].name):
        return programs.SERVERS.versions().get(package, UNKNOWN)
    try:
        node = answering(inventory, group)[0].name
    except HostsDown:
        return UNKNOWN
    return _output(ssh.command(inventory.located[node].ssh_config, node, f"dpkg-query -W -f '${{Version}}' {package}"))


def _output(command: Sequence[str]) -> str:
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=15, stdin=subprocess.DEVNULL)
    except (OSError, subprocess.TimeoutExpired):
        return UNKNOWN
    return done.stdout.strip() if done.returncode == 0 and done.stdout.strip() else UNKNOWN


def _read(path: str) -> str:
    try:
        return Path(path).read_text()
    except OSError:
        return ""
