"""Lets code that runs in a job on a host use its command on the control machine. Elsewhere this has no effect.

A job has no ssh, no project, no roles and no secret store. Each function that needs one of them is marked here.
"""

from __future__ import annotations

from collections.abc import Callable
from contextvars import ContextVar
from functools import wraps
from typing import Any, ParamSpec, Protocol, TypeVar, cast

P = ParamSpec("P")
R = TypeVar("R")


class Command(Protocol):
    """A job's view of the command that has started it."""

    def call(self, function: Callable[..., Any], *arguments: Any, **named: Any) -> Any: ...
    def wait(self) -> None: ...


command: Command | None = None  # set in the process of a job
CONTROLLER_FUNCTIONS: dict[str, Callable[..., Any]] = {}  # a command runs no other function for a host
# For each run of the current job that its command has lost: whether the host has confirmed its end.
lost_runs = ContextVar[tuple[bool, ...]]("lost_runs", default=())


def name_of(function: Callable[..., Any]) -> str:
    return f"{function.__module__}:{function.__qualname__}"


def on_controller(function: Callable[P, R]) -> Callable[P, R]:
    """Run a function on the control machine, which supplies its parameters `inventory` and `progress`.

    The other arguments must be plain data that fits their annotations. After a lost connection it may run again.
    """
    CONTROLLER_FUNCTIONS[name_of(function)] = function

    @wraps(function)
    def call(*arguments: P.args, **named: P.kwargs) -> R:
        return cast(R, command.call(function, *arguments, **named)) if command else function(*arguments, **named)

    return call


def once_on_controller(function: Callable[P, R]) -> Callable[P, R]:
    """Like `on_controller`, but a job keeps the result, and so goes on without a connection."""
    ask, results = on_controller(function), dict[object, R]()

    @wraps(function)
    def call(*arguments: P.args, **named: P.kwargs) -> R:
        if not command:
            return function(*arguments, **named)
        if (key := (*arguments[1:], *named.items())) not in results:  # the first one is the inventory
            results[key] = ask(*arguments, **named)
        return results[key]

    return call


@on_controller
def have_lost_runs_ended() -> bool:
    """Whether the job has started again, and no earlier run can still be at work on a host that is cut off."""
    return bool(runs := lost_runs.get()) and all(runs)


def wait_for_command() -> None:
    """Pause a job while its command is away. Call it between steps that need the lock which the command holds."""
    if command:
        command.wait()
