"""Past shows keep their tallies in Redis, but not each viewer's ballot. The role's tidy.lua marks them."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import redis


def marker(show: str) -> str:
    return f"tally:{show}/past"


def since_ms(client: redis.Redis, show: str) -> int | None:
    """Return when the show's ballots were removed, or None for a current show. Later votes are not in its tallies."""
    text = client.hget(marker(show), "since_ms")
    return int(text) if text else None
