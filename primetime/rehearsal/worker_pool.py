"""Distributes a burst over generator processes, starts them at the same time, and merges their tallies.

worker.py describes the protocol. All processes end with this call, even after Ctrl-C or if this process is killed.
"""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from time import monotonic

from primetime.certificates.trust import Trust
from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.core.paths import child_environment
from primetime.rehearsal.plan import Burst, Plan
from primetime.rehearsal.worker_messages import Share, Tally, merge

REQUESTS_PER_S = 50_000  # a safe rate for one process
CONNECTIONS_PER_PROCESS = 15_000  # a process may open 20,000 files
START_IN_S = 0.1


def processes(plan: Plan, cpus: int) -> int:
    """The number of processes for the plan's rate (at most one per CPU) and connections."""
    by_rate = min(-(-plan.requests // max(1, int(plan.seconds * REQUESTS_PER_S))), cpus)
    by_connections = -(-plan.connections // CONNECTIONS_PER_PROCESS)
    return min(max(by_rate, by_connections), plan.connections, plan.requests)


def shares(
    burst: Burst, collectors: Sequence[tuple[str, int]], parts: int, trust: Trust | None = None, token: str = ""
) -> list[Share]:
    """Split a burst into `parts`, which take requests, connections and collectors in turn."""
    connections = min(burst.plan.connections, burst.plan.requests)
    return [
        Share(
            burst=burst,
            # Each part starts with another collector, so that a few connections are spread too.
            collectors=[collectors[(part + place) % len(collectors)] for place in range(len(collectors))],
            connections=len(range(part, connections, parts)),
            part=part,
            parts=parts,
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
    token: str = "",
    meanwhile: Callable[[], None] = lambda: None,
) -> Tally:
    """Send a burst. With `trust`, it uses HTTPS. `progress` is also called from other threads.

    `meanwhile` runs while the generators prepare their requests.
    Raises PrimetimeError, before anything is sent, if no collector is reachable.
    """
    parts = shares(burst, collectors, processes(burst.plan, os.cpu_count() or 1), trust, token)
    crowd: list[subprocess.Popen[str]] = []
    with ExitStack() as pipes, ThreadPoolExecutor(len(parts)) as pool:
        try:
            for share in parts:
                crowd.append(pipes.enter_context(_process()))
                _send_line(crowd[-1], share.to_json())
            meanwhile()
            standing = sum(int(_read_line(process)) for process in crowd)
            if not standing:
                where = ", ".join(f"{host}:{port}" for host, port in collectors)
                raise PrimetimeError(
                    f"no collector responds at {where}; nothing was sent: check {program.command('verify')}"
                )
            wanted = sum(share.connections for share in parts)
            progress(f"opened {standing} of {wanted} connections; sending {burst.plan.updates} updates")
            start = monotonic() + START_IN_S
            for process in crowd:
                _send_line(process, repr(start))
            return merge(list(pool.map(_Listener(burst.plan, progress), crowd)))
        finally:  # end the processes first, since the pool's threads wait for them
            for process in crowd:
                process.kill()


def _process() -> subprocess.Popen[str]:
    command = [sys.executable, "-m", "primetime.rehearsal.worker"]
    pipe = subprocess.PIPE
    return subprocess.Popen(command, env=child_environment(), stdin=pipe, stdout=pipe, stderr=pipe, text=True)


def _send_line(process: subprocess.Popen[str], line: str) -> None:
    assert process.stdin
    process.stdin.write(line + "\n")
    process.stdin.flush()


def _read_line(process: subprocess.Popen[str]) -> str:
    assert process.stdout and process.stderr
    line = process.stdout.readline()
    if not line:
        complaint = process.stderr.read().strip().splitlines()
        raise PrimetimeError(
            f"a load generator ended unexpectedly: {complaint[-1] if complaint else 'without a message'}"
        )
    return line


class _Listener:
    """Reads the messages of a process until its tally, in one thread per process, and reports the total progress."""

    def __init__(self, plan: Plan, progress: Callable[[str], None]) -> None:
        self.plan = plan
        self.progress = progress
        self.answered: dict[int, int] = {}

    def __call__(self, process: subprocess.Popen[str]) -> Tally:
        while not (line := _read_line(process)).startswith("{"):
            self.answered[process.pid] = int(line)
            updates = min(sum(self.answered.values()) * self.plan.batch, self.plan.updates)
            self.progress(f"{updates} of {self.plan.updates} answered")
        return Tally.from_json(line)
