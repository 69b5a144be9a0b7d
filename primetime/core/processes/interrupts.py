"""Ctrl-C, `kill` and a closed terminal all end a command with KeyboardInterrupt, so that it cleans up."""

from __future__ import annotations

import errno
import os
import signal
import stat
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from primetime.core import waiting
from primetime.core.processes import subprocesses

_received: list[int] = []


def install(acknowledge: Callable[[], None] = lambda: None) -> None:
    """Handle the three signals. `acknowledge` runs at each Ctrl-C."""
    _received.clear()
    signal.signal(signal.SIGINT, partial(_interrupt, acknowledge))
    signal.signal(signal.SIGTERM, _terminate)
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # nohup ignores it
        signal.signal(signal.SIGHUP, _hang_up)


def has_occurred() -> bool:
    """Whether the command has received one of the signals, which also end its child processes."""
    return bool(_received)


def is_hangup() -> bool:
    """Whether the command ends because its terminal has closed, and not because it was told to stop."""
    return _received[:1] == [signal.SIGHUP]


def _interrupt(acknowledge: Callable[[], None], *_: object) -> None:
    if signal.SIGHUP in _received:  # a parent command passes the same hangup on
        return
    _received.append(signal.SIGINT)
    acknowledge()
    waiting.interrupt_threads()
    raise KeyboardInterrupt


def _terminate(*_: object) -> None:
    _received.append(signal.SIGTERM)
    subprocesses.interrupt()  # `kill` signals one process; Ctrl-C signals the whole group
    raise KeyboardInterrupt


def _hang_up(*_: object) -> None:
    signal.signal(signal.SIGHUP, signal.SIG_IGN)  # shell and kernel both send it; the second would end the cleanup
    has_lost_terminal = getattr(sys.exception(), "errno", None) == errno.EIO  # the signal comes a little later
    is_cleaning_up = bool(_received) or has_lost_terminal
    _received.append(signal.SIGHUP)
    _discard_output()
    if not is_cleaning_up:
        signal.raise_signal(signal.SIGTERM)  # the live page's server has its own handler for that


def _discard_output() -> None:
    """A write to the terminal, or to a `tee` that has ended with it, would raise an error in the cleanup."""
    null = os.open(os.devnull, os.O_WRONLY)
    for descriptor in (1, 2):
        with suppress(OSError):
            if not stat.S_ISREG(os.fstat(descriptor).st_mode):
                os.dup2(null, descriptor)
    os.close(null)
