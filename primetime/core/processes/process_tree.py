"""Ends all processes that a command has started, however the command ends.

`dies_with_parent` reaches only a child, and not the workers of an nginx. So the command becomes three processes:

    front     the one that the user has started. It passes signals on, and exits with the worker's code
    keeper    adopts all orphans, and kills them at the end. Its own session hides it from signals to the front's group
    worker    runs the command

If the front is killed, the keeper interrupts the worker, which then removes its hosts and files as after Ctrl-C.
If the keeper is killed, the front adopts and kills the rest.
"""

from __future__ import annotations

import ctypes
import os
import select
import signal
import sys
import time
from contextlib import suppress

from primetime.core.processes import subprocesses

CLEANUP_S = 300.0  # for a worker whose front has been killed
POLL_S = 0.2
_PR_SET_CHILD_SUBREAPER = 36  # linux/prctl.h
_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def continue_in_worker() -> None:
    """Returns only in the worker. Call it before any thread starts. Only Linux can adopt orphans."""
    if sys.platform != "linux":
        return
    sys.stdout.flush()
    sys.stderr.flush()
    signals, sender = os.pipe()
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS)  # until each process is ready for them
    _adopt_orphans()
    if keeper := os.fork():
        os.close(signals)
        _pass_signals_on(sender)
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        _exit_like(os.waitpid(keeper, 0)[1])
    os.close(sender)
    os.setsid()
    _adopt_orphans()
    if worker := os.fork():
        os.setpgid(worker, worker)
        _exit_like(_watch(worker, signals))
    os.close(signals)
    os.setpgid(0, 0)
    signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _adopt_orphans() -> None:
    ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def _pass_signals_on(sender: int) -> None:
    def send(number: int, _: object) -> None:
        with suppress(BrokenPipeError):  # the keeper has just ended
            os.write(sender, bytes([number]))

    for number in _SIGNALS:
        if signal.getsignal(number) != signal.SIG_IGN:  # as under nohup
            signal.signal(number, send)


def _watch(worker: int, signals: int) -> int:
    """Deliver the front's signals until the worker ends. Returns its status."""
    is_interrupted = False
    while (status := _reap(worker)) is None:
        if not select.select([signals], [], [], POLL_S)[0]:
            continue
        received = os.read(signals, 1)
        if not received:
            return _end_without_front(worker, is_interrupted)
        is_interrupted = True
        deliver = os.killpg if received[0] == signal.SIGINT else os.kill  # Ctrl-C reaches a whole group
        deliver(worker, received[0])
    return status


def _end_without_front(worker: int, is_interrupted: bool) -> int:
    if not is_interrupted:  # a second signal would end its cleanup
        os.kill(worker, signal.SIGTERM)
    until = time.monotonic() + CLEANUP_S
    while _reap(worker) is None and time.monotonic() < until:
        time.sleep(POLL_S)
    return signal.SIGKILL


def _reap(worker: int) -> int | None:
    """Collect the children that have ended. Returns the worker's status if it is one of them."""
    while True:
        pid, status = os.waitpid(-1, os.WNOHANG)
        if pid == worker:
            return status
        if not pid:
            return None


def _exit_like(status: int) -> None:
    """Kill all descendants, and exit with the code that a shell gives this status."""
    while killed := [pid for pid in subprocesses.list_children() if _kill(pid)]:
        for pid in killed:
            os.waitpid(pid, 0)  # its children are now ours
    code = os.waitstatus_to_exitcode(status)
    os._exit(code if code >= 0 else 128 - code)


def _kill(pid: int) -> bool:
    try:
        os.kill(pid, signal.SIGKILL)
    except PermissionError:  # sudo has started it
        return False
    return True
