"""Votes without a valid token, on a host: between the collector's user, the shipper's and Redis' own."""

import json
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.core.event import ulid
from primetime.core.waiting import wait_for
from primetime.inventory import phones
from primetime.inventory.clients.redis import client_of
from primetime.inventory.live import live
from primetime.shows.polls.vote_results import Result, results
from primetime.topology import load
from tests.conftest import Cli
from tests.support.waiting import TIMEOUT_S

pytestmark = pytest.mark.release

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
def cli(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cli]:
    path: Path = tmp_path_factory.mktemp("topology") / "test-votes.yml"
    path.write_text(TOPOLOGY)
    with Cli(path).converged() as cli:
        yield cli


def vote(cli: Cli, number: int, user: str, choice: str, *, signed: bool) -> None:
    """As an app's phone does, or a stranger's."""
    given = {"id": ulid(1_700_000_000_000, number), "show": "quiz", "pos_ms": number, "user": user, "type": "vote"}
    body = json.dumps([given | {"data": {"poll": "final", "choice": choice}}]).encode()
    headers = phones.headers(load(str(cli.topology)), "quiz") if signed else {}
    address = cli.json("status")["endpoints"]["collector"]
    request = urllib.request.Request(f"http://{address}/events", body, headers)
    with urllib.request.urlopen(request, timeout=10) as answer:
        assert answer.status == 204


def test_a_collector_that_begins_to_mark_votes_has_those_without_a_token_counted_apart(cli: Cli) -> None:
    topology = load(str(cli.topology))
    client = client_of(live(topology))
    assert client

    def counted(*wanted: Result) -> bool:
        return results(client, "quiz", topology.polls) == list(wanted)

    vote(cli, 1, "ann", "red", signed=False)
    assert wait_for(lambda: counted(Result("final", {"red": 1}, {})), TIMEOUT_S), "without the setting it is a vote"

    cli.topology.write_text(TOPOLOGY.replace("counted", "marked"))
    cli.run("converge")
    vote(cli, 2, "bob", "blue", signed=False)
    vote(cli, 3, "cat", "blue", signed=False)
    vote(cli, 4, "cat", "red", signed=True)
    assert wait_for(lambda: counted(Result("final", {"red": 2}, {"blue": 1})), TIMEOUT_S)


def test_its_checks_pass_and_a_second_converge_changes_nothing(cli: Cli) -> None:
    assert cli.json("verify")["failed"] == []
    assert cli.json("converge")["changes"] == []
