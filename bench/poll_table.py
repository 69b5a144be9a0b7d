"""Times the table of a poll's votes beside its result, and compares its memory at two sizes."""

import csv
import json
import os
import re
import statistics
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO, NamedTuple

from bench.poll_timing import DEADLINE_S, Row, Votes, send_as_phones, watching_ledger
from primetime.core.errors import PrimetimeError
from primetime.core.paths import child_environment
from primetime.inventory.live import live
from primetime.shows.rehearsal.plan import Plan
from primetime.topology import load
from primetime.topology.shows import series

LARGER = 10  # times the usual size


class Usage(NamedTuple):
    """Of one command."""

    seconds: float
    cpu_s: float
    memory_mb: float


class Pair(NamedTuple):
    result: Usage
    table: Usage


def rows(topology: str, votes: Votes, rounds: int) -> list[Row]:
    pairs = [_time_pair(topology, votes) for _ in range(rounds)]
    large = _time_pair(topology, votes._replace(voters=LARGER * votes.voters, within_s=LARGER * votes.within_s))
    seconds = statistics.median(pair.table.seconds for pair in pairs)
    wall = statistics.median(pair.table.seconds / pair.result.seconds for pair in pairs)
    cpu = statistics.median(pair.table.cpu_s / pair.result.cpu_s for pair in pairs)
    memory_mb = statistics.median(pair.table.memory_mb for pair in pairs)
    return [
        (f"table of {votes.voters:,} votes", f"{seconds:.2f} s, {memory_mb:.0f} MB", ""),
        ("  as a multiple of their result", f"{wall:.2f}", "at most 2"),
        ("  the same by the command's CPU", f"{cpu:.2f}", ""),
        (
            f"table of {LARGER * votes.voters:,} votes",
            f"{large.table.seconds:.2f} s, {large.table.memory_mb:.0f} MB",
            "",
        ),
        ("  as a multiple of their result", f"{large.table.seconds / large.result.seconds:.2f}", "at most 2"),
        ("  memory, as a multiple of the smaller one's", f"{large.table.memory_mb / memory_mb:.2f}", "at most 1.25"),
    ]


def _time_pair(topology: str, votes: Votes) -> Pair:
    """Both commands run on a new poll whose votes are all stored, so neither waits for a shipper."""
    inventory = live(load(topology))
    show = series.rehearsal_show(inventory.topology)
    poll = f"vote-{time.strftime('%H%M%S')}"
    with TemporaryFile("w+", encoding="utf-8-sig", newline="") as output:
        _run(output, topology, "poll", "open", show, poll)
        with watching_ledger(inventory, show, votes.voters) as watch:
            plan = Plan(show, votes.voters, votes.within_s, poll=poll, deadline_s=DEADLINE_S)
            send_as_phones(inventory, plan, votes.delays_ms)
            _run(output, topology, "poll", "close", show, poll)
            watch().result()
        result = _run(output, topology, "poll", "result", show, poll, "--timeout", "30m", "--json")
        announced = Counter(json.loads(output.readlines()[-1])["votes"])
        table = _run(output, topology, "events", show, "--csv", "--poll", poll)
        counted = Counter(row["choice"] for row in csv.DictReader(output) if row["counted"] == "1")
    if counted != announced or counted.total() != votes.voters:
        raise PrimetimeError(f"the table has {dict(counted)}, and the result of {votes.voters} votes {dict(announced)}")
    return Pair(result, table)


def _run(output: IO[str], topology: str, *words: str) -> Usage:
    """Run a command, whose standard output replaces the content of `output`."""
    output.seek(0)
    output.truncate()
    command = [sys.executable, "-m", "primetime", *words, "-t", topology]
    began_s = time.monotonic()
    with subprocess.Popen(command, stdout=output, env=child_environment()) as process:
        memory_mb = _watch_memory_mb(process.pid)
        _, status, usage = os.wait4(process.pid, 0)
    seconds = time.monotonic() - began_s
    if status:
        raise PrimetimeError(f"{' '.join(words)} failed, so there is no result")
    output.seek(0)
    return Usage(seconds, usage.ru_utime + usage.ru_stime, memory_mb)


def _watch_memory_mb(pid: int) -> float:
    """Wait until a process has ended, and return its peak. `ru_maxrss` would be at least that of this process."""
    peak_kib = 0
    while match := re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text()):
        peak_kib = int(match[1])
        time.sleep(0.01)
    return peak_kib * 1024 / 1e6
