"""`up`: creates and starts the hosts of a topology."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import TYPE_CHECKING

from primetime.cli import add_provider, add_take_over, add_topology, plan
from primetime.cli.host_options import add_allow_behind
from primetime.core.console import Console
from primetime.core.errors import UsageError
from primetime.core.plurals import plural
from primetime.inventory import applied_commit
from primetime.inventory.providers import choose, driver_for, provider_of
from primetime.machines import doctor
from primetime.machines.doctor import prerequisites
from primetime.machines.local import hosts, lxc_boxes, ownership
from primetime.topology import Topology, load, optional_groups
from primetime.topology.abilities import Ability

if TYPE_CHECKING:
    from primetime.inventory.ec2.resources import Aws


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    add_provider(parser)
    add_take_over(parser)
    parser.add_argument(
        "--prepare",
        action="store_true",
        help="create no host yet, only the network and box; on EC2: what an exported template needs",
    )
    parser.add_argument(
        "--with", dest="also", action="append", metavar="GROUP", help="add an optional group; it stays until down"
    )
    parser.add_argument("--no-wait", action="store_true", help="do not wait until every host answers ssh")
    parser.add_argument(
        "--plain", action="store_true", help="create local hosts without preinstalled packages of their roles"
    )
    parser.add_argument("--dry-run", dest="dry", action="store_true", help="only show what would change, like `plan`")
    parser.add_argument("--yes", action="store_true", help="confirm (required on EC2, where hosts cost money)")
    parser.add_argument(
        "--plan", metavar="FILE", help="apply the plan saved by `plan --save FILE`, or fail if it is out of date (EC2)"
    )
    parser.add_argument(
        "--bake",
        action="store_true",
        help="build images of groups that scale (EC2), or boxes with the roles installed (vagrant:lxc)",
    )
    parser.add_argument("--during-show", action="store_true", help="allow it while a show is on air (EC2)")
    parser.add_argument(
        "--newest-image", action="store_true", help="with `image: bookworm`: use Debian's newest image (EC2)"
    )
    add_allow_behind(parser)


def run(arguments: argparse.Namespace, console: Console) -> int:
    if groups := getattr(arguments, "also", None):
        if arguments.dry:
            raise UsageError("--with is remembered, so it excludes --dry-run", hint="remove one of them")
        declared = load(arguments.topology)
        optional_groups.add(declared.name, declared.optional, groups)
    topology = choose(load(arguments.topology, fresh=True), arguments.provider)
    if arguments.dry:
        return plan.show(
            topology, argparse.Namespace(save=None, refresh_prices=False, newest_image=arguments.newest_image), console
        )
    if topology.servers:
        from primetime.cli import servers  # imported late, like the other providers

        return servers.up(topology, arguments, console)
    if topology.can(Ability.MANAGE_ACCOUNT):
        return _on_ec2(topology, arguments, console)
    if arguments.plan:
        raise UsageError(f"--plan works on EC2 only, and {topology.name} is local", hint="remove --plan")
    prerequisites.require_root("up")
    prerequisites.require(prerequisites.missing_for(provider_of(topology), topology.all_groups()), "up")
    if arguments.bake:
        lxc_boxes.require_containers(provider_of(topology))
    doctor.require(topology, arguments.topology, "up")
    made = _boxes(topology, console) if arguments.bake else []
    claimed = ownership.claimed(topology, "up", arguments.take_over)
    with driver_for(topology).ex_lock("up"), claimed, console.stage("machines"):
        if arguments.prepare:
            hosts.prepare(topology, console.progress)
            return 0
        changed = hosts.up(topology, console.progress, wait=not arguments.no_wait, plain=arguments.plain)
    console.print(f"{topology.name}: {plural(len(topology.nodes), 'host')} up, {changed} created or started")
    console.result({"topology": topology.name, "changed": changed, **({"boxes": made} if made else {})})
    return 0


def _boxes(topology: Topology, console: Console) -> list[str]:
    with console.stage("bake"):
        made = lxc_boxes.bake(topology, console.progress)
    console.print(f"built boxes {', '.join(made)}: new hosts will use them")
    return made


def _on_ec2(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    from primetime.inventory.ec2 import own_keys
    from primetime.inventory.ec2.resources import find_balancers
    from primetime.machines.ec2 import entrances
    from primetime.machines.ec2 import up_down as cloud

    if not arguments.yes:
        raise UsageError("up creates hosts that cost money", hint=f"review {topology.command('plan')}, then add --yes")
    if arguments.bake and arguments.no_wait and not arguments.prepare:
        raise UsageError("--bake needs hosts that are ready", hint="remove --no-wait")
    own_keys.require(topology)
    checkout = applied_commit.Checkout(topology)
    checkout.check(is_allowed=arguments.allow_behind)  # new instances would get its roles and its operators
    services = cloud.services(topology)
    if arguments.prepare:
        return _prepare(services, topology, console)
    saved = Path(arguments.plan) if arguments.plan else None
    with console.stage("machines"):
        taken = cloud.up(
            services,
            topology,
            console.progress,
            saved,
            not arguments.no_wait,
            arguments.during_show,
            arguments.newest_image,
        )
    checkout.record()
    images = _bake(services, topology, arguments.during_show, console) if arguments.bake else []
    if images:
        taken += cloud.up(services, topology, console.progress, during_show=arguments.during_show)
        console.print(f"built images {', '.join(images)}: new hosts will use them; `roll` replaces existing ones")
    probes = {} if arguments.no_wait else _confirm(services, topology, console)
    if taken and not arguments.no_wait:
        warn_of_short_leads(services, topology, console)
    balancers = entrances.entrances(topology, find_balancers(services, topology.name))
    for sentence in (*entrances.text_lines(balancers), *entrances.records(balancers)):
        console.print(sentence)
    if taken and arguments.no_wait:
        console.print(f"hosts are still converging: {topology.command('status')} shows their progress")
    console.print(f"{topology.name}: {plural(taken, 'change')}, {len(services.calls)} AWS calls")
    result = {"topology": topology.name, "changed": taken, "images": images, "calls": len(services.calls)}
    console.result({**result, "probes": probes, **entrances.as_json(balancers)})
    return 0


def _confirm(services: Aws, topology: Topology, console: Console) -> dict[str, str]:
    """Wait until every fixed node has reported, and a probe event has reached HBase. Returns URL → the probe's id."""
    from primetime.inventory.ec2.live import inventory
    from primetime.machines.ec2.health import wait_for_silent_nodes
    from primetime.rehearsal import probe

    with console.stage("probe"):
        wait_for_silent_nodes(services, topology, console.progress)
        if not probe.is_declared(topology):
            return {}
        hosts = inventory(topology, services)
        if not hosts.topology.in_group("collector"):
            console.print("warning: the way to HBase was not tested: no collector is running")
            return {}
        try:
            probes = probe.send_to_all(hosts, console.progress)
        except probe.Outdated as error:  # a cluster of an earlier version is taken over by `up`, then `converge`
            console.print(f"warning: {error}")
            return {}
    for url in probes:
        console.print(f"a probe event sent to {url} was read back from HBase")
    return probes


def _prepare(services: Aws, topology: Topology, console: Console) -> int:
    """Create what a CloudFormation template cannot (bucket, secrets, bundle), and print the template's parameters."""
    from primetime.machines.ec2 import up_down as cloud

    with console.stage("prepare"):
        parameters = cloud.prepare(services, topology, console.progress)
    for name, value in parameters.items():
        console.print(f"{name}={value}")
    console.result({"topology": topology.name, "parameters": parameters})
    return 0


def warn_of_short_leads(services: Aws, topology: Topology, console: Console) -> None:
    """Warn if recent launches took longer than the lead time of a show."""
    from primetime.machines.ec2 import launch_times

    found = launch_times.of_collectors(services, topology)
    for name in found.too_short(topology.timed):
        console.print(f"show {name}: its lead time is too short ({found}): {launch_times.LENGTHEN}")


def _bake(services: Aws, topology: Topology, during_show: bool, console: Console) -> list[str]:
    from primetime.machines.ec2.golden_images import bake

    with console.stage("bake"):
        return bake(services, topology, console.progress, during_show)
