"""The messages between primetime and the process in which pytest runs the checks of one role."""

from __future__ import annotations

import signal
from dataclasses import dataclass, field
from pathlib import Path

from primetime.core.connections import Route
from primetime.verify.live_node import LiveNode
from primetime.verify.port_matrix import Network
from primetime.verify.result import Result

CHECK_TIMEOUT_S = 300.0  # for a check with its fixtures, and for collecting them all, on an idle machine
ALL_DESELECTED = "options of pytest deselect all checks of this role"
TIMEOUT_SIGNAL = signal.SIGUSR1  # a check may use SIGALRM itself
JOB_FILE, EVENTS_FILE = "job", "events"  # in the process's private folder


@dataclass(frozen=True)
class Job:
    """Run the checks in a role's `folder` for these `groups`. Without a topology they are only collected."""

    folder: Path
    groups: tuple[str, ...]
    nodes: tuple[LiveNode, ...]
    topology: str = ""  # as `handover` encodes it
    network: Network | None = None
    routes: dict[str, Route] = field(default_factory=dict)
    only_verify_py: bool = False
    is_isolated: bool = False  # without the configuration and conftest.py outside of roles/
    switched_off: tuple[str, ...] = ()  # checks that this configuration has deselected by their marks


@dataclass(frozen=True)
class Event:
    """A line of JSON from pytest's process. `results` replace the earlier ones with the same `key`."""

    key: str = ""
    results: tuple[Result, ...] = ()
    limit_s: float = 0  # the time until the next event with a limit; `key` is at work meanwhile
    warning: str = ""
    is_collected: bool = False  # every check has been announced
