"""`demo`: creates a cluster of hosts or processes, seeds a show and runs a rehearsal.

`demo reset` removes all other data and faults again.
"""

import argparse
import time
from typing import TYPE_CHECKING

from primetime.cli import add_provider, add_take_over, add_topology
from primetime.cli.host_options import add_accept, add_allow_behind, add_dry_run, add_during_show, overrides_of
from primetime.cli.parser import reading
from primetime.cli.reports import print_changes, print_checks, print_endpoints, print_expiry
from primetime.core import program
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages import launcher
from primetime.core.parsing.quantities import count, span
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console, table
from primetime.inventory.providers import provider_of
from primetime.providers.local import expiry
from primetime.rolespec.dependencies import WAY_TO_STORE
from primetime.shows.rehearsal.seeding import seed_events
from primetime.shows.stage import background
from primetime.topology import Topology, load, processes
from primetime.workflows.demo import local
from primetime.workflows.demo.local import NEVER, DemoOptions
from primetime.workflows.demo.results import Demo, SeededState
from primetime.workflows.diagnosis.status import summary
from primetime.workflows.guards import changing

if TYPE_CHECKING:
    from primetime.workflows.ec2.demo import CloudDemo

ON_EC2 = ("list", "extend", "end")
# action → its summary, and the options that its help lists
ACTIONS = {
    "reset": (
        "restore the seeded state, without other data or faults",
        ("topology", "take_over", "seed", "during_show", "allow_behind", "accept", "purge"),
    ),
    "list": ("list the demos on EC2", ("region",)),
    "extend": ("change the time at which a demo on EC2 ends", ("region", "expires")),
    "end": ("delete a demo on EC2", ("region",)),
}


def add(parser: argparse.ArgumentParser) -> None:
    _add_options(parser)
    actions = parser.add_subparsers(dest="what", metavar="[ACTION]")
    for name, (about, listed) in ACTIONS.items():
        action = actions.add_parser(name, help=about, description=f"{about[0].upper()}{about[1:]}.")
        common = len(action._actions)
        _add_options(action, of_action=True)  # an option may stand on either side of the action
        for option in action._actions[common:]:
            option.default = argparse.SUPPRESS
            option.help = option.help if option.dest in (*listed, "json") else argparse.SUPPRESS
        if name in ("extend", "end"):
            action.add_argument("name", nargs="?", metavar="NAME", help="default: your only demo")
        if name in ("reset", "end"):
            add_dry_run(action)


def _add_options(parser: argparse.ArgumentParser, of_action: bool = False) -> None:
    add_topology(parser, of_action=of_action)
    add_provider(parser, "; or ec2, for the whole demo on one instance")
    add_take_over(parser)
    add_during_show(parser)
    add_accept(parser)
    add_allow_behind(parser)
    parser.add_argument("--yes", action="store_true", help="in a script, answer the questions that lose nothing")
    parser.add_argument("--purge", action="store_true", help="let a reset delete real events that no backup has")
    parser.add_argument(
        "--updates", type=reading(count), default="1e5", help="number of events in the rehearsal (default: 1e5)"
    )
    parser.add_argument(
        "--with",
        dest="also",
        action="append",
        metavar="GROUP",
        default=[],
        help="add an optional group of the topology, for example warehouse; it stays until down",
    )
    parser.add_argument("--no-stage", action="store_true", help="do not serve the live page")
    parser.add_argument(
        "--seed",
        type=reading(_seed),
        help=f"random seed of the seeded events (default: {seed_events.SEED}; for reset: the last one used)",
    )
    parser.add_argument(
        "--expires",
        type=reading(_lifetime),
        metavar="TIME",
        help="delete the demo after this time, for example 2h, or `never`; each run restarts the time (on EC2: 4h)",
    )
    parser.add_argument("--region", help="on EC2: the region (default: that of your AWS profile)")
    parser.add_argument("--size", help="on EC2: the instance type (default: m6i.xlarge)")
    parser.add_argument("--subnet", help="on EC2: the id of a public subnet (default: those of the default VPC)")


def _lifetime(text: str) -> float:
    """Seconds until the demo is deleted, or NEVER."""
    return NEVER if text == "never" else span(text)


def _seed(text: str) -> int:
    try:
        return int(text)
    except ValueError:
        raise UsageError(f"{text!r} is not a whole number") from None


def run(arguments: argparse.Namespace, console: Console) -> int:
    if arguments.what in ON_EC2 or (arguments.provider == "ec2" and not arguments.what):
        _on_ec2(arguments, console)
        return 0
    if arguments.region or arguments.size or arguments.subnet:
        raise UsageError("--region, --size and --subnet are for a demo on EC2", hint="add --provider ec2")
    groups = () if getattr(arguments, "dry", False) else arguments.also
    topology, why_no_hosts = local.topology_for(arguments.topology, arguments.provider, groups)
    options = DemoOptions(
        updates=arguments.updates,
        seed=arguments.seed,
        lifetime_s=arguments.expires,
        take_over=arguments.take_over,
        purge=arguments.purge,
    )
    if arguments.what == "reset":
        return _reset(topology, options, arguments, console)
    if why_no_hosts:
        console.print_wrapped(f"{why_no_hosts}, so the demo runs as your processes")
    recipe = local.recipe_for(topology)
    console.expect(recipe.name, list(recipe.estimates), recipe.estimates)
    running = local.start(topology, options, console, overrides_of(arguments))
    _print_demo(running, console)
    changed = running.started + (running.converged.changed if running.converged else 0)
    result = {
        **summary(running.inventory),
        "provider": provider_of(topology),
        "changed": changed,
        "seeded": running.planted,
    }
    if running.certificate:
        result["certificate"] = running.certificate.to_json()
        if not arguments.no_stage:
            result["stage"] = _stage(running, console)
    _print_next_steps(running, console)
    print_expiry(console, topology.name)
    console.remember(recipe.name)
    console.result({**result, "expires": expiry.expires_at(topology.name), "stages": console.stages})
    return running.exit_code


def _reset(topology: Topology, options: DemoOptions, arguments: argparse.Namespace, console: Console) -> int:
    if arguments.dry:
        _print_doomed(console, local.plan_reset(topology, options.take_over), topology=topology.name)
        changing.preview(topology, "demo reset", overrides_of(arguments), changing.Terms(take_over=options.take_over))
        return 0
    reset = local.reset(topology, options, overrides_of(arguments), console)
    for sentence in reset.healed:
        console.print(sentence)
    console.print(f"cleared spools, tables, metrics and {plural(reset.keys, 'Redis key')}")
    _print_seeded(console, reset.planted)
    for what, number in reset.unexpected.items():
        console.print(f"not in the seeded state: {what} ({number:,}), sent by another client during the reset")
    result = {"healed": reset.healed, "keys": reset.keys, "seeded": reset.planted, "beside": reset.unexpected}
    console.result({"topology": topology.name, **result, "stages": console.stages})
    return 3 if reset.unexpected else 0


def _print_doomed(console: Console, doomed: list[str], **fields: str) -> None:
    for thing in doomed:
        console.print(f"would delete {thing}")
    console.result({**fields, "would_remove": doomed})


def _print_demo(running: Demo, console: Console) -> None:
    inventory, topology = running.inventory, running.inventory.topology
    if console.verbose:
        print_endpoints(console, inventory)
    console.print()
    if topology.app:
        page = "http://{}:{}/".format(*inventory.endpoint("app_web", "http")) if topology.in_group("app_web") else ""
        console.print(f"{topology.app.name}, release {running.app_release}: {page or 'no web page'}")
    if running.converged and running.verified:
        console.print(f"hosts: {running.started} created, started or resized")
        print_changes(console, running.converged, dry=False)
        print_checks(console, running.verified)
    else:
        console.print("\n".join([*processes.limits(), ""]))
    _print_seeded(console, running.planted)
    if running.certificate is None:
        console.print_wrapped(f"no rehearsal: {topology.name} needs all of {', '.join(WAY_TO_STORE)}")
    for sentence in running.certificate.text_lines() if running.certificate else ():
        console.print_wrapped(sentence)


def _print_seeded(console: Console, planted: SeededState) -> None:
    if planted:
        shows = ", ".join(planted["shows"]) or "no show"
        console.print_wrapped(f"seeded {plural(planted['updates'], 'update')} of {shows} (seed {planted['seed']})")
        console.print_wrapped(f"sha256 of the seeded state: {planted['sha256']}")


def _print_next_steps(running: Demo, console: Console) -> None:
    topology, viewer = running.inventory.topology, running.viewer
    if running.verified:
        is_monitored = topology.in_group("monitoring") and launcher.current().is_direct
        rows = [
            (topology.command("status"), "see whether votes flow, and where phones send"),
            (topology.command("ssh", topology.nodes[0].name), "open a shell on a host"),
            *([(topology.command("open", "prometheus"), "open the dashboards")] if is_monitored else []),
            *([(topology.command("suggest", viewer), "show what is suggested to a viewer")] if viewer else []),
            (topology.command("verify"), "run all checks again"),
        ]
    else:
        rows = [
            (topology.command("status"), "see whether votes flow, and where phones send"),
            (topology.command("ledger"), "check that no event is missing"),
            (topology.command("logs"), "read the services' logs"),
        ]
    if running.certificate and launcher.current().is_direct:  # elsewhere the page follows, and says it if need be
        rows.insert(0, (topology.command("stage", "--share"), "let phones in your network vote on the live page"))
    console.print()
    console.print(table([*rows, (topology.command("down"), "delete everything")], ("next steps", "")))


def _stage(running: Demo, console: Console) -> str:
    """Start the live page, served until `down`, and return its URL; empty if it cannot start, which is not fatal."""
    console.print()
    try:
        address = background.start(running.inventory.topology, background.PORT, proved=bool(running.verified))
    except PrimetimeError as error:
        console.print(f"no live page: {error}")
        return ""
    console.print_wrapped(f"live page, served until `down`: {address}")
    return address


def _on_ec2(arguments: argparse.Namespace, console: Console) -> None:
    from primetime.workflows.ec2 import demo as on_ec2  # imported late: other demos need nothing of AWS

    region = arguments.region
    if arguments.what == "list":
        _print_list(on_ec2.list_demos(region), on_ec2.region_or_default(region), console)
    elif arguments.what == "end":
        name = on_ec2.end(region, arguments.name, dry=arguments.dry, reporter=console)
        if arguments.dry:
            _print_doomed(console, [f"{name}, with its instance and all its data"], name=name)
        else:
            console.print(f"{name} is deleted")
            console.result({"name": name})
    elif arguments.what == "extend":
        if arguments.expires is None:
            raise UsageError("demo extend needs the time from now on", hint="add, for example, --expires 2h")
        extended = on_ec2.extend(region, arguments.name, arguments.expires)
        console.print(_end_sentence(extended))
        console.result({"name": extended.name, "expires": extended.expires.timestamp()})
    else:
        seed = [] if arguments.seed is None else [f"--seed={arguments.seed}"]
        words = [f"--updates={arguments.updates}", *seed, *(f"--with={group}" for group in arguments.also)]
        options = on_ec2.Ec2Options(
            lifetime_s=arguments.expires, size=arguments.size, subnet=arguments.subnet, demo_words=words
        )
        started = on_ec2.start(load(arguments.topology), region, options, console)
        _print_started(started, on_ec2.region_or_default(region), console)


def _print_started(started: CloudDemo, region: str, console: Console) -> None:
    console.print(f"presenter: {started.stage}")
    console.print(f"viewers:   {started.vote}")
    end = program.command_line(["demo", "end", started.name, "--region", region])
    console.print(f"{_end_sentence(started)}. To end it now: {end}")
    links = {"stage": started.stage, "vote": started.vote}
    console.result({"name": started.name, **links, "expires": started.expires.timestamp(), "stages": console.stages})


def _print_list(demos: list[CloudDemo], region: str, console: Console) -> None:
    rows = [(row.name, row.by, row.state, f"{row.expires:%Y-%m-%d %H:%M}", row.vote, row.stage) for row in demos]
    head = ("name", "by", "state", "ends (UTC)", "viewers", "presenter")
    console.print(table(rows, head) if rows else f"no demo in {region}")
    console.result({"region": region, "demos": [{**vars(row), "expires": row.expires.timestamp()} for row in demos]})


def _end_sentence(running: CloudDemo) -> str:
    left = expiry.remaining_text(running.expires.timestamp(), time.time())
    return f"{running.name} ends by itself at {running.expires:%Y-%m-%d %H:%M} UTC, {left}"
