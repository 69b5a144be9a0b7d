"""Checks that every channel accepts a trial alert."""

from __future__ import annotations

from collections.abc import Callable

from primetime.core.errors import PrimetimeError
from primetime.core.paths import page
from primetime.maintenance.notifications import Trial
from primetime.shows.ready.declared import Occasion
from primetime.shows.ready.result import NotChecked, listed


def check(occasion: Occasion, send: Callable[[], list[Trial]]) -> str:
    routes = occasion.declared.routes
    if not routes.channels and not routes.has_heartbeat:
        raise NotChecked(f"the topology has no channel for alerts ({page('run/monitoring.md')})")
    trials = send()
    problems = [f"{trial.channel}: {trial.problem}" for trial in trials if trial.problem]
    if problems:
        hint = (
            f"correct the channel's secret ({page('run/monitoring.md')}), then run {occasion.command('notify', 'test')}"
        )
        raise PrimetimeError(f"not accepted by {listed(problems)}", hint)
    return f"accepted by {', '.join(trial.channel for trial in trials)}"
