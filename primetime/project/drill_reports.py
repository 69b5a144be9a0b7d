"""The results of drills as rows, JUnit and Markdown."""

import re
from collections import Counter
from collections.abc import Sequence

from primetime.core.plurals import plural
from primetime.core.records.steps import ERROR, FAILED, OK, RecordedStep
from primetime.core.terminal.visible import visible
from primetime.project.role_matrix import junit
from primetime.shows.drills import sentences
from primetime.shows.drills.runner import Result

HEAD = ("result", "at", "step", "measured")


def rows_of(result: Result) -> list[tuple[str, ...]]:
    return [
        (step.verdict, "" if step.at_s is None else sentences.clock(step.at_s), step.step, step.message)
        for step in result.steps
    ]


def summary(results: Sequence[Result]) -> str:
    verdicts = Counter(result.verdict for result in results)
    errors = f", {verdicts[ERROR]} could not run" if verdicts[ERROR] else ""
    return f"{plural(len(results), 'scenario')}: {verdicts[OK]} passed, {verdicts[FAILED]} failed{errors}"


def as_junit(results: Sequence[Result]) -> str:
    """A suite for each scenario, and a test for each step."""
    suites = [
        (result.scenario.name, visible(f"{result.scenario.feature}.{result.scenario.name}"), steps_of(result))
        for result in results
    ]
    return junit.document(suites, "drill")


def as_markdown(results: Sequence[Result]) -> str:
    """A table for each scenario."""
    lines = [f"### Drills: {summary(results)}", ""]
    for result in results:
        lines += [f"#### {_escaped(result.scenario.name)}: {result.verdict}", ""]
        rows = [HEAD, ("---",) * len(HEAD), *(tuple(map(_escaped, row)) for row in rows_of(result))]
        lines += [*(f"| {' | '.join(row)} |" for row in rows), ""]
    return "\n".join(lines)


def _escaped(text: str) -> str:
    return re.sub(r"[\\`*_\[\]<>|&~$]", r"\\\g<0>", " ".join(text.split()))


def steps_of(result: Result) -> list[RecordedStep]:
    """A step that has not passed gets its line in the file, or that of the scenario."""
    places = {str(written): written.where for written in result.scenario.steps}
    steps = []
    for step in result.steps:
        messages = (step.message,) if step.message else ()
        place = places.get(step.step, result.scenario.where) if step.verdict in (FAILED, ERROR) else ""
        steps.append(RecordedStep(visible(step.step), step.verdict, step.seconds, messages, place=place))
    return steps
