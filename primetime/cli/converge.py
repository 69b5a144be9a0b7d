"""`converge`: applies the roles to the hosts."""

import argparse
from collections.abc import Mapping, Sequence
from typing import Any

from primetime.cli import add_topology, markdown, next_steps
from primetime.cli.host_options import (
    add_accept,
    add_allow_behind,
    add_during_show,
    add_selection,
    as_options,
    overrides_of,
    selection_of,
)
from primetime.cli.reports import print_changes
from primetime.converge.engine import summary
from primetime.core import deletion
from primetime.core.errors import UsageError
from primetime.core.guards import confirmation
from primetime.core.terminal.console import Console
from primetime.inventory.selection import Selection
from primetime.maintenance.lost_data import hosts_without_copy
from primetime.providers.local import changes
from primetime.topology import Topology, advice, idle_settings, load, unapplied_settings
from primetime.workflows.lifecycle.converge import Converged, converge


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    markdown.add(parser)
    parser.add_argument("--dry-run", "--dry", dest="dry", action="store_true", help="only show what would change")
    parser.add_argument("--diff", "-D", action="store_true", help=argparse.SUPPRESS)  # Ansible's --check --diff
    parser.add_argument(
        "--yes", action="store_true", help="ask nothing; a question that loses something needs --accept"
    )
    parser.add_argument("--save", metavar="FILE", help="with --dry-run: save the plan for `converge --plan FILE`")
    parser.add_argument("--plan", metavar="FILE", help="apply a saved plan, or fail if it is out of date")
    add_selection(parser)
    parser.add_argument("--purge", action="store_true", help="also delete the data that removed roles have left")
    parser.add_argument("--no-cache", action="store_true", help="read every fact from the hosts each time (slower)")
    add_during_show(parser)
    add_accept(parser)
    add_allow_behind(parser, hotfix=True)


@markdown.reported
def run(arguments: argparse.Namespace, console: Console) -> int:
    if arguments.diff and not arguments.dry:
        raise UsageError("only a dry run shows the differences of files", hint="add --dry-run, or remove --diff")
    if arguments.yes:
        confirmation.ask_with(None)
    topology = load(arguments.topology)
    selection = selection_of(arguments)
    converged = converge(
        topology,
        selection or None,
        dry=arguments.dry,
        save=arguments.save,
        plan=arguments.plan,
        purge=arguments.purge,
        use_cache=not arguments.no_cache,
        overrides=overrides_of(arguments),
        reporter=console,
    )
    print_changes(console, converged.report, dry=arguments.dry)
    _print_leftovers(console, topology, converged)
    _print_warnings(console, topology, converged.new_notes)
    _print_next_step(console, topology, converged, selection, arguments)
    console.result(_as_json(topology, converged, dry=arguments.dry))
    return converged.exit_code


def _print_leftovers(console: Console, topology: Topology, converged: Converged) -> None:
    _print_left_data(console, topology, converged.report.left)
    for kept in converged.report.kept:
        console.print(f"{kept['node']}: {kept['path']} stays: {kept['reason']}")
    for line in summary.staying_lines(converged.report):
        console.print_wrapped(line)
    if converged.undeclared:
        console.print(changes.undeclared_sentence(topology, converged.undeclared))
    for each in converged.report.open_access:
        command = topology.command("ssh", each["node"], "--", *each["command"])
        console.print_error(f"primetime: {each['node']}: {each['what']} still gives access: {each['reason']}")
        console.print_error(f"declare it in every converge, or end it with {command}")


def _print_warnings(console: Console, topology: Topology, new_notes: Sequence[str]) -> None:
    for note in new_notes:
        console.print_wrapped(note)
    for message in unapplied_settings.on_hosts(topology):
        console.print(message)
    for role in topology.lone_roles:
        console.print(role.warning)
    for message in idle_settings.warnings(topology):
        if message.startswith("warning"):  # the notes are for `plan`
            console.print_wrapped(message)


def _print_next_step(
    console: Console, topology: Topology, converged: Converged, selection: Selection, arguments: argparse.Namespace
) -> None:
    options = as_options(selection)
    if arguments.purge:
        options.append("--purge")
    if arguments.hotfix:
        options.append("--hotfix")
    if not arguments.save:
        console.print_next_step(next_steps.after_converge(topology, converged, options, dry=arguments.dry))
    elif not converged.report.errors:
        console.print(f"plan saved; apply it with {topology.command('converge', *options, '--plan', arguments.save)}")


def _as_json(topology: Topology, converged: Converged, *, dry: bool) -> dict[str, Any]:
    report = converged.report
    result: dict[str, Any] = {"topology": topology.name, "changed": report.changed}
    result["changes"] = [{"node": node, "operation": operation} for node, operation in report.changes]
    if report.changes:
        result["role_of"] = {change.operation: change.group for change in report.changes_with_roles}
    if report.always_runs:
        result["always_runs"] = [{"node": node, "operation": operation} for node, operation in report.always_runs]
    result["failed"] = [vars(failure) for failure in report.failures]
    result["down"] = list(report.down)
    result["undeclared"] = converged.undeclared
    if converged.lacks_commit:
        result["lacks_commit"] = converged.lacks_commit
    if converged.dropped_edits:
        result["dropped_edits"] = list(converged.dropped_edits)
    result["left"] = list(report.left)
    if report.kept:
        result["kept"] = list(report.kept)
    if report.open_access:
        result["open_access"] = list(report.open_access)
    if report.stays:
        result["stays"] = list(report.stays)
    result["not_tried"] = [vars(left_out) for left_out in report.not_tried]
    if dry:
        result["plan"] = [planned.to_json() for planned in report.plan]
    return result


def _print_left_data(console: Console, topology: Topology, left: Sequence[Mapping[str, str]]) -> None:
    """Print a line for each host. Several daemons can share a folder."""
    for node in dict.fromkeys(data["node"] for data in left):
        own = [data for data in left if data["node"] == node]
        paths = deletion.outermost([data["path"] for data in own])
        roles = list(dict.fromkeys(data["role"] for data in own))
        purge = topology.command("converge", "--node", node, "--purge")
        delete = advice.deleting(topology, f"delete it with {purge}")
        owners = f"role {roles[0]}" if len(roles) == 1 else f"roles {', '.join(roles)}"
        others = hosts_without_copy(topology, node, roles)
        uncopied = f", and is not copied to {', '.join(others)}" if others else ""
        console.print(f"{node}: the data of the removed {owners} stays in {', '.join(paths)}{uncopied}: {delete}")
