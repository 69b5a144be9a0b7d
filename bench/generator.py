"""CPU time of the load generator for each request, beside that of an earlier revision and of wrk."""

import argparse
import json
import os
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from bench import accept, revisions, servers, wrk
from bench.revisions import in_layout_of
from primetime.core.paths import REPO
from primetime.core.terminal.console import table
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import MAX_USUAL_CONNECTIONS, Burst, Plan
from primetime.shows.rehearsal.worker_messages import ACKED, Tally, WorkerAssignment

CASES = ((1, 300_000), (10, 1_000_000))  # batch, updates
WRK_S = 5


def send(code: Path, batch: int, updates: int, port: int) -> int:
    """Run one process of a checkout's generator as fast as it can. Returns the acknowledged requests."""
    plan: dict[str, Any] = {"show": wrk.SHOW, "updates": updates, "seconds": 0.1, "batch": batch}
    burst = Burst(new_run(time.time_ns() // 1_000_000), Plan(**plan))
    share = json.loads(WorkerAssignment(burst, [("127.0.0.1", port)], MAX_USUAL_CONNECTIONS).to_json())
    share["burst"]["plan"] = plan  # without the fields that an earlier revision does not know
    command = [sys.executable, "-m", in_layout_of(code, "primetime.shows.rehearsal.worker")]
    pipe = subprocess.PIPE
    environment = os.environ | {"PYTHONPATH": str(code)}
    with subprocess.Popen(command, cwd=code, env=environment, stdin=pipe, stdout=pipe, text=True) as process:
        assert process.stdin and process.stdout
        print(json.dumps(share), file=process.stdin, flush=True)
        process.stdout.readline()
        print(time.monotonic(), file=process.stdin, flush=True)
        return Tally.from_json(process.stdout.readlines()[-1]).outcomes.count(ACKED)


def send_with_wrk(batch: int, port: int) -> int:
    return wrk.load(port, WRK_S, batch=batch, connections=1000).acked


def measure(sender: Callable[[int], int]) -> tuple[float, float]:
    """Microseconds for each request in the program and in the kernel, including its start and its preparation."""
    with servers.collector(None) as collector:
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        requests = sender(collector.port)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (after.ru_utime - before.ru_utime) * 1e6 / requests, (after.ru_stime - before.ru_stime) * 1e6 / requests


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench generator", description=__doc__)
    parser.add_argument("revision", help="the revision to compare with")
    parser.add_argument("--rounds", type=int, default=3)
    arguments, rows = parser.parse_args(), []
    accept.ready()
    with tempfile.TemporaryDirectory() as scratch, revisions.revision(arguments.revision, Path(scratch)) as earlier:
        for batch, updates in CASES:
            checkouts = {arguments.revision: earlier, "current": REPO}
            senders = {name: partial(send, code, batch, updates) for name, code in checkouts.items()}
            senders |= {"wrk": partial(send_with_wrk, batch)}
            rounds = [{name: measure(sender) for name, sender in senders.items()} for _ in range(arguments.rounds)]
            medians = {
                name: [statistics.median(run[name][part] for run in rounds) for part in (0, 1)] for name in senders
            }
            for name, (program, kernel) in medians.items():
                ratio = (program + kernel) / sum(medians[arguments.revision])
                rows.append((str(batch), name, f"{program:.1f}", f"{kernel:.1f}", f"{ratio:.2f}"))
    print(table(rows, ("batch", "generator", "program, µs", "kernel, µs", "ratio")))


if __name__ == "__main__":
    main()
