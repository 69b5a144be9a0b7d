"""`verify`: runs every role's checks on the live hosts."""

import argparse
from pathlib import Path
from typing import Any

from primetime.cli import add_topology, next_steps
from primetime.cli.host_options import add_selection, selection_of
from primetime.cli.report_file import junit_file
from primetime.cli.reports import print_checks
from primetime.core.errors import UsageError
from primetime.core.filesystem import outputs
from primetime.core.messages.masking import masked
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console
from primetime.inventory.selection import Selection
from primetime.providers import unconverged
from primetime.providers.base import provider_for
from primetime.providers.local import changes
from primetime.topology import Topology, load
from primetime.verify import Finding, VerifyReport
from primetime.verify.drift import exceptions_file, notes
from primetime.workflows.lifecycle.verify import find_drift, verify


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    add_selection(parser, "only checks of these roles")
    parser.add_argument(
        "--drift", action="store_true", help="list differences from the declaration, without accepted exceptions"
    )
    parser.add_argument(
        "--junit", metavar="FILE", help="write a JUnit report for CI servers, with a test for each check"
    )


def run(arguments: argparse.Namespace, console: Console) -> int:
    if arguments.drift and arguments.junit:
        raise UsageError("--drift runs no checks, so it excludes --junit", hint="remove one of them")
    file = junit_file(arguments.junit, "verify")
    topology = load(arguments.topology)
    selection = selection_of(arguments, empty_is_all=True)
    if arguments.drift:
        return _drift(topology, selection, console)
    report = verify(topology, selection, reporter=console)
    if file:
        _write_junit(file, report)
    if console.verbose:
        _print_evidence(report, console)
    print_checks(console, report)
    if undeclared := provider_for(topology).list_undeclared():
        console.print(changes.undeclared_sentence(topology, undeclared))
    _print_next_step(topology, report, console)
    console.result(_report_as_json(report))
    return report.verdict.exit_code()


def _write_junit(file: Path, report: VerifyReport) -> None:
    from primetime.project.role_matrix import junit  # imported late, because it loads all of validate

    outputs.write(file, junit.of_checks(report.results))


def _print_evidence(report: VerifyReport, console: Console) -> None:
    for result in report.results:
        if result.details:
            console.print(masked(f"{result.node}: {result.role}: {result.check}:\n{result.details}"))


def _print_next_step(topology: Topology, report: VerifyReport, console: Console) -> None:
    failing = {finding.node for finding in report.failed}
    new = unconverged.find(topology, failing) if failing else []
    if new:
        console.print_error(f"primetime: {unconverged.describe(new)}")
    has_passed = not report.verdict.exit_code()
    console.print_next_step(next_steps.after_verify(topology, has_passed=has_passed, has_unconverged_hosts=bool(new)))


def _drift(topology: Topology, selection: Selection, console: Console) -> int:
    path = exceptions_file(topology.file)
    drift, report = find_drift(topology, selection, console)
    for planned, ended in drift.differing:
        console.print(f"differs: {planned.describe()}")
        if ended:
            console.print(f"    its exception expired on {ended.until} ({ended.owner}: {ended.reason})")
    for planned, accepted in drift.accepted:
        console.print(f"{accepted}: {planned.node}: {planned.operation}")
    for unused in drift.unused:
        console.print(f"{path}: unused exception, remove it: {unused.node}: {unused.operation}")
    for note in notes(report.plan):
        console.print(f"note: {note}")
    errors = [f"{host}: {role or 'deploy.py'}: {message}" for host, role, message in report.role_errors]
    for error in errors:
        console.print_error(f"primetime: not checked: {error}")
    console.print(f"{plural(len(drift.differing), 'difference')}, {plural(report.operations, 'operation')} checked")
    if report.down:
        console.print_error(f"primetime: not checked: {', '.join(report.down)}")
    result: dict[str, Any] = {"error": "\n".join(errors)} if errors else {}
    result["down"] = list(report.down)
    result["drift"] = [planned.to_json() for planned, _ in drift.differing]
    result["accepted"] = [
        {"node": planned.node, "operation": planned.operation, "owner": accepted.owner, "until": str(accepted.until)}
        for planned, accepted in drift.accepted
    ]
    console.result(result)
    if errors:
        return 1
    return 3 if drift.differing or report.down else 0


def _report_as_json(report: VerifyReport) -> dict[str, Any]:
    result: dict[str, Any] = {
        "checked": report.checked,
        "failed": [_as_json(finding) for finding in report.failed],
        "following": [_as_json(finding) for finding in report.following],
        "rendered": [_as_json(finding) for finding in report.skipped],
    }
    if report.notes:
        result["notes"] = list(report.notes)
    result["verdict"] = report.verdict.to_json()
    return result


def _as_json(finding: Finding) -> dict[str, str]:
    """With the released keys: `promise` is the text of the check."""
    return {"node": finding.node, "role": finding.role, "promise": finding.check}
