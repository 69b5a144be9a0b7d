"""Computes and reads the audiences in the warehouse."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, NamedTuple

from primetime.core.errors import UsageError
from primetime.core.event import SHOW
from primetime.core.messages.progress import Reporter
from primetime.inventory.clients.warehouse import held_cursor, run_job
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.topology import Topology
from primetime.workflows.guards.changing import changing

if TYPE_CHECKING:
    import psycopg

    from primetime.shows.audience.questions import PartAudience, Return
    from primetime.shows.audience.rundown import Part


class ShowAudience(NamedTuple):
    """A show's audience by part. `audiences`: name → (its viewers, those of them who watched the show)."""

    parts: list[PartAudience]
    events: int
    events_in_no_part: int
    returns: list[Return]
    audiences: dict[str, tuple[int, int]]


def of_show(postgres: psycopg.Connection[Any], show: str, parts: list[Part]) -> ShowAudience:
    """Save a new rundown, and read a show's audience. Raises UsageError for an unknown show."""
    from primetime.shows.audience import questions

    if parts:
        questions.store_rundown(postgres, show, parts)
    by_part = questions.by_part(postgres, show)
    events, outside = questions.coverage(postgres, show)
    if not events:
        newest = postgres.execute("SELECT show_id FROM shows ORDER BY number DESC LIMIT 10")
        choices = ", ".join(name for (name,) in newest)
        hint = f"choose from {choices}" if choices else "wait until events were shipped to it"
        saved = "the rundown is saved, but " if parts else ""
        raise UsageError(f"{saved}the warehouse has no events of {show}", hint)
    return ShowAudience(
        by_part, events, outside, questions.returns(postgres, show), questions.audiences(postgres, show)
    )


def start_s(topology: Topology, show: str) -> int | None:
    """The start of a declared show in seconds after midnight, or None."""
    for timed in topology.timed:
        if show == timed.name or (timed.repeat_days and show.rpartition("-")[0] == timed.name):
            return timed.start.hour * 3600 + timed.start.minute * 60
    return None


def require_show_name(show: str | None) -> None:
    if show is not None and not SHOW.fullmatch(show):
        raise UsageError(f"{show!r} is not a valid name of a show", hint="write it as it is in events")


def settle(inventory: Inventory, shows: list[str], remove: str | None, reporter: Reporter) -> dict[str, Any]:
    """Recompute audiences and suggestions, and return the job's result."""
    with (
        changing(inventory.topology, "audience settle --remove" if remove else "audience settle"),
        reporter.stage("settle"),
    ):
        return run_job(inventory, [*(["--remove", remove] if remove else []), *shows], reporter.progress)


def plan_removal(topology: Topology, show: str) -> list[str]:
    """Name what `settle` deletes when it removes a show, whose name must be valid."""
    from primetime.workflows.data.warehouse_files import describe_file  # imported here for a quick start

    return [describe_file(live(topology), show), f"the part of {show} in audiences and suggestions"]


def is_computed(postgres: psycopg.Connection[Any]) -> bool:
    return postgres.execute("SELECT FROM settled WHERE at IS NOT NULL LIMIT 1").fetchone() is not None


def member_counts(postgres: psycopg.Connection[Any]) -> dict[str, int]:
    return dict(postgres.execute("SELECT audience, count(*) FROM audience_members GROUP BY audience").fetchall())


def require_audience(topology: Topology, name: str, counts: dict[str, int]) -> None:
    """Raise UsageError for an unknown audience."""
    if name not in topology.audiences and name not in counts:
        choices = ", ".join(topology.audiences)
        hint = f"choose from {choices}" if choices else "declare it under audiences first"
        raise UsageError(f"{topology.name} has no audience {name}", hint)


@contextmanager
def members(postgres: psycopg.Connection[Any], name: str) -> Iterator[Iterator[str]]:
    with held_cursor(postgres) as cursor:
        cursor.execute("SELECT viewer FROM audience_members WHERE audience = %s ORDER BY viewer", [name])
        yield (viewer for (viewer,) in cursor)


def activity(postgres: psycopg.Connection[Any], name: str) -> dict[str, dict[str, int]]:
    """Show → the viewers, events and votes of an audience."""
    rows = postgres.execute(
        "SELECT show_id, count(*), sum(events), sum(votes) FROM audience_members JOIN viewer_shows USING (viewer) "
        "WHERE audience = %s GROUP BY show_id ORDER BY show_id DESC",
        [name],
    ).fetchall()
    return {show: dict(zip(("viewers", "events", "votes"), map(int, numbers), strict=True)) for show, *numbers in rows}
