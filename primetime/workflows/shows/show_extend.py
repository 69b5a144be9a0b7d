"""Lets one broadcast end later. It goes by the cluster's record, and applies nothing of the checkout."""

from __future__ import annotations

import json
import math
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.suggestions import suggestion
from primetime.core.shows.recurrence import EXTENSIONS_FILE
from primetime.inventory.live import live
from primetime.inventory.records import guard_record
from primetime.inventory.records.guard_record import GuardRecord
from primetime.topology import Topology
from primetime.topology.shows import schedule, series
from primetime.topology.shows.schedule import LONGEST_EXTENSION, Broadcast
from primetime.workflows.guards.change import Change
from primetime.workflows.guards.changing import changing
from primetime.workflows.guards.policy import NO_OVERRIDES, Overrides

LATE = timedelta(hours=3)  # after its end, a broadcast can still be taken up again
_WRITE = f"cat >{EXTENSIONS_FILE}.new && chmod 644 {EXTENSIONS_FILE}.new && mv {EXTENSIONS_FILE}.new {EXTENSIONS_FILE}"


@dataclass(frozen=True)
class Extension:
    """`groups` are the scaling groups that keep members for it. `problems` name the alerts that do not know of it."""

    broadcast: Broadcast  # with the new end
    old_end: datetime
    groups: list[str]
    problems: list[str]


def extend(topology: Topology, show: str, seconds: float, overrides: Overrides = NO_OVERRIDES) -> Extension:
    """Move the end of a broadcast's overrun. If that has passed, the time counts from now."""
    with changing(topology, "show extend", overrides) as change:
        change.provider.require_awake()
        record = _read_record(change)
        now = datetime.now(UTC)
        broadcast = _find_broadcast(record.imposed_on(topology), show, now)
        new_end = _find_new_end(broadcast, seconds, now)
        ends = {name: end for name, end in record.extensions.items() if end > now - LONGEST_EXTENSION}
        ends[broadcast.name] = new_end
        extended = replace(record, extensions=ends).imposed_on(topology)
        # The record comes last, so that a failed command can be repeated without extending twice.
        groups = change.provider.keep_members(extended, broadcast.until, new_end)
        guard_record.update(topology, record, extensions=ends)
        problems = _tell_alerts(topology, ends)
        change.exit_code = 3 if problems else 0
    return Extension(replace(broadcast, until=new_end), broadcast.until, groups, problems)


def _read_record(change: Change) -> GuardRecord:
    change.read_record()
    if change.seen.read_error:
        raise change.seen.read_error
    if not change.record:
        hint = f"apply its shows first with {change.provider.applying_command()}"
        raise PrimetimeError(f"{change.topology.name} has no applied shows", hint)
    return change.record


def _find_broadcast(applied: Topology, name: str, now: datetime) -> Broadcast:
    """The broadcast of this name or series that is on air, or has just ended."""
    recent = schedule.broadcasts(applied.timed, now - LATE, now + timedelta(days=1))
    begun = [each for each in recent if each.since <= now and name in (each.name, each.show.name)]
    if begun:
        return max(begun, key=lambda each: each.until)
    if not series.declared_show(applied, name):
        hint = suggestion(name, applied.shows) or f"choose from {', '.join(applied.shows)}"
        raise UsageError(f"{applied.name} has no applied show {name}", hint)
    if not series.has_time(applied, name):
        raise UsageError(f"{name} has no time, so nothing ends it", hint="give it a start and lasts in the topology")
    raise UsageError(f"{name} is not on air", hint="for a later broadcast, raise lasts or overrun in the topology")


def _find_new_end(broadcast: Broadcast, seconds: float, now: datetime) -> datetime:
    """A whole minute, like the names of AWS's actions."""
    declared = broadcast.ends + timedelta(seconds=broadcast.show.overrun_s)
    end_s = math.ceil((max(broadcast.until, now).timestamp() + seconds) / 60) * 60
    if end_s > (declared + LONGEST_EXTENSION).timestamp():
        hours = LONGEST_EXTENSION // timedelta(hours=1)
        problem = f"{broadcast.name} would end more than {hours} hours after its declared overrun"
        raise UsageError(problem, hint="choose a shorter time, such as 30m, or raise lasts in the topology")
    return datetime.fromtimestamp(end_s, UTC)


def _tell_alerts(topology: Topology, ends: dict[str, datetime]) -> list[str]:
    """Alerts about votes page only on air. Returns a sentence for each host that was not reached."""
    problems = []
    text = json.dumps({name: end.timestamp() for name, end in ends.items()})
    for node in topology.in_group("monitoring"):
        try:
            inventory = live(topology)
            if node.name in inventory.down:
                raise PrimetimeError(f"it {inventory.down[node.name]}")
            inventory.host(node.name).run(_WRITE, stdin=text)
        except PrimetimeError as error:
            problems.append(f"the alerts on {node.name} still have the old end ({error.message})")
    return problems
