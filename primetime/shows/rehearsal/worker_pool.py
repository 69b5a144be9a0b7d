"""Distributes a burst over generator processes, starts them at the same time, and merges their tallies.

worker.py describes the protocol. All processes end with this call, even after Ctrl-C or if this process is killed.
"""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass, replace
from time import monotonic

from primetime.certificates.trust import Trust
from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.core.paths import child_environment
from primetime.core.plurals import plural
from primetime.core.waiting import stretch
from primetime.shows.rehearsal.browsers import Browsers
from primetime.shows.rehearsal.machine_load import MachineLoad
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.shows.rehearsal.worker_messages import ATTEMPT_TIMEOUT_S, Tally, WorkerAssignment, merge

REQUESTS_PER_S = 50_000  # a safe rate for one process
CONNECTIONS_PER_PROCESS = 15_000  # a process may open 20,000 files
START_IN_S = 0.1
REMOTE_START_IN_S = 1.0


@dataclass(frozen=True)
class Sender:
    """A machine that runs generator processes. `clock_offset_s`: its monotonic clock minus this machine's."""

    name: str
    command: Sequence[str]
    cpus: int
    clock_offset_s: float = 0.0


def this_machine() -> Sender:
    return Sender("a load generator", [sys.executable, "-m", "primetime.shows.rehearsal.worker"], os.cpu_count() or 1)


def processes(plan: Plan, cpus: int) -> int:
    """The number of processes for the plan's rate (at most one per CPU) and connections."""
    by_rate = min(-(-plan.requests // max(1, int(plan.seconds * REQUESTS_PER_S))), cpus)
    by_connections = -(-plan.connections // CONNECTIONS_PER_PROCESS)
    return min(max(by_rate, by_connections), plan.connections, plan.requests)


def shares(
    burst: Burst,
    collectors: Sequence[tuple[str, int]],
    parts: int,
    trust: Trust | None = None,
    token: str | Browsers = "",
) -> list[WorkerAssignment]:
    """Split a burst into `parts`, which take requests, connections and collectors in turn."""
    return [
        WorkerAssignment(
            burst=burst,
            # Each part starts with another collector, so that a few connections are spread too.
            collectors=[collectors[(part + place) % len(collectors)] for place in range(len(collectors))],
            connections=len(range(part, burst.plan.connections, parts)),
            part=part,
            parts=parts,
            attempt_timeout_s=stretch(ATTEMPT_TIMEOUT_S),
            trust=trust,
            token=token,
        )
        for part in range(parts)
    ]


def send(
    burst: Burst,
    collectors: Sequence[tuple[str, int]],
    progress: Callable[[str], None],
    trust: Trust | None = None,
    token: str | Browsers = "",
    meanwhile: Callable[[], None] = lambda: None,
    remote: Sequence[Sender] = (),
) -> Tally:
    """Send a burst. With `trust`, it uses HTTPS. `progress` is also called from other threads.

    `meanwhile` runs while the generators prepare their requests. With `remote`, these machines send instead of this
    one, in equal parts if the plan has enough connections.
    Raises PrimetimeError, before anything is sent, if no collector is reachable.
    """
    senders = remote or [this_machine()]
    plan = burst.plan
    on_each = -(-processes(plan, sum(each.cpus for each in senders)) // len(senders))
    parts = shares(burst, collectors, min(on_each * len(senders), plan.connections, plan.requests), trust, token)
    crowd: list[_Process] = []
    with ExitStack() as pipes, ThreadPoolExecutor(len(parts)) as pool:
        try:
            for share in parts:
                crowd.append(pipes.enter_context(closing(_Process(senders[share.part % len(senders)]))))
                crowd[-1].send_line(share.to_json())
            meanwhile()
            standing = sum(int(process.read_line()) for process in crowd)
            if not standing:
                where = ", ".join(f"{host}:{port}" for host, port in collectors)
                raise PrimetimeError(
                    f"no collector responds at {where}; nothing was sent", hint=f"check {program.command('status')}"
                )
            wanted = sum(share.connections for share in parts)
            updates = plural(burst.plan.updates, "update")
            progress(f"opened {standing} of {plural(wanted, 'connection')}; sending {updates}")
            start = monotonic() + (REMOTE_START_IN_S if remote else START_IN_S)
            for process in crowd:
                process.send_line(repr(start + process.sender.clock_offset_s))
            load = MachineLoad()
            tally = merge(list(pool.map(_Listener(burst.plan, progress), crowd)))
            return tally if remote else replace(tally, cpu_share=load.share_if_full(tally.cpu_s))
        finally:  # end the processes first, since the pool's threads wait for them
            for process in crowd:
                process.child.kill()


class _Process:
    """A generator process, or the ssh command that runs one."""

    def __init__(self, sender: Sender) -> None:
        self.sender = sender
        pipe = subprocess.PIPE
        self.child = subprocess.Popen(
            sender.command, env=child_environment(), stdin=pipe, stdout=pipe, stderr=pipe, text=True
        )

    def close(self) -> None:
        with suppress(BrokenPipeError), self.child:  # closing flushes what a dead process has not read
            pass

    def send_line(self, line: str) -> None:
        assert self.child.stdin
        with suppress(BrokenPipeError):  # the next read reports why it has ended
            self.child.stdin.write(line + "\n")
            self.child.stdin.flush()

    def read_line(self) -> str:
        assert self.child.stdout and self.child.stderr
        line: str = self.child.stdout.readline()
        if not line.endswith("\n"):
            complaint = self.child.stderr.read().strip().splitlines() or ["without a message"]
            raise PrimetimeError(f"{self.sender.name} ended unexpectedly: {complaint[-1]}")
        return line


class _Listener:
    """Reads the messages of a process until its tally, in one thread per process, and reports the total progress."""

    def __init__(self, plan: Plan, progress: Callable[[str], None]) -> None:
        self.plan = plan
        self.progress = progress
        self.answered: dict[int, int] = {}

    def __call__(self, process: _Process) -> Tally:
        while not (line := process.read_line()).startswith("{"):
            self.answered[process.child.pid] = int(line)
            updates = min(sum(self.answered.values()) * self.plan.batch, self.plan.updates)
            self.progress(f"{updates} of {self.plan.updates} answered")
        return Tally.from_json(line).with_clock_offset(-process.sender.clock_offset_s)
