"""Runs `validate --upgrade-from`, and writes its reports."""

import argparse
from dataclasses import fields, replace
from pathlib import Path

from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.core.filesystem import outputs
from primetime.core.messages.masking import masked
from primetime.core.paths import PROJECT_FILE, REPO, project, project_of, using_project
from primetime.core.records.steps import ERROR, FAILED, RecordedStep
from primetime.core.terminal.console import Console
from primetime.drivers.nspawn import leftovers
from primetime.project.git_history import Base, merge_base
from primetime.project.role_matrix import matrix, validation
from primetime.project.upgrade_trial import change, deployed_files
from primetime.project.upgrade_trial.report import Report
from primetime.project.upgrade_trial.trial import Findings, Hosts, Limits, Trial
from primetime.providers.doctor import prerequisites
from primetime.topology import load, path_of


def run(arguments: argparse.Namespace, console: Console, junit: Path | None, markdown: Path | None) -> int:
    with using_project(project_of(path_of(arguments.topology))):
        return _run(arguments, console, junit, markdown)


def list_topology(arguments: argparse.Namespace, console: Console) -> int:
    """Print the topology if its trial is needed, and else nothing."""
    with using_project(project_of(path_of(arguments.topology))):
        _require_topology(arguments.topology)
        is_needed = deployed_files.have_changed(_find_base(arguments.upgrade_from), arguments.topology)
    if is_needed:
        console.print(arguments.topology)
    console.result({"include": [{"topology": arguments.topology}] if is_needed else []})
    return 0


def _run(arguments: argparse.Namespace, console: Console, junit: Path | None, markdown: Path | None) -> int:
    hosts = Hosts(arguments.name)
    report = Report(arguments.topology, arguments.upgrade_from, "", Findings())
    try:
        _require_topology(arguments.topology)
        base = _find_base(arguments.upgrade_from)
        report = replace(report, commit=base.commit)
        report = _try_the_change(report, base, hosts, arguments, console)
    except PrimetimeError as error:  # an earlier run's report must not stay
        findings = Findings([RecordedStep("create", ERROR, said=(str(error),))])
        _write(replace(report, found=findings), junit, markdown)
        raise
    _write(report, junit, markdown)
    _print(report, hosts, console)
    return {FAILED: 3, ERROR: 1}.get(report.verdict, 0)


def _require_topology(given: str) -> None:
    if not path_of(given).is_file():
        load(given)  # names the topologies that exist


def _find_base(revision: str) -> Base:
    tracked = "deploy.py" if project() == REPO else PROJECT_FILE
    return merge_base(project(), revision, "--upgrade-from", tracked)


def _print(report: Report, hosts: Hosts, console: Console) -> None:
    for line in report.text_lines():
        console.print(line)
    if report.found.kept:
        status = program.command("status", topology=str(hosts.file))
        down = program.command("down", topology=str(hosts.file))
        console.print(f"kept the hosts: PRIMETIME_HOME={hosts.home} {status} (delete them with {down})")
    console.result({"upgrade": report.to_json(), "stages": console.stages})


def _try_the_change(
    report: Report, base: Base, hosts: Hosts, arguments: argparse.Namespace, console: Console
) -> Report:
    if not base.whole().changed_files():
        return report
    prerequisites.require_root("validate")
    given_limits = {limit.name: getattr(arguments, limit.name) for limit in fields(Limits) if limit.name in arguments}
    limits = Limits(**given_limits)
    with matrix.alone(hosts.prefix), change.prepared(base, report.topology, hosts.network, console.progress) as both:
        prerequisites.require(prerequisites.missing(prerequisites.DEMO), "validate")
        for network in leftovers.sweep(hosts.network):
            console.print_error(f"primetime: removed leftover of an earlier run: {network}")
        validation.remove_leftovers(hosts.prefix)
        with console.stage("upgrade"):
            outcome = Trial(hosts, both, limits, console.progress).run(arguments.keep)
    return replace(report, found=outcome, notes=both.notes)


def _write(report: Report, junit: Path | None, markdown: Path | None) -> None:
    if junit:
        outputs.write(junit, report.junit())
    if markdown:
        outputs.write(markdown, masked(report.markdown()))
