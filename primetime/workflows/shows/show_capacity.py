"""Chooses the shows that `show capacity` sizes."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any, TypeVar

from primetime.core.errors import UsageError
from primetime.core.paths import REPO
from primetime.rolespec.settings import value
from primetime.topology import Topology, parse
from primetime.topology.shows import series
from primetime.topology.shows.declared_shows import Show
from primetime.topology.shows.schedule import next_broadcasts
from primetime.topology.shows.sizing import Sizing

EXAMPLE = REPO / "inventories" / "production.yml"
T = TypeVar("T", Show, Sizing)


def choose_shows(topology: Topology, name: str | None, now: datetime) -> list[Show]:
    """The show of this name, which may be that of a broadcast, or else all coming ones. Raises UsageError."""
    if name is None:
        return [broadcast.show for broadcast in next_broadcasts(topology.timed, now)]
    series.require_show(topology, name)
    shows = [show for show in topology.timed if show.name == series.declared_show(topology, name)]
    if not shows:
        hint = f"give it a start and updates in {topology.given}, or give --updates instead of its name"
        raise UsageError(f"show {name} has no declared audience", hint)
    return shows


def example() -> Topology:
    """The recommended cluster on EC2, with a weekly show of a million phones."""
    example = parse(EXAMPLE.read_text(), str(EXAMPLE))
    return replace(example, given=example.argument)


def example_show(now: datetime) -> Show:
    """The example's show from tomorrow on, with a phone for each request."""
    [show] = example().timed
    return replace(show, phones=0, start=datetime.combine(now + timedelta(days=1), show.start.time()))


def sizing_for_any_show(topology: Topology | None) -> Sizing:
    """The topology's own collectors. Fixed ones without a show may be a demo's, so only their settings count."""
    if topology is None:
        return Sizing()
    if topology.timed or topology.scaling_collectors:
        return topology.sizing
    stated = value("collector", "connections", topology.settings)
    return Sizing(stated or Sizing.connections, topology.sizing.has_tokens)


def with_values(original: T, given: Mapping[str, Any]) -> T:
    """A copy with the values that were given."""
    return replace(original, **{name: each for name, each in given.items() if each})
