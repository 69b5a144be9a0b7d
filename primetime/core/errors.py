"""Errors that are shown to the operator, with a cause and a next step."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import NamedTuple

__all__ = ["NotAsDeclared", "PrimetimeError", "UsageError"]


@dataclass(frozen=True)
class Problem:
    """A problem with its next step, for code that collects problems and raises them later."""

    message: str
    hint: str = ""

    def __str__(self) -> str:
        return f"{self.message}: {self.hint}" if self.hint else self.message


class HostRefusal(NamedTuple):
    """A change that a host cannot take. The reason ends with the next step."""

    host: str
    reason: str

    def __str__(self) -> str:
        return f"{self.host}: {self.reason}"


class PrimetimeError(Exception):
    """An expected error. The command prints it and exits with `exit_code`.

    `hint` is the next step. Its text is `message: hint`.
    """

    exit_code = 1

    def __init__(self, message: str | Problem = "", hint: str = "") -> None:
        problem = message if isinstance(message, Problem) and not hint else Problem(str(message), hint)
        super().__init__(str(problem))
        self.message, self.hint = problem.message, problem.hint


class UsageError(PrimetimeError):
    """Wrong use of a command, or an invalid file."""

    exit_code = 2


class NotAsDeclared(PrimetimeError):
    """The cluster differs from its declaration, or a check has failed."""

    exit_code = 3


class Interrupted(KeyboardInterrupt):
    """Ctrl-C in a change that the same command would not continue. Its text is the next step."""


def prefixed(prefix: str, cause: Problem | Exception | str) -> Problem:
    """The problem of `cause`, with its hint, and with `prefix` before its message."""
    source = cause.args[0] if isinstance(cause, Exception) and cause.args else None
    for candidate in (cause, source):
        if isinstance(candidate, Problem | PrimetimeError) and candidate.hint:
            return Problem(f"{prefix}{candidate.message}", candidate.hint)
    return Problem(f"{prefix}{cause}")


def joined(problems: Iterable[Problem]) -> Problem:
    """A line for each problem. A single problem keeps its hint; several have their next steps in their lines."""
    listed = list(problems)
    return listed[0] if len(listed) == 1 else Problem("\n".join(map(str, listed)))
