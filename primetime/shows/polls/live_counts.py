"""Reads a poll's live counts, and fills them again after an opening or a correction has emptied them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

import redis

from primetime.core.errors import PrimetimeError
from primetime.ledger.reconcile import wait_for_hbase
from primetime.ledger.redis_progress import POLL_GAP, read_positions
from primetime.shows.polls.ballots import by_voter
from primetime.storage.counts.client import FENCED, script
from primetime.storage.counts.encoding import encode_votes, vote_keys
from primetime.storage.hbase import Hbase
from primetime.storage.polls.records import Poll
from primetime.storage.tables import spool_records

CATCH_UP_TIMEOUT_S = 5.0  # for HBase to store what Redis had counted
BATCH_VOTERS = 5000  # voters


def read(client: redis.Redis, poll: Poll, *, verified: bool = True) -> dict[str, int]:
    """Choice → votes, of the poll's latest round. Raises Redis' errors."""
    return _by_choice(poll, _ask(client, poll, verified))


def read_all(client: redis.Redis, polls: Sequence[Poll]) -> dict[str, dict[str, int]]:
    """The verified votes of several polls by their names, in one round trip."""
    with client.pipeline(transaction=False) as pipeline:
        for poll in polls:
            _ask(pipeline, poll, verified=True)
        answers = pipeline.execute()
    return {poll.name: _by_choice(poll, counts) for poll, counts in zip(polls, answers, strict=True)}


def _ask(client: redis.Redis, poll: Poll, verified: bool) -> Any:
    return client.hmget(vote_keys(poll.show, poll.name, verified)[1], list(poll.spec.choices))


def _by_choice(poll: Poll, counts: Sequence[str | None]) -> dict[str, int]:
    return {choice: int(count or 0) for choice, count in zip(poll.spec.choices, counts, strict=True)}


def refill(hbase: Hbase, client: redis.Redis, poll: Poll, now_ms: int) -> None:
    """Cast the window's stored votes again. Raises the stores' errors.

    Shippers go on meanwhile: a voter's highest ballot wins in any order.
    """
    since_ms, until_ms = poll.window.opened_ms, min(poll.window.closed_ms, now_ms)
    if since_ms >= until_ms:
        return
    sources = spool_records.removed(spool_records.read_all(hbase))
    positions = {source: position for source, position in read_positions(client).items() if source in sources}
    try:
        wait_for_hbase(hbase, positions, lambda text: None, CATCH_UP_TIMEOUT_S)
    finally:  # the other collectors' votes are still worth showing
        votes = defaultdict[tuple[bool, int], dict[str, str]](dict)
        for receipts in by_voter(hbase, poll, [(since_ms, until_ms)]):
            for _, user, place, pos_ms, event_id, choice, _, _, _, verified in receipts:
                if choice:
                    votes[verified, place].setdefault(user, f"{pos_ms}:{event_id}:{choice}")
            if sum(map(len, votes.values())) >= BATCH_VOTERS:
                _cast(client, encode_votes(poll.show, poll.name, votes))
                votes.clear()
        _cast(client, encode_votes(poll.show, poll.name, votes))
    client.unlink(_gap_key(poll))


def record_gap(client: redis.Redis, poll: Poll, now_ms: int) -> None:
    """Note that a refill has failed, so that `ledger` and the alerts report it until the counts are computed again."""
    with suppress(redis.RedisError):
        client.hset(_gap_key(poll), str(poll.window.opened_ms), str(now_ms))


def _gap_key(poll: Poll) -> str:
    return f"gap:{POLL_GAP}{poll.show}:{poll.name}"


def _cast(client: redis.Redis, batch: bytes) -> None:
    with client.pipeline() as transaction:
        script(client)(keys=["refill"], args=[batch], client=transaction)
        transaction.unlink("refill")  # the script stores a position
        if transaction.execute()[0][0] == FENCED:
            raise PrimetimeError("another command is reconciling")
