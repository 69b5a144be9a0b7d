"""Measures single votes over HTTPS on a converged collector, beside an earlier revision and nginx that stores nothing.

Each revision has the demo's hosts, with firewall and shipper. The generator of `rehearse` sends as fast as it can on
open connections: through the local bridge, and from inside the collector's network namespace. Every stored vote is read
back from HBase. The reference is the same service, with `return 204` as its handler.
"""

import argparse
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import closing, contextmanager, nullcontext
from dataclasses import replace
from functools import partial
from pathlib import Path
from statistics import median

from bench.revisions import HOUR, Side, revision, wait_until_quiet
from bench.since import running
from primetime.core.errors import PrimetimeError
from primetime.core.parsing.quantities import count
from primetime.core.paths import REPO
from primetime.core.terminal.console import table
from primetime.core.waiting import wait_for
from primetime.drivers.nspawn import cgroup
from primetime.inventory import phones
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.providers.doctor import prerequisites
from primetime.shows.rehearsal import worker_pool
from primetime.shows.rehearsal.environment import machine
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.shows.rehearsal.read_back import StoredEvents
from primetime.shows.rehearsal.worker_messages import ACKED
from primetime.topology import load

UNIT, CONFIG = "primetime-collector.service", "/etc/primetime/collector/nginx.conf"
NO_HANDLER = "s|location = /events .*|location = /events { return 204; }|"
STORED_WITHIN_S = 120
COLUMNS = ("server", "path", "µs CPU a vote", "votes a CPU second", "of return 204", "votes/s", "of return 204")
REFERENCE, PATHS = "return 204", ("bridge", "inside")


class Collector:
    """The collector of a revision's demo."""

    def __init__(self, side: Side) -> None:
        self.side, self.inventory = side, live(load(str(side.file)))

    @contextmanager
    def storing_nothing(self) -> Iterator[None]:
        run = self.inventory.host("collector-1").run
        run(f"sed -i.whole '{NO_HANDLER}' {CONFIG} && systemctl restart {UNIT}")
        try:
            yield
        finally:
            run(f"mv {CONFIG}.whole {CONFIG} && systemctl restart {UNIT}")

    def send(self, burst: Burst, path: str) -> tuple[float, float]:
        """Return votes per CPU second of nginx, and per second. Handshakes are not included."""
        wait_until_quiet()
        unit, sender = self.side.cgroup_of(UNIT), replace(worker_pool.this_machine(), cpus=1)
        if path == "inside":
            sender = replace(sender, command=["nsenter", "-n", "-t", str(min(cgroup.processes(unit))), *sender.command])
        addresses, trust = phones.way_in(self.inventory)
        used_s: list[float] = []  # at each line of progress; the first comes when all connections are open
        tally = worker_pool.send(burst, addresses, lambda _: used_s.append(cgroup.cpu_s(unit)), trust, remote=[sender])
        if not (trust and tally.accept_seconds) or set(tally.outcomes) != {ACKED} or tally.resends:
            raise PrimetimeError(f"{self.side.name}: not every vote was acknowledged over HTTPS at its first attempt")
        return burst.plan.updates / (cgroup.cpu_s(unit) - used_s[0]), burst.plan.updates / tally.accept_seconds

    def require_stored(self, burst: Burst) -> None:
        events = StoredEvents(burst)
        with closing(hbase_of(self.inventory)) as hbase:

            def is_stored() -> bool:
                wait_until_quiet()
                events.read(hbase)
                return not events.missing(list(range(burst.plan.updates)))

            if not wait_for(is_stored, STORED_WITHIN_S):
                raise PrimetimeError(f"{self.side.name}: acknowledged votes of run {burst.run} are not in HBase")


def measure(servers: dict[str, Collector], plan: Plan, rounds: int) -> Iterator[tuple[str, ...]]:
    """Yield a row of medians for each server and path. The servers take turns."""
    rates = defaultdict(list)
    for number in range(rounds):
        for name, collector in list(servers.items())[:: 1 if number % 2 else -1]:
            with collector.storing_nothing() if name == REFERENCE else nullcontext():
                for path in PATHS:
                    plan = replace(plan, start_pos_ms=plan.start_pos_ms + 60_000)  # rows that no other run has
                    burst = Burst(new_run(time.time_ns() // 1_000_000), plan)
                    rates[name, path].append(rate := collector.send(burst, path))
                    print(f"{name}, {path}: {1e6 / rate[0]:.1f} µs, {rate[1]:,.0f}/s", file=sys.stderr)
                    if name != REFERENCE:
                        collector.require_stored(burst)
    medians = {key: [median(column) for column in zip(*runs, strict=True)] for key, runs in rates.items()}
    for path in PATHS:
        for name in servers:
            pairs = zip(medians[name, path], medians[REFERENCE, path], strict=True)
            cells = [text for own, reference in pairs for text in (f"{own:,.0f}", f"{own / reference:.2f}")]
            yield name, path, f"{1e6 / medians[name, path][0]:.1f}", *cells


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/votes", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("revision", help="the earlier revision, for example 88e648c2")
    parser.add_argument("--votes", type=count, default="2e5", help="votes of each burst (default: 2e5)")
    parser.add_argument("--connections", type=int, default=1024, help="open connections (default: 1024)")
    parser.add_argument("--rounds", type=int, default=3, help="bursts for each row (default: 3)")
    arguments = parser.parse_args()
    prerequisites.require_root("bench votes")
    prerequisites.install(prerequisites.missing_for("nspawn"), partial(print, file=sys.stderr))
    plan = Plan(HOUR, arguments.votes, 1, batch=1, connections=arguments.connections, poll="q1")
    with tempfile.TemporaryDirectory() as folder, revision(arguments.revision, Path(folder)) as code:
        sides = [Side("then", code, Path(folder)), Side("now", REPO, Path(folder))]
        with running(sides, ["up", "--yes"], ["converge"], ["rehearse"]):
            then, now = map(Collector, sides)
            rows = list(measure({REFERENCE: now, arguments.revision: then, "now": now}, plan, arguments.rounds))
    print(", ".join(f"{name}: {value}" for name, value in machine().items()))
    print(table(rows, COLUMNS))


if __name__ == "__main__":
    main()
