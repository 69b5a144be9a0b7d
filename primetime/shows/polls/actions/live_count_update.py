"""Brings a poll's live counts in line with an order that has been recorded."""

from __future__ import annotations

from contextlib import closing
from datetime import tzinfo

import redis

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.shows import count_gaps
from primetime.data.storage.counts import basis
from primetime.data.storage.counts.repair import repair
from primetime.data.storage.polls.records import Poll
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.model import Inventory
from primetime.shows.polls import clocks, lifecycle, live_counts
from primetime.shows.polls.cluster_stores import LONG_TIMEOUT_S
from primetime.shows.polls.stores import Stores


def follow_order(inventory: Inventory, stores: Stores, poll: Poll, now: clocks.Clocks, zone: tzinfo | None) -> None:
    """Close the gap that an order has left in the live counts. If that fails or is interrupted, the shippers do it."""
    latest = stores.poll(poll.name, poll.spec)
    if not stores.client or stores.failures or latest.result:
        return
    try:
        if basis.read(stores.client, [latest]).polls[poll.show, poll.name].gap != count_gaps.TIMES:
            return
        if poll.closed:  # the count reads all its votes, which takes a while
            state = lifecycle.describe(poll, now.now_ms(), zone)
            notices.send(f"poll {poll.name} is {state}; correcting its live counts")
        with closing(hbase_of(inventory, LONG_TIMEOUT_S)) as hbase:
            repair(hbase, stores.client, [latest], live_counts.CATCH_UP_TIMEOUT_S)
    except (PrimetimeError, redis.RedisError) as error:
        cause = error.message if isinstance(error, PrimetimeError) else error
        notices.send(f"poll {poll.name} has no live counts until the shippers have repaired them ({cause})")
