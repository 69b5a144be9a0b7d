"""The names of a poll's keys in Redis (FORMAT.md). No show has a slash in its name."""

from __future__ import annotations

from typing import Any

from primetime.core.poll_spec import MAX_VOTES_PER_VIEWER

UNVERIFIED = "/unverified"  # suffix of the show's name in the keys of votes without a valid token
UPSETS = "tally:/upsets"  # the Lua scripts have this name too
POLL_GAP = "poll:"  # in the place of a source, in the key of a gap that version 0.12.0 or older has noted
RECONCILING = "reconciling"  # a field of a basis


def vote_keys(show: str, poll: str, verified: bool = True, place: int = 1) -> tuple[str, str]:
    """Return the keys of a place's vote hash and of the poll's tally."""
    scope = show if verified else show + UNVERIFIED
    place_suffix = f"/{place}" if place > 1 else ""
    return f"vote:{scope}{place_suffix}:{poll}", f"tally:{scope}:{poll}"


def parse_vote_key(key: str) -> tuple[str, str, bool, int]:
    """Return the arguments of `vote_keys` for the key of a vote hash."""
    _, scope, poll = key.split(":", 2)
    show, _, place = scope.replace(UNVERIFIED, "").partition("/")
    return show, poll, UNVERIFIED not in scope, int(place or 1)


def basis_key(show: str, poll: str) -> str:
    return f"tally:{show}/basis:{poll}"


def is_bookkeeping(key: str) -> bool:
    """Whether the key is about the state of counts, and has nothing of a show's data. Shippers write such keys."""
    kind, _, rest = key.partition(":")
    return kind == "tally" and rest.partition(":")[0].endswith(("/basis", "/repair", "/upsets", "/restoring"))


def lease_key(show: str, poll: str) -> str:
    return f"tally:{show}/repair:{poll}"


def poll_keys(show: str, poll: str) -> dict[str, Any]:
    """Return a poll's keys as basis.lua takes them. An earlier round may have had more places than this one."""
    places = range(1, MAX_VOTES_PER_VIEWER + 1)
    return {
        "basis": basis_key(show, poll),
        "old_gap": f"gap:{POLL_GAP}{show}:{poll}",
        "ballots": [vote_keys(show, poll, verified, place)[0] for verified in (True, False) for place in places],
        "tallies": [vote_keys(show, poll, verified)[1] for verified in (True, False)],
    }
