"""`status`: shows hosts, their health and endpoints, and past runs."""

from __future__ import annotations

import argparse
import sys
from concurrent.futures import Future, ThreadPoolExecutor, as_completed, wait
from datetime import datetime

from primetime.cli import add_topology
from primetime.cli.reports import print_endpoints, print_expiry, print_hosts, print_other_clusters, print_result
from primetime.core import run_log
from primetime.core.console import Console, table
from primetime.inventory import maintenance
from primetime.inventory.availability import AT_ONCE
from primetime.inventory.model import Inventory
from primetime.inventory.service_health import describe_health
from primetime.machines.provider import Status
from primetime.topology import Topology, load, name_in
from primetime.workflows.control import session_state
from primetime.workflows.status import setup_log, status

HEALTH_S = 1.0  # the table waits so long for the hosts' answers
MAX_PRINTED_RUNS = 20  # --json has all
OUTCOMES = {run_log.RUNNING: "running", run_log.CUT_SHORT: "interrupted"}


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    parser.add_argument("--runs", action="store_true", help="list recent runs that changed something, with their logs")
    parser.add_argument("--log", metavar="INSTANCE", help="print the setup log of an EC2 instance")


def run(arguments: argparse.Namespace, console: Console) -> int:
    if arguments.runs:
        return _runs(name_in(arguments.topology), console)
    topology = load(arguments.topology)
    for line in maintenance.status_lines(topology):
        console.print(line)
    if page := session_state.running_url(topology.name):
        console.print(f"live page: {page}")
    if arguments.log:
        text = setup_log(topology, arguments.log)
        console.print(text.rstrip())
        console.result({"topology": topology.name, "instance": arguments.log, "log": text})
        return 0
    shows_health = sys.stdout.isatty() and not console.as_json
    cluster = _status_with_health(topology, console) if shows_health else status(topology)
    if cluster.inventory and (console.verbose or not shows_health):
        print_endpoints(console, cluster.inventory, cluster.left_out)
    if cluster.details.get("expires"):
        print_expiry(console, topology.name)
    print_result(console, topology, cluster)
    if not cluster.inventory:
        print_other_clusters(console, topology, "status")
    return 0 if cluster.is_complete else 3


def _status_with_health(topology: Topology, console: Console) -> Status:
    """Prints the table of hosts at once, and the health of slow hosts when it is known."""
    late: dict[Future[str], str] = {}

    def print_table(inventory: Inventory) -> None:
        nodes = inventory.topology.nodes
        answers = {pool.submit(describe_health, inventory, node): node.name for node in nodes}
        late.update({answer: answers[answer] for answer in wait(answers, HEALTH_S).not_done})
        health = {name: "no answer yet" if answer in late else answer.result() for answer, name in answers.items()}
        print_hosts(console, inventory, nodes, health)

    pool = ThreadPoolExecutor(AT_ONCE)
    try:
        cluster = status(topology, print_table)
        for answer in as_completed(late):
            console.print_wrapped(f"{late[answer]}: {answer.result()}")
        return cluster
    finally:
        pool.shutdown(cancel_futures=True)


def _runs(topology: str, console: Console) -> int:
    runs = run_log.runs(topology)
    rows = [
        (
            f"{datetime.fromisoformat(run.began).astimezone():%Y-%m-%d %H:%M:%S}",
            "" if run.seconds is None else f"{run.seconds:.1f} s",
            OUTCOMES.get(run.outcome, run.outcome),
            run.command,
            run.log,
        )
        for run in runs[:MAX_PRINTED_RUNS]
    ]
    colours = {"exit code 0": "green", "exit code 1": "red", OUTCOMES[run_log.CUT_SHORT]: "yellow"}
    head = ("started", "duration", "status", "command", "log")
    console.print(table(rows, head, colours=colours) if rows else f"no runs of {topology} yet")
    console.result({"topology": topology, "runs": [vars(run) for run in runs]})
    return 0
