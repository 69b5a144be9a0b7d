"""`doctor`: checks this machine's prerequisites for a topology, and prints the commands that fix them."""

import argparse
from collections.abc import Callable, Sequence

from primetime.cli import add_topology
from primetime.core.plurals import plural
from primetime.core.records.verdict import Verdict
from primetime.core.terminal.console import Console, table
from primetime.providers import doctor
from primetime.providers.base import provider_for
from primetime.topology import load

COLOURS = {doctor.OK: "green", doctor.WARNING: "yellow", doctor.BROKEN: "red"}


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology, fresh=True)
    findings = provider_for(topology).doctor()
    broken = [finding for finding in findings if finding.verdict == doctor.BROKEN]
    rows = [(f.check, f.verdict, f.found) for f in findings]
    console.print(table(rows, ("check", "status", "found"), colours=COLOURS))
    mends = [finding for finding in findings if finding.mend and finding.verdict != doctor.OK]
    if mends:
        console.print()
        console.print(table([(f.check, f.mend) for f in mends], ("check", "fix")))
    console.print()
    verdict = _verdict(findings)
    console.print(_summary(findings, verdict), colour="red" if broken else "green" if verdict.is_proved else "yellow")
    checks = [vars(finding) for finding in findings]
    console.result({"topology": arguments.topology, "well": not broken, "checks": checks, "verdict": verdict.to_json()})
    return verdict.exit_code() if verdict.is_failed else 0  # a finding that was not checked is no obstacle


def _verdict(findings: Sequence[doctor.Finding]) -> Verdict:
    """A warning is a check that could not run, or a result that only the user can judge."""
    kinds: dict[str, Callable[[str], Verdict]] = {
        doctor.OK: Verdict.proved,
        doctor.WARNING: Verdict.not_proved,
        doctor.BROKEN: Verdict.failed,
    }
    return Verdict.combine(kinds[finding.verdict](f"{finding.check}: {finding.found}") for finding in findings)


def _summary(findings: Sequence[doctor.Finding], verdict: Verdict) -> str:
    if verdict.is_failed:
        return f"{len(verdict.failures)} of {plural(len(findings), 'check')} failed"
    warnings = [finding.check for finding in findings if finding.verdict == doctor.WARNING]
    if warnings:
        passed = plural(len(verdict.compared), "check")
        return f"{passed} passed, {plural(len(warnings), 'warning')}: {', '.join(dict.fromkeys(warnings))}"
    return verdict.sentence("all checks passed")
