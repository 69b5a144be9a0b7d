"""`validate`: tests each role alone on fresh hosts of each distribution, or a change while phones send, for CI."""

from __future__ import annotations

import argparse
import shlex
from collections.abc import Sequence

from primetime.cli.parser import reading
from primetime.cli.report_file import junit_file, report_file
from primetime.core import outputs, program
from primetime.core.console import Console, table
from primetime.core.errors import UsageError
from primetime.core.project_file import default_topology
from primetime.core.quantities import seconds
from primetime.drivers.nspawn.images import RELEASES
from primetime.project.role_matrix import BUILT_IN_ROLES, ERROR, FAILED, OK, Outcome, junit, validation
from primetime.project.role_matrix.hosts import WHEN_NAMED
from primetime.project.role_matrix.steps import proof

MAX_PRINTED = 12  # printed findings of a step; JUnit and JSON have all
# Options that only one kind of test has; those of roles with their defaults.
OF_ROLES: dict[str, object] = {
    "role": [],
    "on": ",".join(RELEASES),
    "changed_since": None,
    "list": False,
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
    parser.add_argument("--list", action="store_true", help="only list the cases; with --json as a matrix for CI")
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
        return _upgrade(arguments, console)
    given = [name for name in OF_UPGRADES if name in arguments]
    if given:
        raise UsageError(f"--{given[0].replace('_', '-')} needs --upgrade-from", hint="add it, or remove the option")
    if arguments.topology != default_topology():
        hint = f"add it to test a change on hosts, or find mistakes in the file with {program.command('check')}"
        raise UsageError("--topology needs --upgrade-from", hint)
    report = None if arguments.list else junit_file(arguments.junit, "validate")
    cases = validation.choose(arguments.role, arguments.on, arguments.changed_since, arguments.removal, arguments.name)
    if arguments.list:
        for case in cases:
            console.print(f"{case.role} {case.release}")
        console.result({"include": [{"role": case.role, "on": case.release} for case in cases]})
        return 0
    outcomes = validation.run(cases, arguments.name, arguments.keep, console) if cases else []
    if report:
        outputs.write(report, junit.report(outcomes))
    _print_outcomes(console, outcomes)
    if not cases:
        console.print(f"nothing to validate: changes since {arguments.changed_since} affect no role")
    console.result({"validated": [_object(outcome) for outcome in outcomes], "stages": console.stages})
    verdicts = [outcome.verdict for outcome in outcomes]
    return 3 if FAILED in verdicts else 1 if ERROR in verdicts else 0


def _upgrade(arguments: argparse.Namespace, console: Console) -> int:
    from primetime.cli import validate_upgrade as command  # imported late: roles need no phones and no HBase client

    if given := [name for name, default in OF_ROLES.items() if getattr(arguments, name) != default]:
        what = "the name of a role" if given[0] == "role" else f"--{given[0].replace('_', '-')}"
        raise UsageError(f"--upgrade-from tests a whole cluster, so it excludes {what}", "run validate once for each")
    validation.require_name(arguments.name)
    files = (report_file(f"--{name}", getattr(arguments, name, None)) for name in ("junit", "markdown"))
    return command.run(arguments, console, *files)


def _print_outcomes(console: Console, outcomes: Sequence[Outcome]) -> None:
    """Print the matrix of roles and distributions, then the findings."""
    releases = list(dict.fromkeys(outcome.case.release for outcome in outcomes))
    by_case = {(outcome.case.role, outcome.case.release): outcome for outcome in outcomes}
    rows = [
        (role, *(_cell(by_case[role, release]) for release in releases))
        for role in dict.fromkeys(outcome.case.role for outcome in outcomes)
    ]
    if rows:
        console.print(table(rows, ("role", *releases)))
    for outcome in outcomes:
        for step in outcome.steps:
            if word := {FAILED: "failed", ERROR: "error", OK: "note"}.get(step.verdict):
                for sentence in step.said[:MAX_PRINTED]:
                    console.print(f"{word}: {outcome.case}: {step.name}: {sentence}")
                if len(step.said) > MAX_PRINTED:
                    console.print(f"{word}: {outcome.case}: {step.name}: and {len(step.said) - MAX_PRINTED} more")
                for line in step.evidence:
                    console.print(f"    {line}")
        if outcome.kept:
            down = program.command("down", topology=str(outcome.case.file))
            console.print(f"kept {outcome.case}: {outcome.case.ssh_command} (delete it with {down})")
    if any(outcome.verdict != OK and not outcome.kept for outcome in outcomes):
        console.print("the hosts are destroyed: to log in to a failed one, run this again with --keep")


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
