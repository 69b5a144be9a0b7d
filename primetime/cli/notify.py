"""`notify test`: sends a trial to every channel, and prints whether each has accepted it."""

import argparse

from primetime.cli import add_topology
from primetime.core.records.verdict import Verdict
from primetime.core.terminal.console import Console, table
from primetime.inventory.availability import mark_silent_hosts
from primetime.inventory.live import live
from primetime.maintenance import notifications
from primetime.topology import load


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    add_topology(actions.add_parser("test", help="send a trial to every channel; a pager rings"), of_action=True)


def run(arguments: argparse.Namespace, console: Console) -> int:
    inventory = live(load(arguments.topology))
    with console.stage("trial"):
        trials = notifications.send_trial(mark_silent_hosts(inventory, inventory.topology.in_group("monitoring")))
    rows = [(trial.channel, f"failed: {trial.problem}" if trial.problem else "accepted") for trial in trials]
    console.print(table(rows, ("channel", "trial")))
    channels = [{"channel": trial.channel, "accepted": not trial.problem, "problem": trial.problem} for trial in trials]
    verdict = Verdict.combine(trial.verdict for trial in trials)
    console.result({"topology": inventory.topology.name, "channels": channels, "verdict": verdict.to_json()})
    return verdict.exit_code()
