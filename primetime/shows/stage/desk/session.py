"""Assembles the desk of a show, and serves it on loopback or with HTTPS."""

import ipaddress
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from urllib.parse import urlsplit

from primetime.certificates import own_authority
from primetime.core.errors import UsageError
from primetime.core.messages.progress import Reporter
from primetime.core.records import identity
from primetime.inventory import phones
from primetime.inventory.live import live
from primetime.shows.stage import http_server
from primetime.shows.stage.desk import links
from primetime.shows.stage.desk.app import Desk
from primetime.shows.stage.desk.counts import Counts
from primetime.shows.stage.desk.orders import Orders
from primetime.shows.stage.desk.readings import Readings
from primetime.shows.stage.server import LOOPBACK, listening, names, own_address
from primetime.topology import Topology
from primetime.topology.shows import series

PORT = 8350  # it is part of each link, so the desk never moves to a free one
VALID_DAYS = 30


@dataclass(frozen=True)
class Address:
    """The options `--port`, `--share` and `--public`."""

    port: int | None = None
    share: str | None = None
    public: str | None = None


@dataclass(frozen=True)
class RunningDesk:
    """`own_token` only watches. `needs_trust`: this machine's own authority has signed its certificate."""

    url: str
    own_token: str
    needs_trust: bool


def choose_show(topology: Topology, argument: str) -> str:
    """The broadcast of this name, or the one that is on air or next. UsageError if it is over."""
    now = datetime.now(UTC)
    if argument:
        series.require_show(topology, argument)
    declared = [argument] if argument else topology.shows
    broadcasts = (series.next_broadcast(topology, name, now) for name in declared)
    coming = [broadcast for broadcast in broadcasts if broadcast]
    if coming:
        return min(coming, key=lambda broadcast: broadcast.begins).name
    for name in declared:
        broadcast = series.broadcast_named(topology, name)
        is_ahead = broadcast.until > now if broadcast else not series.has_time(topology, name)
        if is_ahead and series.declared_show(topology, name):
            return name
    problem = f"{argument or topology.given} has no broadcast that is on air or to come"
    raise UsageError(
        problem, hint=f"declare one in shows, or read past results with {topology.command('poll', 'list')}"
    )


@contextmanager
def serving(topology: Topology, show: str, address: Address, reporter: Reporter) -> Iterator[RunningDesk]:
    """Serve the desk during the block."""
    _require_possible(topology, address)
    shared = "" if address.share is None else address.share or own_address()
    with ExitStack() as block:
        sock = block.enter_context(listening(shared or LOOPBACK, PORT if address.port is None else address.port))
        host, port = sock.getsockname()
        url = address.public or f"{'https' if shared else 'http'}://{host}:{port}"
        hosts = [*names(host, port), urlsplit(url).netloc, urlsplit(url).netloc.removesuffix(":443")]
        reached_at = str(urlsplit(url).hostname)
        if shared and not address.public:
            _require_private(host, url)
        certificate = _certificate(topology, reached_at, reporter) if shared else ""
        block.enter_context(links.announcing(topology, show, url))
        readings = Readings(live(topology), show)
        links.delete_ended(topology)
        block.callback(lambda: links.delete_ended(readings.topology))
        block.enter_context(readings.running())
        counts = Counts(readings, reporter.print)
        block.enter_context(counts.running())
        orders = Orders(readings, reporter.print)
        block.callback(orders.end)
        own_link, own_token = links.create(show, identity.operator(), may_run=False)
        app = Desk(readings, orders, counts, own_link).app(hosts)
        block.enter_context(http_server.in_thread(app, [sock], certificate))
        yield RunningDesk(url, own_token, bool(shared) and _is_private(reached_at))


def _require_possible(topology: Topology, address: Address) -> None:
    if address.public and not address.public.startswith("https://"):
        raise UsageError("the desk serves no plain HTTP on a network", hint="write --public as https://IP-ADDRESS")
    if not topology.in_group("hbase_thrift"):
        raise UsageError(f"polls need HBase, which {topology.given} lacks", hint="choose another topology")


def _require_private(host: str, url: str) -> None:
    """A public certificate needs an outside authority, which publishes the address."""
    if not _is_private(host):
        raise UsageError(
            f"{host} is no private address, so this machine cannot issue the desk's certificate",
            hint=f"write a private one after --share, or add --public {url} to get a certificate by ACME",
        )


def _certificate(topology: Topology, host: str, reporter: Reporter) -> str:
    """A chain with its key: from this machine's own authority for a private address, and else by ACME."""
    if _is_private(host):
        return own_authority.authority().issue([host], VALID_DAYS)
    from primetime.certificates import public_address  # imported late: slow

    settings = phones.settings(topology)
    return public_address.certificate(host, settings.acme_directory, settings.acme_email, reporter.progress).read_text()


def _is_private(host: str) -> bool:
    return any(ipaddress.ip_address(host) in ipaddress.ip_network(network) for network in own_authority.NETWORKS)
