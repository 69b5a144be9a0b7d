"""Runs `status`, and prints its findings."""

import argparse
import sys
from collections.abc import Collection, Iterator
from contextlib import suppress
from datetime import datetime

from primetime.cli.reports import print_endpoints, print_expiry, print_hosts, print_result
from primetime.core import ssh
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.hosts import urgency
from primetime.core.paths import page
from primetime.core.records import run_log
from primetime.core.terminal.console import Console, table
from primetime.core.vote_verdicts import ACCEPTED, IDLE, NO, YES
from primetime.inventory.locator import locator_of
from primetime.inventory.records import maintenance
from primetime.inventory.service_health import Health
from primetime.logs import backlog
from primetime.providers.base import Status
from primetime.shows.flow import shipper_errors, vote_flow
from primetime.topology import Topology, load, name_in
from primetime.workflows.control import session_state
from primetime.workflows.diagnosis import status_problems, trial_vote
from primetime.workflows.diagnosis.status import Overview, status

COLOURS = {YES: "green", IDLE: "", NO: "red"}  # other states are yellow
MAX_PRINTED_RUNS = 20  # --json has all
OUTCOMES = {run_log.RUNNING: "running", run_log.CUT_SHORT: "interrupted"}


def run(arguments: argparse.Namespace, console: Console) -> int:
    if arguments.check and (arguments.runs or arguments.log):
        raise UsageError("--check judges the live cluster, so it excludes --runs and --log", hint="remove one of them")
    if arguments.runs:
        return _runs(name_in(arguments.topology), console)
    topology = load(arguments.topology)
    if arguments.log:
        from primetime.workflows.ec2.scaling_groups import setup_log  # imported late: only EC2 has such logs

        text = setup_log(topology, arguments.log)
        console.print(text.rstrip())
        console.result({"topology": topology.name, "instance": arguments.log, "log": text})
        return 0
    has_table = sys.stdout.isatty() and not console.as_json
    problems: list[str] = []
    overviews: list[Overview] = []

    def print_overview(overview: Overview) -> None:
        overviews.append(overview)
        away = _hosts_in_maintenance(overview)
        problems[:] = status_problems.of_overview(overview, away)
        _print_overview(console, has_table, overview, away)

    with urgency.finding_slow_hosts(ssh.login_limit(urgency.LATE_LOGIN_S)) as slow:
        locator_of(topology).start_lookup()  # the provider is imported during the logins
        cluster = status(topology, print_overview)
        for line in maintenance.status_lines(topology):
            console.print(line)
            if line.startswith(maintenance.UNKNOWN):
                problems.append(maintenance.UNKNOWN)
    if slow:
        console.print(f"\n{', '.join(slow)} answered late, so all hosts are asked again with longer time limits")
        cluster = status(topology, print_overview)
    if url := session_state.running_url(topology.name):
        console.print(f"live page: {url}")
    for_phones = _print_for_phones(console, overviews[-1], cluster) if overviews and not arguments.check else {}
    if cluster.inventory and console.verbose:
        print_endpoints(console, cluster.inventory, cluster.left_out)
    if cluster.details.get("expires"):
        print_expiry(console, topology.name)
    problems += status_problems.of_cluster(cluster)
    print_result(console, topology, cluster, healthy=not problems, **for_phones)
    if arguments.check:
        return _print_health(console, problems)
    return 0 if cluster.is_complete else 3


def _print_for_phones(console: Console, overview: Overview, cluster: Status) -> dict[str, object]:
    """Print the address for phones and a trial vote, if a collector accepts votes. Returns the fields for --json."""
    accepted = overview.votes.get(ACCEPTED)
    if not accepted or accepted.state == NO:
        return {}
    topology = overview.inventory.topology
    silent = [health.node.name for health in overview.nodes if _is_no_entrance(health)]
    fields: dict[str, object] = {}
    try:
        addresses = trial_vote.find_addresses(overview.inventory, cluster.details, silent)
        if not addresses:
            return {}
        fields["phones"] = urls = list(dict.fromkeys(address.url for address in addresses))
        if not topology.scaling_collectors:  # the provider names its own load balancers
            console.print_wrapped(f"phones connect to {' or '.join(urls)}")
        fields["trial_vote"] = command = trial_vote.curl_command(topology, addresses[0])
        console.print(f"cast a trial vote in the show {trial_vote.trial_show(topology)}:\n  {command}")
    except PrimetimeError as error:
        console.print_wrapped(f"no trial vote: {error}")
    return fields


def _is_no_entrance(health: Health) -> bool:
    return bool(health.absence) or any(fault.group in ("collector", "balancer") for fault in health.faults)


def _print_health(console: Console, problems: list[str]) -> int:
    if problems:
        console.print_wrapped(f"not healthy: {'; '.join(problems)}", "red")
        return 3
    console.print("healthy: status has found no problem", "green")
    return 0


def _hosts_in_maintenance(overview: Overview) -> Collection[str]:
    """Reading the record may cost a login, so this is empty if there is no problem to excuse."""
    if status_problems.of_overview(overview):
        with suppress(PrimetimeError):  # a later line says so
            return maintenance.windows(overview.inventory.topology)
    return ()


def _print_overview(console: Console, has_table: bool, overview: Overview, away: Collection[str]) -> None:
    topology, (firing, unknown) = overview.inventory.topology, overview.alerts
    for name, (state, detail) in overview.votes.items():
        console.print_wrapped(f"votes {name}: {state} ({detail})", COLOURS.get(state, "yellow"))
    errors = shipper_errors.find(overview.nodes)
    for error in errors:
        console.print_wrapped(error.describe(), "yellow")
    for poll in vote_flow.open_polls(overview.nodes):
        console.print_wrapped(poll.describe())
    for unopened in vote_flow.unopened_polls(overview.nodes):
        if unopened.show != trial_vote.trial_show(topology):  # a trial vote needs no open poll
            console.print_wrapped(unopened.describe(), "yellow")
    for severity, name, nodes, says in firing:
        where = f" on {', '.join(nodes)}" if nodes else ""
        console.print_wrapped(f"{severity} {name}{where}: {says}", "red" if severity == "page" else "yellow")
    if unknown or not firing:
        console.print_wrapped(f"alerts: unknown ({unknown})" if unknown else "alerts: none firing")
    if overview.primary:
        console.print_wrapped(overview.primary.describe(), "yellow" if overview.primary.unknown else "")
    for behind in backlog.find_behind(overview.nodes):
        console.print_wrapped(behind.describe(), "yellow")
    troubled = [health for health in overview.nodes if health.faults or health.absence]
    if has_table:
        console.print()
        states = {health.node.name: str(health) for health in overview.nodes}
        print_hosts(console, overview.inventory, topology.nodes, states)
    else:
        for health in troubled:
            console.print(f"{health.node.name}: {health}")
    _print_repairs(console, topology, [health for health in troubled if health.node.name not in away])
    if errors and not troubled:  # every service runs, so the runbook has to find the cause
        runbooks = dict.fromkeys(page(error.runbook) for error in errors)
        console.print(f"repairs: {', '.join(runbooks)}")


def _print_repairs(console: Console, topology: Topology, troubled: list[Health]) -> None:
    for health in troubled:
        for words in _systemctl_repairs(health):
            console.print(f"next: {topology.command('ssh', health.node.name)} -- systemctl {words}")
    if any(fault.needs_converge for health in troubled for fault in health.faults):
        console.print(f"next: {topology.command('converge')}")
    if troubled:
        console.print(f"repairs: {page('repair/services.md')}")


def _systemctl_repairs(health: Health) -> Iterator[str]:
    """As in docs/repair/services.md. Without the kill, a restart would wait for a hung service to stop."""
    is_hung = {fault.unit: fault.is_hung for fault in health.faults if fault.unit}
    stopped = " ".join(unit for unit in is_hung if not is_hung[unit])
    hung = " ".join(unit for unit in is_hung if is_hung[unit])
    if hung:
        yield f"kill --signal KILL {hung}"
        yield f"restart {hung}"
    if stopped:
        yield f"start {stopped}"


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
