"""Sends a probe event to the address that phones use, and reads it back from HBase."""

from __future__ import annotations

import http.client
import json
import secrets
import socket
import ssl
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import cache, partial

from primetime.certificates.trust import Trust
from primetime.core import http_client
from primetime.core.errors import PrimetimeError
from primetime.core.event import ID_LENGTH, qualifier, row_key, ulid
from primetime.core.messages.progress import Progress
from primetime.core.terminal.visible import visible
from primetime.core.waiting import pause, stretch
from primetime.data.storage.hbase import Hbase, HbaseUnavailable
from primetime.data.storage.tables import probe
from primetime.inventory import phones
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.model import Inventory
from primetime.rolespec.dependencies import WAY_TO_STORE
from primetime.topology import Topology, cloud_of, inventory_groups, unshipped

WITHIN_S = 600.0  # a new load balancer's name needs a few minutes
RETRY_S = 2.0
RESPONSE_TIMEOUT_S = 15.0
AT_ONCE = 16  # connections of a burst
TABLE = "events"
_OUTDATED_ANSWERS = 10  # the load balancer may have newer collectors too
_STATUS = "/run/primetime-shipper/status.json"


class Stopped(PrimetimeError):
    """The probe did not arrive. The message names the place."""


class Unreachable(Stopped):
    """No collector answers at the address."""


class Outdated(PrimetimeError):
    """The collectors need a converge before they can take a probe."""


@dataclass(frozen=True)
class Entrance:
    """A public address of collectors. With `trust`, it speaks HTTPS."""

    host: str
    port: int
    trust: Trust | None = None
    token: str = ""

    def __str__(self) -> str:
        scheme, usual = ("https", http.client.HTTPS_PORT) if self.trust else ("http", http.client.HTTP_PORT)
        return f"{scheme}://{self.host}" + ("" if self.port == usual else f":{self.port}")

    @property
    def headers(self) -> dict[str, str]:
        return {"Authorization": f"Bearer {self.token}"} if self.token else {}

    def connection(self, timeout_s: float) -> http_client.Connection:
        return http_client.Connection(self.host, self.port, timeout_s, self.trust.context() if self.trust else None)


@dataclass(frozen=True)
class Probe:
    """The cluster's side of a probe. `shippers` describes their state; `command` words a command for a hint."""

    hbase: Hbase
    shippers: Callable[[], list[str]]
    command: Callable[..., str]
    progress: Progress
    within_s: float = WITHIN_S
    again: tuple[str, ...] = ("up", "--yes")  # the command that sends the probe, for hints
    awaits_converge: Callable[[], bool] = lambda: False  # whether the collectors differ from the declaration

    def send(self, entrance: Entrance) -> str:
        """Send a probe and wait until HBase has it; returns its id. Raises Stopped at the deadline, or Outdated."""
        return self.burst(entrance, 1, self.within_s)[0]

    def burst(self, entrance: Entrance, count: int, accepted_within_s: float) -> list[str]:
        """Send probes side by side, each on a new connection, and wait until HBase has all. Otherwise like `send`."""
        ids = [ulid(time.time_ns() // 1_000_000, secrets.randbits(80)) for _ in range(count)]
        until = time.monotonic() + accepted_within_s

        def post(event_id: str) -> None:
            self._repeat(partial(self._post, entrance, probe.event(event_id)), until, self.awaits_converge)

        post(ids[0])  # an entrance that refuses gets no more
        with ThreadPoolExecutor(AT_ONCE) as pool:
            list(pool.map(post, ids[1:]))
        until = time.monotonic() + self.within_s
        for event_id in ids:
            self._read_back(entrance, event_id, until)
        return ids

    def _read_back(self, entrance: Entrance, event_id: str, until: float) -> None:
        event = probe.event(event_id)
        row = row_key(event_id.encode(), probe.SHOW.encode(), 0)
        cell = qualifier(event_id.encode(), event)
        try:
            self._repeat(partial(self._read, entrance, row, cell, event), until)
        except _NotStored as error:
            state = "; ".join(self.shippers()) or "no shipper reports a problem"
            place = "it stopped between the collector's spool and HBase"
            raise Stopped(f"{entrance} acknowledged the probe event, but {place} ({state})", error.hint) from None
        with suppress(HbaseUnavailable):  # a cell that stays belongs to no show
            self.hbase.delete(TABLE, row, cell)

    def _repeat(
        self, attempt: Callable[[], None], until: float, awaits_converge: Callable[[], bool] = lambda: False
    ) -> None:
        outdated = 0
        while True:
            try:
                return attempt()
            except Outdated:
                outdated += 1
                if outdated == _OUTDATED_ANSWERS:
                    raise
            except Stopped as error:
                if time.monotonic() > until:
                    raise
                if awaits_converge():
                    raise Outdated(
                        "phones may be unable to send, because the collectors still have the earlier configuration "
                        f"({error.message})",
                        f"run {self.command('converge')} now, then {self.command(*self.again)} for another probe",
                    ) from None
                self.progress(f"waiting: {error.message}")
                pause(RETRY_S)

    def _post(self, entrance: Entrance, event: bytes) -> None:
        try:
            with closing(entrance.connection(stretch(RESPONSE_TIMEOUT_S))) as connection:
                status, text = connection.post_events(b"[%b]" % event, entrance.headers)
        except socket.gaierror as error:
            hint = f"check this machine's name server, then run {self.command(*self.again)} again"
            raise Stopped(f"the probe event was not sent: {entrance.host} cannot be resolved ({error})", hint) from None
        except ssl.SSLCertVerificationError as error:
            problem = f"the probe event was not sent: {entrance} has another certificate ({error.verify_message})"
            raise Stopped(problem, f"give the collectors the declared one with {self.command('converge')}") from None
        except (OSError, http.client.HTTPException) as error:
            hint = f"check that this machine may connect there, and see {self.command('status')}"
            raise Unreachable(f"the probe event stopped before a collector: {entrance}: {error}", hint) from None
        if status != 204:
            hint = f"run {self.command('verify')}"
            raise Stopped(
                f"the probe event stopped at a collector: {entrance} answered {status} {visible(text[:200])}", hint
            )

    def _read(self, entrance: Entrance, row: bytes, cell: bytes, event: bytes) -> None:
        accepted = f"{entrance} acknowledged the probe event"
        hint = f"run {self.command('verify')}"
        try:
            values = [value for _, _, value, _ in self.hbase.scan(TABLE, row, row + b"\0", prefix=cell[:ID_LENGTH])]
        except HbaseUnavailable as error:
            raise Stopped(f"{accepted}, but this machine cannot read HBase: {error}", hint) from None
        if event not in values:
            raise _NotStored(f"{accepted}, and it is not in HBase yet", hint)


class _NotStored(Stopped):
    """HBase answers, and does not have the probe."""


def is_declared(topology: Topology) -> bool:
    """Whether a topology on EC2 has collectors, shippers and HBase."""
    return set(WAY_TO_STORE) <= {
        name for group in cloud_of(topology).groups for name in inventory_groups(list(group.roles))
    }


def send_to_all(
    inventory: Inventory,
    progress: Progress,
    awaits_converge: Callable[[], bool] = lambda: False,
) -> dict[str, str]:
    """Probe each address that phones use. Returns URL → the probe's id. Raises Stopped or Outdated."""
    topology = inventory.topology
    addresses, trust = phones.way_in(inventory)
    token = phones.token(topology, topology.shows[0])  # a token of any show admits a probe
    with closing(hbase_of(inventory, RESPONSE_TIMEOUT_S, keep_silent=True)) as hbase:
        sender = Probe(
            hbase,
            partial(shipper_problems, inventory),
            topology.command,
            progress,
            WITHIN_S,
            awaits_converge=cache(awaits_converge),
        )
        entrances = [Entrance(host, port, trust, token) for host, port in addresses]
        return {str(entrance): sender.send(entrance) for entrance in entrances}


def shipper_problems(inventory: Inventory) -> list[str]:
    """Problems that the shippers have with HBase, each with its host."""

    def ask(node: str) -> list[str]:
        if node in inventory.down:
            return [f"{node} {inventory.down[node]}"]
        try:
            local = inventory.processes(node)
            status = local.shipper_status() if local else inventory.host(node).run(f"cat {_STATUS}")
        except PrimetimeError as error:
            return [f"no status of the shipper on {error}"]
        return [f"{node}: {problem}" for problem in problems_in(status)]

    with ThreadPoolExecutor(8) as pool:
        by_shipper = pool.map(ask, [node.name for node in inventory.topology.in_group("shipper")])
        of_shippers = [problem for problems in by_shipper for problem in problems]
    return [*(unshipped.problem(node).message for node in unshipped.hosts(inventory.topology)), *of_shippers]


def problems_in(status: str) -> Iterator[str]:
    """Problems of the HBase sink in a shipper's status file."""
    sink = json.loads(status)["sinks"]["hbase"]
    if sink["failing_s"]:
        yield f"its shipper cannot write to HBase: {sink['last_error']}"
    elif sink["lag_events"]:
        yield f"its shipper is {sink['lag_seconds']} s behind"
