"""Measures how fast a running topology accepts a burst of one show, and when all of it is stored.

There are three parts: bursts with `rehearse` at several batch sizes, a sustained load with the store's lag, and the
delay from 204 to readable at a low rate. Everything is measured from outside, with the command line and HBase's
gateway. Bursts and the sustained load use HTTPS if the topology has it, and end with their rehearsal certificates.
"""

import argparse
import json
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Event, Thread
from typing import Any

from primetime.core import ssh
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.event import row_key
from primetime.core.parsing.quantities import count, seconds
from primetime.core.paths import REPO
from primetime.core.terminal.console import table
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.shows.rehearsal import worker_pool
from primetime.shows.rehearsal.ids import event_id, new_run
from primetime.shows.rehearsal.plan import SENDING_SHARE, Burst, Plan
from primetime.shows.rehearsal.worker_messages import ACKED
from primetime.topology import load

SETTLED_WITHIN_S = 300
MAX_UPDATES = 20_000_000  # per part
CALM_PER_S, CALM_S = 5_000, 20.0
SAMPLE_EVERY = 250  # events: 50 ms of a calm load
LAG_EVERY_S = 0.5
READABLE_WITHIN_S = 30.0
COLUMNS = ("batch", "connections", "accepted in s", "best second", "p50 ms", "p99 ms", "stored after s", "missing")
STATUS = "/run/primetime-shipper/status.json"


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/burst", description=__doc__.partition("\n")[0])
    parser.add_argument("-t", "--topology", default="demo", help="a running topology (default: demo)")
    parser.add_argument("--updates", default="1e6", help="updates per burst (default: 1e6)")
    parser.add_argument("--in", dest="within", default="5s", help="duration of a burst (default: 5s)")
    parser.add_argument("--batches", default="10,10,10,10,10,5,1", help="send a burst for each of these batch sizes")
    parser.add_argument("--rate", default="110e3", help="updates per second of the sustained load; 0: skip it")
    parser.add_argument("--for", dest="lasting", default="60s", help="duration of the sustained load")
    parser.add_argument("--no-delay", action="store_true", help="skip the delay at a low rate")
    arguments = parser.parse_args()
    bench = Bench(arguments.topology)
    updates, within = count(arguments.updates), seconds(arguments.within)
    rows: list[tuple[str, ...]] = []
    try:
        for batch in filter(None, arguments.batches.split(",")):
            rows.append(bench.burst(updates, within, int(batch)))
    finally:  # print finished rows even if a later burst fails
        if rows:
            print(table(rows, COLUMNS))
    if arguments.rate != "0":
        print(bench.sustained(count(arguments.rate), seconds(arguments.lasting)))
    if not arguments.no_delay:
        print(bench.delay())


class Bench:
    """A running topology."""

    def __init__(self, topology: str) -> None:
        self._name = topology
        self._inventory: Inventory = live(load(topology))

    def burst(self, updates: int, within_s: float, batch: int) -> tuple[str, ...]:
        """Run a rehearsal; returns its row of the table."""
        self.settle()
        found = self.rehearse(updates, within_s, batch)
        accepted, stored = found["accept_seconds"], found["stored_seconds"]
        after = "-" if stored is None or accepted is None else f"{stored - accepted:.2f}"
        row = found["batch"], found["connections"], accepted, max(found["per_second"]), found["p50_ms"], found["p99_ms"]
        return (*map(str, row), after, str(found["missing"]))

    def sustained(self, rate: int, lasting_s: float) -> str:
        """Run a steady load; returns the accepted rate and HBase's largest lag."""
        self.settle()
        with self._lag() as lags:
            # a burst is sent in only a part of its duration, which would be a higher rate
            found = self.rehearse(int(rate * lasting_s), round(lasting_s / SENDING_SHARE, 3), 10)
        accepted = found["acked"] / found["accept_seconds"] if found["accept_seconds"] else 0
        return (
            f"sustained {lasting_s:g} s: {accepted:,.0f} updates/s accepted of {rate:,} requested; HBase at most "
            f"{max(lags, default=0):.1f} s behind (median {statistics.median(lags or [0]):.1f} s), "
            f"missing {found['missing']}"
        )

    def delay(self) -> str:
        """Measure the time from a record's commit, which is its cells' time, until a reader finds them."""
        self.settle()
        plan = Plan(self._inventory.topology.shows[0], int(CALM_PER_S * CALM_S), CALM_S, batch=10)
        burst = Burst(new_run(time.time_ns() // 1_000_000), plan)
        entrance = self._inventory.entrance()
        with ThreadPoolExecutor(1) as pool:
            sending = pool.submit(worker_pool.send, burst, entrance, lambda text: None)
            delays = sorted(self._watch(burst))
            unacknowledged = plan.requests - sending.result().outcomes.count(ACKED)
        return (
            f"from 204 to readable at {CALM_PER_S:,} updates/s: median {statistics.median(delays):.2f} s, "
            f"95 of 100 within {delays[len(delays) * 95 // 100]:.2f} s ({len(delays)} events sampled, "
            f"{unacknowledged} requests not acknowledged)"
        )

    def rehearse(self, updates: int, within_s: float, batch: int) -> dict[str, Any]:
        """Run a rehearsal; returns the JSON that it prints."""
        if updates > MAX_UPDATES:
            raise UsageError(f"{updates} updates: this measurement sends at most {MAX_UPDATES} at once")
        words = ["rehearse", "-t", self._name, "--json", "--updates", str(updates), "--in", f"{within_s:g}s"]
        command = [str(REPO / "bin" / "primetime"), *words, "--batch", str(batch)]
        done = subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL)
        if done.returncode not in (0, 3):
            raise PrimetimeError(f"the rehearsal failed, so there is no result:\n{done.stderr[-2000:]}")
        found: dict[str, Any] = json.loads(done.stdout.splitlines()[-1])
        print(f"  {found['run']}: {found['acked']:,} of {found['sent']:,} acknowledged", file=sys.stderr)
        return found

    def _watch(self, burst: Burst) -> Iterator[float]:
        """Yield the delays of sampled events of a running burst, in its order."""
        hbase = hbase_of(self._inventory)
        show = burst.plan.show.encode()
        for number in range(SAMPLE_EVERY, burst.plan.updates, SAMPLE_EVERY):
            id_ = event_id(burst.run_bytes, number)
            row = row_key(id_, show, burst.pos_ms(number))
            deadline = time.monotonic() + READABLE_WITHIN_S
            while not (cells := list(hbase.scan("events", row, row + b"\0", prefix=id_, keys_only=True))):
                if time.monotonic() > deadline:
                    raise PrimetimeError(
                        f"event {number} was not readable within {READABLE_WITHIN_S:g} s", hint="see `status`"
                    )
                time.sleep(0.01)
            yield time.time() - cells[0][3] / 1000
        hbase.close()

    @contextmanager
    def _lag(self) -> Iterator[list[float]]:
        """Record HBase's lag in seconds, the largest of all shippers, while the block runs."""
        lags: list[float] = []
        done = Event()

        def look() -> None:
            while not done.wait(LAG_EVERY_S):
                lags.append(max(lag for lag, _ in self._shippers()))

        watching = Thread(target=look, daemon=True)
        watching.start()
        try:
            yield lags
        finally:
            done.set()
            watching.join()

    def settle(self) -> None:
        """Wait until HBase and Redis have all earlier events, so that a part starts without a backlog."""
        deadline = time.monotonic() + SETTLED_WITHIN_S
        while waiting := {sink for _, sinks in self._shippers() for sink, events in sinks.items() if events}:
            if time.monotonic() > deadline:
                raise PrimetimeError(
                    f"{' and '.join(sorted(waiting))} did not catch up within {SETTLED_WITHIN_S} s, so the next part "
                    f"was not started: `bin/primetime ledger -t {self._name}` shows what waits, and why"
                )
            time.sleep(0.5)

    def _shippers(self) -> list[tuple[float, dict[str, int]]]:
        """Return (HBase's lag in seconds, {sink: waiting events}) for each shipper."""
        found = []
        for node in self._inventory.topology.in_group("shipper"):
            command = ssh.command(self._inventory.located[node.name].ssh_config, node.name, f"cat {STATUS}")
            said = subprocess.run(command, capture_output=True, text=True, check=True).stdout
            sinks = json.loads(said)["sinks"]
            waiting = {name: int(sink.get("lag_events", 0)) for name, sink in sinks.items()}
            found.append((float(sinks["hbase"]["lag_seconds"]), waiting))
        return found


if __name__ == "__main__":
    main()
