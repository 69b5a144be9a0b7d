"""Remembers the generated second key of viewers' tokens once it is replaced. No backend has it, so it may go on air."""

from __future__ import annotations

from contextlib import suppress

from primetime.inventory.records.cluster_state import state_of
from primetime.topology import Topology
from primetime.topology.secrets import given
from primetime.topology.secrets.value import Value

NAME = "spare-key"
KEYS = ("collector_token_key", "collector_token_key_2")


def is_spare(topology: Topology, key: Value) -> bool:
    """Whether a stored key only holds the second place: it was generated with the cluster, and the app lacks it."""
    is_of_app = topology.app and key.name in topology.app.cluster_secrets
    if key.name != KEYS[1] or is_of_app or key.name in given.list_names(topology):
        return False
    return read(topology) in ("", key.sha256)


def note(topology: Topology, key: Value) -> None:
    """Call this before a spare key is replaced."""
    state = state_of(topology)
    if state.exists():
        state.write(NAME, key.sha256)


def read(topology: Topology) -> str:
    """The SHA-256 of the replaced spare key. Empty if there is none, or it is unknown."""
    with suppress(Exception):  # also libcloud's; collectors on EC2 may not read records
        return state_of(topology).read_if_any(NAME).strip()
    return ""
