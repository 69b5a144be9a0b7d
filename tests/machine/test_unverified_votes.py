"""Votes without a valid token, on a host: between the collector's user, the shipper's and Redis' own."""

from __future__ import annotations

import json
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.core.event import ulid
from primetime.core.waiting import wait_for
from primetime.inventory import phones
from primetime.inventory.live import live
from primetime.inventory.redis_client import client_of
from primetime.shows.vote_results import Result, results
from primetime.topology import load
from tests.conftest import Bench
from tests.support.waiting import PATIENCE_S

TOPOLOGY = """\
name: test-votes
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
polls: {final: [red, blue]}
groups:
  intake: {roles: [collector, shipper, redis], count: 1, memory_mb: 512}
settings: {collector_tokens: counted}
"""


@pytest.fixture(scope="module")
def bench(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Bench]:
    path: Path = tmp_path_factory.mktemp("topology") / "test-votes.yml"
    path.write_text(TOPOLOGY)
    with Bench(path).converged() as bench:
        yield bench


def vote(bench: Bench, number: int, user: str, choice: str, *, signed: bool) -> None:
    """As an app's phone does, or a stranger's."""
    given = {"id": ulid(1_700_000_000_000, number), "show": "quiz", "pos_ms": number, "user": user, "type": "vote"}
    body = json.dumps([given | {"data": {"poll": "final", "choice": choice}}]).encode()
    headers = phones.headers(load(str(bench.topology)), "quiz") if signed else {}
    address = bench.json("status")["endpoints"]["collector"]
    request = urllib.request.Request(f"http://{address}/events", body, headers)
    with urllib.request.urlopen(request, timeout=10) as answer:
        assert answer.status == 204


def test_a_collector_that_begins_to_mark_votes_has_those_without_a_token_counted_apart(bench: Bench) -> None:
    topology = load(str(bench.topology))
    client = client_of(live(topology))
    assert client

    def counted(*wanted: Result) -> bool:
        return results(client, "quiz", topology.polls) == list(wanted)

    vote(bench, 1, "ann", "red", signed=False)
    assert wait_for(lambda: counted(Result("final", {"red": 1}, {})), PATIENCE_S), "without the setting it is a vote"

    bench.topology.write_text(TOPOLOGY.replace("counted", "marked"))
    bench.run("converge")
    vote(bench, 2, "bob", "blue", signed=False)
    vote(bench, 3, "cat", "blue", signed=False)
    vote(bench, 4, "cat", "red", signed=True)
    assert wait_for(lambda: counted(Result("final", {"red": 2}, {"blue": 1})), PATIENCE_S)


def test_its_checks_pass_and_a_second_converge_changes_nothing(bench: Bench) -> None:
    assert bench.json("verify")["failed"] == []
    assert bench.json("converge")["changes"] == []
