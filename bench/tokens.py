"""Measures nginx' CPU for a browser's vote with its own token, beside a bare vote. Both use HTTPS.

A machine's speed changes within seconds, so all collectors run at once on one core, and their senders on another.
"""

from __future__ import annotations

import argparse
import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Any

from bench import servers, wrk
from bench.accept import GENERATOR_CORE, SERVER_CORE, ready
from bench.ports import free_port
from primetime.core import http_client
from primetime.core.console import table
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.core.quantities import count, seconds
from primetime.core.subprocesses import dies_with_parent
from primetime.core.waiting import wait_for
from primetime.rehearsal.browsers import Browsers
from primetime.rehearsal.environment import machine
from primetime.rehearsal.ids import new_run
from primetime.rehearsal.plan import Burst, Plan

CONNECTIONS, DAY_S = 256, 86_400


class Case:
    """A running collector, and the file of requests for it."""

    def __init__(self, stack: ExitStack, requests: Path, tokens: str, templates: Path) -> None:
        self.requests, self.tokens, self.metrics_port, self.acked = requests, tokens, free_port(), 0
        settings: dict[str, Any] = {"certificate": "own", "origins": (Browsers.origin,), "tokens": tokens}
        self.server = stack.enter_context(
            servers.collector(SERVER_CORE, templates=templates, metrics_port=self.metrics_port, **settings)
        )

    def measure_us(self, lasting_s: float) -> float:
        """Microseconds of CPU for a vote."""
        command = [
            "taskset",
            "-c",
            str(GENERATOR_CORE),
            "wrk",
            "-t1",
            f"-c{CONNECTIONS}",
            f"-d{max(1, round(lasting_s))}s",
        ]
        command += ["-s", str(REPO / "bench/wrk/recorded.lua"), f"https://127.0.0.1:{self.server.https_port}"]
        before_s = self.server.cpu_seconds()
        output = subprocess.run(dies_with_parent([*command, "--", str(self.requests)]), capture_output=True, text=True)
        if not (match := re.search(r"([1-9]\d*) requests in", output.stdout)) or "Non-2xx" in output.stdout:
            raise PrimetimeError(f"some requests failed, so there is no result: {output.stdout}{output.stderr}")
        self.acked += int(match[1])
        return (self.server.cpu_seconds() - before_s) * 1e6 / int(match[1])

    def has_verified_all(self) -> bool:
        with http_client.urlopen(f"http://127.0.0.1:{self.metrics_port}/metrics", 10) as response:
            counts = re.findall(rb'tokens_total\{result="(?:good|limited)"\} (\d+)', response.read())
        return self.tokens == "off" or sum(map(int, counts)) >= self.acked


def start_cases(stack: ExitStack, viewers: int, since: str | None) -> dict[str, Case]:
    folder = stack.enter_context(servers.folder())
    burst = Burst(new_run(time.time_ns() // 1_000_000), Plan(wrk.SHOW, viewers, 5, batch=1, poll="q1"))
    bare, real = folder / "bare", folder / "real"
    bare.write_bytes(b"\0".join([*burst.http_of(range(viewers)), b""]))
    real.write_bytes(b"\0".join([*burst.http_of(range(viewers), Browsers("first", int(time.time()) + DAY_S)), b""]))
    cases = {
        "bare": Case(stack, bare, "off", servers.TEMPLATES),
        "a browser's, token ignored": Case(stack, real, "off", servers.TEMPLATES),
        "a browser's, token checked": Case(stack, real, "marked", servers.TEMPLATES),
    }
    if since:
        earlier = stack.enter_context(servers.templates_of(since))
        cases[f"{since}: bare"] = Case(stack, bare, "off", earlier)
        cases[f"{since}: token checked"] = Case(stack, real, "marked", earlier)
    return cases


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/tokens", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--since", metavar="REVISION", help="also measure the collector of this revision")
    parser.add_argument("--viewers", type=count, default="1e5", help="different tokens (default: 1e5)")
    parser.add_argument("--rounds", type=count, default="5", help="runs, of which the median counts (default: 5)")
    parser.add_argument("--for", dest="lasting", type=seconds, default="15s", help="length of a run (default: 15s)")
    arguments = parser.parse_args()
    ready()
    with ExitStack() as stack:
        cases, rounds = start_cases(stack, arguments.viewers, arguments.since), []
        pool = stack.enter_context(ThreadPoolExecutor(len(cases)))
        for _ in range(arguments.rounds):
            rounds.append(list(pool.map(lambda case: case.measure_us(arguments.lasting), cases.values())))
            print(", ".join(f"{us:.1f} µs" for us in rounds[-1]), file=sys.stderr)
        if not all(wait_for(case.has_verified_all, 10) for case in cases.values()):
            raise PrimetimeError("some tokens were not accepted, so there is no result")
    rows = [
        (name, f"{median(us[at] for us in rounds):.1f}", f"{median(us[at] / us[0] for us in rounds):.2f}")
        for at, name in enumerate(cases)
    ]
    print(", ".join(f"{name}: {value}" for name, value in machine().items()))
    print(table(rows, ("vote", "µs of CPU", "of a bare vote")))


if __name__ == "__main__":
    main()
