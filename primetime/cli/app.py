"""`app`: deploys and inspects releases of the topology's application."""

import argparse
import contextlib
import os
from dataclasses import asdict
from datetime import UTC, datetime
from typing import Any

from primetime.cli import add_topology, journal
from primetime.cli.host_options import add_during_show, add_hotfix, overrides_of
from primetime.core import ssh
from primetime.core.parsing.quantities import age
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console, table
from primetime.inventory.live import live
from primetime.inventory.model import HostsDown
from primetime.inventory.records import app_release
from primetime.inventory.records.app_release import Deployed, History
from primetime.topology import Topology, load
from primetime.topology.app import ROLE
from primetime.workflows.app import address, deploy, hosts
from primetime.workflows.app.advice import next_steps
from primetime.workflows.app.releases import build, command_in_release, deploy_release, except_on, of_commit, roll_back
from primetime.workflows.app.visit import Visit, visit

UNITS = "app-*"


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    sub = actions.add_parser("deploy", help="build and deploy a release without downtime")
    sub.add_argument("tar", nargs="?", metavar="TAR", help="a built release (default: build from source)")
    add_hotfix(sub)
    add_during_show(sub)
    add_topology(sub, of_action=True)
    sub = actions.add_parser("build", help="build a release, and print its path")
    add_topology(sub, of_action=True)
    sub = actions.add_parser("rollback", help="switch back to an earlier release")
    sub.add_argument(
        "version", nargs="?", default="", help="release to return to, from `app status` (default: the previous one)"
    )
    add_during_show(sub)
    add_topology(sub, of_action=True)
    sub = actions.add_parser("status", help="show the active release of each host")
    add_topology(sub, of_action=True)
    sub = actions.add_parser("logs", help="print the app's logs of all hosts, merged by time")
    journal.add_options(sub, units=False)
    add_topology(sub, of_action=True)
    sub = actions.add_parser("run", help="run a command in the active release, with its environment")
    sub.add_argument("--node", help="host to run it on (default: the first that answers)")
    add_topology(sub, of_action=True)
    sub.add_argument("command", nargs="+", help="-- COMMAND...; its exit code is returned")


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    deploy.declared(topology)
    return {
        "deploy": _deploy,
        "build": _build,
        "rollback": _roll_back,
        "status": _status,
        "logs": _logs,
        "run": _run,
    }[arguments.action](topology, arguments, console)


def _deploy(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    release, down = deploy_release(topology, arguments.tar, overrides_of(arguments), console)
    console.print(f"{topology.name}: release {release.version} of {release.app} is active{except_on(down)}")
    return _print_result(topology, release.version, down, console)


def _build(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    with console.stage("build"):
        release = build(topology, console)
    console.print(str(release.tar))
    console.result({"topology": topology.name, "version": release.version, "tar": str(release.tar)})
    return 0


def _roll_back(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    version, down = roll_back(topology, arguments.version, overrides_of(arguments), console)
    active = f"release {version} is active again{except_on(down)}"
    console.print(f"{topology.name}: {active}; database migrations were not reverted")
    return _print_result(topology, version, down, console)


def _print_result(topology: Topology, version: str, down: list[str], console: Console) -> int:
    before = [release.version for release in app_release.history(topology).before]
    url = ""
    with contextlib.suppress(HostsDown):  # the balancer
        url = address.url(live(topology))
    if url:
        console.print(f"address: {url}")
    answer = _visit(topology, console)
    if answer and answer.status and not answer.is_good:
        hint = f"to go back, run {topology.command('app', 'rollback')}" if before else "correct the app"
        if not deploy.declared(topology).visit:
            hint += (
                ". If visitors open another path, write visit: PATH under app, which also makes a deploy depend on it"
            )
        console.print_error(f"primetime: warning: visitors get an error: {hint}")
    if down:
        catch_up = topology.command("converge", "--node", ",".join(down))
        console.print_error(f"primetime: not switched: {', '.join(down)}: when back, run {catch_up}")
    result = {"topology": topology.name, "version": version, "before": before, "down": down, "url": url}
    console.result({**result, "visit": asdict(answer) if answer else None})
    return 3 if down or _fails_visit(topology, answer) else 0


def _visit(topology: Topology, console: Console, *, is_patient: bool = True) -> Visit | None:
    answer = visit(live(topology), deploy.declared(topology).visit, is_patient=is_patient)
    if answer:
        console.print(str(answer))
    return answer


def _fails_visit(topology: Topology, answer: Visit | None) -> bool:
    """Only a declared path must answer, because an API may have no page at `/`."""
    return bool(deploy.declared(topology).visit and answer and not answer.is_good)


def _status(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    every, down = hosts.answering(live(topology))
    processes = hosts.status(every)
    recorded = deploy.observed_history(topology, every, processes)
    wanted = recorded.current.version if recorded.current else ""
    rows = [
        (
            entry["node"],
            entry["process"],
            entry["slot"] or "-",
            entry["version"] or "none",
            _since(entry),
            _health(entry, process.is_plain),
        )
        for process, entry in zip(every, processes, strict=True)
    ]
    console.print(table(rows, ("host", "process", "slot", "release", "since", "health")))
    if recorded.current:
        console.print(f"wanted release: {_describe(recorded.current, recorded)}")
    for entry in recorded.before:
        withdrawn = ", rolled back" if entry.version in recorded.withdrawn else ""
        console.print(f"earlier release: {_describe(entry, recorded)}{withdrawn}")
    answer = _visit(topology, console, is_patient=False) if recorded.current else None
    steps = list(next_steps(topology, recorded, every, processes))
    for step in steps:
        console.print(str(step))
    console.result(
        {
            "topology": topology.name,
            "version": wanted,
            "before": [entry.version for entry in recorded.before],
            "commits": dict(recorded.commits),
            "next_steps": list(map(str, steps)),
            "visit": asdict(answer) if answer else None,
            "processes": processes,
            "down": list(down),
        }
    )
    builds = [
        recorded.build_for(recorded.current, process.debian).version if recorded.current else "" for process in every
    ]
    is_serving = [entry["version"] for entry in processes] == builds
    is_serving = is_serving and all(entry["answers"] or not wanted for entry in processes)
    has_gone_back = recorded.is_rolling_back and not app_release.history(topology).is_rolling_back  # by itself
    is_well = is_serving and not has_gone_back and not _fails_visit(topology, answer)
    return 0 if is_well and not down else 3


def _describe(release: Deployed, recorded: History) -> str:
    return f"{release.version}{of_commit(recorded.commits.get(release.version, ''))}, deployed {release.at}"


def _since(status: dict[str, Any]) -> str:
    at = status["since"]
    return f"{age(datetime.now(UTC) - datetime.fromtimestamp(at, UTC))} ago" if at and status["version"] else "-"


def _health(status: dict[str, Any], is_plain: bool) -> str:
    if not status["version"]:
        return "no release"
    if is_plain:
        return "running" if status["answers"] else "not running"
    if not status["answers"]:
        return "no response"
    errors = f", {plural(status['errors'], 'error')}" if status["errors"] else ""
    return f"ok, {plural(status['requests'], 'request')}{errors}"


def _logs(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    arguments.unit = UNITS
    arguments.role = arguments.role or ROLE  # other hosts have no unit of the app
    return journal.print_logs(arguments, console)


def _run(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    # Without a terminal, the host learns of Ctrl-C only from the end of the login. A shared one would stay open.
    options = ["-t"] if os.isatty(0) else ["-S", "none"]
    return ssh.run_attached(command_in_release(topology, arguments.node, arguments.command, options))
