"""The result of a check: proved, failed, or not proved. A check that compared nothing has proved nothing."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum

from primetime.core.errors import NotAsDeclared

__all__ = ["Outcome", "Verdict"]


class Outcome(Enum):
    """The values are those of `verdict.outcome` in JSON."""

    PROVED = "proved"
    FAILED = "failed"
    NOT_PROVED = "not_proved"


@dataclass(frozen=True)
class Verdict:
    """The evidence for one claim. The outcome follows from it, so nothing is proved without a comparison.

    The texts are for people. Code decides by `outcome` alone.
    """

    compared: tuple[str, ...] = ()  # such as "12 spools with the ledger"
    failures: tuple[str, ...] = ()  # evidence against the claim
    unknowns: tuple[str, ...] = ()  # comparisons that the claim needs and that could not be made, with the cause

    @classmethod
    def proved(cls, comparison: str, *more: str) -> Verdict:
        return cls(compared=(comparison, *more))

    @classmethod
    def failed(cls, reason: str, *more: str, compared: Iterable[str] = ()) -> Verdict:
        return cls(tuple(compared), failures=(reason, *more))

    @classmethod
    def not_proved(cls, reason: str, *more: str, compared: Iterable[str] = ()) -> Verdict:
        return cls(tuple(compared), unknowns=(reason, *more))

    @classmethod
    def combine(cls, verdicts: Iterable[Verdict]) -> Verdict:
        """The verdict of a claim that needs all of `verdicts`. It is not proved if there are none."""
        compared: list[str] = []
        failures: list[str] = []
        unknowns: list[str] = []
        for part in verdicts:
            compared += part.compared
            failures += part.failures
            unknowns += part.unknowns if part.failures else part.reasons
        return cls(tuple(compared), tuple(failures), tuple(unknowns))

    @property
    def outcome(self) -> Outcome:
        if self.failures:
            return Outcome.FAILED
        return Outcome.NOT_PROVED if self.reasons else Outcome.PROVED

    @property
    def is_proved(self) -> bool:
        return self.outcome is Outcome.PROVED

    @property
    def is_failed(self) -> bool:
        return self.outcome is Outcome.FAILED

    @property
    def reasons(self) -> tuple[str, ...]:
        """The reasons why the claim is not proved, failures first. Empty if it is proved."""
        return (*self.failures, *self.unknowns) or (() if self.compared else ("nothing was compared",))

    def __bool__(self) -> bool:
        raise TypeError("a verdict has three outcomes: use is_proved or is_failed")

    def sentence(self, success: str) -> str:
        """The last line of a command: `success` if the claim is proved, else the outcome and the first reason."""
        if self.is_proved:
            return success
        first, *others = self.reasons
        more = f" (and {len(others):,} more)" if others else ""
        return f"{'failed' if self.is_failed else 'not proved'}: {first}{more}"

    def exit_code(self) -> int:
        """0 if the claim is proved, otherwise 3."""
        return 0 if self.is_proved else NotAsDeclared.exit_code

    def to_json(self) -> dict[str, object]:
        """The value of the key `verdict` in a command's JSON."""
        return {"outcome": self.outcome.value, "compared": list(self.compared), "reasons": list(self.reasons)}
