"""Measures nginx' CPU for a browser's vote with its own token, beside a bare vote. Both use HTTPS.

A machine's speed changes within seconds, so all collectors run at once on one core, and their senders on another.
"""

import argparse
import re
import subprocess
import sys
import time
from collections.abc import Collection
from contextlib import ExitStack
from operator import sub
from pathlib import Path
from statistics import median
from typing import Any

from bench import servers, wrk
from bench.accept import GENERATOR_CORE, SERVER_CORE, ready
from bench.ports import free_port
from primetime.core import http_client
from primetime.core.errors import PrimetimeError
from primetime.core.parsing.quantities import count, seconds
from primetime.core.paths import REPO
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.terminal.console import table
from primetime.core.waiting import wait_until
from primetime.shows.rehearsal.browsers import Browsers
from primetime.shows.rehearsal.environment import machine
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Burst, Plan

CONNECTIONS, LONGEST_S = 256, 3600
WARM_VOTES, WARM_WITHIN_S = 5000, 120
NO_VOTES = "a collector accepts no votes, so there is no result"


class Case:
    """A running collector, and a sender that repeats a file of requests until the `stack` is closed."""

    def __init__(self, stack: ExitStack, requests: Path, tokens: str, templates: Path) -> None:
        self.tokens, self.metrics_port = tokens, free_port()
        settings: dict[str, Any] = {"certificate": "own", "origins": (Browsers.origin,), "tokens": tokens}
        settings |= {"metrics_port": self.metrics_port, "handshake_wait_ms": 0, "client_timeout_s": WARM_WITHIN_S}
        self.server = stack.enter_context(servers.collector(SERVER_CORE, templates=templates, **settings))
        command = ["taskset", "-c", str(GENERATOR_CORE), "wrk", "-t1", f"-c{CONNECTIONS}", f"-d{LONGEST_S}s"]
        command += ["-s", str(REPO / "bench/wrk/recorded.lua"), f"https://127.0.0.1:{self.server.https_port}"]
        stack.callback(stack.enter_context(subprocess.Popen(dies_with_parent([*command, "--", str(requests)]))).kill)

    def read(self) -> tuple[float, int]:
        """The CPU seconds and the votes on disk so far. PrimetimeError if a token was not accepted."""
        with http_client.urlopen(f"http://127.0.0.1:{self.metrics_port}/metrics", WARM_WITHIN_S) as response:
            metrics, cpu_s = response.read().decode(), self.server.cpu_seconds()
        votes = int(re.findall(r"collector_events_total (\d+)", metrics)[0])
        verified = re.findall(r'tokens_total\{result="(?:good|limited)"\} (\d+)', metrics)
        if self.tokens != "off" and sum(map(int, verified)) < votes:
            raise PrimetimeError("some tokens were not accepted, so there is no result")
        return cpu_s, votes


def measure_us(cases: Collection[Case], lasting_s: float) -> list[float]:
    """Each case's microseconds of CPU for a vote, once its handshakes are over."""
    wait_until(lambda: all(case.read()[1] > WARM_VOTES for case in cases), WARM_WITHIN_S, lambda: NO_VOTES, 1)
    before = [case.read() for case in cases]
    time.sleep(lasting_s)
    spent = [tuple(map(sub, case.read(), then, strict=True)) for case, then in zip(cases, before, strict=True)]
    if not all(votes for _, votes in spent):
        raise PrimetimeError(NO_VOTES)
    return [cpu_s * 1e6 / votes for cpu_s, votes in spent]


def _write_requests(file: Path, requests: list[bytes]) -> None:
    file.write_bytes(b"".join(b"%d\n%b" % (len(request), request) for request in requests))


def start_cases(stack: ExitStack, viewers: int, since: str | None) -> dict[str, Case]:
    folder = stack.enter_context(servers.folder())
    burst = Burst(new_run(time.time_ns() // 1_000_000), Plan(wrk.SHOW, viewers, 5, batch=1, poll="q1"))
    bare, real = folder / "bare", folder / "real"
    _write_requests(bare, burst.http_of(range(viewers)))
    _write_requests(real, burst.http_of(range(viewers), Browsers("first", int(time.time()) + LONGEST_S)))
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
    parser.add_argument("--for", dest="lasting", type=seconds, default="8s", help="length of a run (default: 8s)")
    arguments = parser.parse_args()
    ready()
    with ExitStack() as stack:
        cases, rounds = start_cases(stack, arguments.viewers, arguments.since), []
        for _ in range(arguments.rounds):
            rounds.append(measure_us(cases.values(), arguments.lasting))
            print(", ".join(f"{us:.1f} µs" for us in rounds[-1]), file=sys.stderr)
    rows = [
        (name, f"{median(us[at] for us in rounds):.1f}", f"{median(us[at] / us[0] for us in rounds):.2f}")
        for at, name in enumerate(cases)
    ]
    print(", ".join(f"{name}: {value}" for name, value in machine().items()))
    print(table(rows, ("vote", "µs of CPU", "of a bare vote")))


if __name__ == "__main__":
    main()
