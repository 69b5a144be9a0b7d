"""The guard's objections. A real run enforces the list, and a dry run and `plan` print the same one."""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum, auto
from typing import NamedTuple

from primetime.core import confirmation, notices
from primetime.core.errors import PrimetimeError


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


def enforce(objections: Sequence[Objection]) -> None:
    """Raise the first refusal. Without one, put the questions and print the warnings."""
    if refused := refusals(objections):
        raise refused[0]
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
