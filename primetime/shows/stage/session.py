"""Assembles the live page of a cluster, and serves it until Ctrl-C."""

import signal
import socket
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from primetime.core.messages import launcher
from primetime.core.messages.progress import Reporter
from primetime.core.records import run_log
from primetime.inventory import phones
from primetime.inventory.clients.warehouse import warehouse_of
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.providers.base import provider_for
from primetime.shows.polls.actions.orders import PollControl
from primetime.shows.report.prometheus import Prometheus
from primetime.shows.stage import background
from primetime.shows.stage.audience_curve import AudienceCurve
from primetime.shows.stage.background import PORT
from primetime.shows.stage.client_timeline import ClientTimeline
from primetime.shows.stage.cost import bill, capacity, price_of
from primetime.shows.stage.cue_script import Script, now_ms
from primetime.shows.stage.director import Director
from primetime.shows.stage.phone_votes import Audience
from primetime.shows.stage.poll_actions import with_poll_actions
from primetime.shows.stage.poller import Billing, Poller, Readers
from primetime.shows.stage.room import room_of
from primetime.shows.stage.server import EVERY_ADDRESS, LOOPBACK, PublicAddress, Server, listening, own_address
from primetime.topology import Topology
from primetime.topology.shows import series
from primetime.topology.shows.schedule import broadcasts
from primetime.workflows.control import page_process
from primetime.workflows.control.cluster_control import ClusterControl
from primetime.workflows.control.cluster_readers import Counts, Hosts, Spools
from primetime.workflows.control.collector_metrics import AcceptedCounter
from primetime.workflows.control.ledger_reader import LedgerReader
from primetime.workflows.control.page_state import Next
from primetime.workflows.control.session_state import StateFile, session_lock

LOOK_AHEAD = timedelta(days=28)  # to find the next broadcast
OnReady = Callable[[dict[str, Any]], None]  # receives the addresses


@dataclass(frozen=True)
class StageOptions:
    """The options of `stage`."""

    port: int | None
    share: str | None
    public: str | None
    scale: int | None
    attend: bool
    proved: bool


def serve(topology: Topology, options: StageOptions, reporter: Reporter, on_ready: OnReady) -> None:
    """Serve the page, and repair all injected faults at the end."""
    scale = options.scale or provider_for(topology).burst_scale
    inventory = live(topology)
    shared = _shared_address(options)
    proved = StateFile.proved_of(topology.name)
    if not options.attend and page_process.background_process(topology.name).end():
        reporter.print("stopped the live page that `demo` had started; this one replaces it")
    with session_lock(topology.name), ExitStack() as block:
        addresses = [shared] if shared in (LOOPBACK, EVERY_ADDRESS) else [LOOPBACK, shared]
        port = options.port
        if port is None:  # the address of --public leads to a fixed port
            port = PORT if options.public else background.free_port(PORT)
        listens = [block.enter_context(listening(where, port)) for where in addresses if where]
        public = None
        if options.public:
            public = PublicAddress(options.public, _certificate(topology, options.public, reporter))
        origin = options.public or f"http://{shared}:{port}"
        vote_at = f"{origin}/vote" if shared else ""
        billing = Billing(
            topology=topology.name,
            show=_show_on_air(topology, datetime.now(UTC)),
            scale=scale,
            vote_at=vote_at,
            price=price_of(topology),
            cost=bill(topology),
            capacity=capacity(topology),
            brand=topology.brand,
            polls=topology.poll_specs,
            commands=commands_for_hints(topology, vote_at, is_in_background=options.attend),
        )
        kept = StateFile(topology.name)
        if options.proved and not provider_for(topology).obstacles().converge:  # processes are not verified
            proved = {node.name: () for node in topology.nodes}, now_ms()
        kept.prove(*proved)
        if options.attend:
            block.enter_context(background.attending(topology.name, url(listens)))
        _serve(inventory, billing, listens, public, kept, reporter, on_ready)


def _shared_address(options: StageOptions) -> str:
    """The address on which the page also listens; empty without `--share`."""
    if options.share is None:
        return ""
    return options.share or own_address()


def commands_for_hints(topology: Topology, vote_at: str, *, is_in_background: bool) -> dict[str, str]:
    """`Snapshot.commands`, for the way in which the demo was started."""
    started = launcher.current(topology.given)
    commands = {"delete": started.delete(), "expire": started.restart_with("--expires", "2h")}
    if not launcher.phones_can_open(vote_at):
        commands["share"] = started.let_phones_in()
        if started.holds_terminal and not is_in_background:
            commands["stop"] = "Ctrl-C"
    return commands


def url(listens: list[socket.socket]) -> str:
    host, port = listens[0].getsockname()
    return f"http://{LOOPBACK if host == EVERY_ADDRESS else host}:{port}/"


def presenter_url(listens: list[socket.socket], public: PublicAddress | None) -> str:
    """The loopback keeps the token off the network, but does not lead to a container that publishes another port."""
    host, port = listens[0].getsockname()
    if public and (public.certificate or (host == EVERY_ADDRESS and (urlsplit(public.url).port or 80) != port)):
        return f"{public.url}/"
    return url(listens)


def _certificate(topology: Topology, public: str, reporter: Reporter) -> Path | None:
    parts = urlsplit(public)
    settings = phones.settings(topology)
    if parts.scheme != "https":
        return None
    from primetime.certificates import public_address  # imported late: slow

    return public_address.certificate(
        str(parts.hostname), settings.acme_directory, settings.acme_email, reporter.progress
    )


def _serve(
    inventory: Inventory,
    billing: Billing,
    listens: list[socket.socket],
    public: PublicAddress | None,
    kept: StateFile,
    reporter: Reporter,
    on_ready: OnReady,
) -> None:
    read = readers(inventory)
    signed = partial(phones.headers, inventory.topology, billing.show)
    collectors = inventory.every_endpoint("collector", "http")
    room = room_of(inventory, billing.show)

    def follow(present: Inventory) -> None:
        for reader in (read.counts, read.spools, read.hosts):
            reader.follow(present)
        audience.collectors = present.every_endpoint("collector", "http")

    cluster = ClusterControl(inventory, follow, read.books.note)
    audience = Audience(billing.show, collectors, headers=signed, room=room)
    voters = audience if billing.vote_at or cluster.local else None
    answering = partial(PollControl, yes=True, keep_votes=True, drop_votes=True)  # a key answers every question
    control = partial(answering, lambda: live(cluster.inventory.topology), billing.show)
    actions = with_poll_actions(room, audience, control)
    director = Director(cluster, kept, billing.goal, actions, room)
    for mend, node in director.repair_all():
        reporter.print(f"repaired a fault left by an earlier live page: {mend} {node}")
    room.refresh()
    watch = Poller(billing, read, lambda: kept.proved, Script(upcoming(inventory.topology, datetime.now(UTC))))

    def ready() -> None:
        address = f"{presenter_url(listens, public)}#{kept.token}"
        reporter.print(f"live page: {address}")
        admits_phones = launcher.phones_can_open(billing.vote_at)
        if admits_phones and not public:
            reporter.print(f"phones in this network can vote at {billing.vote_at}, and access nothing else")
        elif billing.vote_at:
            reporter.print(f"voting page: {billing.vote_at}")
        if not admits_phones:
            for line in launcher.advice_for_phones(launcher.current()):
                reporter.print(line)
        reporter.print("press Ctrl-C to stop; no traffic is sent until you start a burst")
        on_ready({"topology": billing.topology, "url": address, "vote": billing.vote_at})

    try:
        Server(watch, director, listens, kept.token, voters, public).run(ready)
    finally:
        _end(director, watch, kept, reporter)


def _end(director: Director, watch: Poller, kept: StateFile, reporter: Reporter) -> None:
    """Repair injected faults and clean up. A second Ctrl-C is ignored meanwhile."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    if kept.broken:
        reporter.progress(f"repairing {', '.join(node for _, node in kept.broken)}")
    director.end()
    watch.close()
    kept.forget()
    reporter.print("live page stopped, all faults repaired")


def _show_on_air(topology: Topology, now: datetime) -> str:
    """The first show, by the name of its broadcast while that is on air."""
    if not topology.shows:
        return series.rehearsal_show(topology)
    broadcast = series.next_broadcast(topology, topology.shows[0], now)
    return broadcast.name if broadcast and broadcast.since <= now else topology.shows[0]


def upcoming(topology: Topology, now: datetime) -> Next | None:
    """The next scheduled broadcast, or None."""
    to_come = (show for show in broadcasts(topology.timed, now, now + LOOK_AHEAD) if show.begins > now)
    show = next(to_come, None)
    if not show:
        return None
    return Next(topology.brand.texts("live.begins", show=show.name), int(show.begins.timestamp() * 1000))


def readers(inventory: Inventory) -> Readers:
    connected = partial(warehouse_of, inventory, "reader")
    shows = series.current_shows(inventory.topology, datetime.now(UTC))
    curve = AudienceCurve(connected, shows) if inventory.topology.in_group("warehouse") else None
    counts = AcceptedCounter(inventory, Counts(inventory))
    return Readers(
        counts, Spools(inventory), LedgerReader(inventory), Hosts(inventory), curve, _client_timeline(inventory)
    )


def _client_timeline(inventory: Inventory) -> ClientTimeline | None:
    topology = inventory.topology
    if not topology.in_group("monitoring"):
        return None
    address, port = inventory.every_endpoint("monitoring", "prometheus")[0]
    runs = partial(run_log.runs, topology.name)
    return ClientTimeline(Prometheus(f"http://{address}:{port}"), runs, topology.brand.texts)
