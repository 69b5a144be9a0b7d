"""Tells how well a cluster is protected: not at all as a demo, or beyond any option with `protect_data`."""

from __future__ import annotations

from primetime.core.errors import PrimetimeError
from primetime.core.guards import confirmation
from primetime.core.guards.confirmation import YES
from primetime.core.guards.refusals import DataProtected
from primetime.inventory.records import guard_record
from primetime.topology import Topology


def is_data_protected(topology: Topology) -> bool:
    """Whether the file or the cluster's record has `protect_data`."""
    return topology.protect_data or guard_record.strictest(topology).protect_data


def deletion_refusal(topology: Topology, action: str) -> DataProtected:
    """The error for an action that would delete protected data."""
    problem = f"{topology.name} has protect_data, and {action} would delete data"
    if not topology.file:
        return DataProtected(problem, hint="restore its topology file without the key, and apply it with up")
    edit = f"remove the key from {topology.given}, and " if topology.protect_data else ""
    if_behind = "" if edit else " (if this checkout is behind, first pull, and remove the key)"
    return DataProtected(problem, hint=f"to allow that, {edit}run {topology.command('up', '--yes')}{if_behind}")


def is_exempt(topology: Topology) -> bool:
    """Whether the cluster is a demo, which needs no protection. An unreadable record makes it none."""
    try:
        record = guard_record.read(topology)
    except PrimetimeError:
        return False
    return record is not None and record.tightened_by(topology).is_exempt


def confirm(topology: Topology, problem: str, hint: str, *, yes: bool = False, option: str = YES) -> None:
    """Ask as `confirmation.confirm` does. An exempt cluster only gets the warning."""
    confirmation.confirm(problem, hint, yes=yes or is_exempt(topology), option=option)
