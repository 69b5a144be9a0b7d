"""A lock so that only one operator at a time changes a topology: a launch template with a unique name.

AWS gives a name to only one of two simultaneous callers, so no further service or permission is needed. An abandoned
lock is removed by its id, so only one of two operators can take it over.

Rehearsals have a lock of their own: they change nothing of the cluster, which may be scaled or converged under them.
"""

from __future__ import annotations

import contextlib
import os
import socket
import threading
import time
from collections.abc import Callable, Iterator, Mapping

from primetime.core.errors import PrimetimeError
from primetime.core.guards.refusals import Locked
from primetime.core.processes.subprocesses import is_running
from primetime.core.records import identity
from primetime.drivers.aws.ec2 import Ec2Driver, LaunchTemplate
from primetime.drivers.aws.errors import AlreadyExists
from primetime.drivers.aws.parameters import tags
from primetime.providers.ec2.resources.deletion import delete_unless_gone

TAG, UNTIL = "primetime:lock", "primetime:until"
BY, SINCE = "primetime:by", "primetime:since"
GENERATOR = "primetime:generator"  # the topology of an instance that belongs to the holder of its rehearsal lock
LASTS_S = 1800.0  # how long a crashed command blocks others; a running one renews the lock
RENEWED_S = 300.0
CHANGE, REHEARSAL = "lock", "rehearsal"  # the two locks of a topology


@contextlib.contextmanager
def locked(
    ec2: Ec2Driver, topology: str, command: str, clock: Callable[[], float] = time.time, kind: str = CHANGE
) -> Iterator[Callable[[], None]]:
    """Hold a topology's lock during the block. PrimetimeError naming the holder if another command has it.

    Yields a function that renews the lock immediately.
    """
    taken, done = _acquire(ec2, topology, command, clock, kind), threading.Event()

    def renew() -> None:
        ec2.connection.invoke("CreateTags", Resources=[taken.id], Tags=tags({UNTIL: _until(clock)}))

    def keep() -> None:
        while not done.wait(RENEWED_S):
            with contextlib.suppress(PrimetimeError):  # the next renewal is early enough
                renew()

    keeper = threading.Thread(target=keep, daemon=True)
    keeper.start()
    try:
        yield renew
    finally:
        done.set()
        keeper.join()
        _release(ec2, taken)


def require_free(
    ec2: Ec2Driver, topology: str, command: str, kind: str, clock: Callable[[], float] = time.time
) -> None:
    """Remove an abandoned lock. PrimetimeError naming the holder if the lock is held."""
    for found in ec2.ex_list_launch_templates({f"tag:{TAG}": topology}):
        if found.name != _name(topology, kind):
            continue
        if _is_live(found.tags, clock()):
            raise _locked_message(found.tags, topology, command)
        _release(ec2, found)


def _name(topology: str, kind: str) -> str:
    return f"primetime-{kind}-{topology}"


def _release(ec2: Ec2Driver, lock: LaunchTemplate) -> None:
    delete_unless_gone(ec2, lock.id, lambda: ec2.ex_delete_launch_template(lock))


def _acquire(
    ec2: Ec2Driver, topology: str, command: str, clock: Callable[[], float], kind: str = CHANGE
) -> LaunchTemplate:
    marks = {
        TAG: topology,
        "primetime:host": socket.gethostname(),
        "primetime:pid": str(os.getpid()),
        "primetime:command": command,
        BY: identity.operator(),
        SINCE: f"{clock():.0f}",
        UNTIL: _until(clock),
    }
    for _ in range(2):
        with contextlib.suppress(AlreadyExists):
            return ec2.ex_create_launch_template(_name(topology, kind), {"InstanceType": "t3.nano"}, marks)
        require_free(ec2, topology, command, kind, clock)
    raise Locked(f"{command} cannot start: another command has just locked {topology}", hint="run it again in a minute")


def _until(clock: Callable[[], float]) -> str:
    return f"{clock() + LASTS_S:.0f}"


def _is_live(marks: Mapping[str, str], now: float) -> bool:
    """Whether the lock is valid: not expired, and not held by this process or a dead one on this machine."""
    if float(marks.get(UNTIL, 0)) < now:
        return False
    if marks.get("primetime:host") != socket.gethostname():
        return True
    pid = int(marks.get("primetime:pid", 0))
    return pid != os.getpid() and is_running(pid)


def _locked_message(marks: Mapping[str, str], topology: str, command: str) -> PrimetimeError:
    until = time.strftime("%H:%M:%S UTC", time.gmtime(float(marks[UNTIL])))
    holding, host, pid = (marks.get(f"primetime:{name}", "") for name in ("command", "host", "pid"))
    since_s = float(marks[SINCE])
    who = identity.lock_holder(holding, pid, since_s, marks.get(BY, host))
    hint = f"run it again when that has finished ({until} at the latest)"
    return Locked(f"{command} cannot start: {who} is running on {topology}", hint=hint)
