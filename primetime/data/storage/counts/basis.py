"""The basis of a poll's live counts: the times that they were counted by, and what Redis had been through by then.

Counts are right only while their basis is the present one. So a gap needs no note from the command that causes it, and
no interruption can hide it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from hashlib import sha256
from typing import TYPE_CHECKING, Any

import orjson

from primetime.core.shows.count_gaps import LOSS, RESTORE, SERVER, TIMES
from primetime.data.storage.counts.keys import RECONCILING, UPSETS, basis_key, poll_keys, vote_keys
from primetime.data.storage.counts.scripts import script_text
from primetime.data.storage.polls.records import CLOSED, OPENED, Mark, Poll, Window

if TYPE_CHECKING:
    import redis

RESTORING_S = 30  # a restore counts as running for so long after its last sign of life


@dataclass(frozen=True)
class Reading:
    """A poll's live counts by choice. It has none during a `gap`, which is a label of core/shows/count_gaps.py."""

    votes: dict[str, int]
    gap: str = ""
    last_ms: int = 0  # no vote that Redis has seen was received later


@dataclass(frozen=True)
class Readings:
    """The readings by show and poll, and the state of Redis at the same instant."""

    polls: dict[tuple[str, str], Reading]
    polls_version: str
    present: dict[str, str]  # the fields `losses`, `restore` and `server` of a basis that is set now
    is_restoring: bool


def times_of(window: Window | None) -> dict[str, str]:
    """Return the fields of a basis that say which votes count. They are empty for a poll without any mark."""
    if window is None:
        return {"rules": "", "closed_ms": ""}
    rules = orjson.dumps(tuple(window._replace(closed_ms=0)), default=sorted)
    return {"rules": sha256(rules).hexdigest()[:16], "closed_ms": str(window.closed_ms)}


def times_of_poll(poll: Poll) -> dict[str, str]:
    return times_of(poll.window if poll.marks else None)


def read(client: redis.Redis, polls: Sequence[Poll], *, verified: bool = True) -> Readings:
    """Read the latest rounds of polls, all at one instant. Raises Redis' errors.

    All live counts that anybody sees come from here, so wrong ones never leave this function.
    """
    wanted = [
        (basis_key(poll.show, poll.name), vote_keys(poll.show, poll.name, verified)[1], list(poll.spec.choices))
        for poll in polls
    ]
    script = client.register_script(script_text("read.lua"))
    answer = orjson.loads(script(args=[orjson.dumps(wanted)]))
    present, is_restoring = answer["present"], answer["is_restoring"]
    readings = {}
    for poll, (basis, counts) in zip(polls, answer["polls"], strict=True):
        votes = {choice: int(count or 0) for choice, count in zip(poll.spec.choices, counts, strict=True)}
        gap = RESTORE if is_restoring else _find_gap(basis, times_of_poll(poll) | present)
        readings[poll.show, poll.name] = Reading({} if gap else votes, gap, int(basis.get("last_ms", 0)))
    return Readings(readings, answer["version"], present, is_restoring)


def counted_polls(client: redis.Redis, show: str) -> set[str]:
    """The names of a show's polls that have tallies, or a basis: a repair deletes the tallies first."""
    keys = map(str, client.scan_iter(f"tally:{show}[:/]*", count=1000))
    return {key.split(":", 2)[2] for key in keys if key.count(":") >= 2}


def _find_gap(basis: Mapping[str, str], wanted: Mapping[str, str]) -> str:
    """Return the gap that needs the most thorough repair."""
    differing = {name for name, value in wanted.items() if basis.get(name, "") != value}
    gaps = {basis.get("gap")}
    if differing & {"rules", "closed_ms"} or RECONCILING in basis:
        gaps.add(TIMES)
    if "restore" in differing:
        gaps.add(RESTORE)
    if "losses" in differing:
        gaps.add(LOSS)
    if "server" in differing and basis.get("server") and wanted["server"]:
        gaps.add(SERVER)
    return next((gap for gap in (RESTORE, TIMES, LOSS, SERVER) if gap in gaps), "")


def queue_order(transaction: Any, poll: Poll, kind: str, mark: Mark) -> None:
    """Move the basis along with a new opening or closing, if that moves no vote that Redis has seen."""
    if mark.at_ms < mark.given_ms or not mark.at_ms:
        return
    request = {
        "action": "close" if kind == CLOSED else "open",
        "times": times_of_poll(poll),
        "before_ms": mark.at_ms,
        **poll_keys(poll.show, poll.name),
    }
    transaction.eval(script_text("basis.lua"), 0, orjson.dumps(request))


def begin(client: redis.Redis, poll: Poll, now_ms: int) -> None:
    """Free a new poll without an opening from the gaps of the past, as an opening would."""
    queue_order(client, poll, OPENED, Mark(now_ms, poll.spec))


def note_restore(client: redis.Redis, state: str, *, is_running: bool) -> None:
    """Give Redis the state of HBase's last restore. Another state than before is a gap of all polls."""
    request = {"action": "restore", "basis": UPSETS, "state": state, "running_s": RESTORING_S if is_running else 0}
    client.register_script(script_text("basis.lua"))(args=[orjson.dumps(request)])
