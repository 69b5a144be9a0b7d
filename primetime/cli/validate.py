"""`validate`: tests each role alone on fresh hosts of each distribution, or a change while phones send, for CI."""

import argparse
import shlex
from collections.abc import Sequence
from pathlib import Path

from primetime.cli.parser import reading
from primetime.cli.report_file import junit_file, report_file
from primetime.core import program
from primetime.core.errors import UsageError
from primetime.core.filesystem import outputs
from primetime.core.parsing.quantities import seconds
from primetime.core.project_folder.project_file import default_topology
from primetime.core.records.steps import ERROR, FAILED, OK, proof
from primetime.core.terminal.console import Console, table
from primetime.drivers.nspawn.images import RELEASES
from primetime.project.role_matrix import junit, validation
from primetime.project.role_matrix.case import Case, Outcome
from primetime.project.role_matrix.hosts import BUILT_IN_ROLES, WHEN_NAMED

MAX_PRINTED = 12  # printed findings of a step; JUnit and JSON have all
LABELS = {FAILED: "failed", ERROR: "error", OK: "note"}  # of findings, by the verdict of their step
# Options that only one kind of test has; those of roles with their defaults.
OF_ROLES: dict[str, object] = {
    "role": [],
    "on": ",".join(RELEASES),
    "changed_since": None,
    "owned": False,
    "removal": "own",
}
OF_UPGRADES = ("markdown", "accepted_within", "stored_within")


def add(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "role",
        nargs="*",
        help=f"roles to test: the project's own, or {', '.join(BUILT_IN_ROLES)} "
        f"(default: all but {', '.join(WHEN_NAMED)})",
    )
    parser.add_argument(
        "--on", default=",".join(RELEASES), metavar="RELEASE,RELEASE", help="distributions (default: %(default)s)"
    )
    parser.add_argument(
        "--changed-since",
        metavar="REV",
        help="only roles affected by changes since the merge base with this git revision",
    )
    parser.add_argument(
        "--owned",
        action="store_true",
        help="only the project's roles, and built-in ones whose templates or group_data it changes",
    )
    parser.add_argument(
        "--list",
        action="store_true",
        help="only list the cases, or the topology if the change can reach its hosts; with --json as a matrix for CI",
    )
    parser.add_argument(
        "--removal",
        choices=("own", "all", "none"),
        default="own",
        help="roles that are removed in the last step, to compare their host (default: the project's own)",
    )
    parser.add_argument("--keep", action="store_true", help="keep the hosts of failed roles, for ssh")
    parser.add_argument("--junit", metavar="FILE", help="write a JUnit report for CI servers")
    parser.add_argument("--name", default="validate", help="prefix of the hosts' networks (default: %(default)s)")
    parser.add_argument("--json", action="store_true", help="print the result as one JSON object on the last line")
    upgrade = parser.add_argument_group("a change of a whole cluster", argument_default=argparse.SUPPRESS)
    upgrade.add_argument(
        "--upgrade-from",
        metavar="REV",
        help="build the cluster as of this git revision on local hosts, and apply the change while phones send",
    )
    upgrade.add_argument(
        "-t",
        "--topology",
        default=default_topology(),
        help="the cluster's topology, of any provider (default: %(default)s)",
    )
    upgrade.add_argument("--markdown", metavar="FILE", help="also write the report as Markdown, for a pull request")
    for name, what, default in (("accepted", "its acknowledgement", "60s"), ("stored", "HBase", "10m")):
        upgrade.add_argument(
            f"--{name}-within",
            type=reading(seconds),
            metavar="TIME",
            help=f"fail if an event waits longer for {what} (default: {default})",
        )


def run(arguments: argparse.Namespace, console: Console) -> int:
    if "upgrade_from" in arguments:
        return _validate_upgrade(arguments, console)
    _refuse_options_of_upgrades(arguments)
    if arguments.list:
        return _list_cases(arguments, console)
    return _validate_roles(arguments, console)


def _validate_roles(arguments: argparse.Namespace, console: Console) -> int:
    report = junit_file(arguments.junit, "validate")
    cases = _choose_cases(arguments)
    outcomes = validation.run(cases, arguments.name, arguments.keep, console)
    _write_junit(report, outcomes)
    _print_outcomes(console, outcomes)
    _explain_an_empty_choice(cases, arguments, console)
    console.result({"validated": [_object(outcome) for outcome in outcomes], "stages": console.stages})
    return _exit_code(outcomes)


def _list_cases(arguments: argparse.Namespace, console: Console) -> int:
    cases = _choose_cases(arguments)
    for case in cases:
        console.print(f"{case.role} {case.release}")
    console.result({"include": [{"role": case.role, "on": case.release} for case in cases]})
    return 0


def _validate_upgrade(arguments: argparse.Namespace, console: Console) -> int:
    from primetime.cli import validate_upgrade  # imported late: roles need no phones and no HBase client

    _refuse_options_of_roles(arguments)
    validation.require_name(arguments.name)
    if arguments.list:
        return validate_upgrade.list_topology(arguments, console)
    junit_report = report_file("--junit", arguments.junit)
    markdown_report = report_file("--markdown", getattr(arguments, "markdown", None))
    return validate_upgrade.run(arguments, console, junit_report, markdown_report)


def _refuse_options_of_upgrades(arguments: argparse.Namespace) -> None:
    for name in OF_UPGRADES:
        if name in arguments:
            raise UsageError(f"--{name.replace('_', '-')} needs --upgrade-from", hint="add it, or remove the option")
    if arguments.topology != default_topology():
        hint = f"add it to test a change on hosts, or find mistakes in the file with {program.command('check')}"
        raise UsageError("--topology needs --upgrade-from", hint)


def _refuse_options_of_roles(arguments: argparse.Namespace) -> None:
    for name, default in OF_ROLES.items():
        if getattr(arguments, name) != default:
            option = "the name of a role" if name == "role" else f"--{name.replace('_', '-')}"
            problem = f"--upgrade-from tests a whole cluster, so it excludes {option}"
            raise UsageError(problem, "run validate once for each")


def _choose_cases(arguments: argparse.Namespace) -> list[Case]:
    return validation.choose(
        arguments.role, arguments.on, arguments.changed_since, arguments.removal, arguments.name, arguments.owned
    )


def _write_junit(report: Path | None, outcomes: Sequence[Outcome]) -> None:
    if report:
        outputs.write(report, junit.report(outcomes))


def _explain_an_empty_choice(cases: Sequence[Case], arguments: argparse.Namespace, console: Console) -> None:
    if cases:
        return
    roles = "no role that this project owns" if arguments.owned else "no role"
    if arguments.changed_since is None:
        console.print(f"nothing to validate: there is {roles}")
    else:
        console.print(f"nothing to validate: changes since {arguments.changed_since} affect {roles}")


def _exit_code(outcomes: Sequence[Outcome]) -> int:
    verdicts = {outcome.verdict for outcome in outcomes}
    if FAILED in verdicts:
        return 3
    return 1 if ERROR in verdicts else 0


def _print_outcomes(console: Console, outcomes: Sequence[Outcome]) -> None:
    _print_matrix(console, outcomes)
    for outcome in outcomes:
        _print_findings(console, outcome)
    if any(outcome.verdict != OK and not outcome.kept for outcome in outcomes):
        console.print("the hosts are destroyed: to log in to a failed one, run this again with --keep")


def _print_matrix(console: Console, outcomes: Sequence[Outcome]) -> None:
    """Print a row for each role, with a column for each distribution."""
    roles = dict.fromkeys(outcome.case.role for outcome in outcomes)
    releases = dict.fromkeys(outcome.case.release for outcome in outcomes)
    by_case = {(outcome.case.role, outcome.case.release): outcome for outcome in outcomes}
    rows = []
    for role in roles:
        cells = [_cell(by_case[role, release]) for release in releases]
        rows.append((role, *cells))
    if rows:
        console.print(table(rows, ("role", *releases)))


def _print_findings(console: Console, outcome: Outcome) -> None:
    for step in outcome.steps:
        if step.verdict not in LABELS:
            continue
        head = f"{LABELS[step.verdict]}: {outcome.case}: {step.name}"
        for sentence in step.said[:MAX_PRINTED]:
            console.print(f"{head}: {sentence}")
        if len(step.said) > MAX_PRINTED:
            console.print(f"{head}: and {len(step.said) - MAX_PRINTED} more")
        for line in step.evidence:
            console.print(f"    {line}")
    if outcome.kept:
        down = program.command("down", topology=str(outcome.case.file))
        console.print(f"kept {outcome.case}: {outcome.case.ssh_command} (delete it with {down})")


def _cell(outcome: Outcome) -> str:
    if outcome.verdict == OK:
        return f"ok ({outcome.seconds:.0f} s)"
    return ", ".join(f"{step.name} {step.verdict}" for step in outcome.steps if step.verdict in (FAILED, ERROR))


def _object(outcome: Outcome) -> dict[str, object]:
    return {
        "role": outcome.case.role,
        "on": outcome.case.release,
        "verdict": outcome.verdict,
        "proof": proof(outcome.steps).to_json(),
        "seconds": outcome.seconds,
        "steps": [
            {
                "name": step.name,
                "verdict": step.verdict,
                "seconds": step.seconds,
                "messages": list(step.said),
                "said": list(step.said),
                "evidence": list(step.evidence),
            }
            for step in outcome.steps
        ],
        "kept": shlex.split(outcome.case.ssh_command) if outcome.kept else None,
    }
