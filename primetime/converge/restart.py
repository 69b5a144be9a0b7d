"""Finds services that still have to read changed files after an interrupted converge.

A service restarts some operations after its file was written. If a converge stops in between, the next one finds the
file unchanged and would not restart the service. So roles also compare timestamps on the host:
`_if=restart_due(...)`, `_if=reload_due(...)` and `_if=load_due(...)`.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Generator, Iterable, Sequence

from pyinfra import host
from pyinfra.api import StringCommand, operation
from pyinfra.api.operation import OperationMeta
from pyinfra.facts.server import Command

__all__ = ["UNITS", "any_reload_due", "load_due", "reload_due", "restart_due", "state_of", "was_started"]

UNITS = "/etc/systemd/system"

# One query per unit, since systemctl takes 5 ms of CPU and every service needs it twice.
_PROPERTIES = "LoadState,UnitFileState,ActiveState,ExecMainStartTimestamp,NeedDaemonReload"
STATE_COMMAND = f"systemctl show --timestamp=us+utc --property={_PROPERTIES} {{unit}}"
# Newer than a time, but not in the future, which happens after a clock was set back.
_FIND_NEWER = "find {paths} -type f -newermt '{since}' ! -newermt now -print -quit 2>/dev/null || true"


def restart_due(service: str, *changes: OperationMeta, reads: str | Sequence[str] = "") -> Callable[[], bool]:
    """For the `_if` of a restart: true after any of `changes`, or if the service is older than a file that it reads.

    `reads` are files or folders; the unit's own file, if it is ours, is included.
    """
    unit = _unit(service)
    paths = shlex.join([*filter(None, [reads] if isinstance(reads, str) else reads), f"{UNITS}/{unit}"])
    state = state_of(unit)
    since = state.get("ExecMainStartTimestamp") if state.get("ActiveState") == "active" else None
    late = bool(since and host.get_fact(Command, command=_FIND_NEWER.format(since=since, paths=paths)))
    return lambda: late or any(change.did_change() for change in changes)


def reload_due(service: str, written: OperationMeta) -> Callable[[], bool]:
    """For the `_if` of a daemon-reload: true if systemd has an older version of the unit, or if it was `written`.

    systemd finds a new unit by itself when it is started. A reload takes 0.25 s of CPU. If the file of a running
    unit was deleted, systemd can neither read it again nor restart the unit without a reload.
    """
    state = state_of(_unit(service))
    is_new = state.get("LoadState") == "not-found"
    late = state.get("NeedDaemonReload") == "yes" or (is_new and state.get("ActiveState", "inactive") != "inactive")
    return lambda: late or (written.did_change() and not is_new)


def any_reload_due(units: Iterable[tuple[str, OperationMeta]]) -> Callable[[], bool]:
    """For the `_if` of one daemon-reload for several units. Each has the operation that writes it."""
    due = [reload_due(*each) for each in units]
    return lambda: any(each() for each in due)


def load_due(*written: OperationMeta, reads: str, loaded: str) -> Callable[[], bool]:
    """For the `_if` of a reload: true if the file or folder `reads` was `written`, or is newer than `loaded`.

    The unit touches `loaded` before each start and reload.
    """
    late = bool(host.get_fact(Command, command=f"find {reads} -newer {loaded} -print -quit 2>/dev/null || true"))
    return lambda: late or any(change.did_change() for change in written)


def was_started(service: str, kept: OperationMeta) -> Callable[[], bool]:
    """For an `_if`: true if `kept`, which keeps the service running and enabled, has started it.

    Its change alone does not show that: it may only have enabled a service that runs on its old files.
    """
    was_running = is_active(service)
    return lambda: not was_running and kept.did_change()


@operation()
def reapply(service: str) -> Generator[StringCommand]:
    """Let an active service apply its files again, after another program has undone their effect. Needs an `_if`."""
    yield StringCommand("systemctl", "try-reload-or-restart", service)


def is_active(service: str) -> bool:
    """Whether a service is active before this converge."""
    return state_of(_unit(service)).get("ActiveState") == "active"


def state_of(unit: str) -> dict[str, str]:
    """Some of systemd's properties of a unit."""
    lines = str(host.get_fact(Command, command=STATE_COMMAND.format(unit=unit)) or "").splitlines()
    return dict(line.split("=", 1) for line in lines if "=" in line)


def _unit(service: str) -> str:
    return service if service.endswith((".service", ".path", ".timer")) else f"{service}.service"
