"""The rows of the table of commands: what an action does to its cluster, and which guards apply to it."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from enum import Enum, auto
from typing import Any, NamedTuple


class Effect(Enum):
    """The effect on the cluster and its stored data. Files on this machine do not count."""

    READS = "reads"
    CHANGES = "changes"
    DESTROYS = "destroys"  # such an action needs --dry-run


class Lock(Enum):
    NONE = auto()
    CLUSTER = auto()
    REHEARSAL = auto()  # the cluster's lock, except on EC2, where groups must be able to scale meanwhile


class Trace(Enum):
    """The record of an action that changes or destroys."""

    LOG_AND_HISTORY = auto()
    HISTORY = auto()
    NONE = auto()


class Policy(NamedTuple):
    """The guards of one action."""

    effect: Effect
    lock: Lock = Lock.NONE
    harm: str = ""  # what it always does to votes, as in "stop its hosts"; other actions are judged by their plans
    selectors: tuple[str, ...] = ()  # parsed arguments that choose what is changed; an empty one is refused
    applies_checkout: bool = False  # so the checkout must not be behind
    margin_s: int = 0  # `harm` is refused so long before a show's lead time
    only_pauses: bool = False  # `harm` loses no vote and may be a repair, so it is only a warning
    announced_as: str = ""  # the subject of the message that the channels for changes get if it fails
    previews: bool = False  # without --yes, it is a dry run
    trace: Trace = Trace.LOG_AND_HISTORY
    deletes_data: bool = False  # of the store or of a spool, so `protect_data` refuses it
    reads_checkout: bool = False  # its effect depends on the checkout, so it warns of one that is behind


class Overrides(NamedTuple):
    """The guards that the operator sets aside: `--during-show`, `--allow-behind`, `--hotfix`, `--yes`, `--accept`."""

    during_show: bool = False
    allow_behind: bool = False
    hotfix: bool = False
    yes: bool = False
    accept: Collection[str] = ()  # names of answers, such as "lower-limit"


NO_OVERRIDES = Overrides()


def named_action(arguments: Any) -> str:
    """The word after the command, as `deploy` in `app deploy`; empty if there is none."""
    return getattr(arguments, "action", None) or getattr(arguments, "what", None) or ""


class Command(NamedTuple):
    """A command. `action` finds the key of `actions` in the parsed arguments."""

    group: str
    summary: str
    examples: tuple[str, ...]  # without the program's name; the most common use comes first
    actions: Mapping[str, Policy]
    action: Callable[[Any], str] = named_action
