"""Invented samples of an evening with two shows, under the names and labels of the product's metrics.

Every value is a function of time. Both polls open with a burst of five seconds, and voting then goes on more slowly.
Unlike real scrapes, all samples of a round have the same time. There are no metrics of HBase, HDFS or ZooKeeper.
"""

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import product

from primetime.core.vote_outcomes import BAD_TOKENS, COUNTED, FAULTS, INVALID_REQUESTS, UNVERIFIED
from primetime.data.storage.spool.client_report import BOUNDS_S

SCRAPE_S = 5
BURST_RATE = 9000  # events a second of one collector, for one scrape
QUIZ, TALENT, LAST_QUIZ = "quiz-20270109", "talent", "quiz-20270102"
COLLECTOR, SHIPPER = "primetime_collector_", "primetime_shipper_"
REDIS = {"job": "redis_exporter"}
COMMIT_BOUNDS = (0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2)
Curve = Callable[[int], float]
Series = Iterator[tuple[str, Curve]]


def _key(name: str, **labels: object) -> str:
    return name + "{" + ",".join(f'{label}="{value}"' for label, value in labels.items()) + "}"


def _constant(value: float) -> Curve:
    return lambda at: value


def _times(factor: float, curve: Curve) -> Curve:
    return lambda at: factor * curve(at)


@dataclass
class Evening:
    """`start` is a multiple of SCRAPE_S. A fault begins at its time, and does not end."""

    start: int
    collectors: int
    hbase_stops: float = math.inf
    quiz_is_refused: float = math.inf
    redis_gaps: int = 0

    def series(self) -> dict[str, Curve]:
        found = dict(self._others())
        for number in range(1, self.collectors + 1):
            node = f"edge-{number}"
            found.update(self._collector(node))
            found.update(self._shipper(node))
            found.update(self._host(node, number))
        return found

    def _votes(self, show: str) -> Curve:
        """The votes that one collector has accepted."""
        opens = self.start + (360 if show == QUIZ else 660)
        height = BURST_RATE if show == QUIZ else BURST_RATE / 2

        def votes(at: int) -> float:
            until = min(at, self.quiz_is_refused) if show == QUIZ else at
            if until <= opens:
                return 0
            after = until - opens - SCRAPE_S
            return height * SCRAPE_S + height * 6 * (1 - math.exp(-after / 30)) + 120 * after

        return votes

    def _events(self, at: int) -> float:
        return self._votes(QUIZ)(at) + self._votes(TALENT)(at)

    def _busy(self, at: int) -> float:
        """The present rate, as a share of the burst's."""
        return (self._events(at) - self._events(at - SCRAPE_S)) / SCRAPE_S / BURST_RATE

    def _refused(self, at: int) -> float:
        return 120 * max(0, at - self.quiz_is_refused)

    def _collector(self, node: str) -> Series:
        def key(name: str, **labels: object) -> str:
            return _key(COLLECTOR + name, job="collector", node=node, **labels)

        yield _key("up", job="collector", node=node), _constant(1)
        yield _key("probe_success", job="probe", group="collector", endpoint="http", node=node), _constant(1)
        yield key("ready"), _constant(1)
        for name in ("events_total", "commit_events_sum", "connections_accepted_total"):
            yield key(name), self._events
        for name in ("commit_failures_total", "handshakes_refused_total", "unverified_events_total"):
            yield key(name), _constant(0)
        yield key("commit_events_count"), lambda at: 50 * (at - self.start)
        for bound in (*COMMIT_BOUNDS, "+Inf"):
            yield key("commit_seconds_bucket", le=bound), _times(min(1, float(bound) * 50), self._events)
        yield key("requests_total", route="events", code=204), self._events
        yield key("requests_total", route="events", code=400), lambda at: self._events(at) / 2000
        yield key("requests_total", route="events", code=401), self._refused
        yield key("requests_total", route="events", code=503), _constant(0)
        for reason in INVALID_REQUESTS:
            yield key("invalid_requests_total", reason=reason), _times((reason == "format") / 2000, self._events)
        for show, poll in ((QUIZ, "question-7"), (TALENT, "final")):
            declared = show.partition("-")[0]
            yield key("show_events_total", show=declared), self._votes(show)
            yield key("open_poll_votes", show=show, poll=poll), _times(self.collectors * 0.99, self._votes(show))
            for reason in {**INVALID_REQUESTS, **BAD_TOKENS}:
                refusals = self._refused if (show, reason) == (QUIZ, "wrong") else _constant(0)
                yield key("show_refusals_total", show=declared, reason=reason), refusals
        for state in ("reading", "writing", "waiting"):
            yield key("connections", state=state), lambda at: 2500 + 4000 * self._busy(at)
        yield key("connections_limit"), _constant(32768)
        yield key("spool_bytes"), lambda at: 2e8 + 2e6 * self._lag("hbase", at)
        yield key("spool_sealed_bytes"), lambda at: 2e6 * self._lag("hbase", at)
        yield key("spool_budget_bytes"), _constant(4e9)
        yield key("spool_oldest_seconds"), lambda at: 8 + self._lag("hbase", at)

    def _stalled(self, sink: str, at: int) -> float:
        return max(0, at - self.hbase_stops) if sink == "hbase" else 0

    def _lag(self, sink: str, at: int) -> float:
        return self._stalled(sink, at) + {"hbase": 6, "redis": 2, "warehouse": 9}[sink] * self._busy(at - SCRAPE_S)

    def _stored(self, sink: str) -> Curve:
        def stored(at: int) -> float:
            until = int(min(at, self.hbase_stops)) if sink == "hbase" else at
            scrapes = {"hbase": 3, "redis": 2, "warehouse": 4}[sink]
            return sum(self._events(until - back * SCRAPE_S) for back in range(scrapes)) / scrapes

        return stored

    def _shipper(self, node: str) -> Series:
        def key(name: str, **labels: object) -> str:
            return _key(SHIPPER + name, job="shipper", node=node, **labels)

        yield _key("up", job="shipper", node=node), _constant(1)
        yield key("report_timestamp_seconds"), float
        for sink in ("hbase", "redis", "warehouse"):
            yield key("lag_seconds", sink=sink), lambda at, sink=sink: self._lag(sink, at)
            yield key("last_batch_timestamp_seconds", sink=sink), lambda at, sink=sink: at - self._stalled(sink, at)
            yield key("lag_events", sink=sink), lambda at, sink=sink: 240 * self._lag(sink, at)
            for name in ("failing_seconds", "lost_segments", "kept_segments"):
                yield key(name, sink=sink), _constant(0)
            yield key("events_total", sink=sink, lane=sink), self._stored(sink)
            yield key("batches_total", sink=sink, lane=sink), _times(0.01, self._stored(sink))
            for name in ("retries_total", "resent_total", "dead_letters_total"):
                yield key(name, sink=sink, lane=sink), _constant(0)
        for (show, poll), outcome in product(((QUIZ, "question-7"), (TALENT, "final")), (COUNTED, UNVERIFIED, *FAULTS)):
            share = {COUNTED: 0.99, UNVERIFIED: 0.01}.get(outcome, 0)
            yield (
                key("votes_total", show=show, poll=poll, outcome=outcome, lane="redis"),
                _times(share, self._votes(show)),
            )
        shares = dict(zip((*BOUNDS_S, "+Inf"), (0.55, 0.85, 0.97, 0.995, 1, 1, 1, 1), strict=True))
        for version, device, bound in product(("4.1", "4.2", "4.3"), ("phone", "tablet", "desktop"), shares):
            labels = {"lane": "redis", "version": version, "device": device, "le": bound}
            yield key("client_ack_seconds_bucket", **labels), _times(shares[bound] / 100, self._events)

    def _host(self, node: str, number: int) -> Series:
        def key(name: str, **labels: object) -> str:
            return _key(f"node_{name}", job="base_exporter", node=node, **labels)

        yield _key("up", job="base_exporter", node=node), _constant(1)
        yield key("load1"), self._busy
        for cpu in range(4):
            yield key("cpu_seconds_total", cpu=cpu, mode="idle"), lambda at: 0.8 * at - self._events(at) / 20000
        yield key("memory_MemTotal_bytes"), _constant(8e9)
        yield key("memory_MemAvailable_bytes"), _constant(6e9 - number * 2e7)
        yield key("filesystem_size_bytes", mountpoint="/"), _constant(4e10)
        yield key("filesystem_avail_bytes", mountpoint="/"), _constant(3e10 - number * 1e8)
        for name in ("network_receive_bytes_total", "network_transmit_bytes_total", "disk_written_bytes_total"):
            yield key(name, device="a"), _times(300 + number, self._events)
        yield key("pressure_io_waiting_seconds_total"), _times(1e-5, self._events)

    def _others(self) -> Series:
        yield _key("up", job="prober", node="watch-1", topology="tv"), _constant(1)
        for show, begins in ((QUIZ, self.start + 300), (TALENT, self.start + 600)):
            yield _key("primetime_show_begins_timestamp_seconds", show=show), _constant(begins)
            yield _key("primetime_show_lead_timestamp_seconds", show=show), _constant(begins - 1800)
        yield _key("up", job="hbase_regionserver", node="store-1"), lambda at: at < self.hbase_stops
        for node, role in (("cache-1", "master"), ("cache-2", "slave")):
            yield _key("up", job="redis_exporter", node=node), _constant(1)
            yield _key("redis_instance_info", **REDIS, node=node, role=role), _constant(1)
            for name in ("up", "aof_last_write_status"):
                yield _key(f"redis_{name}", **REDIS, node=node), _constant(1)
            yield _key("redis_connected_clients", **REDIS, node=node), _constant(self.collectors * 2)
            yield _key("redis_memory_max_bytes", **REDIS, node=node), _constant(4e9)
            yield _key("redis_memory_used_bytes", **REDIS, node=node), lambda at: 1e9 + 3000 * self._events(at)
            yield _key("redis_commands_processed_total", **REDIS, node=node), self._events
            duration = _key("redis_commands_duration_seconds_total", **REDIS, node=node, cmd="evalsha")
            yield duration, _times(5e-5, self._events)
        yield _key("redis_master_link_up", **REDIS, node="cache-2"), _constant(1)
        yield _key("redis_keys_count", **REDIS, node="cache-1", key="gap:*"), lambda at: self.redis_gaps
