"""`restore`: restores a backup into a topology, or tests it on scratch hosts."""

import argparse

from primetime.cli import add_topology
from primetime.cli.host_options import add_during_show, overrides_of
from primetime.cli.place_options import add_destination, place_of
from primetime.core.errors import UsageError
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console
from primetime.topology import load
from primetime.workflows.data import restore


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    add_destination(parser, "--from")
    parser.add_argument(
        "--at", default="", metavar="BACKUP", help="backup to restore, from `backup list` (default: the newest)"
    )
    parser.add_argument(
        "--of", default="", metavar="NAME", help="rehearse with the backups of another topology, which are only read"
    )
    parser.add_argument(
        "--drill",
        action="store_true",
        help="restore test: restore to temporary local hosts, compare the events, and delete the hosts",
    )
    parser.add_argument(
        "--sample", action="store_true", help="with --drill: restore the newest show, and a random sample of the others"
    )
    add_during_show(parser)


def run(arguments: argparse.Namespace, console: Console) -> int:
    if arguments.sample and not arguments.drill:
        raise UsageError("--sample works only for a restore test", hint="add --drill, or remove it")
    if arguments.of and arguments.drill:
        raise UsageError("a restore test takes the topology's own backups", hint="remove --of, and choose it with -t")
    topology = load(arguments.topology)
    address, region = place_of(topology, arguments, "--from")
    if arguments.drill:
        return _print_drill(
            restore.drill(topology, address, region, arguments.at, console, sample=arguments.sample), console
        )
    overrides = overrides_of(arguments)
    restored = restore.restore(topology, address, region, arguments.at, overrides, console, origin=arguments.of)
    erased, failures = restored.erased, restored.failures
    console.print(
        f"restored {plural(restored.events, 'event')} of {restored.name} to {topology.name}"
        + (f"; left out {plural(erased, 'erased event')}" if erased else "")
    )
    for failure in failures:
        console.print(f"FAILED: {failure}")
    console.print(f"next: {topology.command('ledger')} reports missing events")
    if not restored.is_newest and not arguments.of:
        accept = topology.command("backup", "--accept-loss")
        console.print(f"later backups may have more events: to take new backups without those, run {accept}")
    differences = [str(difference) for difference in restored.differences]
    for difference in differences:
        console.print(f"not as before: {difference}")
    counted = {"name": restored.name, "events": restored.events, "erased": erased}
    console.result({**counted, "failures": failures, "differences": differences})
    return 3 if failures else 0


def _print_drill(drilled: restore.DrillResult, console: Console) -> int:
    for sentence in drilled.differ:
        console.print(f"differs: {sentence}")
    success = (
        f"restored {plural(drilled.events, 'event')} of {drilled.name} in {drilled.seconds:.0f} s, including the "
        "hosts; if the store were lost now, this backup would lack what was stored in the last "
        f"{drilled.window_s:.0f} s"
    )
    if drilled.sample:
        console.history_note = f"sample: {drilled.sample}"
        console.print(console.history_note)
    console.print(f"compared: {'; '.join(drilled.verdict.compared)}")
    console.print(drilled.verdict.sentence(success))
    console.result(
        {**vars(drilled), "verdict": drilled.verdict.to_json(), "sample": drilled.sample and vars(drilled.sample)}
    )
    return drilled.verdict.exit_code()
