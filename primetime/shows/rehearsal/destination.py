"""Chooses the addresses to which a rehearsal sends."""

from __future__ import annotations

from contextlib import closing
from dataclasses import replace
from functools import partial

from primetime.certificates.trust import Trust
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Reporter
from primetime.inventory import phones
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.model import Inventory
from primetime.shows.rehearsal import probe
from primetime.shows.rehearsal.plan import Plan

ACCEPTED_WITHIN_S = 10.0

Destination = tuple[list[tuple[str, int]], Trust | None]  # hosts and ports, and the certificate to trust there


def choose(inventory: Inventory, plan: Plan, reporter: Reporter, *, plain: bool, direct: bool) -> Destination:
    """The first public name if the topology states its port, or else the cluster's own addresses."""
    topology = inventory.topology
    is_bypassed = direct or (plain and phones.has_https(topology))
    public = [] if is_bypassed else phones.public_addresses(topology)[:1]
    addresses, trust = (public, phones.public_trust(topology)) if public else phones.way_in(inventory, plain=plain)
    entrances = [probe.Entrance(host, port, trust) for host, port in addresses]
    reporter.print(f"sending to {', '.join(map(str, entrances))}")
    if public:
        _require_own(inventory, replace(entrances[0], token=phones.token(topology, plan.show)), plan, reporter)
        trust = replace(trust, name=entrances[0].host) if trust else None
    return addresses, trust


def _require_own(inventory: Inventory, entrance: probe.Entrance, plan: Plan, reporter: Reporter) -> None:
    """The name of a standby or a staging cluster may lead to production, which must not get the burst."""
    shippers = partial(probe.shipper_problems, inventory)
    command = inventory.topology.command
    with closing(hbase_of(inventory, probe.RESPONSE_TIMEOUT_S)) as hbase:
        sender = probe.Probe(hbase, shippers, command, reporter.progress, plan.stored_deadline_s, ("rehearse",))
        try:
            sender.burst(entrance, 1, ACCEPTED_WITHIN_S)
        except probe.Stopped as error:
            hint = f"check that {entrance.host}:{entrance.port} leads to this cluster, or bypass it with --direct"
            raise PrimetimeError(f"no burst was sent: {error.message}", hint) from None
