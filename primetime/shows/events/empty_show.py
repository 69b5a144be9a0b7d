"""Explains why a show has no events. Commands only warn, because scripts rely on their exit codes."""

from __future__ import annotations

from contextlib import closing, suppress
from datetime import UTC, datetime
from difflib import get_close_matches

from primetime.core import notices
from primetime.core.errors import PrimetimeError, Problem
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.shows.erasure.retention import is_stored, received_shows
from primetime.topology import Topology
from primetime.topology.shows import series

MAX_NAMED = 5


def explain_empty_show(topology: Topology, show: str) -> Problem | None:
    """The problem, with the most similar shows. None if the show has events, or if HBase cannot be asked."""
    with suppress(PrimetimeError), closing(hbase_of(live(topology))) as hbase:
        if is_stored(hbase, show):
            return None
        in_ledger = [past.show for past in received_shows(hbase)]
        stored = [name for name in _most_similar(show, in_ledger) if is_stored(hbase, name)]
        stored = [series.argument_for(topology, name) for name in stored]
        current = series.current_shows(topology, datetime.now(UTC))
        if series.declared_show(topology, show) or show in (*current, *in_ledger):
            others = f"it has events of {', '.join(stored)}" if stored else ""
            return Problem(f"HBase has no events of {show}", others)
        choices = ", ".join(_most_similar(show, [*stored, *current]))
        return Problem(f"show {show} is neither declared nor stored", f"choose from {choices}")
    return None


def warn_of_empty_show(topology: Topology, show: str) -> bool:
    """Returns whether it has warned."""
    if problem := explain_empty_show(topology, show):
        notices.send(f"warning: {problem}")
    return problem is not None


def _most_similar(show: str, names: list[str]) -> list[str]:
    return get_close_matches(show, set(names) - {show}, MAX_NAMED, cutoff=0)
