"""Puts a question to the operator. Without a terminal, only an option answers it."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from enum import StrEnum

from primetime.core import notices
from primetime.core.guards.refusals import NotConfirmed, Unanswered

YES = "--yes"
ACCEPT = "--accept"


class Answer(StrEnum):
    """The values of `--accept`. Each answers one question that loses something, which `--yes` never does."""

    DISTURBED_SERVICES = "disturbed-services"  # of the owner of a server that `up` claims
    LATER_EVENTS = "later-events"  # of a deleted show that a collector still accepts
    LOWER_LIMIT = "lower-limit"  # a size limit below what a host uses
    NEW_RECORD = "new-record"  # in the place of a damaged guard record
    NO_DEMO = "no-demo"  # a cluster that is reset or expires like one
    OTHER_FILE = "other-file"  # has created the local cluster
    READMITTED_KEY = "readmitted-key"  # an operator's revoked one
    UNDONE_EDIT = "undone-edit"  # a colleague's, applied without a commit, or perhaps changed before its squash
    UNLISTED_BACKUPS = "unlisted-backups"  # in an earlier place, which erasures then miss

    @property
    def option(self) -> str:
        return f"{ACCEPT} {self}"


_ask: Callable[[str], str] | None = None
_confirmed: set[str] = set()
_has_yes: ContextVar[bool | None] = ContextVar("has_yes", default=False)
_accepted: ContextVar[Collection[str] | None] = ContextVar("accepted", default=())
_asks_elsewhere: ContextVar[Callable[[str, str], bool] | None] = ContextVar("asks_elsewhere", default=None)


def ask_with(ask: Callable[[str], str] | None) -> None:
    """Set the function that puts a question to the operator; None if nobody can answer."""
    global _ask
    _ask = ask
    _confirmed.clear()


def can_ask() -> bool:
    return _ask is not None


@contextmanager
def answering(yes: bool | None) -> Iterator[None]:
    """Run the block for a command with or without `--yes`. None stands for one that has no such option."""
    token = _has_yes.set(yes)
    try:
        yield
    finally:
        _has_yes.reset(token)


@contextmanager
def accepting(answers: Collection[str] | None) -> Iterator[None]:
    """Run the block for a command with these values of `--accept`. None stands for one that has no such option."""
    token = _accepted.set(answers)
    try:
        yield
    finally:
        _accepted.reset(token)


@contextmanager
def asking(is_confirmed: Callable[[str, str], bool]) -> Iterator[None]:
    """Put this thread's questions to a person who is not at the terminal. The function gets problem and topic."""
    token = _asks_elsewhere.set(is_confirmed)
    try:
        yield
    finally:
        _asks_elsewhere.reset(token)


def confirm(problem: str, hint: str, *, yes: bool = False, option: str = YES, topic: str = "") -> None:
    """Ask whether to go on. With `yes`, the operator has answered already, and only gets a warning.

    `hint` is the way to remove the cause. Any answer but yes raises NotConfirmed, and each question is asked once.
    Without a terminal, this raises Unanswered, which names `option`. The command's own `--yes` or `--accept` counts.
    `topic` names the question for a page that asks it in its own words.
    """
    is_confirmed = _asks_elsewhere.get()
    if is_confirmed and not yes:
        if not is_confirmed(problem, topic):
            raise NotConfirmed(f"stopped, because {problem}", hint)
    elif yes or _is_answered(option):
        notices.send(f"warning: {problem}: {hint}")
    elif not _ask:
        raise _unanswered(problem, hint, option)
    elif problem not in _confirmed:
        if _ask(f"{problem}. Go on? [y/N] ").strip().lower() not in ("y", "yes"):
            raise NotConfirmed(f"stopped, because {problem}", hint)
        _confirmed.add(problem)


def find_unanswered(problem: str, hint: str, option: str) -> Unanswered | None:
    """The error that `confirm` would raise because nobody can answer."""
    can_answer = _ask or _asks_elsewhere.get() or _is_answered(option)
    return None if can_answer else _unanswered(problem, hint, option)


def _is_answered(option: str) -> bool:
    """Some commands require `--yes`, so it leaves the questions to a terminal."""
    if option == YES:
        return bool(_has_yes.get()) and not _ask
    return option in (f"{ACCEPT} {answer}" for answer in _accepted.get() or ())


def _unanswered(problem: str, hint: str, option: str) -> Unanswered:
    given = {YES: _has_yes.get(), ACCEPT: _accepted.get()}
    has_option = given.get(option.partition(" ")[0], True) is not None
    return Unanswered(problem, f"{hint}, or add {option}" if has_option else hint)
