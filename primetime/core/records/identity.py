"""Names the person who runs a command, for locks, the history and notifications."""

from __future__ import annotations

import getpass
import os
import socket
import time
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_guest = ContextVar("guest", default="")


@contextmanager
def acting_for(person: str) -> Iterator[None]:
    """Name a person without an account, for whom this thread works."""
    token = _guest.set(person)
    try:
        yield
    finally:
        _guest.reset(token)


def operator() -> str:
    """`user@machine`, or `person via user@machine`. Under sudo, the user is the one who has called sudo."""
    try:
        user = (os.environ.get("SUDO_USER") if os.geteuid() == 0 else "") or getpass.getuser()
    except (KeyError, OSError):  # a container's user without a name
        user = str(os.getuid())
    account = f"{user}@{socket.gethostname()}"
    return f"{_guest.get()} via {account}" if _guest.get() else account


def guest_in(name: str) -> str:
    """The person without an account in a name from `operator`. Empty if there is none."""
    return name.rpartition(" via ")[0]


def lock_holder(command: str, pid: int | str, since_s: float, by: str) -> str:
    """The holder of a lock, as messages name it. `since_s` is in epoch seconds."""
    return f"`{command}` (pid {pid}, since {time.strftime('%Y-%m-%d %H:%M:%S', time.gmtime(since_s))} UTC, by {by})"
