"""Controls a live cluster for the live page: sends bursts, causes and repairs faults, adds and removes a collector."""

from __future__ import annotations

import functools
import http.client
import time
from collections.abc import Callable
from contextlib import closing, suppress
from functools import cached_property
from typing import Any, NamedTuple

import redis

from primetime.core import http_client, ssh
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.event import DRILL_SHOW
from primetime.core.plurals import plural
from primetime.core.waiting import stretch
from primetime.data.storage.counts import basis
from primetime.data.storage.polls.records import Poll
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.redis import client_of
from primetime.inventory.cluster_identity import ClusterIdentity
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.maintenance import drain
from primetime.providers.base import provider_for
from primetime.providers.local import expiry, extra_collector
from primetime.providers.local.spool_disk import SpoolDisk, image_of
from primetime.rolespec.settings import value
from primetime.shows.polls import live_counts
from primetime.shows.polls.vote_results import LETTERS
from primetime.shows.rehearsal.record import runs
from primetime.topology import Topology, load, read_file
from primetime.topology.secrets.quoting import HostMask
from primetime.topology.shows.series import rehearsal_show
from primetime.workflows.control import node_details
from primetime.workflows.control.collector_metrics import CollectorState, read_state
from primetime.workflows.control.own_commands import OwnCommands
from primetime.workflows.control.repeats import count_repeats
from primetime.workflows.guards.changing import Terms, changing, check_fault
from primetime.workflows.guards.policy import Overrides
from primetime.workflows.shows import rehearse

RESPONSE_TIMEOUT_S = 2.0
MAX_COMPARED_RUNS = 20  # rehearsals to compare, 1 to 2 s each


def _ignore(step: str) -> None:
    pass


class Ballot(NamedTuple):
    """The poll in which a burst votes. With `choices`, new viewers vote for these, and the first one wins."""

    poll: str
    choices: tuple[str, ...] = ()
    show: str = ""  # by default that of rehearsals


class ClusterControl:
    """Operations on the cluster.

    `follow` is called with each new inventory, and `compared` with the result of each `ledger`, or {} after a reset.
    """

    def __init__(
        self,
        inventory: Inventory,
        follow: Callable[[Inventory], None] = lambda inventory: None,
        compared: Callable[[dict[str, Any]], None] = lambda report: None,
        *,
        is_drill: bool = False,
    ) -> None:
        self.inventory = self._declared = inventory
        self._follow = follow
        self._compared = compared
        self._fault_terms = (
            Terms(invented_shows=(DRILL_SHOW, rehearsal_show(inventory.topology))) if is_drill else Terms()
        )
        self.extra = ""  # the added collector
        provider = provider_for(inventory.topology)
        self._driver = provider.fault_driver()
        obstacles = provider.obstacles()
        self.local = self._driver is not None
        self.cannot_break = obstacles.faults
        self.no_small_disk = obstacles.full_disk
        self.no_hosts = obstacles.converge
        self.identity = ClusterIdentity.of(inventory.topology)
        self._commands = OwnCommands(self.identity)

    def nodes(self, group: str) -> list[str]:
        return [node.name for node in self.inventory.topology.in_group(group)]

    def running_command(self) -> str:
        """The command that is running on the topology, or an empty string."""
        return str(self._driver.ex_at_work() or "") if self._driver else ""

    def burst(
        self, updates: int, over_s: float, batch: int, say: Callable[[str], None], ballot: Ballot | None = None
    ) -> dict[str, Any]:
        """Run a rehearsal, with votes only if a ballot is given, and return its certificate."""
        arguments = ["rehearse", "--updates", str(updates), "--in", f"{over_s:g}s", "--batch", str(batch)]
        if ballot:
            arguments += [f"--poll={ballot.poll}", f"--show={ballot.show}"]
            arguments += [f"--choice={choice}" for choice in ballot.choices]
        return self._command(arguments, say)

    def repeats(self, certificate: dict[str, Any]) -> int:
        """The number of a rehearsal's events that arrived again."""
        if not certificate["duplicates"]:
            return 0
        with closing(hbase_of(self.inventory)) as hbase:
            return count_repeats(hbase, certificate["show"], certificate["run"])

    def record_faults(self, run: str, faults: dict[str, float]) -> None:
        """Add deliberate faults to the certificate of a rehearsal."""
        rehearse.record_faults(runs(self.inventory.topology) / run, faults)

    def votes(self, poll: str) -> dict[str, int]:
        """The live counts of a poll from `begin_poll`: choice → users. Empty during a gap, or without Redis' answer."""
        client = client_of(self.inventory, RESPONSE_TIMEOUT_S)
        with suppress(PrimetimeError, redis.RedisError):
            if client:
                return live_counts.read(client, self._own_poll(poll))
        return {}

    def begin_poll(self, poll: str) -> None:
        """Begin the live counts of a new poll of primetime's own. No shipper would repair a gap from before it."""
        if client := client_of(self.inventory, RESPONSE_TIMEOUT_S):
            with suppress(redis.RedisError):  # the votes are sent anyway
                basis.begin(client, self._own_poll(poll), time.time_ns() // 1_000_000)

    def _own_poll(self, name: str) -> Poll:
        return Poll(rehearsal_show(self.inventory.topology), name, LETTERS)

    def verify(self, say: Callable[[str], None]) -> dict[str, Any]:
        """The result of `verify --json`."""
        return self._command(["verify"], say)

    def ledger(self, say: Callable[[str], None]) -> dict[str, Any]:
        """The result of `ledger --json`, which compares all ids of recent rehearsals."""
        report = self._command(["ledger", "--every-id", "--runs", str(MAX_COMPARED_RUNS)], say)
        self._compared(report)
        return report

    def reset(self, say: Callable[[str], None]) -> dict[str, Any]:
        """The result of `demo reset --json`, which also removes an added collector."""
        return self._command(["demo", "reset"], say, self._declared.topology.argument)

    def created_ms(self) -> dict[str, int]:
        """The time of each host's creation, as far as it is known."""
        nodes = self._driver.list_nodes() if self._driver else []
        return {node.name: int(node.created_at.timestamp() * 1000) for node in nodes if node.created_at}

    def follow_reset(self) -> None:
        """Use the hosts that a reset has left, and forget earlier comparisons."""
        self._compared({})
        self._declared = live(self._reload_topology())
        self._use_inventory(self._declared, "")

    def store_has_master(self) -> bool:
        """Whether HBase's master answers. Reads and writes go on for a while without one."""
        try:
            with closing(hbase_of(self.inventory, stretch(RESPONSE_TIMEOUT_S), keep_silent=True)) as hbase:
                hbase.table_names()
        except PrimetimeError:
            return False
        return True

    def _reload_topology(self) -> Topology:
        """Read the file again, since `demo` may have applied edits. OtherCluster if it now names another cluster."""
        topology = read_file(self._declared.topology.argument)
        self.identity.require(topology)
        return topology

    def postpone_expiry(self, more_s: float) -> None:
        """Postpone the deletion of the hosts. Raises PrimetimeError if none is scheduled."""
        topology = self._declared.topology
        at_s = expiry.expires_at(topology.name)
        if at_s is None:
            command = topology.command("demo", "--expires", "2h")
            raise PrimetimeError(f"{topology.name} has no expiry", hint=f"set one with {command}")
        self.identity.require(topology)
        expiry.schedule(topology, at_s + more_s)

    def require_same(self) -> None:
        """Raise OtherCluster if another cluster has taken the name."""
        self.identity.require(self._declared.topology)

    def check_fault(self) -> None:
        """Raise a Refusal on air, or if another cluster has taken the name."""
        self.require_same()
        check_fault(self._declared.topology, self._fault_terms)

    def kill(self, node: str) -> None:
        """Kill a host with SIGKILL."""
        self.check_fault()
        self._fault_driver().ex_kill(self._node(node))

    def start(self, node: str) -> None:
        """Start a host, if it is not running."""
        self._fault_driver().start_node(self._node(node))

    def unplug(self, node: str) -> None:
        self.check_fault()
        self._fault_driver().ex_link_down(self._node(node))

    def plug(self, node: str) -> None:
        self._fault_driver().ex_link_up(self._node(node))

    def next_collector_name(self) -> str:
        """The name for another collector."""
        return extra_collector.extra_host_name(self._declared.topology)

    def add(self, say: Callable[[str], None], begin: Callable[[str], None] = _ignore) -> dict[str, Any]:
        """Create, converge and verify another collector. Returns {"seconds" of each step, "checked"}.

        `begin` gets the name of each step. Raises NotAsDeclared if a check fails. The caller must remove the collector
        again, even after an error.
        """
        node = self.next_collector_name()
        argument = str(extra_collector.write(self._reload_topology()))
        seconds = dict[str, float]()
        began = time.monotonic()
        begin("creating")
        self._command(["up", "--yes"], say, argument)
        seconds["created"] = time.monotonic() - began
        self._use_inventory(live(load(argument)), node)
        begin("converging")
        self._command(["converge"], say, argument)
        seconds["converged"] = time.monotonic() - began - seconds["created"]
        begin("verifying")
        report = self._command(["verify", "--node", node], say, argument)
        seconds["verified"] = time.monotonic() - began - seconds["created"] - seconds["converged"]
        if report["failed"]:
            first = report["failed"][0]
            raise NotAsDeclared(
                f"{node}: {plural(len(report['failed']), 'check')} failed, the first: {first['promise']}"
            )
        return {"seconds": seconds, "checked": report["checked"]}

    def remove(self, node: str, say: Callable[[str], None], begin: Callable[[str], None] = _ignore) -> float:
        """Drain and remove the added collector, and converge the other hosts. Returns the seconds until it was drained.

        `begin` gets the name of each step. Raises PrimetimeError, and keeps the collector, if it cannot be drained.
        """
        began = drained = time.monotonic()
        begin("draining")
        if host := self._find_node(node):
            self.require_same()
            with changing(
                self._declared.topology, "down --node", Overrides(during_show=True), terms=Terms(take_over=True)
            ):
                self._fault_driver().start_node(host)
                self._fault_driver().ex_link_up(host)
                self._fault_driver().ex_wait_for_ssh([host])
                self._drain(node, say)
                drained = time.monotonic()
                begin("deleting")
                self._fault_driver().destroy_node(host)
        self._use_inventory(self._declared, "")
        begin("converging_others")
        self._command(["converge", "--during-show"], say, is_cleanup=True)
        extra_collector.forget(self._declared.topology.name)
        return drained - began

    def _drain(self, node: str, say: Callable[[str], None]) -> None:
        drain.drain(ssh.Host(str(self._node(node).extra["ssh_config"]), node), self._declared.topology.settings, say)

    def _use_inventory(self, inventory: Inventory, extra: str) -> None:
        self.inventory = inventory
        self.extra = extra
        self._follow(inventory)

    def accepted(self, node: str) -> int:
        """The number of events that a collector has accepted, from its metrics; 0 if unknown."""
        state = self._collector_state(node)
        return state.events if state else 0

    def refused(self, node: str) -> int | None:
        """The requests of phones that a collector has answered with 503 since its start; None if it is silent."""
        state = self._collector_state(node)
        return state.refused if state else None

    def _collector_state(self, node: str) -> CollectorState | None:
        address = self.inventory.located[node].address
        endpoints = self.inventory.every_endpoint("collector", "metrics")
        own = [endpoint for endpoint in endpoints if endpoint[0] == address]
        return read_state(own[0]) if own else None

    def fill(self, node: str) -> None:
        """Move a collector's spool to a separate small disk that is full."""
        self.check_fault()
        self._disk(node).attach()

    def empty(self, node: str) -> None:
        """Move the spool back, with its content."""
        self.start(node)
        self._fault_driver().ex_wait_for_ssh([self._node(node)])
        self._disk(node).detach()

    def _disk(self, node: str) -> SpoolDisk:
        if self.no_small_disk:
            raise PrimetimeError(self.no_small_disk)
        return SpoolDisk(image_of(self._node(node)), functools.partial(self._run, node), self._spool())

    def _spool(self) -> str:
        return str(value("collector", "spool_path", self._declared.topology.settings))

    def _run(self, node: str, script: str) -> str:
        """Run a shell script on a host and return its output. Raises PrimetimeError if it fails."""
        return ssh.Host(str(self._node(node).extra["ssh_config"]), node).run(script)

    def accepts(self, node: str) -> bool:
        """Whether a collector is ready."""
        address = self.inventory.located[node].address
        port = next(p for a, p in self.inventory.every_endpoint("collector", "http") if a == address)
        connection = http_client.Connection(address, port, timeout=stretch(RESPONSE_TIMEOUT_S))
        try:
            connection.request("GET", "/ready")
            return connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def look(self, node: str) -> dict[str, Any]:
        """Details of a node, without its secrets."""
        details = self._read_details(node)
        if "log" in details:
            details["log"] = list(map(self._mask, details["log"]))
        return details

    @cached_property
    def _mask(self) -> HostMask:
        return HostMask(self.inventory.topology, self.inventory.topology.all_groups())

    def _read_details(self, node: str) -> dict[str, Any]:
        """For an unreachable node, the log comes from the log store."""
        texts = self.inventory.topology.brand.texts
        if local := self.inventory.processes(node):
            return node_details.local_details(local, texts)
        details = node_details.read_details(node, self.inventory.located[node].ssh_config, self.local, texts)
        stores = [other for other in self.nodes("logs_store") if other != node]
        if "trouble" in details and stores:
            store = stores[0]
            details["log"] = node_details.last_log_lines(node, store, self.inventory.located[store].ssh_config)
        return details

    def interrupt(self) -> None:
        """End all running commands."""
        self._commands.interrupt()

    def end(self) -> None:
        """End all running commands, and prevent new ones."""
        self._commands.end()

    def _command(
        self, arguments: list[str], say: Callable[[str], None], topology: str = "", is_cleanup: bool = False
    ) -> dict[str, Any]:
        """The result of `primetime ARGUMENTS --json` for this topology."""
        return self._commands.run(arguments, topology or self.inventory.topology.argument, say, is_cleanup)

    def _fault_driver(self) -> Any:
        if self._driver is None:
            raise PrimetimeError(f"{self.inventory.topology.name} is on EC2, where faults are not supported")
        return self._driver

    def _node(self, name: str) -> Any:
        if node := self._find_node(name):
            return node
        raise PrimetimeError(f"{self._declared.topology.name} no longer has a host {name}")

    def _find_node(self, name: str) -> Any:
        return next((node for node in self._fault_driver().list_nodes() if node.name == name), None)
