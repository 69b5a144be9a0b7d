"""`converge`: applies the roles to the hosts."""

from __future__ import annotations

import argparse
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path

from primetime.cli import add_topology, markdown
from primetime.cli.host_options import add_allow_behind, add_selection, as_options, selected, selection_of
from primetime.converge import ConvergeReport, converge
from primetime.converge.dry_run import saved_plan
from primetime.core import disk_space, notices
from primetime.core.console import Console
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.plurals import plural
from primetime.inventory import applied_commit, phones
from primetime.inventory.live import live
from primetime.machines import freeze, notifications
from primetime.machines.local import changes, hosts, orphaned_spools
from primetime.machines.lock import locked
from primetime.topology import Topology, load
from primetime.topology.abilities import Ability
from primetime.topology.shared_hosts import app_warnings


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    markdown.add(parser)
    parser.add_argument("--dry-run", "--dry", dest="dry", action="store_true", help="only show what would change")
    parser.add_argument("--save", metavar="FILE", help="with --dry-run: save the plan for `converge --plan FILE`")
    parser.add_argument("--plan", metavar="FILE", help="apply a saved plan, or fail if it is out of date")
    add_selection(parser)
    parser.add_argument("--purge", action="store_true", help="also delete the data that removed roles have left")
    parser.add_argument("--no-cache", action="store_true", help="read every fact from the hosts each time (slower)")
    parser.add_argument("--during-show", action="store_true", help="allow it while a show is on air (EC2)")
    add_allow_behind(parser)


@markdown.reported
def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    if (arguments.save and not arguments.dry) or (arguments.plan and arguments.dry):
        raise UsageError("--save needs --dry-run, and --plan excludes it")
    if arguments.save and not (folder := Path(arguments.save).absolute().parent).is_dir():
        raise UsageError(f"--save {arguments.save}: folder {folder} does not exist", hint="create it first")
    if arguments.plan and not Path(arguments.plan).is_file():
        write = topology.command("converge", "--dry-run", "--save", arguments.plan)
        raise UsageError(f"--plan {arguments.plan}: no such file", f"{write} creates it")
    if arguments.plan:
        saved_plan.read(Path(arguments.plan), topology.given)  # before any host is asked
    if topology.can(Ability.ATTACH_VOLUMES) and arguments.purge:
        raise UsageError("--purge does not work on EC2, where data is on volumes", hint="remove the option")
    if not arguments.dry:
        freeze.require_quiet(topology, arguments.during_show, "converge")
    selection = selection_of(arguments)
    limit = selected(topology, selection)
    announcing = nullcontext() if arguments.dry else notifications.announcing_failure(topology, "A converge")
    checkout = applied_commit.Checkout(topology)
    with locked(topology, "converge"), console.stage("converge"), announcing:
        lacks = checkout.check(is_allowed=arguments.allow_behind, dry=arguments.dry)
        undeclared = [] if topology.can(Ability.SCALE) else hosts.undeclared(topology, hosts.existing_states(topology))
        changes.require_drained(topology, undeclared)
        report = converge(
            arguments.topology,
            dry=arguments.dry,
            use_cache=not arguments.no_cache,
            limit=limit,
            progress=console.progress,
            plan=arguments.plan or "",
            purge=arguments.purge,
        )
        if not arguments.dry:
            checkout.record()
        if topology.can(Ability.SHARE_SERVERS) and not arguments.dry:
            _share_state(topology)
        if topology.can(Ability.RUN_HERE) and not (arguments.dry or report.failures):
            orphaned_spools.hand_over(live(topology), console.progress)
    print_changes(console, report, dry=arguments.dry)
    if report.errors and not arguments.dry:
        nodes = ", ".join(sorted({failure.host for failure in report.errors}))
        notifications.announce(topology, "ChangeFailed", f"A converge failed on {nodes}")
    for data in report.left:
        purge = topology.command("converge", "--limit", data["node"], "--purge")
        console.print(
            f"{data['node']}: {data['path']} of the removed role {data['role']} stays: delete it with {purge}"
        )
    if undeclared:
        console.print(changes.undeclared_sentence(topology, undeclared))
    if phones.lacks_https(topology):
        console.print(phones.NO_HTTPS)
    for message in app_warnings(topology):
        console.print(message)
    if arguments.save and not report.errors:
        saved_plan.save(Path(arguments.save), topology.file, [vars(planned) for planned in report.plan])
        limited = [*as_options(selection), *(["--purge"] if arguments.purge else [])]
        console.print(f"plan saved; apply it with {topology.command('converge', *limited, '--plan', arguments.save)}")
    console.result(
        {
            "topology": topology.name,
            "changed": report.changed,
            "changes": [{"node": node, "operation": operation} for node, operation in report.changes],
            "failed": [vars(failure) for failure in report.failures],
            "down": list(report.down),
            "undeclared": undeclared,
            **({"lacks_commit": lacks} if lacks else {}),
            "left": list(report.left),
            "not_tried": [vars(left_out) for left_out in report.not_tried],
            **({"plan": [vars(planned) for planned in report.plan]} if arguments.dry else {}),
        }
    )
    return 1 if report.errors else 3 if report.down else 0


def _share_state(topology: Topology) -> None:
    from primetime.machines.servers import shared_state  # imported late, like the other providers

    try:
        shared_state.share(topology)
    except PrimetimeError as error:  # the report of the converge matters more
        notices.send(f"the cluster's state was not copied to all servers: {error}")


def print_changes(console: Console, report: ConvergeReport, *, dry: bool) -> None:
    """Print the changes of a converge."""
    for planned in report.plan:
        (console.detail if planned.outcome == "same" else console.print)(str(planned))
    for node, operation in () if dry else report.changes:
        console.detail(f"changed {node}: {operation}")
    if report.changed or report.failures:
        made = f"{plural(report.changed, 'change')} {'to make' if dry else 'made'}"
        console.print(f"converge: {made}, {plural(report.operations, 'operation')} checked")
    else:
        console.print("converge: no changes")
    if report.down:
        console.print_error(f"primetime: left out, because down: {', '.join(report.down)}: converge again when back")
    if report.errors:
        complaint = replace(report, failures=tuple(report.errors)).complaint()
        console.print_error(f"primetime: {complaint}")
        if hint := disk_space.hint(complaint):
            console.print_error(f"primetime: {hint}")
