"""The store of everything that a cluster remembers: records, history and the app's releases. `down` deletes it."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from primetime.core.records.history import Entry
from primetime.topology import Topology
from primetime.topology.providers import create_part

if TYPE_CHECKING:
    from primetime.artifacts.release import Release


class ClusterState(ABC):
    def __init__(self, topology: Topology) -> None:
        self.topology = topology

    @abstractmethod
    def read(self, name: str) -> str:
        """The text of a record; empty if there is none. A store that cannot be read raises an error."""

    def read_if_any(self, name: str) -> str:
        """`read` for a cluster that may not exist."""
        return self.read(name)

    @abstractmethod
    def exists(self) -> bool:
        """Whether there is a cluster that can store records."""

    @abstractmethod
    def write(self, name: str, text: str) -> None:
        """Store a record, replacing an earlier one of this name."""

    @abstractmethod
    def append_history(self, entries: Sequence[Entry], within_s: float, on_stored: Callable[[Entry], None]) -> None:
        """Add entries, or drop them if there is no cluster. A store that adds them one by one calls `on_stored`."""

    @abstractmethod
    def read_history(self, last: int, known: Collection[str]) -> list[Entry]:
        """The entries, oldest first. It may leave out the ids in `known`, and all but the `last` ones."""

    def history_location(self) -> dict[str, str]:
        """The fields that a scheduled backup needs to find the history."""
        return {}

    @abstractmethod
    def read_releases(self) -> str:
        """The record of the app's releases; empty if there is none."""

    @abstractmethod
    def write_releases(self, text: str, versions: Collection[str]) -> None:
        """Store the record of releases. The tars of other `versions` may be deleted."""

    @abstractmethod
    def store_release(self, release: Release) -> None:
        """Store a release's tar."""

    @abstractmethod
    def release_tar(self, version: str, sha256: str) -> Path:
        """The path of a stored tar on this machine."""


def state_of(topology: Topology) -> ClusterState:
    """The state of a topology's cluster."""
    state: ClusterState = create_part(topology, "state")
    return state
