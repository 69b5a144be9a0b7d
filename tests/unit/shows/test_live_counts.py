"""What is read from the live counts, and which ballots fill them again. tests/wire/polls has a real Redis."""

import json
from unittest.mock import MagicMock

import pytest

from primetime.core.errors import PrimetimeError
from primetime.shows.polls import live_counts
from primetime.storage.counts.client import FENCED
from primetime.storage.polls.records import Mark, Poll
from tests.support.ledger_checks import ship
from tests.support.polls import CLOSED_MS, OPENED_MS, SPEC, ballot, nonzero
from tests.support.shipping import SHOW, MemoryHbase, Writer

POLL = Poll(SHOW, "final", SPEC, Mark(OPENED_MS, SPEC), Mark(CLOSED_MS, SPEC))


@pytest.fixture
def client(monkeypatch):
    """Its pipeline is the client itself, and `batches` has the arguments of apply.lua."""
    client = MagicMock(batches=[])
    client.pipeline.return_value.__enter__.return_value = client
    client.execute.return_value = [[1]]
    monkeypatch.setattr(live_counts, "script", lambda _: lambda args, **_: client.batches.append(json.loads(args[0])))
    monkeypatch.setattr(live_counts, "read_positions", lambda _: {})
    return client


def test_the_verified_tally_is_read_and_a_choice_without_a_field_has_no_vote(client):
    client.hmget.return_value = counts = ["3", *[None] * (len(SPEC.choices) - 1)]
    client.execute.return_value = [counts]
    assert nonzero(live_counts.read(client, POLL)) == nonzero(live_counts.read_all(client, [POLL])["final"]) == {"a": 3}
    assert [call.args[0] for call in client.hmget.call_args_list] == [f"tally:{SHOW}:final"] * 2


def test_a_refill_casts_each_viewers_latest_valid_vote_in_batches(client, tmp_path, monkeypatch):
    votes = ballot("ann", "a", 1), ballot("ann", "b", 2), ballot("ann", "nobody", 3), ballot("bob", "a")
    Writer(tmp_path).write(*votes, received_ms=OPENED_MS).write(ballot("cyd", "a"), received_ms=CLOSED_MS).seal()
    ship(tmp_path, hbase := MemoryHbase())
    monkeypatch.setattr(live_counts, "BATCH_VOTERS", 2)
    live_counts.refill(hbase, client, POLL, CLOSED_MS + 1)
    [cast], rest = (batch["polls"] for batch in client.batches)
    choices = {user: vote.rpartition(":")[2] for user, vote in zip(cast["users"], cast["votes"], strict=True)}
    assert (choices, rest) == ({"ann": "b", "bob": "a"}, [])


def test_a_refill_is_needed_only_after_the_opening_and_fails_during_a_reconciliation(client):
    client.execute.return_value = [[FENCED]]
    live_counts.refill(MemoryHbase(), client, POLL, OPENED_MS)
    with pytest.raises(PrimetimeError, match="reconciling"):
        live_counts.refill(MemoryHbase(), client, POLL, OPENED_MS + 1)


def test_a_refill_waits_only_for_the_spools_that_hbase_has_a_record_of(client, monkeypatch):
    awaited = []
    monkeypatch.setattr(live_counts.spool_records, "removed", lambda _: {"recorded": 0})
    monkeypatch.setattr(live_counts, "read_positions", lambda _: {"recorded": "1:5", "past": "1:7"})
    monkeypatch.setattr(live_counts, "wait_for_hbase", lambda _, positions, *__: awaited.extend(positions))
    live_counts.refill(MemoryHbase(), client, POLL, CLOSED_MS)
    assert awaited == ["recorded"]
