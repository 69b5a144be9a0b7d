"""`drill`: runs the scenarios of Gherkin files against a topology, and reports what each step has measured."""

import argparse
from collections.abc import Sequence
from dataclasses import asdict
from datetime import UTC, datetime
from pathlib import Path

from primetime.cli import add_topology
from primetime.core import program
from primetime.core.errors import Problem, UsageError, joined, prefixed
from primetime.core.files import source_files
from primetime.core.filesystem import outputs
from primetime.core.messages.masking import masked
from primetime.core.plurals import plural
from primetime.core.records.steps import ERROR, FAILED, OK, proof
from primetime.core.terminal.console import Console, table
from primetime.inventory.records import guard_record
from primetime.project.drill_reports import HEAD, as_junit, as_markdown, rows_of, steps_of, summary
from primetime.shows.drills import cluster, feature, preconditions, runner, sentences
from primetime.shows.drills.changes import drilling
from primetime.shows.drills.feature import Scenario
from primetime.shows.drills.runner import Result
from primetime.shows.drills.steps import DEFINITIONS, Kind
from primetime.topology import load
from primetime.topology.shows.series import rehearsal_show


def add(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("file", nargs="*", metavar="FILE", help="Gherkin files, or folders with *.feature")
    add_topology(parser)
    parser.add_argument("--steps", action="store_true", help="only list the steps that a file can use")
    parser.add_argument("--dry-run", dest="dry", action="store_true", help="only check the files against the topology")
    parser.add_argument(
        "--allow-faults", action="store_true", help="allow faults, scaling and deploys on hosts that are not local"
    )
    parser.add_argument("--junit", metavar="FILE", help="write a JUnit report for CI servers")
    parser.add_argument("--markdown", metavar="FILE", help="write the report as Markdown")


def run(arguments: argparse.Namespace, console: Console) -> int:
    if arguments.steps:
        return _list_steps(console)
    scenarios, topology = _read(arguments.file), load(arguments.topology)
    preconditions.require_possible(topology, scenarios)
    show = preconditions.show_for(topology, scenarios)
    if arguments.dry:
        return _list_scenarios(scenarios, console)
    preconditions.require_allowed(topology, scenarios, arguments.allow_faults, datetime.now(UTC))
    results: list[Result] = []
    reports = {
        _cleared(given): write
        for given, write in ((arguments.junit, as_junit), (arguments.markdown, as_markdown))
        if given
    }
    with drilling(topology, console.progress, console.print) as changes:
        preconditions.require_allowed(guard_record.strictest(topology), scenarios, True, datetime.now(UTC))
        show = show if show in topology.shows else rehearsal_show(topology)
        connected = cluster.connect(lambda: changes.control.inventory, show)
        for scenario in scenarios:
            results.append(runner.run(scenario, connected, changes, console.progress))
            console.print(f"{scenario.where}: {scenario.name}: {results[-1].verdict}")
            console.print(table(rows_of(results[-1]), HEAD, colours={OK: "green", FAILED: "red", ERROR: "red"}))
            console.print()
    for file, write in reports.items():
        outputs.write(file, masked(write(results)))
    console.print(summary(results))
    console.result({"topology": topology.name, "show": show, "scenarios": [_object(result) for result in results]})
    verdicts = [result.verdict for result in results]
    return 3 if FAILED in verdicts else 1 if ERROR in verdicts else 0


def _read(given: Sequence[str]) -> list[Scenario]:
    if not given:
        raise UsageError("drill needs a file or --steps", hint=f"see {program.command_line(['drill', '--help'])}")
    scenarios, problems = [], []
    for path in map(Path, given):
        files = source_files(path, "**/*.feature") if path.is_dir() else [path]
        problems += [] if files else [Problem(f"{path} has no file *.feature")]
        for file in files:
            try:
                scenarios += feature.read(file)
            except UsageError as error:
                problems.append(prefixed("", error))
    if problems:
        raise UsageError(joined(problems))
    return scenarios


def _cleared(report: str) -> Path:
    """Make room for a report, so that CI never reads that of an earlier run."""
    file = Path(report).absolute()
    if file.suffix == ".feature":
        raise UsageError(f"the report would replace {report}", hint="write the report's name after its option")
    outputs.make_folder(file.parent)
    outputs.write(file, "")
    return file


def _list_steps(console: Console) -> int:
    for kind in Kind:
        console.print(f"{kind.value}{', each also with: at TIME' if kind.is_action else ''}", "bold")
        for definition in (definition for definition in DEFINITIONS if definition.kind is kind):
            console.print(f"  {sentences.shown(definition.sentence)}")
            if definition.example != definition.sentence:
                console.print(f"      {definition.example}")
    listed = [
        {
            "kind": definition.kind.name.lower(),
            "step": sentences.shown(definition.template),
            "example": definition.example,
        }
        for definition in DEFINITIONS
    ]
    console.result({"steps": listed})
    return 0


def _list_scenarios(scenarios: Sequence[Scenario], console: Console) -> int:
    listed = []
    for scenario in scenarios:
        console.print(f"{scenario.where}: {scenario.name}: {plural(len(scenario.steps), 'step')}")
        steps = [
            {"step": sentences.shown(step.definition.sentence), "values": step.values, "at_s": step.at_s}
            for step in scenario.steps
        ]
        listed.append({"name": scenario.name, "steps": steps})
    console.result({"scenarios": listed})
    return 0


def _object(result: Result) -> dict[str, object]:
    scenario, steps = result.scenario, [asdict(step) for step in result.steps]
    named = {"feature": scenario.feature, "name": scenario.name, "where": scenario.where}
    return {**named, "verdict": result.verdict, "proof": proof(steps_of(result)).to_json(), "steps": steps}
