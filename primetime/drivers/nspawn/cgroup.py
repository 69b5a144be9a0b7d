"""A control group for each host: limits for memory and CPU, CPU weight, and the list of its processes.

Works with cgroup v1 and hybrid mounts, where each hierarchy is a separate mount. On machines with cgroup v2 only, the
controllers must first be enabled for child groups.
"""

from __future__ import annotations

import contextlib
import errno
import os
import signal
import time
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from primetime.core import waiting
from primetime.core.errors import PrimetimeError
from primetime.drivers.nspawn import host_files
from primetime.drivers.nspawn.state import DEFAULT_WEIGHT

# name=systemd and cgroup2 as well: systemd in a host creates its groups below its own group. Two hosts in the same
# group would mistake each other's services for their own.
_V1_REQUIRED = {"memory", "cpu", "name=systemd"}
_SHARES_PER_WEIGHT = 10.24  # v1's default is 1024 shares where v2's is a weight of 100
_PERIOD_US = 100_000  # the kernel's default: a host that has used up its limit waits for the next period
KILL_TIMEOUT_S = 10


@dataclass(frozen=True)
class Hierarchy:
    """A mounted cgroup hierarchy. `controllers` is empty for cgroup v2."""

    root: Path
    controllers: frozenset[str]


@cache
def hierarchies() -> tuple[Hierarchy, ...]:
    """The mounted hierarchies that a host is placed in."""
    return tuple(parse_mounts(Path("/proc/self/mountinfo").read_text()))


def parse_mounts(mountinfo: str) -> Iterator[Hierarchy]:
    """The hierarchies that are needed here, from the text of /proc/self/mountinfo."""
    for line in mountinfo.splitlines():
        mount, _, filesystem = line.partition(" - ")
        kind, _, options = filesystem.split(" ", 2)
        root = Path(mount.split()[4])
        if kind == "cgroup2":
            yield Hierarchy(root, frozenset())
        elif kind == "cgroup" and (required := _V1_REQUIRED.intersection(options.split(","))):
            yield Hierarchy(root, frozenset(required))


def make(group: str, memory_mb: int = 0, cpus: float | None = None, cpu_weight: int = DEFAULT_WEIGHT) -> list[Path]:
    """Create `group` with its limits in every hierarchy; returns its folders. `memory_mb` 0 and `cpus` None: no limit.

    The host's first process goes to the child group `first`, nspawn to `host`: with cgroup v2, a group that enables
    controllers for its children cannot have processes itself.
    """
    folders, memory_limited, cpu_limited = [], memory_mb == 0, cpus is None
    for hierarchy in hierarchies():
        folder = hierarchy.root / group
        for child in ("first", "host"):
            host_files.make_folder(folder / child)
        folders.append(folder)
        if not hierarchy.controllers:
            _enable_controllers(hierarchy.root, folder)
        memory_limited = _limit_memory(folder, memory_mb) or memory_limited
        cpu_limited = _limit_cpu(folder, cpus) or cpu_limited
        _weigh_cpu(folder, cpu_weight)
    if not memory_limited:
        raise PrimetimeError(
            f"This kernel has no memory controller for {group}",
            hint="boot it with cgroup_enable=memory, or set memory_mb to 0",
        )
    if not cpu_limited:
        raise PrimetimeError(
            f"This kernel cannot limit the CPU of {group}",
            hint="use a kernel with CONFIG_CFS_BANDWIDTH, or remove `cpus`",
        )
    return folders


def _enable_controllers(root: Path, folder: Path) -> None:
    """For cgroup v2: a group only has controllers that each group above it enables for its children."""
    _vacate_container_root(root)
    for parent in (*reversed(folder.parents), folder):
        if parent == root or root in parent.parents:
            for controller in ("memory", "cpu"):
                # In hybrid mode they belong to v1. make() raises an error if neither has them.
                with contextlib.suppress(OSError):
                    (parent / "cgroup.subtree_control").write_text(f"+{controller}")


def _vacate_container_root(root: Path) -> None:
    """Move a container's own processes into a child group, so that its top group can enable controllers.

    Only the kernel's real root, which has no `cgroup.type`, may have both processes and controllers.
    """
    if not (root / "cgroup.type").exists() or "memory" not in (root / "cgroup.controllers").read_text().split():
        return

    def move_processes() -> bool:
        pids = (root / "cgroup.procs").read_text().split()
        for pid in pids:
            (root / "init").mkdir(exist_ok=True)
            with contextlib.suppress(ProcessLookupError):
                (root / "init" / "cgroup.procs").write_text(pid)
        return not pids

    if not waiting.wait_for(move_processes, KILL_TIMEOUT_S, every_s=0.01):
        raise PrimetimeError(
            f"{root} has processes from outside this container, so hosts cannot get memory limits",
            hint="start the container with --cgroupns private",
        )


def _limit_memory(folder: Path, memory_mb: int) -> bool:
    """Write the limit if this folder has a file for it; returns whether it has."""
    if (folder / "memory.max").exists():
        (folder / "memory.max").write_text(f"{memory_mb}M" if memory_mb else "max")
        with contextlib.suppress(FileNotFoundError):  # this kernel has no swap
            (folder / "memory.swap.max").write_text("0" if memory_mb else "max")
        return True
    if (folder / "memory.limit_in_bytes").exists():
        with contextlib.suppress(FileNotFoundError):  # the limit with swap must never be the lower one
            (folder / "memory.memsw.limit_in_bytes").write_text("-1")
        (folder / "memory.limit_in_bytes").write_text(f"{memory_mb}M" if memory_mb else "-1")
        with contextlib.suppress(FileNotFoundError):
            (folder / "memory.memsw.limit_in_bytes").write_text(f"{memory_mb}M" if memory_mb else "-1")
        return True
    return False


def _limit_cpu(folder: Path, cpus: float | None) -> bool:
    """Write the limit of CPU time if this folder has a file for it; returns whether it has."""
    quota = None if cpus is None else max(1000, round(cpus * _PERIOD_US))  # the kernel's minimum is 1 ms
    if (folder / "cpu.max").exists():
        (folder / "cpu.max").write_text(f"{'max' if quota is None else quota} {_PERIOD_US}")
        return True
    if (folder / "cpu.cfs_quota_us").exists():
        (folder / "cpu.cfs_period_us").write_text(str(_PERIOD_US))
        (folder / "cpu.cfs_quota_us").write_text(str(-1 if quota is None else quota))
        return True
    return False


def set_cpu_weight(group: str, weight: int = DEFAULT_WEIGHT) -> None:
    """Set the share of the CPU of `group`, if it exists."""
    for folder in folders(group):
        with contextlib.suppress(OSError):  # it was removed meanwhile
            _weigh_cpu(folder, weight)


def _weigh_cpu(folder: Path, weight: int) -> None:
    """Set the host's share of the CPU when hosts compete for it."""
    if (folder / "cpu.weight").exists():
        (folder / "cpu.weight").write_text(str(weight))
    if (folder / "cpu.shares").exists():
        (folder / "cpu.shares").write_text(str(max(2, round(weight * _SHARES_PER_WEIGHT))))


def folders(group: str) -> list[Path]:
    """The folders of `group`, one for each hierarchy in which it exists."""
    return [hierarchy.root / group for hierarchy in hierarchies() if (hierarchy.root / group).is_dir()]


def unreclaimable_mb(group: str) -> int:
    """Anonymous and shared memory of `group` and everything below it; 0 if it does not exist."""
    for folder in folders(group):
        with contextlib.suppress(OSError):
            fields = dict(line.split() for line in (folder / "memory.stat").read_text().splitlines())
            names = ("total_rss", "total_shmem") if "total_rss" in fields else ("anon", "shmem")
            return sum(int(fields.get(name, 0)) for name in names) >> 20
    return 0


def cpu_s(group: str) -> float:
    """CPU seconds used by `group` and everything below it; 0 if it does not exist."""
    for folder in folders(group):
        with contextlib.suppress(OSError):
            fields = dict(line.split() for line in (folder / "cpu.stat").read_text().splitlines())
            if "usage_usec" in fields:  # missing in cgroup v1
                return int(fields["usage_usec"]) / 1e6
    return 0.0


def processes(group: str) -> set[int]:
    """The processes in `group` and below it."""
    pids: set[int] = set()
    for folder in folders(group):
        for place, _, _ in os.walk(folder):  # rglob fails if a group disappears meanwhile
            with contextlib.suppress(OSError):  # it disappeared, or cannot be read (v2, threaded)
                pids.update(int(pid) for pid in Path(place, "cgroup.procs").read_text().split())
    pids.discard(0)
    return pids


def belongs(pid: int, group: str) -> bool:
    """Whether a process is in `group` or below it, in any hierarchy."""
    try:
        lines = Path(f"/proc/{pid}/cgroup").read_text().splitlines()
    except OSError:
        return False
    return any(f"/{group}/" in line.split(":", 2)[2] + "/" for line in lines)


def kill(group: str) -> None:
    """SIGKILL every process in `group` and below it, and wait until they are gone."""
    deadline = waiting.deadline(KILL_TIMEOUT_S)
    for folder in folders(group):
        with contextlib.suppress(OSError):  # only cgroup v2 has this file, which also catches processes that fork
            (folder / "cgroup.kill").write_text("1")
    while survivors := processes(group):
        for pid in survivors:
            signal_member(pid, group, signal.SIGKILL)
        if time.monotonic() > deadline:
            raise PrimetimeError(
                f"{group}: processes {sorted(survivors)} survive SIGKILL",
                hint="see /proc/PID/stack, then run the command again",
            )
        time.sleep(0.01)


def signal_member(pid: int, group: str, number: signal.Signals) -> None:
    """Send a signal to a process of `group`. Safe if the process has ended and its pid belongs to another one."""
    if not (hasattr(os, "pidfd_open") and hasattr(signal, "pidfd_send_signal")):
        # Builds for an old C library, such as conda-forge's. A pid is reused only after all others have been.
        if belongs(pid, group):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        return
    try:
        process = os.pidfd_open(pid)
    except OSError as error:
        # If the number of an ended process is still a session's id, kernel 6.1 answers EINVAL.
        if error.errno in (errno.ESRCH, errno.EINVAL):
            return
        raise
    try:
        # Checked after opening the descriptor: a process with a recycled pid is not a member and survives.
        if belongs(pid, group):
            signal.pidfd_send_signal(process, number)
    except ProcessLookupError:
        pass
    finally:
        os.close(process)


def remove(group: str) -> None:
    """Remove `group` and the groups below it. Its processes must have ended."""
    deadline = waiting.deadline(KILL_TIMEOUT_S)
    while remaining := folders(group):
        for folder in remaining:
            for place, _, _ in os.walk(folder, topdown=False):
                with contextlib.suppress(OSError):
                    Path(place).rmdir()
        if not folders(group):
            return
        if time.monotonic() > deadline:
            raise PrimetimeError(
                f"{remaining[0]} cannot be removed", hint=f"see {remaining[0]}/cgroup.procs, then run the command again"
            )
        time.sleep(0.01)  # a group stays busy for a moment after its last process
