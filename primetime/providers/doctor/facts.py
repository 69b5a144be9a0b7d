"""Facts about this machine that matter for a topology. Gathered once; `checks` judges them.

`gather(topology, quick=True)` leaves out facts that need another command, for verbs that check before they start.
"""

from __future__ import annotations

import platform
import subprocess
import time
from dataclasses import dataclass, field
from ipaddress import IPv4Network
from pathlib import Path

from primetime.artifacts import KINDS, bundle
from primetime.core import architectures, distributions, error_text, program
from primetime.core.errors import PrimetimeError
from primetime.core.filesystem import disk_space
from primetime.core.native import loops
from primetime.core.paths import REPO, STATE, cache, home
from primetime.drivers import vagrant
from primetime.drivers.nspawn import cgroup, images, network, packet_probe, resolvers
from primetime.drivers.nspawn.state import Network
from primetime.inventory.host_data import heap_mb
from primetime.inventory.providers import driver_for, provider_of
from primetime.providers.doctor import host, prerequisites
from primetime.providers.doctor import leftovers as doctor_leftovers
from primetime.providers.local import hosts as local
from primetime.topology import NodeSpec, Topology

# MB on disk, measured with Debian 12 and rounded up
IMAGE_MB = 500  # 263 when built; more during the build, for its packages
DEBS_MB = 150  # 65 in all tars of the demo, and the packages in them
JARS_MB = 400  # 91 in the tar, 157 in Maven's repository, and the copy that is verified
BUNDLE_MB = 60
COMPILER_MB = 400  # its wheel twice and the program, until the loops are compiled
HOST_MB = 250  # packages, the collector's first segments, logs
JVM_HOST_MB = 500  # the same, Java, the jars, and the data of a first rehearsal
RUN_MB = 20  # a rehearsal's record (a byte per request) and its certificate
NEW_FILES_MB = 50  # so that the disk is never filled completely

# The needs of inotify for each booted host.
INSTANCES_PER_HOST = 6
WATCHES_PER_HOST = 100
# The same for this machine's own services.
INSTANCES_SELF = 32
WATCHES_SELF = 1000
# The values to suggest when the limits are too low.
SHORT_INSTANCES = 8192
SHORT_WATCHES = 65536


@dataclass(frozen=True)
class DiskNeed:
    """A folder that primetime writes to, and how much it will still write there. `variable` moves it elsewhere."""

    path: Path
    device: int
    free_mb: int
    needed_mb: int
    variable: str = ""


@dataclass(frozen=True)
class Facts:
    """Values as named; `None` means unknown (not asked, or no program reports it)."""

    topology: str
    topology_file: str
    architecture: str
    missing_packages: list[str]
    cut_short: bool  # dpkg was interrupted on this machine
    memory_available_mb: int
    memory_mb: int  # memory limits of the hosts that do not run yet
    places: list[DiskNeed]
    subnet: str
    subnet_problem: str
    subnet_is_made: bool
    ip_forward: bool
    sysctls_writable: bool
    blocked: str | None  # the paths on which test connections failed
    firewall_fix: str
    has_resolver: bool  # that hosts can reach
    inotify_instances: int
    inotify_watches: int
    needed_instances: int
    needed_watches: int
    now_s: float
    built_s: float
    synchronised: bool | None
    controllers: frozenset[str]
    overlay_known: bool
    overlay_problem: str | None
    namespace_problem: str | None
    at_work: str | None
    needs_downloads: bool = False
    leftovers: list[tuple[str, str]] = field(default_factory=list)  # (description, the command that removes it)
    container_problems: list[tuple[str, str, str]] = field(default_factory=list)  # (check, problem, fix)


def gather(topology: Topology, named: str, quick: bool = False) -> Facts:
    """The facts for a topology, which needs root. `named` is the topology as the user wrote it (a name or a path)."""
    running = [name for name, state in local.existing_states(topology).items() if state == "running"]
    to_start = [node for node in topology.nodes if node.name not in running]
    subnet, problem = _find_subnet(topology)
    deep = not quick
    missing = prerequisites.missing_for(provider_of(topology), topology.all_groups())
    is_writable = host.writable(Path("/proc/sys"))
    namespace_problem = host.namespace_problem() if deep else None
    can_probe = namespace_problem == "" and is_writable and not problem and not {"iproute2", "nftables"} & {*missing}
    blocked, firewall_fix = _probe(topology, named) if can_probe else (None, "")
    return Facts(
        topology=named,
        topology_file=named if named.endswith((".yml", ".yaml")) else f"inventories/{named}.yml",
        architecture=platform.machine(),
        missing_packages=missing,
        cut_short=prerequisites.cut_short(),
        memory_available_mb=host.memory_available_mb(Path("/proc/meminfo").read_text()),
        memory_mb=sum(node.memory_mb for node in to_start),
        places=disk_needs(topology, to_start),
        subnet=subnet,
        subnet_problem=problem,
        subnet_is_made=Network(topology.name).cidr() is not None,
        ip_forward=Path("/proc/sys/net/ipv4/ip_forward").read_text().strip() == "1",
        sysctls_writable=is_writable,
        blocked=blocked,
        firewall_fix=firewall_fix,
        has_resolver=bool(resolvers.nameservers(resolvers.host_resolv_conf())),
        inotify_instances=int(Path("/proc/sys/fs/inotify/max_user_instances").read_text()),
        inotify_watches=int(Path("/proc/sys/fs/inotify/max_user_watches").read_text()),
        needed_instances=INSTANCES_SELF + INSTANCES_PER_HOST * len(topology.nodes),
        needed_watches=WATCHES_SELF + WATCHES_PER_HOST * len(topology.nodes),
        now_s=time.time(),
        built_s=host.built_s(REPO),
        synchronised=None if quick else host.synchronised(),
        controllers=_find_controllers(),
        overlay_known="\toverlay\n" in Path("/proc/filesystems").read_text(),
        overlay_problem=host.overlay_problem(STATE) if deep else None,
        namespace_problem=namespace_problem,
        at_work=driver_for(topology).ex_at_work(),
        needs_downloads=bool(to_start)
        and (not images.built(topology.image) or prerequisites.needs_jars(topology.all_groups())),
        leftovers=[] if quick else doctor_leftovers.list_leftovers(topology.name, named),
        container_problems=list(host.container_problems()),
    )


def _probe(topology: Topology, named: str) -> tuple[str, str]:
    """(what is blocked, the command that opens it); both are empty if all test connections work."""
    probed = Network(topology.name)
    try:
        blocked = packet_probe.run(probed)
        if blocked and network.bridge_exists(probed) and not packet_probe.run(None):
            return f"no connections {' and '.join(blocked.paths)}", program.command("up", topology=named)
    except PrimetimeError as error:
        return error.message, error.hint
    return (str(blocked), blocked.fix) if blocked else ("", "")


def cache_need_mb(topology: Topology) -> int:
    """The space in the cache for the artifacts that are not built yet."""
    wanted = {kind for kind, (roles, _) in KINDS.items() if set(roles) & set(topology.all_groups())}
    needed = NEW_FILES_MB
    if prerequisites.needs_jars(topology.all_groups()):
        needed += JARS_MB
    if (
        wanted & {"collector", "shipper"}
        and not loops.cache_path(architectures.MACHINES[architectures.local()]).exists()
    ):
        needed += COMPILER_MB
    python = distributions.python(topology.image)
    for candidate in (bundle.SHIPPER, bundle.GUARD, bundle.WORKER, bundle.MOTO):
        if candidate.name in wanted and not candidate.path(python, architectures.local()).is_file():
            needed += BUNDLE_MB
    return needed


def disk_needs(topology: Topology, to_start: list[NodeSpec]) -> list[DiskNeed]:
    """Folders that primetime writes to, with the space still needed there."""
    cache_mb = cache_need_mb(topology)
    if to_start and not images.built(topology.image):
        cache_mb += IMAGE_MB + DEBS_MB
    existing = {record.name for record in Network(topology.name).records()}
    new_nodes = [node for node in to_start if node.name not in existing]
    hosts_mb = sum(JVM_HOST_MB if heap_mb(node) else HOST_MB for node in new_nodes)
    return [
        disk_need(cache(), cache_mb, "PRIMETIME_CACHE"),
        disk_need(STATE, hosts_mb + NEW_FILES_MB, ""),
        disk_need(home(), RUN_MB, "PRIMETIME_HOME"),
    ]


def disk_need(path: Path, needed_mb: int, variable: str) -> DiskNeed:
    existing = next(folder for folder in (path, *path.parents) if folder.exists())
    return DiskNeed(path, existing.stat().st_dev, disk_space.free_mb(path), needed_mb, variable)


def _find_subnet(topology: Topology) -> tuple[str, str]:
    """(the network that the topology has or would get, a problem with it)."""
    wanted = IPv4Network(topology.network) if topology.network else None
    ours = Network(topology.name)
    by_hypervisor = provider_of(topology) not in ("nspawn", "vagrant:lxc")
    if by_hypervisor:
        wanted = wanted or ours.cidr() or vagrant.NETWORK
    try:
        return str(network.choose_subnet(ours, wanted, by_hypervisor=by_hypervisor)), ""
    except (PrimetimeError, OSError, subprocess.SubprocessError) as error:
        return "", error_text.describe(error)


def _find_controllers() -> frozenset[str]:
    found: set[str] = set()
    for hierarchy in cgroup.hierarchies():
        listed = hierarchy.root / "cgroup.controllers"
        found |= hierarchy.controllers | set(listed.read_text().split() if listed.is_file() else ())
    return frozenset(found)
