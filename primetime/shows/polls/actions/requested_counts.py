"""Requests a round's count in the cluster, and carries out such a request (count_notes.py)."""

from __future__ import annotations

import math
from collections.abc import Callable

from primetime.core.messages.progress import Progress
from primetime.core.records import identity
from primetime.shows.polls import cluster_stores, count_notes, lifecycle
from primetime.shows.polls.actions.poll_results import ResultRequest
from primetime.shows.polls.actions.poll_target import PollTarget
from primetime.shows.polls.results import Standing
from primetime.shows.polls.stores import Conflict
from primetime.workflows.guards.changing import changing


def request(target: PollTarget, closed_ms: int, now_ms: int) -> None:
    """Ask for the final result of a round that was closed at this time. Raises NoStore and Conflict."""
    with (
        changing(target.topology, "poll result"),
        cluster_stores.loaded(target.inventory, target.show, cluster_stores.SHORT_TIMEOUT_S) as stores,
    ):
        poll = lifecycle.settle(stores, target.selected_round(stores))
        if poll.closed_ms != closed_ms or now_ms < closed_ms:
            raise Conflict(f"poll {poll.name} is not closed as the page has shown it")
        if not poll.result:
            count_notes.add_request(stores, poll, identity.operator(), now_ms)


def carry_out(target: PollTarget, progress: Progress, announce: Callable[[Standing], None]) -> Standing:
    """Count until the result is recorded or held. `announce` also gets a preview. Raises NotRequested."""
    with changing(target.topology, "poll result"):
        return ResultRequest(target, math.inf, progress, announce, as_counted=False, follows_note=True).wait()
