"""`plan`: previews what `up` would change."""

from __future__ import annotations

import argparse
from pathlib import Path

from primetime.cli import add_topology, markdown, plan_against
from primetime.core.console import Console
from primetime.core.errors import UsageError
from primetime.topology import Topology, load, real_viewers
from primetime.topology.abilities import Ability
from primetime.topology.shared_hosts import app_warnings
from primetime.topology.weak_spots import warning, weak_spots


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    markdown.add(parser)
    parser.add_argument("--save", metavar="FILE", help="save the plan for `up --plan FILE` (EC2)")
    parser.add_argument("--against", metavar="TOPOLOGY", help="only print how the topology differs from this one")
    parser.add_argument("--refresh-prices", action="store_true", help="get current prices from AWS first (EC2)")
    parser.add_argument(
        "--newest-image", action="store_true", help="with `image: bookworm`: plan with Debian's newest image (EC2)"
    )


@markdown.reported
def run(arguments: argparse.Namespace, console: Console) -> int:
    if arguments.against:
        if arguments.save:
            raise UsageError("--against compares two files, so there is no plan to save", hint="remove --save")
        other = load(arguments.against)
        return plan_against.show(load(arguments.topology), other, console)
    return show(load(arguments.topology, fresh=True), arguments, console)


def show(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    """Print what `up` would change."""
    if topology.can(Ability.MANAGE_ACCOUNT):
        return _on_ec2(topology, arguments, console)
    if arguments.save:
        topology.require(Ability.CREATE_HOSTS, "--save", hint="remove --save")
        topology.require(Ability.MANAGE_ACCOUNT, "--save", hint="remove it: it works on EC2 only")
    if topology.servers:
        return _on_servers(topology, console)
    from primetime.inventory import host_differences
    from primetime.machines.local import changes, hosts

    exists = hosts.existing_states(topology)
    steps = hosts.plan(topology, exists)
    undeclared = hosts.undeclared(topology, exists)
    roles = changes.role_changes(topology, exists)
    refused = [*host_differences.unchangeable(topology), *roles.refused]
    lines = [*map(str, steps), *roles.steps, *(f"refused: {reason}" for reason in refused)]
    lines += [changes.undeclared_sentence(topology, [name]) for name in undeclared]
    lines += [f"{name} does not answer, so its roles were not compared" for name in roles.not_read]
    for line in lines or ["no changes"]:
        console.print(line)
    _print_weak_spots(topology, console)
    console.result(
        {
            "topology": topology.name,
            "steps": [str(step) for step in steps],
            "roles": roles.steps,
            "refused": refused,
            "not_read": roles.not_read,
            "undeclared": undeclared,
            "weak": list(weak_spots(topology)),
        }
    )
    return 3 if refused or roles.not_read else 0


def _print_weak_spots(topology: Topology, console: Console) -> None:
    if found := warning(topology):
        console.print(f"{topology.name} {found}")
    for message in app_warnings(topology):
        console.print(message)


def _on_servers(topology: Topology, console: Console) -> int:
    from primetime.cli import servers

    result = servers.plan(topology, console)
    _print_weak_spots(topology, console)
    console.result({**result, "weak": list(weak_spots(topology))})
    return 3 if result["refused"] or result["not_read"] else 0


def _on_ec2(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    from primetime.machines.ec2 import entrances, preview

    services = preview.services(topology)
    planned = preview.make_plan(services, topology, {} if arguments.newest_image else None)
    steps, foreseen = [], None
    if planned.plan.steps:
        steps, foreseen = (
            preview.explained(services, topology, planned),
            preview.check_preflight(services, topology, planned),
        )
    if arguments.refresh_prices:
        preview.refresh_prices(planned)
    for sentence in entrances.text_lines(entrances.entrances(topology, planned.found.values())):
        console.print(sentence)
    _print_weak_spots(topology, console)
    viewers = real_viewers.of_shows(topology)
    for show, found in viewers.items():
        console.print(real_viewers.sentence(show, found))
    for sentence in planned.text_lines(steps, foreseen):
        console.print(sentence)
    if arguments.save:
        preview.save(planned, topology, Path(arguments.save))
        apply = topology.command("up", "--plan", arguments.save, "--yes")
        console.print(f"plan saved; apply it with {apply}")
    console.result(
        {
            "topology": topology.name,
            "steps": [str(step) for step in planned.plan.steps],
            "undeclared": list(planned.plan.undeclared),
            "conflicts": list(planned.plan.conflicts),
            "missing": list(planned.plan.missing),
            "refused": list(foreseen.refused) if foreseen else [],
            "warnings": list(foreseen.warned) if foreseen else [],
            "balancers": planned.addresses,
            "weak": list(weak_spots(topology)),
            "real_viewers": {show: vars(found) for show, found in viewers.items()},
            "calls": len(services.calls),
        }
    )
    return 0
