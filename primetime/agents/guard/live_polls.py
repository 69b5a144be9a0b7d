"""Notices an open poll with recent votes, so that its collectors stay after the end of the show's overrun."""

from __future__ import annotations

from pathlib import Path

from primetime.core.event import DRILL_SHOW
from primetime.data.storage.polls import last_votes
from primetime.data.storage.spool.directory import ANSWERS_FILE


def is_any_on_air(spool: Path, now_s: float) -> bool:
    """The times are those of the whole cluster's votes."""
    times_ms = [voted_ms for (show, _), voted_ms in last_votes.read(spool / ANSWERS_FILE).items() if show != DRILL_SHOW]
    return now_s - max(times_ms, default=0) / 1000 < last_votes.ON_AIR_S
