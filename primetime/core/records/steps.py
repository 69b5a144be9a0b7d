"""Runs and records the steps of a trial: of a role, an upgrade, a drill, or an evening on AWS."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from primetime.core.errors import PrimetimeError
from primetime.core.records.verdict import Verdict

OK = "ok"
FAILED = "failed"
ERROR = "error"  # the step could not run
SKIPPED = "skipped"
StepResult = tuple[str, Sequence[str]]  # a verdict, and a sentence for each finding


@dataclass(frozen=True)
class RecordedStep:
    """The result of one step, with a sentence for each finding in `said`. `evidence` has lines from its hosts."""

    name: str
    verdict: str
    seconds: float = 0.0
    said: tuple[str, ...] = ()
    evidence: tuple[str, ...] = ()
    place: str = ""  # FILE:LINE of a failed check

    @property
    def has_problem(self) -> bool:
        return self.verdict in (FAILED, ERROR)


def _as_error(error: PrimetimeError) -> StepResult:
    return ERROR, [str(error)]


def run_step(
    name: str, action: Callable[[], StepResult], judge: Callable[[PrimetimeError], StepResult] = _as_error
) -> RecordedStep:
    """Run and time an action. `judge` gives the result of one that raises PrimetimeError."""
    began = time.monotonic()
    try:
        verdict, messages = action()
    except PrimetimeError as error:
        verdict, messages = judge(error)
    return RecordedStep(name, verdict, round(time.monotonic() - began, 1), tuple(messages))


def worst(verdicts: Iterable[str]) -> str:
    """Failed, then error, then ok."""
    present = set(verdicts)
    return next((verdict for verdict in (FAILED, ERROR) if verdict in present), OK)


def proof(steps: Iterable[RecordedStep]) -> Verdict:
    """The verdict of the steps that were not skipped. One that could not run has proved nothing."""
    steps = list(steps)

    def findings(verdict: str) -> tuple[str, ...]:
        return tuple(": ".join((step.name, *step.said[:1])) for step in steps if step.verdict == verdict)

    return Verdict(findings(OK), findings(FAILED), findings(ERROR))
