"""A cluster's history: with the state of local hosts, in the topology's bucket, or on every server.

Entries are only added, so no lock is needed. One that cannot be stored waits on this machine for the next command.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress
from pathlib import Path

from primetime.core.paths import home
from primetime.core.records import history
from primetime.core.records.history import Entry
from primetime.inventory.records.cluster_state import state_of
from primetime.topology import Topology

MAX_CHANGES = 100  # lines of an entry
_changes: dict[str, list[str]] = {}  # topology → those for its next entry


def add_changes(topology: str, lines: Sequence[str]) -> None:
    """Keep the changes of a converge for the entry of the running command."""
    _changes.setdefault(topology, []).extend(lines)


def list_changes(topology: str) -> list[str]:
    """The changes of the running command so far."""
    return list(_changes.get(topology, ()))


def take_changes(topology: str) -> tuple[str, ...]:
    """The changes for an entry, which are then forgotten."""
    lines = _changes.pop(topology, [])
    more = len(lines) - MAX_CHANGES
    return (*lines[:MAX_CHANGES], f"and {more} more") if more > 0 else tuple(lines)


def queue(topology: str, entry: Entry) -> None:
    """Keep an entry on this machine until `send` has stored it."""
    _queue(topology).mkdir(parents=True, exist_ok=True, mode=0o700)
    (_queue(topology) / entry.id).write_text(history.encode([entry]))  # without a sync, which may take seconds


def queued(topology: str) -> list[Entry]:
    """The entries that wait on this machine, oldest first."""
    lines = []
    for path in _queue(topology).glob("*"):
        with suppress(FileNotFoundError):  # another command has just sent it
            lines.append(path.read_text())
    return history.decode("\n".join(lines))


def send(topology: Topology, within_s: float) -> None:
    """Store the queued entries with the cluster. They are dropped if there is no cluster, as after `down`.

    `within_s` limits the wait for hosts, but not that for AWS.
    """
    entries = queued(topology.name)
    if not entries:
        return

    def dequeue(entry: Entry) -> None:
        (_queue(topology.name) / entry.id).unlink(missing_ok=True)

    state_of(topology).append_history(entries, within_s, dequeue)
    for entry in entries:
        dequeue(entry)
    with suppress(OSError):
        _queue(topology.name).rmdir()


def read(topology: Topology, last: int = 0, known: Collection[str] = ()) -> list[Entry]:
    """The stored entries without the ids in `known`, oldest first. With `last`, only so many of the newest."""
    entries = state_of(topology).read_history(last, known)
    return [entry for entry in entries if entry.id not in known][-last:]


def for_scheduled_backup(topology: Topology) -> dict[str, str]:
    """The fields of the job's configuration that locate the history. Only a bucket needs any."""
    return state_of(topology).history_location()


def _queue(topology: str) -> Path:
    return home() / "history" / topology
