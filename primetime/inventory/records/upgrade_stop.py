"""Upgrades stop at one release. Only that release can bring the hosts of earlier ones up to date."""

from __future__ import annotations

from collections.abc import Iterable

from primetime.core import version
from primetime.core.errors import PrimetimeError
from primetime.inventory.records import converge_record
from primetime.topology import NodeSpec, Topology

VERSION = "0.12.0"
REVISION = "8526dde9"
_HINT = f"converge it with {VERSION} first, which is revision {REVISION}"


def require_passed(name: str, converged_by: str) -> None:
    """Raise PrimetimeError if the version that has converged a host is older than the stop."""
    if version.numbers(converged_by) < version.numbers(VERSION):
        raise PrimetimeError(f"{name} was last converged by primetime {converged_by}", hint=_HINT)


def require_passed_in_record(topology: Topology, names: Iterable[str]) -> None:
    """The same for the last finished converge of these hosts.

    One without an entry passes, because it may be new. A converge also asks each host for its version.
    """
    recorded = _recorded_versions(topology)
    for name in sorted(recorded.keys() & names):
        require_passed(name, recorded[name])


def require_finished(topology: Topology, name: str) -> None:
    """Raise PrimetimeError unless the stop's converge, which has begun on a host, has also ended there."""
    recorded = _recorded_versions(topology)
    group = topology.group_of(NodeSpec(name, (), 0))  # a scaling group has one entry for its members
    finished_by = recorded.get(name) or recorded.get(group)
    if finished_by:
        require_passed(name, finished_by)


def _recorded_versions(topology: Topology) -> dict[str, str]:
    key = f"{converge_record.PROGRAM} primetime"
    return {name: inputs[key] for name, inputs in converge_record.read(topology).items()}
