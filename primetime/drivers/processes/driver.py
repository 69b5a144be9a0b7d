"""Lists, starts and breaks the nodes of one cluster. FORMAT.md describes its folder."""

from __future__ import annotations

import shutil
import signal
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, field, replace
from typing import Any

from primetime.core import files
from primetime.core.errors import PrimetimeError
from primetime.core.filesystem import file_lock
from primetime.core.paths import process_folder
from primetime.drivers.processes.node import ProcessNode

FORMAT = 1
_GRACE_S = 0.2  # another process may hold the lock for an instant to check it


@dataclass(frozen=True)
class ClusterRecord:
    """`ports` has the settings that replace ports which other programs use."""

    network: str = ""
    addresses: dict[str, str] = field(default_factory=dict)
    ports: dict[str, int] = field(default_factory=dict)
    replaced: dict[str, int] = field(default_factory=dict)  # their declared values at that time; 0: none

    def under(self, declared: Mapping[str, Any]) -> ClusterRecord:
        """The record without replacements for settings that have changed since. `declared` may have them applied."""
        changed = {key for key, old in self.replaced.items() if declared.get(key, 0) not in (old, self.ports[key])}
        ports = {key: port for key, port in self.ports.items() if key not in changed}
        return replace(self, ports=ports, replaced={key: old for key, old in self.replaced.items() if key in ports})


@dataclass(frozen=True)
class Pause:
    """The fault that stands in for an unplugged cable."""

    node: str
    kind: str = "down"

    def __str__(self) -> str:
        return f"{self.node} is paused"


@dataclass(frozen=True)
class Node:
    """The fields of libcloud's Node that callers of a MachineDriver read."""

    name: str
    state: str
    extra: dict[str, Any]


class ProcessDriver:
    """A MachineDriver without images, sizes and ssh."""

    ex_breaks, ex_takes_many = True, False

    def __init__(self, name: str) -> None:
        self.folder = process_folder(name)
        self._lock = self.folder.with_suffix(".command")

    def record(self) -> ClusterRecord:
        """Return the cluster's record, which is empty before the first `up`. PrimetimeError for a newer format."""
        fields = files.read_json(self.folder / "cluster.json") or {}
        if fields.pop("format", FORMAT) > FORMAT:
            raise PrimetimeError(f"a newer primetime has created {self.folder}", hint="update primetime")
        return ClusterRecord(**fields)

    def save(self, record: ClusterRecord) -> None:
        self.folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        fields = {key: value for key, value in asdict(record).items() if value or key != "replaced"}
        files.write_json(self.folder / "cluster.json", {"format": FORMAT, **fields})

    def node(self, name: str) -> ProcessNode:
        return ProcessNode(self.folder / "nodes" / name)

    def nodes(self) -> list[ProcessNode]:
        return [ProcessNode(folder) for folder in sorted(self.folder.glob("nodes/*/"))]

    def list_nodes(self) -> list[Node]:
        addresses, nodes = self.record().addresses, []
        for node in self.nodes():
            extra: dict[str, Any] = dict.fromkeys(("ssh_key", "known_hosts", "ssh_config"), "")
            extra |= {"address": addresses.get(node.name, ""), "faults": [Pause(node.name)] if node.is_paused else []}
            nodes.append(Node(node.name, "running" if node.is_running else "stopped", extra))
        return nodes

    def start_node(self, node: Node) -> bool:
        self.node(node.name).start()
        return True

    def destroy_node(self, node: Node) -> bool:
        self.ex_kill(node)
        shutil.rmtree(self.node(node.name).folder)
        return True

    def ex_network(self) -> dict[str, str] | None:
        network = self.record().network
        return {"cidr": network, "gateway": "127.0.0.1"} if network else None

    def ex_destroy_network(self) -> bool:
        for node in self.nodes():
            node.kill()
        with suppress(FileNotFoundError):
            shutil.rmtree(self.folder)
        return True

    @contextmanager
    def ex_lock(self, command: str) -> Iterator[None]:
        try:
            with file_lock.locked(self._lock, command, _GRACE_S):
                yield
        finally:
            with suppress(OSError):  # it has a cluster
                self.folder.parent.rmdir()

    def ex_at_work(self) -> str | None:
        return file_lock.holder(self._lock)

    def ex_kill(self, node: Node) -> bool:
        self.node(node.name).kill()
        return True

    def ex_link_down(self, node: Node) -> bool:
        return bool(self.node(node.name).send(signal.SIGSTOP))

    def ex_link_up(self, node: Node) -> bool:
        return bool(self.node(node.name).send(signal.SIGCONT))

    def ex_heal(self, node: Node | None = None) -> bool:
        for paused in [node] if node else self.list_nodes():
            self.ex_link_up(paused)
        return True
