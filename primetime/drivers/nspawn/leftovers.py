"""Finds everything of primetime's hosts that exists on this machine, and removes networks in any state.

Only things with our names or in our folders are listed or removed.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Container, Iterator
from pathlib import Path

from primetime.core.filesystem import file_lock
from primetime.core.paths import RUN, STATE
from primetime.drivers.nspawn import cgroup, firewalls, network, state
from primetime.drivers.nspawn.state import NETWORK_NAME, Network

_ALIAS = re.compile(r"primetime ([a-z0-9-]+)")
_ANY_DIGEST = "[0-9a-f]{8}"


def find(network: str | None = None) -> list[str]:
    """A sentence for each existing part of one network, or of all; empty if there is none."""
    one = Network(network) if network is not None else None
    return [*_processes(one), *_mounts(one), *_links(one), *_tables(one), *_cgroups(one), *_sysctls(one), *_files(one)]


def networks() -> list[str]:
    """Names of the networks of which anything exists."""
    names = set(state.recorded())
    names.update(path.name.removeprefix(".gone-") for path in STATE.glob(".gone-*"))
    names.update(path.name for path in RUN.glob("*") if path.is_dir())
    names.update(path.name.rpartition(".")[0] for path in RUN.glob("*.command") if not file_lock.is_locked(path))
    for folder in cgroup.folders("primetime"):
        names.update(path.name for path in folder.iterdir() if path.is_dir())
    aliases = (_ALIAS.fullmatch(link.get("ifalias", "")) for link in network.all_links())
    names.update(alias[1] for alias in aliases if alias)
    names.update(name for _, name in network.all_tables())
    return sorted(name for name in names if NETWORK_NAME.fullmatch(name))


def run_lock(prefix: str) -> Path:
    """The lock of a `validate`, whose temporary networks have names that start with `prefix`."""
    return Network(f"{prefix}-all").command_lock  # `down` removes the lock of a killed run


def is_in_use(name: str) -> bool:
    """Whether a running command holds this network, or a `validate` that is between two of its commands."""
    prefixes = [name[:position] for position, character in enumerate(name) if character == "-"]
    locks = [
        Network(name).command_lock,
        Network(name).lock,  # a program that calls the driver has only this one
        *(run_lock(each) for each in prefixes if NETWORK_NAME.fullmatch(f"{each}-all")),
    ]
    return any(map(file_lock.is_locked, locks))


def sweep(prefix: str, wait_s: float = 1, kept: Container[str] = ()) -> dict[str, list[str]]:
    """Remove every network whose name starts with `prefix`, even if incomplete: name → what was removed.

    Those in `kept` stay. PrimetimeError if a running command still holds another (`ex_lock`) after `wait_s`.
    """
    # A command that has created nothing yet has only its locks. If it was killed while it started a program, its
    # child still holds them for a moment.
    locked = {path.stem for kind in ("command", "lock") for path in RUN.glob(f"*.{kind}")}
    removed = {}
    for name in sorted({*networks(), *filter(NETWORK_NAME.fullmatch, locked)}):
        if name.startswith(prefix) and name not in kept:
            swept = Network(name)
            with file_lock.locked(swept.command_lock, f"sweeping {name}", wait_s), swept.changing("sweeping it"):
                before = find(name)
                network.destroy(swept)
                after = find(name)
            removed[name] = [sentence for sentence in before if sentence not in after]
    return removed


def _name(one: Network | None) -> str:
    return f"{one.name}/" if one else ""


def _processes(one: Network | None) -> Iterator[str]:
    group = one.cgroup() if one else "primetime"
    for pid in sorted(cgroup.processes(group)):
        with contextlib.suppress(OSError):  # it has just ended
            command = Path(f"/proc/{pid}/comm").read_text().strip()
            where = next(
                iter(re.findall(r"/primetime/([^/\n]+/[^/\n]+)", Path(f"/proc/{pid}/cgroup").read_text())), group
            )
            yield f"process {pid} ({command}) of {where} is running"


def _mounts(one: Network | None) -> Iterator[str]:
    """Mounts of our folders in any mount namespace: those of a host are not in this process's own."""
    ours = re.compile(rf"{STATE}/{_name(one)}[^ ,]*")
    namespaces: set[Path] = set()
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            namespace = (process / "ns/mnt").readlink()
            if namespace in namespaces:
                continue
            namespaces.add(namespace)
            matches = map(ours.search, (process / "mountinfo").open())
            mounted = {match[0] for match in matches if match}
            yield from (f"{path} is mounted in the namespace of process {process.name}" for path in sorted(mounted))


def _links(one: Network | None) -> Iterator[str]:
    digest = one.digest if one else _ANY_DIGEST
    ours = re.compile(f"(pt-{digest}|(vb|td)-{digest}-[0-9]+)")
    for link in network.all_links():
        if ours.fullmatch(link["ifname"]):
            yield f"network link {link['ifname']} exists"


def _tables(one: Network | None) -> Iterator[str]:
    for table, _ in network.all_tables():
        if one is None or table.endswith(f" {one.table}"):
            yield f"nft table {table} exists"
    if one:
        yield from firewalls.exceptions(one)


def _cgroups(one: Network | None) -> Iterator[str]:
    for folder in cgroup.folders(one.cgroup() if one else "primetime"):
        yield f"control group {folder} exists"


def _sysctls(one: Network | None) -> Iterator[str]:
    """Changed sysctls. They are restored with the last network, so they count only if no other network exists."""
    if one is None or not set(state.recorded()) - {one.name}:
        for key, was in network.changed_sysctls().items():
            yield f"sysctl {key.replace('/', '.')} is not back at {was}"


def _files(one: Network | None) -> Iterator[str]:
    if one:
        paths = [one.folder, one.going, one.run]
        locks = [one.command_lock, one.lock]
    else:
        paths = [*STATE.glob("*"), *RUN.glob("*/")]
        locks = [path for path in RUN.glob("*") if path.is_file()]
    free_locks = [lock for lock in locks if not file_lock.is_locked(lock)]
    for path in (*paths, *free_locks):
        if path.exists():
            yield f"{path} exists"
    for folder in () if one else (STATE, RUN):
        if folder.is_dir() and not any(folder.iterdir()):
            yield f"{folder} exists"
