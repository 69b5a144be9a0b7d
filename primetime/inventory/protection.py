"""Applies `protect_data`."""

from __future__ import annotations

from primetime.core.confirmation import confirm
from primetime.topology import Topology


def is_data_protected(topology: Topology) -> bool:
    """Whether the cluster has `protect_data`."""
    return topology.protect_data


def confirm_risk(topology: Topology, problem: str, hint: str, *, yes: bool = False) -> None:
    """Refuse with `protect_data`. Otherwise ask on a terminal, and warn without one or with `yes`."""
    confirm(problem, hint, is_protected=is_data_protected(topology), yes=yes)
