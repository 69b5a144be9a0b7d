"""Marks the functions that run as jobs."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from functools import wraps
from typing import Any, ParamSpec, TypeVar, cast

from primetime.core.processes import job_calls
from primetime.topology.job_hosts import GROUP

P = ParamSpec("P")
R = TypeVar("R")

REDIS_GROUPS = ("redis", "redis_sentinel")
FUNCTIONS: list[Callable[..., Any]] = []


def beside_data(
    *groups: str, stops_alone: bool = False, lease_s: float = 0
) -> Callable[[Callable[P, R]], Callable[P, R]]:
    """Run a function of a module on one of the topology's hosts for jobs, if it has any. It needs HBase and `groups`.

    The function takes `inventory`, and may take `reporter` or `progress`. It returns plain data that fits its
    annotation. It must be safe to repeat, because it starts again if its host dies. A call continues an earlier one
    that has lost its command, if all arguments but the keyword-only ones are equal.

    `stops_alone`: it stops with its connection instead. `lease_s`: how long a killed run blocks the next one.
    """

    def decorate(function: Callable[P, R]) -> Callable[P, R]:
        FUNCTIONS.append(function)

        @wraps(function)
        def call(*arguments: P.args, **named: P.kwargs) -> R:
            given = inspect.signature(function).bind(*arguments, **named).arguments
            if job_calls.command or not given["inventory"].topology.in_group(GROUP):
                return function(*arguments, **named)
            from primetime.jobs import dispatch  # imported late: local clusters need nothing of it

            return cast(R, dispatch.run(dispatch.Job(function, given, groups, stops_alone, lease_s)))

        return call

    return decorate
