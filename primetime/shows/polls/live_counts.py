"""Reads a poll's live counts for commands, and refuses those with a gap."""

from __future__ import annotations

import redis

from primetime.core.errors import PrimetimeError
from primetime.core.shows import count_gaps
from primetime.data.storage.counts import basis, catch_up
from primetime.data.storage.polls.records import Poll
from primetime.shows.polls.stores import Stores

CATCH_UP_TIMEOUT_S = 5.0  # for HBase to store what Redis had counted


def read(client: redis.Redis, poll: Poll, *, verified: bool = True) -> dict[str, int]:
    """Choice → votes, of the poll's latest round. Raises PrimetimeError during a gap, and Redis' errors."""
    reading = basis.read(client, [poll], verified=verified).polls[poll.show, poll.name]
    if reading.gap:
        raise PrimetimeError(f"poll {poll.name} has {count_gaps.describe(reading.gap)}")
    return reading.votes


def wait_for_hbase(stores: Stores, since_ms: int) -> None:
    """Wait until HBase has the votes that Redis has counted since this time. Raises the stores' errors."""
    if stores.client:
        catch_up.Spools.since(stores.hbase, stores.client, since_ms).wait_for_hbase(CATCH_UP_TIMEOUT_S)
