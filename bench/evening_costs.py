"""Measures what events cost HBase and Redis, for bench/evening.

Each revision runs as a cluster of processes. All get the same events at once, because a machine's speed varies.
"""

import http.client
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from pathlib import Path

import yaml

from primetime.core.errors import PrimetimeError
from primetime.core.parallel import in_parallel
from primetime.core.waiting import pause, wait_until
from primetime.data.storage.hbase import admin
from primetime.data.storage.tables.ledger import events_read
from primetime.inventory.clients.hbase import gateway_of, hbase_of
from primetime.inventory.clients.redis import client_of
from primetime.inventory.live import live
from primetime.topology import load
from tests.support.hbase.evening import phone_events
from tests.support.shipping import SHOW

STEADY_PER_S = 220  # one of 42 collectors, in an evening of 50 million events
CONNECTIONS, TIMEOUT_S = 16, 900
STORE = ["zookeeper", "hdfs/namenode", "hdfs/datanode", "hbase/master", "hbase/regionserver", "hbase/thrift"]
HBASE_CPU, LAG = "HBase's CPU µs for an event of steady traffic", "  seconds by which live counts lag"
REDIS_CPU, DISK = "Redis' CPU µs for a vote", "HBase's bytes on disk for an event"
READABLE = "seconds until a burst after steady traffic is stored"
GOALS = {HBASE_CPU: 0.3, LAG: 1.0, REDIS_CPU: 0.85, DISK: 0.45, READABLE: 1.0}


class Cluster:
    """A running cluster of processes."""

    def __init__(self, file: Path) -> None:
        self._inventory = live(load(str(file)))
        store, client = self._inventory.processes("store-1"), client_of(self._inventory, TIMEOUT_S)
        assert store and client
        self._store, self._redis = store, client
        self._sent = [0] * CONNECTIONS

    def steady(self, events: Sequence[bytes]) -> dict[str, float]:
        before_s, began_s, behind = self._hbase_cpu_s(), time.monotonic(), self._send(events, 1, STEADY_PER_S)
        if (per_s := len(events) / (time.monotonic() - began_s)) < 0.9 * STEADY_PER_S:
            print(f"warning: only {per_s:.0f} events a second were sent: use an idle machine", file=sys.stderr)
        cpu_s = self._hbase_cpu_s() - before_s
        return {HBASE_CPU: cpu_s / len(events) * 1e6, LAG: statistics.mean(behind) / STEADY_PER_S}

    def burst(self, votes: Sequence[bytes]) -> dict[str, float]:
        before_s, began_s = self._redis_cpu_s(), time.monotonic()
        self._send(votes, 100, float("inf"))
        sent = sum(self._sent)
        with closing(hbase_of(self._inventory)) as hbase:
            wait_until(lambda: sum(events_read(hbase, SHOW).values()) == sent, TIMEOUT_S, lambda: "HBase lacks events")
        stored_s = time.monotonic() - began_s
        wait_until(lambda: not self._count_backlog(), TIMEOUT_S, lambda: "Redis lacks events")
        if self._redis.hgetall(f"tally:{SHOW}:final") != {"a": str(len(votes))}:
            raise PrimetimeError("the tally in Redis differs from the votes")
        return {REDIS_CPU: (self._redis_cpu_s() - before_s) / len(votes) * 1e6, READABLE: stored_s}

    def disk(self) -> dict[str, float]:
        admin.flush_table(*gateway_of(self._inventory), "events")
        files = self._store.folder.glob("hbase/data/default/events/*/e/[!.]*")
        return {DISK: sum(file.stat().st_size for file in files) / sum(self._sent)}

    def _send(self, events: Sequence[bytes], batch: int, per_s: float) -> list[int]:
        """Return samples of the number of acknowledged events that Redis had not counted."""
        address, began_s, behind = self._inventory.endpoint("collector", "http"), time.monotonic(), []

        def post(number: int) -> None:
            with closing(http.client.HTTPConnection(*address, timeout=TIMEOUT_S)) as connection:
                for first in range(number * batch, len(events), batch * CONNECTIONS):
                    pause(max(0, began_s + first / per_s - time.monotonic()))
                    connection.request("POST", "/events", b"[%b]" % b",".join(part := events[first : first + batch]))
                    with connection.getresponse() as response:
                        if response.status != 204:
                            raise PrimetimeError(f"the collector answers {response.status}: use an idle machine")
                    self._sent[number] += len(part)
                    if number == 0 and batch == 1:
                        behind.append(self._count_backlog())

        in_parallel(post, range(CONNECTIONS), CONNECTIONS)
        return behind

    def _count_backlog(self) -> int:
        return sum(self._sent) - int(self._redis.get(f"total:{SHOW}") or 0)

    def _redis_cpu_s(self) -> float:
        info = self._redis.info("cpu")
        return float(info["used_cpu_user_main_thread"] + info["used_cpu_sys_main_thread"])

    def _hbase_cpu_s(self) -> float:
        """Of all its daemons, with the gateway."""
        stats = (Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split() for pid in self._store.pids())
        return sum(int(fields[11]) + int(fields[12]) for fields in stats) / os.sysconf("SC_CLK_TCK")


def run(code: Path, command: str, file: Path, *options: str) -> None:
    environment = {key: text for key, text in os.environ.items() if key != "PYTHONPATH"}
    words = [str(code / "bin/primetime"), command, "--yes", "-t", str(file), *options]
    process = subprocess.run(words, cwd=code, env=environment, capture_output=True, text=True)
    if process.returncode:
        raise PrimetimeError(f"{' '.join(words)} has failed: {process.stderr[-2000:]}")


@contextmanager
def running(code: Path, file: Path) -> Iterator[Cluster]:
    groups = {
        "edge": {"roles": ["collector", "shipper"], "count": 1, "memory_mb": 1024},
        "store": {"roles": STORE, "count": 1, "memory_mb": 2816},
        "redis": {"roles": ["redis"], "count": 1, "memory_mb": 2048},
    }
    keys = {"name": file.stem, "provider": "processes", "image": "bookworm", "shows": [SHOW], "groups": groups}
    file.write_text(yaml.safe_dump(keys | {"settings": {"hdfs_replication": 1}}))
    try:
        run(code, "up", file)
        yield Cluster(file)
    finally:
        run(code, "down", file, "--purge")


def compare(clusters: Mapping[str, Cluster], votes: int, steady_s: int) -> dict[str, dict[str, float]]:
    warm_up, heartbeats = (partial(Cluster.steady, events=phone_events(STEADY_PER_S * steady_s)) for _ in range(2))
    rows: dict[str, dict[str, float]] = {what: {} for what in GOALS}
    for step in (warm_up, heartbeats, partial(Cluster.burst, votes=phone_events(votes, "final")), Cluster.disk):
        for label, figures in zip(clusters, in_parallel(step, clusters.values()), strict=True):
            for what, value in figures.items():
                rows[what][label] = value
    return rows


def measure(trees: Mapping[str, Path], votes: int = 1_000_000, steady_s: int = 60) -> dict[str, dict[str, float]]:
    """Return measurement → label of a checkout → value."""
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        files = {label: Path(folder, f"bench-costs-{label}.yml") for label in trees}
        clusters = {label: stack.enter_context(running(trees[label], files[label])) for label in trees}
        return compare(clusters, votes, steady_s)
