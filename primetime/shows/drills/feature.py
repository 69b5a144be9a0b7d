"""Reads the scenarios of a Gherkin file, and finds the definition of each step. Needs no topology."""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from gherkin.errors import CompositeParserException, ParserException
from gherkin.parser import Parser
from gherkin.pickles.compiler import Compiler

from primetime.core.errors import Problem, UsageError, joined, prefixed
from primetime.core.parsing.text_files import read_text
from primetime.shows.drills import checks, polls, steps
from primetime.shows.drills.sentences import clock
from primetime.shows.drills.steps import Definition, Kind

MAX_EVENTS = 10**9  # the number of each acknowledged event stays in memory
_BLOCK = re.compile(r"(scenario( outline)?|background|examples?|rule) ?:", re.IGNORECASE)
_NEEDS_TRAFFIC = (checks.all_are_acknowledged, checks.requests_take)
_SPELLING = "start a step with Given, When, Then or And, and a scenario with Scenario:"


@dataclass(frozen=True)
class ScenarioStep:
    """A step as written, at `where` (file:line). `at_s` is its time, if it has one."""

    keyword: str
    text: str
    where: str
    definition: Definition
    values: Mapping[str, Any]
    at_s: int | None = None

    def __str__(self) -> str:
        return f"{self.keyword} {self.text}"


@dataclass(frozen=True)
class Scenario:
    """A scenario with the steps of its background, or one row of an outline."""

    feature: str
    name: str
    where: str
    steps: tuple[ScenarioStep, ...]


def read(path: Path) -> list[Scenario]:
    """The scenarios of a file. UsageError lists all its mistakes."""
    return parse(read_text(path, "a Gherkin file"), str(path))


def parse(text: str, file: str) -> list[Scenario]:
    """The scenarios of a text. UsageError lists all its mistakes."""
    lines = re.split(r"\r\n|\r|\n", text.replace("\xa0", " "))
    first = next((line.strip() for line in lines if line.strip()[:1] not in ("", "#", "@")), "")
    added = [f"Feature: {Path(file).stem}"] if _BLOCK.match(first) else []  # Gherkin requires this line
    source = _Source(file, [*added, *lines], len(added))
    try:
        document: Any = Parser().parse("\n".join(source.lines))
    except (CompositeParserException, ParserException) as error:
        cause = error.errors[0] if isinstance(error, CompositeParserException) else error
        raise UsageError(source.syntax_error(cause)) from None
    nodes = list(_nodes(document.get("feature", {})))
    pickles: list[Any] = Compiler().compile({**document, "uri": file})  # type: ignore[typeddict-item]
    problems = [problem for node in nodes for problem in _ignored_parts(node, pickles, source)]
    written = {step["id"]: step for node in nodes for step in node.get("steps", ())}
    scenarios = []
    for pickle in pickles:
        known = []
        for step in pickle["steps"]:
            try:
                known.append(_step(step, written[step["astNodeIds"][0]], source))
            except UsageError as error:
                problems.append(prefixed(f"{source.at(written[step['astNodeIds'][0]])}: ", error))
        name = pickle["name"] or "scenario"
        if len(pickle["astNodeIds"]) > 1 or [each["name"] for each in pickles].count(pickle["name"]) > 1:
            name += f" (line {pickle['location']['line'] - source.added})"
        scenario = Scenario(document["feature"]["name"] or Path(file).stem, name, source.at(pickle), tuple(known))
        if len(known) == len(pickle["steps"]):
            problems += _contradictions(scenario)
        scenarios.append(scenario)
    if problems:
        raise UsageError(joined(dict.fromkeys(problems)))
    if not scenarios:
        raise UsageError(f"{file} has no scenario", hint=_SPELLING)
    return scenarios


@dataclass(frozen=True)
class _Source:
    """The lines that were parsed, of which the first `added` are not in the file."""

    file: str
    lines: Sequence[str]
    added: int

    def at(self, node: Any, below: int = 0) -> str:
        return f"{self.file}:{node['location']['line'] + below - self.added}"

    def syntax_error(self, error: ParserException) -> Problem:
        where = self.at({"location": error.location})
        problem = str(error).partition("): ")[2]
        if problem.startswith("unexpected end"):
            return Problem(f"{self.file} ends too early", 'close each """, and write a scenario after each tag')
        if not problem.startswith("expected"):
            return Problem(f"{where}: {problem}")
        line = self.lines[error.location["line"] - 1].strip()[:80]
        hint = "begin the file with Feature: or Scenario:" if "#FeatureLine" in problem else _SPELLING
        return Problem(f'{where}: "{line}" is not Gherkin here', hint)


def _nodes(node: Any) -> Iterator[Any]:
    """A feature, and its rules, backgrounds, scenarios and examples."""
    yield node
    for child in (
        *(each for envelope in node.get("children", ()) for each in envelope.values()),
        *node.get("examples", ()),
    ):
        yield from _nodes(child)


def _ignored_parts(node: Any, pickles: Sequence[Any], source: _Source) -> Iterator[Problem]:
    """Gherkin takes a misspelt keyword below a title for a description, and skips an outline without rows."""
    for line in map(str.strip, node.get("description", "").splitlines()):
        if _BLOCK.match(line) or _is_step(line) or _is_step(line.partition(" ")[2]):
            below = [each.strip() for each in source.lines[node["location"]["line"] :]].index(line) + 1
            yield Problem(f'{source.at(node, below)}: "{line}" would be ignored', _SPELLING)
    if node.get("examples") and not any(node["id"] in pickle["astNodeIds"] for pickle in pickles):
        yield Problem(f"{source.at(node)}: this outline has no examples", "add a row below the table's header")


def _is_step(text: str) -> bool:
    with suppress(UsageError):
        return bool(steps.find(text))
    return False


def _step(compiled: Any, written: Any, source: _Source) -> ScenarioStep:
    if "argument" in compiled:
        raise UsageError("no step takes a table or a block of text", hint="for a table, write Examples: above it")
    definition, values = steps.find(compiled["text"])
    at_s = values.pop("time", None)
    return ScenarioStep(written["keyword"].strip(), compiled["text"], source.at(written), definition, values, at_s)


def _contradictions(scenario: Scenario) -> Iterator[Problem]:
    """Steps that cannot work in this order."""
    states = set[tuple[str, str]]()
    latest_s = 0
    kinds = [step.definition.kind for step in scenario.steps]
    if all(kind.is_action for kind in kinds):
        yield Problem(f"{scenario.where}: this scenario checks nothing", "add: Then no acknowledged event is missing")
    for number, step in enumerate(scenario.steps):
        definition = step.definition
        host = step.values.get("host", "")
        subject = host or "a collector"
        if (definition.begins, host) in states:
            yield Problem(f"{step.where}: {subject} is already {definition.begins} here")
        if definition.ends and (definition.ends, host) not in states:
            yield Problem(f"{step.where}: {subject} is not {definition.ends} here")
        if definition.begins:
            states.add((definition.begins, host))
        states.discard((definition.ends, host))
        if step.at_s is not None and step.at_s < latest_s:
            yield Problem(f"{step.where}: {clock(step.at_s)} comes after {clock(latest_s)}", "sort steps by time")
        latest_s = max(latest_s, step.at_s or 0)
        if definition.kind is Kind.TRAFFIC and (events := step.values.get("number", 0)) > MAX_EVENTS:
            yield Problem(f"{step.where}: one machine cannot send {events:,} events", f"choose at most {MAX_EVENTS:,}")
        if step.values.get("start", 0) >= step.values.get("end", 1):
            yield Problem(f"{step.where}: this part of the show does not end after its start")
        follows_action = number > 0 and kinds[number - 1] in (Kind.FAULT, Kind.CHANGE, Kind.POLL)
        if definition.run is checks.last_action_takes and not follows_action:
            yield Problem(f"{step.where}: nothing to measure", "write this step directly after a fault or a change")
        poll = step.values.get("poll")
        before = {earlier.definition.run for earlier in scenario.steps[:number] if earlier.values.get("poll") == poll}
        if definition.kind is Kind.POLL and polls.close_poll in before:
            yield Problem(f"{step.where}: poll {poll} is already closed here")
        if definition.run is polls.is_final and polls.close_poll not in before:
            yield Problem(f"{step.where}: poll {poll} is not closed here", f"add before it: When poll {poll} closes")
        elif definition.run is polls.is_final and polls.open_poll not in before:
            yield Problem(f"{step.where}: poll {poll} was never opened", f"begin with: Given poll {poll} opens")
        if definition.run in _NEEDS_TRAFFIC and Kind.TRAFFIC not in kinds:
            yield Problem(f"{step.where}: this scenario has no traffic", "add a burst or an audience")
