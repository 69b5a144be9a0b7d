"""Runs all cases, as many in parallel as this machine's cores and memory allow."""

import os
import re
import threading
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from primetime import artifacts
from primetime.core.filesystem import file_lock
from primetime.core.messages.progress import Progress
from primetime.drivers.nspawn import images, leftovers
from primetime.drivers.nspawn.state import Network
from primetime.project.role_matrix import case as one
from primetime.project.role_matrix.case import Case, Outcome
from primetime.project.role_matrix.hosts import all_roles
from primetime.providers.doctor.host import memory_available_mb
from primetime.topology import inventory_groups

BESIDE_MB = 250  # memory of the command that works on a host
SHARE = 0.8  # of available memory; the rest is for other programs


@contextmanager
def alone(prefix: str) -> Iterator[None]:
    """Allow one run of a prefix at a time. Raises PrimetimeError if another one is running."""
    with file_lock.locked(leftovers.run_lock(prefix), "validate"):
        yield


def sweep(prefix: str, cases: Sequence[Case]) -> list[str]:
    """Remove hosts of aborted runs, and kept hosts of these cases. Returns the names of their networks.

    Raises PrimetimeError if a running command uses one of these hosts.
    """
    removed = []
    existing = leftovers.networks()
    wanted = {case.network for case in cases}
    for cluster in _possible_clusters(prefix, existing):
        if cluster.network not in existing or cluster.network in removed:
            continue
        is_in_use = file_lock.is_locked(Network(cluster.network).command_lock) or cluster.kept_mark.exists()
        if cluster.network in wanted or not is_in_use:
            leftovers.sweep(cluster.network)
            removed.append(cluster.network)
    return removed


def _possible_clusters(prefix: str, networks: Iterable[str]) -> Iterator[Case]:
    """Those of each role, then those with a topology file: of another project's roles, and of an upgrade's trial."""
    for role in all_roles():
        for release in images.RELEASES:
            yield Case(role, release, prefix)
    for name in networks:
        match = re.fullmatch(rf"{prefix}-([a-z0-9]+)-([a-z]+)", name)
        if match and (match[2] in images.RELEASES or name == trial_network(prefix)):
            case = Case(match[1], match[2], prefix)
            if case.file.exists():
                yield case


def trial_network(prefix: str) -> str:
    """The network of `--upgrade-from`."""
    return f"{prefix}-upgrade-trial"


def prepare(cases: Sequence[Case], progress: Progress) -> None:
    """Build images, jars and bundles that the cases share. Raises PrimetimeError if this fails."""
    for release in dict.fromkeys(case.release for case in cases):
        images.ensure(release, progress)
        hosts = [case.host for case in cases if case.release == release]
        roles = [role for host in hosts for role in host.roles]
        artifacts.ensure(inventory_groups(roles), release, progress)


def run(cases: Sequence[Case], progress: Progress, keep: bool = False) -> list[Outcome]:
    """Run all cases and return their outcomes in order. Ctrl-C first destroys the hosts of running cases."""
    budget = Budget(int(memory_available_mb(Path("/proc/meminfo").read_text()) * SHARE))
    stop = threading.Event()

    def work(case: Case) -> Outcome | None:
        with budget.reserve(case.memory_mb + BESIDE_MB):
            return None if stop.is_set() else one.run(case, progress, keep, stop.is_set)

    # longest first; the largest hosts take longest
    order = sorted(cases, key=lambda case: -case.memory_mb)
    with ThreadPoolExecutor(max_workers=at_once(cases)) as pool:
        pending = {case: pool.submit(work, case) for case in order}
        try:
            outcomes = {case: future.result() for case, future in pending.items()}
        except BaseException:
            stop.set()
            raise
    in_order = [outcomes[case] for case in cases]
    return [outcome for outcome in in_order if outcome]


def at_once(cases: Sequence[Case]) -> int:
    """Number of parallel cases: one per core."""
    return max(1, min(len(cases), len(os.sched_getaffinity(0))))


class Budget:
    """Memory shared by parallel cases. A case that needs more than the total runs alone."""

    def __init__(self, total_mb: int) -> None:
        self._total_mb = total_mb
        self._taken_mb = 0
        self._changed = threading.Condition()

    @contextmanager
    def reserve(self, wanted_mb: int) -> Iterator[None]:
        with self._changed:
            self._changed.wait_for(lambda: not self._taken_mb or self._taken_mb + wanted_mb <= self._total_mb)
            self._taken_mb += wanted_mb
        try:
            yield
        finally:
            with self._changed:
                self._taken_mb -= wanted_mb
                self._changed.notify_all()
