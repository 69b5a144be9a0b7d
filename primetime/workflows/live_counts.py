"""Brings a poll's live counts in line with an order that has been recorded."""

from __future__ import annotations

from contextlib import closing
from datetime import tzinfo

import redis

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.model import Inventory
from primetime.shows.polls import clocks, lifecycle, live_counts
from primetime.shows.polls.cluster_stores import LONG_TIMEOUT_S, SHORT_TIMEOUT_S
from primetime.shows.polls.stores import REDIS, Stores
from primetime.storage.polls.records import Poll


def follow_order(inventory: Inventory, stores: Stores, poll: Poll, now: clocks.Clocks, zone: tzinfo | None) -> None:
    """Fill the live counts again if the order has emptied them. A failure only warns."""
    if not stores.needs_refill or not stores.client or REDIS in stores.failures:
        return
    if poll.closed:  # the count reads all its votes, which takes a while
        state = lifecycle.describe(poll, now.now_ms(), zone)
        notices.send(f"poll {poll.name} is {state}; correcting its live counts")
    try:
        with closing(hbase_of(inventory, SHORT_TIMEOUT_S if stores.failures else LONG_TIMEOUT_S)) as hbase:
            live_counts.refill(hbase, stores.client, poll, now.now_ms() + clocks.TOLERANCE_MS)
        stores.needs_refill = False
    except (PrimetimeError, redis.RedisError) as error:
        is_new_round = poll.round > 1 and len(poll.marks) == 1
        if not is_new_round:  # a new round seldom has a vote yet, and a gap pages on air
            live_counts.record_gap(stores.client, poll, now.now_ms())
        cause = error.message if isinstance(error, PrimetimeError) else error
        repair = inventory.topology.command("ledger", "reconcile", "--apply")
        notices.send(f"warning: live counts may be too low until {repair} ({cause}). The result is not affected")
