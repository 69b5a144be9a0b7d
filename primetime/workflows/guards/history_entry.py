"""Adds a change to its cluster's history when it ends. That never fails the change, and has a time limit."""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from contextvars import ContextVar
from datetime import UTC, datetime
from pathlib import Path

from primetime.core.messages.masking import masked
from primetime.core.paths import project
from primetime.core.project_folder import git_checkout
from primetime.core.records import identity
from primetime.core.records.history import Entry
from primetime.core.waiting import scale_by_load
from primetime.inventory.records import history
from primetime.topology import Topology

SEND_TIMEOUT_S = 3.0
is_command = threading.Event()  # set while a command runs, which adds its own entry
_is_nested = ContextVar("is_nested", default=False)
_storing = threading.Lock()  # a sender removes the queue's folder, into which another thread may be writing
_notes: dict[str, list[str]] = {}  # topology → the notes for its next entry


def add_note(topology: str, note: str) -> None:
    """Append a note to the command in the entry of the running change."""
    _notes.setdefault(topology, []).append(note)


class PendingEntry:
    """The history entry of a running change. Create it at the start, since the checkout may change meanwhile."""

    def __init__(self, topology_file: Path) -> None:
        self._began, self._began_s = datetime.now(UTC), time.monotonic()
        self._folder = topology_file.absolute().parent
        self._commit = git_checkout.head(self._folder)

    def queue(self, topology: str, command: str, exit_code: int) -> None:
        """Keep the entry on this machine until it is sent."""
        notes = ", ".join(_notes.pop(topology, ()))
        entry = Entry(
            id=f"{self._began:%Y%m%dT%H%M%S.%fZ}-{os.urandom(4).hex()}",
            began=self._began.isoformat(timespec="seconds"),
            seconds=round(time.monotonic() - self._began_s, 1),
            by=identity.operator(),
            command=masked(f"{command}  # {notes}" if notes else command),
            commit=self._commit,
            is_dirty=bool(self._commit) and self._is_dirty(),
            exit_code=exit_code,
            changes=history.take_changes(topology),
        )
        history.queue(topology, entry)

    def store(self, topology: Topology, command: str, exit_code: int) -> None:
        """Queue the entry, and send the queue to the cluster. After an error, the next change sends it."""
        self.queue(topology.name, command, exit_code)
        within_s, problems = scale_by_load(SEND_TIMEOUT_S), list[Exception]()
        sender = threading.Thread(target=_send, args=(topology, within_s, problems), daemon=True)
        sender.start()
        sender.join(within_s + 0.5)  # ssh is ended in time; a call of AWS ends with this process
        if problems:
            raise problems[0]

    def _is_dirty(self) -> bool:
        folder = project() if self._folder.is_relative_to(project()) else self._folder
        return git_checkout.is_dirty(folder) or git_checkout.head(folder) != self._commit


def _send(topology: Topology, within_s: float, problems: list[Exception]) -> None:
    try:
        history.send(topology, within_s)
    except Exception as error:
        problems.append(error)


def recording(
    topology: Topology, action: str, exit_code: Callable[[], int], typed: str = ""
) -> AbstractContextManager[None]:
    """Add the block of a Python program to the history, with the exit code that the command would have."""
    if is_command.is_set() or _is_nested.get() or not topology.file:
        return nullcontext()
    return adding_entry(topology, lambda: typed or f"{action} (Python)", exit_code)


@contextmanager
def adding_entry(topology: Topology, command: Callable[[], str], exit_code: Callable[[], int]) -> Iterator[None]:
    """Give the block an entry of its own, also within a command. The functions are called at its end."""
    entry, token, failure = PendingEntry(Path(topology.file)), _is_nested.set(True), 0
    try:
        yield
    except BaseException as error:
        failure = 130 if isinstance(error, KeyboardInterrupt) else getattr(error, "exit_code", 1)
        raise
    finally:
        _is_nested.reset(token)
        with suppress(Exception), _storing:
            entry.store(topology, command(), failure or exit_code())
