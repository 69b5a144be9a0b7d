"""Runs a scenario while steady phones measure the cluster's pauses.

The order is: actions and the checks between them, the end of the traffic, limits, repairs, and then the outcome.
"""

import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from primetime.core import program, waiting
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.records.steps import ERROR, FAILED, OK, SKIPPED, run_step, worst
from primetime.shows.drills import polls
from primetime.shows.drills.changes import Changes
from primetime.shows.drills.checks import Observations
from primetime.shows.drills.cluster import LOOK_UP_S, RECOVERY_S, Cluster
from primetime.shows.drills.feature import Scenario, ScenarioStep
from primetime.shows.drills.live_counts import LiveCounts
from primetime.shows.drills.sentences import clock
from primetime.shows.drills.steps import Kind
from primetime.shows.drills.traffic import Traffic
from primetime.shows.rehearsal.steady_phones import SteadyPhones

READY_S = 120.0
BEFORE = "(the cluster works)"
AFTER = "(the cluster is repaired)"


@dataclass(frozen=True)
class StepResult:
    """`at_s`: when the step began on the scenario's clock. `message`: what was measured, or the error."""

    step: str
    verdict: str = SKIPPED
    at_s: float | None = None
    seconds: float = 0.0
    message: str = ""


@dataclass(frozen=True)
class Result:
    """The steps of a scenario as written, after BEFORE if that has failed, and before AFTER if there were repairs."""

    scenario: Scenario
    steps: tuple[StepResult, ...]

    @property
    def verdict(self) -> str:
        return worst(step.verdict for step in self.steps)


def run(scenario: Scenario, cluster: Cluster, changes: Changes, progress: Progress) -> Result:
    """A check that fails does not end the scenario. An error does, and its faults are repaired."""
    return _Run(scenario, cluster, changes, progress).result()


class _Aborted(Exception):
    """An error that is already recorded."""


class _Run:
    _seen: Observations  # from the moment at which the cluster works

    def __init__(self, scenario: Scenario, cluster: Cluster, changes: Changes, progress: Progress) -> None:
        self._scenario = scenario
        self._cluster = cluster
        self._changes = changes
        self._progress = progress
        self._results = {number: StepResult(str(step)) for number, step in enumerate(scenario.steps)}
        self._traffic: dict[int, Traffic] = {}
        named = {step.values["poll"] for step in scenario.steps if step.definition.run in polls.STEPS}
        self._polls = {poll: polls.new_name(poll) for poll in named}
        self._zero: float | None = None

    def result(self) -> Result:
        try:
            with ExitStack() as running:
                self._record(-1, BEFORE, partial(self._begin, running))
                self._play(self._seen)
        except _Aborted:
            pass
        steps = [self._results[number] for number in sorted(self._results)]
        notable = tuple(each for each in steps if each.message or each.step not in (BEFORE, AFTER))
        return Result(self._scenario, notable)

    def _begin(self, running: ExitStack) -> None:
        """Prepare the traffic, and start the clock when an event has come through."""
        cluster = self._cluster
        for number, step in self._steps(Kind.TRAFFIC):
            self._record(number, str(step), partial(self._prepare_traffic, number, step))
            self._results[number] = StepResult(str(step))
            running.callback(self._traffic[number].stop)
        phones = SteadyPhones(cluster.show, cluster.entrances, partial(cluster.hbase, LOOK_UP_S))
        counts = running.enter_context(LiveCounts(cluster.counts, phones, READY_S)) if cluster.counts else None
        running.enter_context(phones)
        _wait_until_working(phones, counts, READY_S)
        self._zero = zero = time.monotonic()
        traffic = list(self._traffic.values())
        self._seen = Observations(cluster, phones, counts, self._progress, zero, (zero, zero), traffic)

    def _prepare_traffic(self, number: int, step: ScenarioStep) -> None:
        self._traffic[number] = step.definition.run(self._cluster, **self._values(step))

    def _play(self, seen: Observations) -> None:
        try:
            for number, step in self._steps(Kind.TRAFFIC, Kind.FAULT, Kind.CHANGE, Kind.POLL, Kind.CHECK):
                self._wait(seen, seen.zero + (step.at_s or 0), step.text)
                self._run_step(number, step, seen)
            self._wait(seen, max((each.due_until for each in seen.traffic), default=0), "the end of the traffic")
            for number, step in self._steps(Kind.LIMIT):
                self._run_step(number, step, seen)
        except _Aborted:
            self._repair(seen)
            raise
        self._repair(seen)
        for number, traffic in self._traffic.items():
            began = self._results[number]
            self._record(number, began.step, traffic.finish)
            self._results[number] = replace(
                self._results[number], at_s=began.at_s, seconds=traffic.ended_at - traffic.began_at
            )
        seen.phones.stop_sending()
        for number, step in self._steps(Kind.OUTCOME):
            self._run_step(number, step, seen)

    def _repair(self, seen: Observations) -> None:
        repairs: list[str] = []

        def repair() -> None:
            repairs.extend(self._changes.repair_all())
            _wait_until_working(seen.phones, seen.counts, RECOVERY_S)

        self._record(len(self._scenario.steps), AFTER, repair, notes=repairs)

    def _steps(self, *kinds: Kind) -> list[tuple[int, ScenarioStep]]:
        return [(number, step) for number, step in enumerate(self._scenario.steps) if step.definition.kind in kinds]

    def _values(self, step: ScenarioStep) -> dict[str, Any]:
        return {key: self._polls.get(value, value) if key == "poll" else value for key, value in step.values.items()}

    def _wait(self, seen: Observations, until: float, what: str) -> None:
        remaining_s = until - time.monotonic()
        if remaining_s > 0:
            self._progress(f"waiting until {clock(until - seen.zero)} for: {what}")
            waiting.pause(remaining_s)

    def _run_step(self, number: int, step: ScenarioStep, seen: Observations) -> None:
        kind = step.definition.kind
        began = time.monotonic()
        if kind is Kind.TRAFFIC:
            self._record(number, str(step), self._traffic[number].start)
        else:
            subject = self._changes if kind in (Kind.FAULT, Kind.CHANGE) else seen
            action = partial(step.definition.run, subject, **self._values(step))
            self._record(number, str(step), action, is_check=not kind.is_action)
        if kind.is_action:
            seen.action = began, time.monotonic()

    def _record(
        self,
        number: int,
        name: str,
        action: Callable[[], str | None],
        is_check: bool = False,
        notes: Sequence[str] = (),
    ) -> None:
        """Record an action, which may return its message, or add to `notes` before it fails. Raises _Aborted."""

        def judge(error: PrimetimeError) -> tuple[str, list[str]]:
            has_failed = is_check and type(error) is NotAsDeclared
            return (FAILED if has_failed else ERROR), [str(error)]

        self._progress(name)
        began = time.monotonic()
        done = run_step(name, lambda: (OK, [action() or ""]), judge)
        at_s = None if self._zero is None else began - self._zero
        messages = filter(None, [", ".join(notes), *done.said])
        self._results[number] = StepResult(name, done.verdict, at_s, done.seconds, "; ".join(messages))
        if done.verdict == ERROR:
            raise _Aborted


def _wait_until_working(phones: SteadyPhones, counts: LiveCounts | None, within_s: float) -> None:
    """Wait until a new event is stored, and live counts move. Raises PrimetimeError."""
    since = time.monotonic()
    counted_before = len(counts.counted_at) if counts else 0

    def problem() -> str:
        new = [each for each in phones.acknowledged if each.sent_at > since]
        if not new and not phones.acknowledged and phones.status == 400:
            raise PrimetimeError(phones.problem.strip(), hint=f"run {program.command('converge')}")
        if not new:
            return f"no event was accepted in {within_s:g} s ({phones.problem})"
        if not any(each.stored_at for each in new):
            return f"no event was stored in {within_s:g} s"
        if counts and len(counts.counted_at) == counted_before:
            return f"no event was counted in {within_s:g} s"
        return ""

    if last_problem := waiting.wait_while(problem, within_s, 0.2):
        raise PrimetimeError(last_problem, hint=f"run {program.command('verify')}")
