"""The libcloud driver for the hosts of one network on this machine.

Usable by any program: `get_driver("nspawn")("demo")`.
"""

from __future__ import annotations

import threading
import uuid
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from ipaddress import IPv4Network
from pathlib import Path
from typing import TYPE_CHECKING, Any

from libcloud.compute.base import Node, NodeAuthPassword, NodeAuthSSHKey, NodeImage, NodeLocation, NodeSize
from libcloud.compute.types import NodeState

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import Progress
from primetime.drivers.base import MachineDriver
from primetime.drivers.nspawn import (
    cgroup,
    commands,
    faults,
    firewalls,
    images,
    machine,
    network,
    packet_probe,
    prepared,
    rebuild,
    resolvers,
    snapshots,
    ssh,
    volumes,
)
from primetime.drivers.nspawn.driver_lock import LockMixin
from primetime.drivers.nspawn.driver_snapshots import SnapshotMixin
from primetime.drivers.nspawn.snapshots import NodeSnapshot
from primetime.drivers.nspawn.state import DEFAULT_WEIGHT, NODE_NAME, Network, NodeRecord
from primetime.drivers.topology_driver import TopologyDriver, require_same_host

_SIZES_MB = (256, 512, 1024, 2048, 4096)


class NspawnNodeDriver(SnapshotMixin, LockMixin, TopologyDriver):
    """Hosts of systemd-nspawn on this machine. The key is the name of the network, which is the topology's name."""

    name = "systemd-nspawn"
    api_name = "nspawn"
    type = "nspawn"
    website = "https://www.freedesktop.org/software/systemd/man/systemd-nspawn.html"
    features = {"create_node": ["ssh_key"]}  # noqa: RUF012 (libcloud declares it)
    ex_breaks = True  # it can simulate faults
    ex_takes_many = False  # one call per host, several in parallel

    def __init__(self, key: str, ex_cidr: str | None = None, **kwargs: Any) -> None:
        """`ex_cidr`: the network's private addresses, /24 to /28. Default: a free /24."""
        super().__init__(key, **kwargs)  # type: ignore[no-untyped-call]
        self._network = Network(key)
        self._cidr = IPv4Network(ex_cidr) if ex_cidr else None
        self._made = False
        self._making = threading.Lock()
        self._ensured: dict[str, images.Image] = {}  # images that this command has checked

    def __reduce__(self) -> tuple[Any, ...]:
        """For `deepcopy` and `pickle` of a node, which refers to its driver."""
        return self.__class__, (self.key, self._cidr)

    def _ssh_key(self) -> str:
        return str(self._network.key)

    def list_images(self, location: object = None) -> list[NodeImage]:
        """The Debian releases for hosts. An image is built when it is first needed."""
        return [self._image(release) for release in images.RELEASES]

    def ex_ensure_image(self, release: str, progress: Callable[[str], None] | None = None) -> NodeImage:
        """Build the image of a release if it is missing. `progress` gets a line for each stage."""
        commands.require()
        self._ensured[release] = images.ensure(release, progress)
        return self._image(release, [self._ensured[release]])

    def ex_prepare(
        self,
        image: NodeImage,
        packages: Sequence[str],
        tars: Sequence[tuple[Path, str]],
        jvms: Sequence[str],
        progress: Progress,
    ) -> list[str]:
        """Image layers for create_node's `ex_prepared`; see prepared.ensure."""
        return prepared.ensure(self._image_of(image.id).folder, packages, tars, jvms, progress)

    def _image_of(self, release: str) -> images.Image:
        return self._ensured.get(release) or images.ensure(release)

    def _image(self, release: str, built: Sequence[images.Image] | None = None) -> NodeImage:
        built = images.built(release) if built is None else built
        extra = {"root": str(built[0].root), "size_mb": built[0].bytes >> 20} if built else {}
        return NodeImage(id=release, name=f"Debian {release}", driver=self, extra={"built": bool(built), **extra})

    def list_sizes(self, location: object = None) -> list[NodeSize]:
        """Common sizes. `ex_size` creates any other."""
        return [self.ex_size(memory_mb) for memory_mb in _SIZES_MB]

    def ex_size(self, memory_mb: int, cpus: float | None = None, cpu_weight: int = DEFAULT_WEIGHT) -> NodeSize:
        """Limits for memory (0: none) and CPU (0.5: half a CPU; None: none), and a CPU weight from 1 to 10000.

        When hosts compete for the CPU, one with weight 200 gets twice as much as one with 100.
        """
        limit = "" if cpus is None else f"-{cpus:g}cpu"
        weight = "" if cpu_weight == DEFAULT_WEIGHT else f"-weight{cpu_weight}"
        size_id = f"{memory_mb}mb{limit}{weight}"
        extra = {"cpus": cpus, "cpu_weight": cpu_weight}
        return NodeSize(id=size_id, name=size_id, ram=memory_mb, disk=0, bandwidth=0, price=0, driver=self, extra=extra)

    def list_nodes(self) -> list[Node]:
        """The network's nodes with their current state."""
        return [self._node(record) for record in self._network.records()]

    def _node(self, record: NodeRecord) -> Node:
        folder = self._network.node(record.name)
        extra = {
            "address": record.address,
            "ssh_key": str(self._network.key),
            "known_hosts": str(self._network.known_hosts),
            "ssh_config": str(self._network.ssh_config),
            "console": str(folder / "console.log"),
            "memory_mb": record.memory_mb,
            "cpus": record.cpus,
            "cpu_weight": record.cpu_weight,
            "image": record.image,
            "image_root": str(Path(record.image_folder) / "root"),
            "labels": dict(record.labels),
            "bridge": self._network.bridge,
            "link": self._network.link(record.address),  # this machine's end of the host's network link
            "faults": faults.touching(faults.active(self._network), record.name),
        }
        return Node(
            id=f"{self._network.name}/{record.name}",
            name=record.name,
            state=NodeState.STOPPED if machine.leader(folder) is None else NodeState.RUNNING,
            public_ips=[],
            private_ips=[record.address],
            driver=self,
            size=self.ex_size(record.memory_mb, record.cpus, record.cpu_weight),
            image=self._image(record.image),
            extra=extra,
            created_at=self._network.created_at(record.name),
        )

    def create_node(
        self,
        name: str,
        size: NodeSize,
        image: NodeImage,
        location: NodeLocation | None = None,
        auth: NodeAuthSSHKey | NodeAuthPassword | None = None,
        ex_address: str | None = None,
        ex_labels: Mapping[str, str] | None = None,
        ex_snapshot: NodeSnapshot | None = None,
        ex_prepared: Sequence[str] = (),
    ) -> Node:
        """Create and start a host. Returns before it accepts SSH connections: use ex_wait_for_ssh. Thread-safe.

        `auth`: a public key for root, besides the network's.
        `ex_snapshot`: start from this snapshot's disk, with a new name, address, machine id and host key.
        `ex_prepared`: layers above the image (see prepared.py), lowest first.
        """
        if not NODE_NAME.fullmatch(name):
            raise UsageError(
                f"Invalid node name {name!r}",
                hint="use at most 40 lower-case letters, digits and dashes, no dash at either end",
            )
        login_key = self._public_key(auth)
        self._warn_of_unused("all hosts run on this machine", location=location)
        commands.require()
        if ex_snapshot is not None and ex_snapshot.image != image.id:
            raise UsageError(
                f"{name}: snapshot {ex_snapshot.name} has the image {ex_snapshot.image}, not {image.id}",
                hint="pass that image",
            )
        folder = Path(ex_snapshot.image_folder) if ex_snapshot else self._image_of(image.id).folder
        self.ex_create_network()
        private, public = ssh.new_key(f"root@{name}")
        with self._network.changing(f"creating {name}"):
            if self._network.node(name).exists():
                raise PrimetimeError(
                    f"{self._network.name} already has a node {name}", hint="destroy it first, or start it"
                )
            record = NodeRecord(
                name=name,
                address=self._network.free_address(name, ex_address),
                memory_mb=size.ram,
                cpus=(size.extra or {}).get("cpus"),
                cpu_weight=(size.extra or {}).get("cpu_weight", DEFAULT_WEIGHT),
                image=image.id,
                image_folder=str(folder),
                labels=dict(ex_labels or {}),
                layers=self._layers(ex_snapshot),
                prepared=ex_snapshot.prepared if ex_snapshot else ex_prepared,
            )
            self._network.add(record, self._files(record, private, public, login_key))
            ssh.write_config(self._network)
        self._start(record)
        return self._node(record)

    def _layers(self, snapshot: NodeSnapshot | None) -> Sequence[str]:
        """Layers of a snapshot, read again because they are deleted with their last snapshot."""
        return () if snapshot is None else snapshots.get(self._network, snapshot.node, snapshot.name).layers

    def _files(self, record: NodeRecord, private: str, public: str, login_key: str) -> dict[str, tuple[str, int]]:
        """Files that a host needs before it boots: path → (text, mode)."""
        authorized = self._network.key.with_suffix(".pub").read_text() + (login_key and f"{login_key}\n")
        return {
            "etc/hostname": (f"{record.name}\n", 0o644),
            "etc/hosts": (f"127.0.0.1 localhost\n{record.address} {record.name}\n", 0o644),
            "etc/machine-id": (f"{uuid.uuid4().hex}\n", 0o444),
            resolvers.HOST_FILE: (resolvers.host_resolv_conf(), 0o644),
            network.HOST_NETWORK_FILE: (network.host_network(self._network, record.address), 0o644),
            ssh.HOST_KEY: (private, 0o600),
            f"{ssh.HOST_KEY}.pub": (public, 0o644),
            "root/.ssh/authorized_keys": (authorized, 0o600),
        }

    def ex_wait_for_ssh(self, nodes: Sequence[Node], timeout_s: float = 180) -> None:
        """Wait until every node accepts SSH connections. PrimetimeError has the end of a console log."""
        with self._network.changing("writing its ssh configuration"):
            ssh.write_config(self._network)  # reads host keys from the hosts' disks, because they may have changed
        ssh.wait(self._network, [self._network.record(node.name) for node in nodes], timeout_s)

    def start_node(self, node: Node) -> bool:
        """Start a stopped node with its address and data. A running node is not changed."""
        record = self._network.record(node.name)
        self.ex_create_network()
        with self._network.changing(f"starting {node.name}"):
            ssh.write_config(self._network)  # a killed create_node may not have written it
        self._start(record)
        return True

    def _start(self, record: NodeRecord) -> None:
        folder = self._network.node(record.name)
        with machine.alone(folder):
            if machine.leader(folder) is None:
                snapshots.finish_interrupted(self._network, record)
                machine.start(self._network, record)

    def ex_resize(self, node: Node, memory_mb: int, cpus: float | None, cpu_weight: int) -> None:
        """Change a node's limits, as in ex_size. A running node gets them at once, without a restart."""
        folder = self._network.node(self._network.record(node.name).name)
        with machine.alone(folder), self._network.changing(f"resizing {node.name}"):
            if machine.leader(folder) is not None:
                cgroup.make(self._network.cgroup(node.name), memory_mb, cpus, cpu_weight)
            record = self._network.record(node.name)
            self._network.rewrite(replace(record, memory_mb=memory_mb, cpus=cpus, cpu_weight=cpu_weight))

    def ex_rebuild(self, node: Node, image: NodeImage, keep: Sequence[str], ex_prepared: Sequence[str] = ()) -> None:
        """Restart a node from another image. Only its address, its keys and the paths in `keep` stay."""
        folder = str(self._image_of(image.id).folder)
        self.stop_node(node)
        try:
            with machine.alone(self._network.node(node.name)):
                old = self._require_stopped(self._network.record(node.name))
                new = replace(old, image=image.id, image_folder=folder, prepared=ex_prepared)
                rebuild.rebuild(self._network, old, new, [*self._files(old, "", "", ""), *keep])
        finally:
            self.start_node(node)

    def ex_used_mb(self, node: Node) -> int:
        """The memory of a node's processes and memory file systems; 0 if it is stopped."""
        return cgroup.unreclaimable_mb(self._network.cgroup(node.name))

    def stop_node(self, node: Node) -> bool:
        """Shut a node down. Its data is kept."""
        return self._end(self._network.record(node.name), machine.stop)

    def ex_kill(self, node: Node) -> bool:
        """SIGKILL all processes of a host, without a shutdown. Its data is kept; peers see closed connections."""
        return self._end(self._network.record(node.name), machine.kill)

    def _end(self, record: NodeRecord, end: Callable[[Network, NodeRecord], None]) -> bool:
        ssh.close_login(self._network, record.name)
        with machine.alone(self._network.node(record.name)):
            end(self._network, record)
        return True

    def reboot_node(self, node: Node) -> bool:
        """Stop and start a node."""
        return self.stop_node(node) and self.start_node(node)

    def destroy_node(self, node: Node) -> bool:
        """Kill a node and delete it with its data. Its spool is kept: see ex_left_spools."""
        require_same_host(node, self._network.created_at(node.name))
        return self._end(self._network.record(node.name), self._remove)

    def ex_left_spools(self) -> dict[str, Path]:
        """Spools of destroyed hosts: name → a folder of segments. Remove the folder when it is empty."""
        return {path.name: path for path in sorted(volumes.folder_of(self._network).glob("*"))}

    def _remove(self, network: Network, record: NodeRecord) -> None:
        machine.kill(network, record)
        with network.changing(f"destroying {record.name}"):
            volumes.retain_spool(network, record)
            faults.forget(network, record.name)
            network.drop(record.name)
            snapshots.forget(network, record.name)
            ssh.write_config(network)

    def ex_create_network(self) -> dict[str, str]:
        """Create the network, or missing parts of it. create_node and start_node call this."""
        commands.require()
        with self._making:
            if not (self._made and network.bridge_exists(self._network)):
                network.ensure(self._network, self._cidr)
                self._made = True
        created = self.ex_network()
        if created is None:
            raise PrimetimeError(
                f"another command has just removed the network of {self._network.name}", hint="run the command again"
            )
        return created

    def ex_repair_network(self) -> None:
        """Restore missing parts of the network, if it exists. PrimetimeError if a firewall would cut its hosts off.

        Hosts get their packages from this machine, so a blocked way to the outside is only a notice.
        """
        if self._network.cidr():
            self._made = False
            self.ex_create_network()
        if firewalls.is_any_active() and (blocked := packet_probe.run(self._network)):
            if blocked.paths != (packet_probe.TO_OUTSIDE,):
                raise PrimetimeError(f"{self._network.name}: {blocked}", hint=blocked.fix)
            notices.send(f"{blocked}: {blocked.fix}")

    def ex_network(self) -> dict[str, str] | None:
        """The network's names and addresses; None if it does not exist."""
        cidr = self._network.cidr()
        if cidr is None:
            return None
        return {
            "name": self._network.name,
            "bridge": self._network.bridge,
            "cidr": str(cidr),
            "gateway": str(cidr[1]),
            "table": self._network.table,
        }

    def ex_destroy_network(self) -> bool:
        """Destroy every node and the network. After the last network, this machine's settings are restored."""
        commands.require()
        with self._network.changing("removing it"):
            network.destroy(self._network)
        self._made = False
        return True


if TYPE_CHECKING:

    def _offers(driver: NspawnNodeDriver) -> MachineDriver:
        return driver
