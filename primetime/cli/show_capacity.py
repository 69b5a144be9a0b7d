"""`show capacity`: the hosts that a show needs, then its budget on EC2, then the calculation."""

import argparse
from dataclasses import asdict, replace
from datetime import UTC, datetime
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console, table
from primetime.inventory import phones
from primetime.topology import Topology, cloud_of, load
from primetime.topology.shows import connection_limits, crowds, evening, needed_hosts, web_hosts
from primetime.topology.shows.capacity import Capacity, Load, capacity, collectors
from primetime.topology.shows.capacity_data import CHEAPEST_KEY, KEY_COSTS, handshake_rate
from primetime.topology.shows.declared_shows import Show
from primetime.topology.shows.sizing import Sizing, needed_memory_mb
from primetime.workflows.ec2.show_calendar import budget
from primetime.workflows.shows import show_capacity
from primetime.workflows.shows.show_capacity import with_values


def run(arguments: argparse.Namespace, console: Console) -> int:
    now = datetime.now(UTC)
    is_invented = bool(arguments.updates and not arguments.show)
    topology = _load_if_any(arguments, console) if is_invented else load(arguments.topology)
    declared = show_capacity.choose_shows(topology, arguments.show, now) if topology and not is_invented else []
    sizing = _read_sizing(arguments, topology)
    shows = [_read_show(arguments, show, topology) for show in declared or [show_capacity.example_show(now)]]
    loads = {show.name: _read_load(arguments, sizing.load(show)) for show in shows}
    needed = {name: collectors(crowd, sizing.figures()) for name, crowd in loads.items()}
    for name, crowd in loads.items():
        subject = f"show {name} needs" if declared else "real viewers need"
        console.print(f"{subject} {plural(needed[name], 'collector')} for {crowd}")
    largest = max(needed, key=needed.__getitem__)
    found = capacity(loads[largest], sizing.figures())
    _print_hosts(console, loads[largest], sizing, found)
    if not (declared or is_invented):
        console.print("no coming show declares its audience, so this is an example: give --updates for your own")
    result = found.to_json() | {"shows": needed if declared else {}}
    if topology and declared:
        result["evenings"] = _print_declared(console, topology, shows, now)
    elif topology and is_invented and (group := topology.scaling_collectors) and needed[largest] > (group.most or 0):
        console.print(f"warning: group {group.name} may have {group.most}: raise its max to {needed[largest]}")
    priced = _choose_priced(topology, sizing)
    result["budget"] = _print_budget(console, arguments, priced, shows, sizing, now) if priced else None
    both = crowds.compare(loads[largest], sizing, cloud=cloud_of(priced) if priced else None)
    console.print(f"\nthe calculation{f' for show {largest}' if shows[1:] else ''}:")
    for number, sentence in enumerate(found.steps, 1):
        console.print(f"{number:2}. {sentence}")
    console.print("\n".join(both.text_lines()))
    figures = _print_figures(console, sizing)
    console.result({"evenings": {}} | result | {"figures": figures, "crowds": asdict(both)})
    return 0


def _load_if_any(arguments: argparse.Namespace, console: Console) -> Topology | None:
    """A cluster is sized before its topology is written."""
    try:
        return load(arguments.topology)
    except PrimetimeError as error:
        console.print_error(f"primetime: warning: the topology cannot be read, and is left out: {error.message}")
        return None


def _read_sizing(arguments: argparse.Namespace, topology: Topology | None) -> Sizing:
    given = {"connections": arguments.collector_connections, "has_tokens": arguments.tokens, "cores": arguments.cores}
    given |= {"zones": arguments.zones, "has_reserve": bool(arguments.zones)}
    return with_values(show_capacity.sizing_for_any_show(topology), given)


def _read_show(arguments: argparse.Namespace, show: Show, topology: Topology | None) -> Show:
    """A balancer with TLS computes the handshakes, so for the collectors the time of connecting does not count."""
    given = {"updates": arguments.updates, "within_s": arguments.within, "batch": arguments.batch}
    has_tls_balancer = topology and phones.has_tls_balancer(topology)
    given |= {"phones": arguments.phones, "connecting_s": None if has_tls_balancer else arguments.connecting}
    return with_values(show, given)


def _read_load(arguments: argparse.Namespace, crowd: Load) -> Load:
    return replace(
        crowd,
        per_connection=arguments.phones_per_connection,
        outage_s=arguments.outage,
        stored_within_s=arguments.stored_within,
    )


def _print_hosts(console: Console, crowd: Load, sizing: Sizing, found: Capacity) -> None:
    memory = f"{needed_memory_mb(sizing.connections)} MiB for {sizing.connections:,} connections"
    spool = f"{found.needs['spool_gb_each']:.2f} GB of spool"
    console.print(f"  each with {plural(crowd.cores, 'core')}, {memory}, and {spool}")
    reserve = f"with a reserve for the loss of one of {crowd.zones} zones" if crowd.has_reserve else "without a spare"
    console.print(f"  {reserve}, and for a certificate with a key of {CHEAPEST_KEY}")
    for warning in connection_limits.warn_if_untested(sizing.connections):
        console.print(warning)


def _print_declared(console: Console, topology: Topology, shows: list[Show], now: datetime) -> dict[str, Any]:
    """Print the other hosts of declared shows, and return the sizes of those that state their events."""
    as_given = {show.name: show for show in shows}  # with the audience of the command line
    asked = replace(topology, timed=tuple(as_given.get(show.name, show) for show in topology.timed))
    shortages = (f"warning: {problem}" for problem in needed_hosts.find_shortages(asked, now))
    for line in dict.fromkeys((*web_hosts.text_lines(topology), *shortages)):
        console.print(line)
    whole = [show for show in shows if show.events]
    lines = [line for show in whole for line in evening.describe(topology, show)]
    console.print("\n".join(lines) or "to size disks and Redis for a whole evening, give a show its `events`")
    return {show.name: asdict(evening.size_season(topology, show)) for show in whole}


def _choose_priced(topology: Topology | None, sizing: Sizing) -> Topology | None:
    """The topology on EC2 that the answer is for. None for the fixed collectors of another provider."""
    if topology and topology.instance_groups:
        return topology
    return show_capacity.example() if sizing.has_reserve else None


def _print_budget(
    console: Console, arguments: argparse.Namespace, priced: Topology, shows: list[Show], sizing: Sizing, now: datetime
) -> dict[str, Any] | None:
    costs = budget(priced, shows, sizing, now) if arguments.phones_per_connection == 1 else None
    if costs is None:
        console.print("\nno budget, because --cores, --zones or --phones-per-connection differ from the topology's")
        return None
    console.print(f"\nbudget in US dollars for the topology {priced.name}, in {priced.region}:")
    console.print("\n".join(costs.budget_lines(priced.command("plan", "--refresh-prices"))))
    return {name: sums for name, sums in costs.to_json().items() if name != "now_per_hour"}


def _print_figures(console: Console, sizing: Sizing) -> dict[str, Any]:
    figures = sizing.figures()
    console.print(f"\nbased on these figures for HTTPS, {'with' if sizing.has_tokens else 'without'} viewer tokens:")
    rows = [(name, f"{f.value:,.0f} {f.unit}", f.date, f.machine, f.command) for name, f in figures.items()]
    console.print(table(rows, ("figure", "value", "date", "machine", "command")))
    slower = "; ".join(f"{handshake_rate(key):,} with {key}" for key in KEY_COSTS)
    console.print(f"handshakes with other keys than {CHEAPEST_KEY}: {slower}")
    return {name: vars(figure) for name, figure in figures.items()}
