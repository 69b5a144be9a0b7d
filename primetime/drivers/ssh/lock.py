"""A topology's lock, held on all its servers that answer. It ends with the command, also after `kill -9`."""

from __future__ import annotations

import os
import shlex
import subprocess
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress

from primetime.core import ssh
from primetime.core.errors import PrimetimeError
from primetime.core.guards.refusals import Locked
from primetime.core.hosts import host_knowledge
from primetime.core.paths import program_beside
from primetime.core.records import identity
from primetime.core.waiting import stretch
from primetime.drivers.ssh.site import LOCK, ReachedServer

HEARTBEAT_S = 10
ABANDONED_S = 120  # without a heartbeat, for example from a laptop that has lost its network
END_S = 30
_LOCKED = "locked"
_HOLD = program_beside(__file__, "hold_lock.sh", LOCK=LOCK, LOCKED=_LOCKED, ABANDONED_S=ABANDONED_S)


@contextmanager
def lock_servers(topology: str, servers: Sequence[ReachedServer], command: str) -> Iterator[None]:
    """Hold the lock on these servers. PrimetimeError that names its holder."""
    holder = identity.lock_holder(command, os.getpid(), time.time(), identity.operator())
    ordered = sorted(servers, key=lambda each: each.server.address)
    with ExitStack() as stack:
        for batch in (ordered[:1], ordered[1:]):  # of two commands that start together, one gets all
            processes = [stack.enter_context(_holding(each, holder)) for each in batch]
            for each, process in zip(batch, processes, strict=True):
                assert process.stdout
                answer = process.stdout.readline().decode(errors="replace").strip()
                if not answer:
                    raise PrimetimeError(f"{each.server} could not be locked", hint="run the command again")
                if answer != _LOCKED:
                    raise Locked(
                        f"{command} has to wait: {answer} holds the lock of {topology}",
                        hint="run it again when that has ended",
                    )
        host_knowledge.forget()  # the last holder may have changed the records
        yield


@contextmanager
def _holding(reached: ReachedServer, holder: str) -> Iterator[subprocess.Popen[bytes]]:
    process = subprocess.Popen(
        ssh.command(reached.config, reached.server.name, shlex.join(["bash", "--norc", "-c", _HOLD, holder])),
        bufsize=0,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        start_new_session=True,  # the command cleans up after Ctrl-C under the lock
    )
    has_ended = threading.Event()

    def send_heartbeats() -> None:
        assert process.stdin
        with suppress(OSError, ValueError):  # the server has gone down; the others still hold the lock
            while not has_ended.wait(HEARTBEAT_S):
                process.stdin.write(b"\n")

    threading.Thread(target=send_heartbeats, daemon=True).start()
    try:
        yield process
    finally:
        has_ended.set()
        try:
            process.communicate(timeout=stretch(END_S))
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
