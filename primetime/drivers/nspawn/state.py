"""Records of a network and its nodes on disk, so that any process can list and destroy them.

    /var/lib/primetime/<network>/network.json       name and cidr
                                 ssh/               the network's key pair
                                 ssh_config, known_hosts
                                 layers/, snapshots/    see snapshots.py
                                 nodes/<name>/      node.json, upper, work, root, console.log, leader
    /var/lib/primetime/.gone-<network>/             the same, while it is being removed
    /run/primetime/<network>/                       ssh control sockets
    /run/primetime/<network>.lock, .command         locks, while they are held

A node's folder is created under a temporary name (`.new-...`) and then renamed, so it is always complete. Before it is
deleted, it is renamed again (`.gone-...`). Whether a node runs is not recorded: use machine.leader.
"""

from __future__ import annotations

import contextlib
import re
import shutil
import threading
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from datetime import UTC, datetime
from hashlib import sha256
from ipaddress import IPv4Network
from pathlib import Path

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.files import read_json, write_json
from primetime.core.filesystem import file_lock
from primetime.core.paths import RUN, STATE
from primetime.drivers.nspawn import host_files

# Limited by the path of a control socket (108 bytes) and by the length of a host name's label.
NETWORK_NAME = re.compile(r"[a-z0-9][a-z0-9-]{0,30}")
NODE_NAME = re.compile(r"[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?")
DEFAULT_WEIGHT = 100  # CPU weight; the default of systemd and the kernel
LOCK_TIMEOUT_S = 60  # long enough to delete all files of a network's nodes
_thread_locks: dict[str, threading.RLock] = {}  # by network


@dataclass(frozen=True)
class NodeRecord:
    """The declaration of one node."""

    name: str
    address: str
    memory_mb: int  # 0: no limit
    cpus: float | None  # None: no limit
    image: str
    image_folder: str
    labels: Mapping[str, str] = field(default_factory=dict)
    cpu_weight: int = DEFAULT_WEIGHT
    layers: Sequence[str] = ()  # of its snapshots, oldest first, between the image and the node's own folder
    prepared: Sequence[str] = ()  # layers from the cache directly above the image, lowest first (prepared.py)


@dataclass(frozen=True)
class Network:
    """Names and paths of everything that belongs to one network."""

    name: str

    def __post_init__(self) -> None:
        if not NETWORK_NAME.fullmatch(self.name):
            raise UsageError(
                f"Invalid network name {self.name!r}", hint="use at most 31 lower-case letters, digits and dashes"
            )

    @property
    def digest(self) -> str:
        """Eight hex digits, for kernel objects with short names."""
        return sha256(self.name.encode()).hexdigest()[:8]

    @property
    def bridge(self) -> str:
        return f"pt-{self.digest}"

    @property
    def table(self) -> str:
        return f"primetime_{self.digest}"

    def machine(self, address: str) -> str:
        """nspawn's name for a host. Its link to the bridge is `vb-` plus this name, at most 15 characters."""
        return f"{self.digest}-{address.rpartition('.')[2]}"

    def link(self, address: str) -> str:
        return f"vb-{self.machine(address)}"

    def tap(self, address: str) -> str:
        """The port that replaces a host's link in the bridge while the link is delayed."""
        return f"td-{self.machine(address)}"

    def cgroup(self, node: str = "") -> str:
        return f"primetime/{self.name}/{node}".rstrip("/")

    @property
    def folder(self) -> Path:
        return STATE / self.name

    @property
    def going(self) -> Path:
        """The folder's name during its removal, so that an interrupted `down` leaves no partial network."""
        return STATE / f".gone-{self.name}"

    @property
    def nodes(self) -> Path:
        return self.folder / "nodes"

    def node(self, name: str) -> Path:
        return self.nodes / name

    @property
    def layers(self) -> Path:
        return self.folder / "layers"

    @property
    def snapshots(self) -> Path:
        return self.folder / "snapshots"

    def uppers(self, record: NodeRecord) -> list[Path]:
        """The folders of a node's disk above its image: its own first, then layers from newest to oldest."""
        return [self.node(record.name) / "upper", *(self.layers / layer for layer in reversed(record.layers))]

    @property
    def key(self) -> Path:
        return self.folder / "ssh" / "id_ed25519"

    @property
    def ssh_config(self) -> Path:
        return self.folder / "ssh_config"

    @property
    def known_hosts(self) -> Path:
        return self.folder / "known_hosts"

    @property
    def run(self) -> Path:
        return RUN / self.name

    @property
    def command_lock(self) -> Path:
        return RUN / f"{self.name}.command"

    @property
    def lock(self) -> Path:
        return RUN / f"{self.name}.lock"

    @contextlib.contextmanager
    def changing(self, what: str) -> Iterator[None]:
        """Keep others from changing this network's files. Only the wait for another process has a time limit."""
        own_threads = _thread_locks.setdefault(self.name, threading.RLock())
        with own_threads, file_lock.locked(self.lock, f"{self.name}: {what}", LOCK_TIMEOUT_S):
            yield

    def cidr(self) -> IPv4Network | None:
        """The network's addresses; None if it does not exist or is incomplete."""
        record = read_json(self.folder / "network.json")
        return IPv4Network(record["cidr"]) if record else None

    def close_to_others(self) -> None:
        """Deny access to other users: hosts' disks are below, and user ids in hosts match accounts on this machine."""
        self.folder.parent.mkdir(parents=True, exist_ok=True)
        self.folder.parent.chmod(0o700)

    def remember(self, cidr: IPv4Network) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        write_json(self.folder / "network.json", {"name": self.name, "cidr": str(cidr)})

    def records(self) -> list[NodeRecord]:
        """All complete nodes, sorted by name."""
        records = []
        for path in sorted(self.nodes.glob("[!.]*/node.json")):
            record = read_json(path)
            if record:
                records.append(NodeRecord(**record))
        return records

    def record(self, name: str) -> NodeRecord:
        """One node. NodeNotFound if there is none of this name."""
        record = read_json(self.node(name) / "node.json")
        if not record:
            from primetime.drivers.errors import NodeNotFound  # imported late: libcloud is slow to import

            known = ", ".join(record.name for record in self.records()) or "none"
            raise NodeNotFound(f"{self.name} has no node {name}: its nodes are {known}")
        return NodeRecord(**record)

    def created_at(self, name: str) -> datetime | None:
        """The time of a node's creation: that of its mount point, which never changes. None if it does not exist."""
        return modified_at(self.node(name) / "root")

    def free_address(self, name: str, wanted: str | None) -> str:
        """`wanted` if it is free; otherwise the first free address from a position computed from the name.

        So a node that is created again usually has the same address. Call under `changing`.
        """
        cidr = self.cidr()
        if cidr is None:
            raise PrimetimeError(f"{self.name} has no network yet", hint="create it first")
        return self.choose_address(name, wanted, cidr, {record.address: record.name for record in self.records()})

    def choose_address(self, name: str, wanted: str | None, cidr: IPv4Network, taken: Mapping[str, str]) -> str:
        """`free_address` in any network. `taken` is address → node."""
        # .1 is the gateway; .2 to .9 are reserved for test fixtures on the bridge
        hosts = [str(host) for host in cidr.hosts()][9:]
        if wanted is None:
            start = int(sha256(name.encode()).hexdigest(), 16) % len(hosts)
            free = [host for host in hosts[start:] + hosts[:start] if host not in taken]
            if not free:
                raise PrimetimeError(f"{self.name}: no address of {cidr} is free", hint="destroy a node first")
            return free[0]
        if wanted in taken:
            raise PrimetimeError(
                f"{self.name}: {taken[wanted]} already has the address {wanted}", hint=f"choose another one for {name}"
            )
        if wanted not in hosts:
            raise PrimetimeError(
                f"{self.name}: {wanted} is not available in {cidr}",
                hint=f"choose an address from {hosts[0]} to {hosts[-1]}",
            )
        return wanted

    def add(self, record: NodeRecord, files: Mapping[str, tuple[str, int]]) -> None:
        """Create a node's folder with `files` (path → text, mode) above its image. Call under `changing`."""
        new = self.nodes / f".new-{record.name}"
        shutil.rmtree(new, ignore_errors=True)  # leftover of an interrupted process
        try:
            for folder in ("upper", "work", "root"):
                host_files.make_folder(new / folder)
            (new / "upper" / "root").mkdir(mode=0o700)  # as on any Debian; this layer's mode hides the image's
            for path, (text, mode) in files.items():
                host_files.write(new / "upper" / path, text, mode)
            write_json(new / "node.json", asdict(record))
        except OSError:  # for example a full disk
            shutil.rmtree(new, ignore_errors=True)
            raise
        new.rename(self.node(record.name))

    def rewrite(self, record: NodeRecord) -> None:
        """Replace a node's record. Call under `changing`."""
        write_json(self.node(record.name) / "node.json", asdict(record))

    def drop(self, name: str) -> None:
        """Delete a node's folder. Its host must have stopped."""
        gone = self.nodes / f".gone-{name}"
        shutil.rmtree(gone, ignore_errors=True)
        with contextlib.suppress(FileNotFoundError):
            self.node(name).rename(gone)
        shutil.rmtree(gone, ignore_errors=True)


def modified_at(path: Path) -> datetime | None:
    try:
        return datetime.fromtimestamp(path.stat().st_mtime, UTC)
    except FileNotFoundError:
        return None


def recorded() -> list[str]:
    """Networks that have a folder in /var/lib/primetime, complete or not."""
    return sorted(path.name for path in STATE.glob("*") if path.is_dir() and NETWORK_NAME.fullmatch(path.name))
