"""`converge`: applies the roles to the hosts."""

from __future__ import annotations

import argparse
from collections.abc import Mapping, Sequence

from primetime.cli import add_topology, markdown, next_steps
from primetime.cli.host_options import (
    add_allow_behind,
    add_during_show,
    add_selection,
    as_options,
    overrides_of,
    selection_of,
)
from primetime.cli.reports import print_changes
from primetime.core import confirmation, deletion
from primetime.core.console import Console
from primetime.core.errors import UsageError
from primetime.inventory import phones
from primetime.machines.local import changes
from primetime.topology import Topology, advice, app_entrance, idle_settings, load, unapplied_settings
from primetime.topology.shared_hosts import app_warnings
from primetime.workflows.converge import converge


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    markdown.add(parser)
    parser.add_argument("--dry-run", "--dry", dest="dry", action="store_true", help="only show what would change")
    parser.add_argument("--diff", "-D", action="store_true", help=argparse.SUPPRESS)  # Ansible's --check --diff
    parser.add_argument("--yes", action="store_true", help="ask nothing, and only warn, as without a terminal")
    parser.add_argument("--save", metavar="FILE", help="with --dry-run: save the plan for `converge --plan FILE`")
    parser.add_argument("--plan", metavar="FILE", help="apply a saved plan, or fail if it is out of date")
    add_selection(parser)
    parser.add_argument("--purge", action="store_true", help="also delete the data that removed roles have left")
    parser.add_argument("--no-cache", action="store_true", help="read every fact from the hosts each time (slower)")
    add_during_show(parser)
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
    report, undeclared, lacks = converged.report, converged.undeclared, converged.lacks_commit
    print_changes(console, report, dry=arguments.dry)
    _print_left_data(console, topology, report.left)
    for kept in report.kept:
        console.print(f"{kept['node']}: {kept['path']} stays: {kept['reason']}")
    if undeclared:
        console.print(changes.undeclared_sentence(topology, undeclared))
    if phones.lacks_https(topology):
        console.print_wrapped(phones.NO_HTTPS)
    for message in (*app_warnings(topology), *app_entrance.warnings(topology), *unapplied_settings.on_hosts(topology)):
        console.print(message)
    for role in topology.lone_roles:
        console.print(role.warning)
    for message in idle_settings.warnings(topology):
        if message.startswith("warning"):  # the notes are for `plan`
            console.print_wrapped(message)
    limited = [*as_options(selection), *(["--purge"] if arguments.purge else [])]
    limited += ["--hotfix"] if arguments.hotfix else []
    if not arguments.save:
        console.print_next_step(next_steps.after_converge(topology, converged, limited, dry=arguments.dry))
    elif not report.errors:
        console.print(f"plan saved; apply it with {topology.command('converge', *limited, '--plan', arguments.save)}")
    declared = [{"node": node, "operation": operation} for node, operation in report.always_runs]
    console.result(
        {
            "topology": topology.name,
            "changed": report.changed,
            "changes": [{"node": node, "operation": operation} for node, operation in report.changes],
            **({"always_runs": declared} if declared else {}),
            "failed": [vars(failure) for failure in report.failures],
            "down": list(report.down),
            "undeclared": undeclared,
            **({"lacks_commit": lacks} if lacks else {}),
            "left": list(report.left),
            **({"kept": list(report.kept)} if report.kept else {}),
            "not_tried": [vars(left_out) for left_out in report.not_tried],
            **({"plan": [planned.to_json() for planned in report.plan]} if arguments.dry else {}),
        }
    )
    return converged.exit_code


def _print_left_data(console: Console, topology: Topology, left: Sequence[Mapping[str, str]]) -> None:
    """Print a line for each host. Several daemons can share a folder."""
    for node in dict.fromkeys(data["node"] for data in left):
        own = [data for data in left if data["node"] == node]
        paths = deletion.outermost([data["path"] for data in own])
        roles = list(dict.fromkeys(data["role"] for data in own))
        purge = topology.command("converge", "--node", node, "--purge")
        delete = advice.deleting(topology, f"delete it with {purge}")
        owners = f"role {roles[0]}" if len(roles) == 1 else f"roles {', '.join(roles)}"
        console.print(f"{node}: the data of the removed {owners} stays in {', '.join(paths)}: {delete}")
