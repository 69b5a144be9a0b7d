"""Reads a live cluster for the live page: counts from Redis, the status of shippers, and the hosts.

Each reader needs only a few cheap requests. It raises SourceUnavailable within seconds if a source is unavailable, and
retries with the next call.
"""

from __future__ import annotations

import json
import select
import subprocess
import time
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial
from typing import Any

import redis

from primetime.core import ssh
from primetime.core.errors import PrimetimeError
from primetime.core.waiting import deadline, stretch
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls import in_hbase, in_redis, records
from primetime.data.storage.polls.records import Records
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.redis import client_of
from primetime.inventory.model import Inventory
from primetime.providers.base import provider_for
from primetime.shows.polls.vote_results import Result, read_results, voted_polls
from primetime.topology.shows import series
from primetime.workflows.control import node_details
from primetime.workflows.control.page_state import CUT, DOWN, UP, Node, Poll, Queue
from primetime.workflows.control.store_reader import StoreReader

TIMEOUT_S = 2.0
POLLS_EVERY_S = 1.0  # interval of searches for new polls, which read a few thousand keys
RECORDS_EVERY_S = 2.0  # between readings of the polls' times in HBase

# place on the map → inventory groups
MAP_AREAS = {
    "balancer": ("balancer",),
    "collector": ("collector",),
    "shipper": ("shipper",),
    "hbase": ("hbase_regionserver", "hbase_master", "hbase_thrift", "hdfs_datanode", "hdfs_namenode", "zookeeper"),
    "redis": ("redis",),
    "warehouse": ("warehouse",),
}


class SourceUnavailable(PrimetimeError):
    """A source is unavailable. The live page shows the message instead of its numbers."""


@dataclass(frozen=True)
class CountReading:
    """The total number of updates, and the poll to show.

    `each` maps a collector's address to the updates that it has accepted; empty without metrics of collectors.
    `refusing` has the collectors that are not ready.
    """

    total: int
    poll: Poll | None = None
    each: Mapping[str, int] = field(default_factory=dict)
    refusing: frozenset[str] = frozenset()


class Counts:
    """Reads totals of shows and counts of polls from Redis.

    Any client of a collector can vote with arbitrary names of polls and choices. So only names that the topology or
    primetime itself declares are shown.
    """

    counted = "counted in Redis"

    def __init__(self, inventory: Inventory) -> None:
        self._client = client_of(inventory, TIMEOUT_S)
        self._topology = inventory.topology
        self._shows: list[str] = []
        self._declared = inventory.topology.polls
        self._voted: list[records.Poll] = []
        self._polls = PollSelector()
        self._scanned_s = -POLLS_EVERY_S
        self._scanned_version = ""
        self._from_hbase: Records = {}
        self._hbase_reader = None
        if inventory.topology.in_group("hbase_thrift"):
            hbase = hbase_of(inventory, TIMEOUT_S, keep_silent=True)
            self._hbase_reader = StoreReader(partial(self._read_hbase, hbase), RECORDS_EVERY_S)

    def read(self) -> CountReading:
        if self._client is None:
            raise SourceUnavailable("no live counts, since this topology has no Redis")
        try:
            return self._read(self._client)
        except redis.RedisError as error:
            raise SourceUnavailable(f"Redis is unavailable: {error}") from error

    def _read(self, client: redis.Redis) -> CountReading:
        version = in_redis.version(client)
        if time.monotonic() > self._scanned_s + POLLS_EVERY_S or version != self._scanned_version:
            self._scan(client)
            self._scanned_s = time.monotonic()
            self._scanned_version = version
        totals = [client.get(f"total:{show}") for show in self._shows]
        found = read_results(client, self._voted)
        polls = [_for_page(show, result) for (show, _), result in found.items()]
        return CountReading(sum(int(total or 0) for total in totals), self._polls.select(polls))

    def _scan(self, client: redis.Redis) -> None:
        current = series.current_shows(self._topology, datetime.now(UTC))
        self._shows = list(dict.fromkeys([*self._shows, *current]))  # none leaves, or the total would fall
        voted = []
        for show in self._shows:
            voted += voted_polls(client, show, self._declared, self._from_hbase)
        self._voted = voted
        if self._hbase_reader:
            self._hbase_reader.start_if_due()

    def _read_hbase(self, hbase: Hbase) -> None:
        found: Records = {}
        for show in {poll.show for poll in self._voted}:
            found |= in_hbase.read(hbase, show)
        self._from_hbase = found


def _for_page(show: str, result: Result) -> Poll:
    choices = tuple(sorted(result.votes.items()))
    return Poll(result.poll, choices, show, sum(result.unverified.values()), has_gap=bool(result.gap))


class PollSelector:
    """Selects the poll to show: a new one, else the one that changed last, else the one with most votes.

    The present poll stays until it has not changed for HELD readings.
    """

    HELD = 8

    def __init__(self) -> None:
        self._before: dict[tuple[str, str], Poll] | None = None
        self._shown: tuple[str, str] | None = None
        self._unchanged_readings = 0

    def select(self, polls: Iterable[Poll]) -> Poll | None:
        """Returns None without polls."""
        now = {(poll.show, poll.name): poll for poll in polls}
        before = now if self._before is None else self._before
        moved = {key: poll for key, poll in now.items() if poll != before.get(key)}
        new = {key: poll for key, poll in moved.items() if key not in before}
        self._unchanged_readings = 0 if self._shown in moved else self._unchanged_readings + 1
        if self._shown not in now:
            self._shown = _busiest(new or moved or now)
        elif new or (moved and self._unchanged_readings > self.HELD):
            self._shown = _busiest(new or moved)
            self._unchanged_readings = 0
        self._before = now
        return now[self._shown] if self._shown else None


def _busiest(polls: Mapping[tuple[str, str], Poll]) -> tuple[str, str] | None:
    def users(key: tuple[str, str]) -> int:
        return polls[key].unverified + sum(count for _, count in polls[key].choices)

    return max(polls, key=users, default=None)


class Spools:
    """Reads the status files of shippers over persistent ssh connections."""

    def __init__(self, inventory: Inventory) -> None:
        self._inventory = inventory
        self._connections: dict[str, _StatusConnection] = {}

    def follow(self, inventory: Inventory) -> None:
        """Use another inventory from the next reading on."""
        self._inventory = inventory

    def read(self) -> dict[str, dict[str, Any] | None]:
        """Node → status of its shipper, or None if unavailable."""
        shippers = [node.name for node in self._inventory.topology.in_group("shipper")]
        local = [node for node in map(self._inventory.processes, shippers) if node]
        if local:
            return {node.name: node_details.local_shipper(node) for node in local}
        self._update_connections(self._inventory)
        for connection in self._connections.values():
            connection.invoke()
        until = deadline(TIMEOUT_S)
        return {node: connection.answer(until) for node, connection in self._connections.items()}

    def _update_connections(self, inventory: Inventory) -> None:
        """Open missing connections and close unneeded ones. Runs in the reader's thread."""
        nodes = [node.name for node in inventory.topology.in_group("shipper")]
        for gone in self._connections.keys() - nodes:
            self._connections.pop(gone).close()
        for node in nodes:
            self._connections.setdefault(node, _StatusConnection(inventory.located[node].ssh_config, node))

    def close(self) -> None:
        for connection in self._connections.values():
            connection.close()


class _StatusConnection:
    """An ssh connection that returns the shipper's status for each line sent. It is reopened if it was lost."""

    SCRIPT = "while read -r _; do cat /run/primetime-shipper/status.json || echo {}; echo; done"

    def __init__(self, ssh_config: str, node: str) -> None:
        self._config = ssh_config
        self._node = node
        ssh.start_login(ssh_config, node)
        self._process: subprocess.Popen[bytes] | None = None

    def invoke(self) -> None:
        if self._process is None:
            left_s = ssh.start_login(self._config, self._node).began_s + stretch(1) - time.monotonic()
            command = ssh.command(self._config, self._node, self.SCRIPT, round(stretch(2)), within_s=left_s)
            self._process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0
            )
        assert self._process.stdin
        try:
            self._process.stdin.write(b"\n")
        except OSError:
            self.close()

    def answer(self, until: float) -> dict[str, Any] | None:
        received = b""
        while self._process and self._process.stdout and not received.endswith(b"\n"):
            ready = select.select([self._process.stdout], [], [], max(0.0, until - time.monotonic()))[0]
            part = self._process.stdout.read(65536) if ready else b""
            if not part:
                self.close()
                return None
            received += part
        try:
            return dict(json.loads(received)) or None
        except ValueError:
            return None

    def close(self) -> None:
        if self._process:
            self._process.kill()
            self._process.communicate()
            self._process = None


def queues(before: Mapping[str, Any], now: Mapping[str, Any]) -> Iterator[Queue]:
    """Queues of all sinks on all collectors. Rates come from the difference between two readings of `Spools`."""
    for node, status in now.items():
        if not status:
            yield Queue(node, "hbase", 0, 0.0, 0, "no status from its shipper", silent=True)
            continue
        earlier = before.get(node) or status
        seconds = (status["at_ms"] - earlier["at_ms"]) / 1000
        for sink, report in status["sinks"].items():
            if report.get("disabled"):
                continue
            done = report["events"] - earlier["sinks"].get(sink, {}).get("events", report["events"])
            rate = round(max(0, done) / seconds) if seconds > 0 else 0
            failing = (report["last_error"] or "failing") if report["failing_s"] else ""
            yield Queue(node, sink, report["lag_events"], report["lag_seconds"], rate, failing)


class Hosts:
    """Reads the states of all hosts."""

    def __init__(self, inventory: Inventory) -> None:
        self._inventory = inventory
        self._driver = provider_for(inventory.topology).fault_driver()

    def follow(self, inventory: Inventory) -> None:
        """Use another inventory from now on."""
        self._inventory = inventory

    def read(self) -> list[Node]:
        """All hosts, with one entry for each place on the map."""
        states = {}
        for node in self._driver.list_nodes() if self._driver else []:
            cut = any(fault.kind == "down" for fault in node.extra.get("faults", ()))
            states[node.name] = CUT if cut else UP if node.state == "running" else DOWN
        gone = UP if self._driver is None else DOWN
        inventory = self._inventory
        return [
            Node(node.name, place, inventory.located[node.name].address, node.groups, states.get(node.name, gone))
            for node in inventory.topology.nodes
            for place in map_areas(node.groups)
        ]


def map_areas(groups: Iterable[str]) -> list[str]:
    """The places of a host on the map, or `other` if it is not on the path of updates."""
    areas = [place for place, wanted in MAP_AREAS.items() if set(wanted) & set(groups)]
    return areas or ["other"]
