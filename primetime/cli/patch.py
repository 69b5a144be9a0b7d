"""`patch`: installs package updates on one host after the other, while the others serve."""

import argparse
from dataclasses import asdict

from primetime.cli import add_topology
from primetime.cli.host_options import add_accept, add_selection, overrides_of, selection_of
from primetime.core.errors import UsageError
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console
from primetime.maintenance.updates import Scope
from primetime.topology import load
from primetime.workflows.hosts.patch import install, preview


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    add_selection(parser)
    parser.add_argument("--security", action="store_true", help="only packages that have a security update")
    parser.add_argument(
        "--package", action="append", default=[], metavar="NAME", help="only this package, and what its update needs"
    )
    parser.add_argument("--dry-run", "--dry", dest="dry", action="store_true", help="only list the updates")
    parser.add_argument("--yes", action="store_true", help="confirm; nothing is changed without it")
    add_accept(parser)
    parser.add_argument("--during-show", action="store_true", help="allow it while a show is near or on air")


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    if not (arguments.yes or arguments.dry):
        raise UsageError(
            "patch may reboot hosts", hint=f"review {topology.command('patch', '--dry-run')}, then add --yes"
        )
    packages = [name for names in arguments.package for name in names.split(",")]
    scope = Scope(arguments.security, tuple(packages))
    workflow = preview if arguments.dry else install
    patches = workflow(topology, selection_of(arguments), scope, overrides_of(arguments), console)
    hosts = [{"node": name, **asdict(pending)} for name, pending in patches.work.items()]
    result = {"topology": topology.name, "hosts": hosts, "skipped": patches.skipped}
    if arguments.dry:
        if patches.refused:
            console.print_error(f"primetime: patch would refuse: {patches.refused}")
        console.result({**result, "down": patches.down, "refused": patches.refused})
        return 3 if patches.refused else 0
    rebooted = [name for name, reason in patches.patched.items() if reason]
    console.print(f"{topology.name}: {plural(len(patches.patched), 'host')} patched, {len(rebooted)} rebooted")
    console.result({**result, "patched": list(patches.patched), "rebooted": rebooted})
    return 0
