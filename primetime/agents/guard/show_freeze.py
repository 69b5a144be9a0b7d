"""Suspends the group's zone rebalancing while a show is on.

A show is on when the group's scheduled action has raised its minimum above the declared one, which is in a tag. All
guards of a group poll, and any of them may act first, because the actions are identical and idempotent. A freeze that
an operator started or ended by hand is left as it is, and Prometheus learns since when it lasts.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from enum import Enum
from pathlib import Path

from primetime.core import files
from primetime.drivers.aws.autoscaling import AutoScaleGroup, AutoScalingDriver
from primetime.drivers.aws.tags import (
    BY_CALENDAR,
    BY_HAND,
    DECLARED_MIN,
    ENDED,
    FROZEN,
    FROZEN_AT,
    RESUMED,
    SUSPENDED,
    is_frozen,
    is_held,
)

log = logging.getLogger("guard")

POLL_S = 30.0
METRIC = "primetime_frozen_timestamp_seconds"


class FreezeAction(Enum):
    """An idempotent change to the group and its freeze tag. The value is its log message."""

    SUSPEND = "a show is on: suspend zone rebalancing"
    RESUME = "the show is over: resume zone rebalancing"
    FORGET = "the show is over: clear the manual end of the freeze"


def decide(group: AutoScaleGroup) -> FreezeAction | None:
    """Return the next action, if any."""
    is_show_on = group.min_size > int(group.tags.get(DECLARED_MIN, group.min_size))
    frozen_tag = group.tags.get(FROZEN, "")
    is_suspended = is_frozen(group.suspended, group.tags)
    if is_show_on:
        return FreezeAction.SUSPEND if not is_suspended and frozen_tag not in (BY_HAND, ENDED) else None
    if frozen_tag == BY_CALENDAR:
        return FreezeAction.RESUME
    return FreezeAction.FORGET if frozen_tag == ENDED else None


class Quiet:
    """Freezes and unfreezes one group according to its show schedule."""

    def __init__(
        self,
        scaling: AutoScalingDriver,
        group: str,
        clock: Callable[[], float] = time.monotonic,
        metrics: Path | None = None,
    ) -> None:
        self._scaling = scaling
        self._group = group
        self._clock = clock
        self._polled_s = float("-inf")
        self._metrics = metrics
        self._unfrozen_s = time.time()

    def step(self) -> FreezeAction | None:
        """Poll the group if a poll is due, and return the action carried out."""
        if self._clock() < self._polled_s + POLL_S:
            return None
        self._polled_s = self._clock()
        groups = self._scaling.list_auto_scale_groups([self._group])
        if groups and self._metrics:
            sample = f'{METRIC}{{scaling_group="{self._group}"}} {self._frozen_at(groups[0])}\n'
            files.write_text(self._metrics, sample, mode=0o644)
        action = decide(groups[0]) if groups else None
        if action is FreezeAction.SUSPEND:
            self._set_frozen_tag(BY_CALENDAR)  # tag first: guards resume only a suspension that has this tag
            self._scaling.ex_suspend(self._group, SUSPENDED)
        elif action is FreezeAction.RESUME:
            self._scaling.ex_resume(self._group, RESUMED)
            self._set_frozen_tag("")
        elif action is FreezeAction.FORGET:
            self._set_frozen_tag("")
        if action:
            log.info("%s", action.value)
        return action

    def _frozen_at(self, group: AutoScaleGroup) -> int:
        """Return the start of a freeze by hand, or 0."""
        if not is_held(group.tags):
            self._unfrozen_s = time.time()
            return 0
        recorded = group.tags.get(FROZEN_AT, "")
        return int(recorded if recorded.isdecimal() else self._unfrozen_s)

    def _set_frozen_tag(self, value: str) -> None:
        self._scaling.ex_tag_auto_scale_group(self._group, {FROZEN: value}, propagate=False)
