"""`status`: shows whether votes flow, the alerts, the hosts with their services and endpoints, and past runs."""

import argparse

from primetime.cli import add_topology
from primetime.core.terminal.console import Console
from primetime.inventory import early_logins


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    parser.add_argument(
        "--check", action="store_true", help="exit 3 unless all is well: hosts, services, votes, alerts and warnings"
    )
    parser.add_argument("--runs", action="store_true", help="list recent runs that changed something, with their logs")
    parser.add_argument("--log", metavar="INSTANCE", help="print the setup log of an EC2 instance")


def start_logins(arguments: argparse.Namespace) -> None:
    if not arguments.runs:
        early_logins.start(arguments.topology)


def run(arguments: argparse.Namespace, console: Console) -> int:
    from primetime.cli import status_report  # imported during the logins

    return status_report.run(arguments, console)
