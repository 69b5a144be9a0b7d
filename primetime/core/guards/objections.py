"""The guard's objections. A real run enforces the list, and a dry run and `plan` print the same one."""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum, auto
from typing import NamedTuple

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.guards import confirmation


class Level(Enum):
    WARN = auto()
    ASK = auto()
    REFUSE = auto()


class Objection(NamedTuple):
    """`error` has the message and the way on. Without a terminal, `option` answers a question."""

    level: Level
    error: PrimetimeError
    option: str = confirmation.YES


def refusals(objections: Sequence[Objection]) -> list[PrimetimeError]:
    return [objection.error for objection in objections if objection.level is Level.REFUSE]


def require_no_refusal(objections: Sequence[Objection]) -> None:
    """Raise the first refusal, with all other obstacles below it, so that one attempt shows the whole way."""
    if refused := refusals(objections):
        raise _with_others(refused[0], [*refused[1:], *_list_unanswered(objections)])


def _list_unanswered(objections: Sequence[Objection]) -> list[PrimetimeError]:
    """The errors with which the questions would end a script."""
    questions = (each for each in objections if each.level is Level.ASK)
    errors = (confirmation.find_unanswered(error.message, error.hint, option) for _, error, option in questions)
    return [error for error in errors if error]


def _with_others(first: PrimetimeError, others: Sequence[PrimetimeError]) -> PrimetimeError:
    """An error of the first one's kind, so that it decides the exit code and `error.code`."""
    if not others:
        return first
    lines = "".join(f"\nalso: {other}" for other in others)
    if first.hint:
        return type(first)(first.message, first.hint + lines)
    return type(first)(first.message + lines)


def enforce(objections: Sequence[Objection]) -> None:
    """Raise the refusals. Without any, put the questions and print the warnings."""
    require_no_refusal(objections)
    unanswered = _list_unanswered(objections)
    if unanswered[1:]:
        raise _with_others(unanswered[0], unanswered[1:])
    for level, error, option in objections:
        if level is Level.ASK:
            confirmation.confirm(error.message, error.hint, option=option)
        else:
            notices.send(f"warning: {error}")


def preview(objections: Sequence[Objection]) -> None:
    """Print what `enforce` would do."""
    remarks = {
        Level.REFUSE: "without --dry-run, this is refused: ",
        Level.ASK: "without --dry-run, this is a question: ",
    }
    for objection in objections:
        notices.send(f"warning: {remarks.get(objection.level, '')}{objection.error}")
