"""The tables of primetime/data/storage/tables/FORMAT.md."""

from __future__ import annotations

from collections.abc import Sequence

from primetime.core.event import SALTS


def tables(servers: int, regions_per_server: int) -> dict[str, list[bytes]]:
    """Return {table: keys between its regions} for a number of RegionServers."""
    names = ("deadletters", "ledger", "forgotten", "polls", "evidence", "arrivals")
    others = dict[str, list[bytes]]((name, []) for name in names)
    return {"events": salt_splits(max(1, servers) * regions_per_server), **others}


def salt_splits(regions: int) -> list[bytes]:
    """Return the row keys that split `events` into this many regions, at most one per salt, as evenly as possible."""
    regions = min(regions, SALTS)
    return [bytes((SALTS * region // regions,)) for region in range(1, regions)]


def missing_splits(starts: Sequence[bytes], splits: Sequence[bytes]) -> list[bytes]:
    """Return the `splits` that a table with these start keys lacks; none if its writes already reach as many regions.

    Regions that begin within one salt count once, since only one of them takes a show's writes.
    """
    salts = {start[:1] or b"\0" for start in starts}
    if not salts or len(salts) > len(splits):
        return []
    return [key for key in splits if key not in starts]
