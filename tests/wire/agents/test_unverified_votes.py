"""Votes with and without a token through a real collector and shipper into Redis, while each of them is killed."""

import http.client
import random
import threading
import time
from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from primetime.agents.shipper.spool_survey import pending, survey
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.spool.directory import Spool
from primetime.shows.ledger.reconcile import Collectors, Reconciled, reconcile
from primetime.shows.ledger.spool_survey import SurveyedSpool
from primetime.shows.polls.vote_results import Result, results
from tests.support.servers.collector_server import SHOW, TIMEOUT_S, Server, compact, event, kill_group
from tests.support.servers.tokens import by_python
from tests.support.shipper.process import Shipper
from tests.support.waiting import stretch, wait_for

CLIENTS, REQUESTS = 8, 30
POLLS = {"final": ("red", "blue", "green")}


@pytest.fixture
def shipper(tmp_path: Path) -> Iterator[Shipper]:
    found = Shipper(tmp_path)
    yield found
    found.close()


@dataclass(frozen=True)
class Vote:
    user: str
    choice: str
    pos_ms: int
    id: str
    verified: bool


class Crowd(threading.Thread):
    """A phone for several users, which sends the same bytes until they are acknowledged."""

    def __init__(self, server: Server, number: int, token: str) -> None:
        super().__init__(daemon=True)
        self._server, self._number, self._token = server, number, token
        self._choice = random.Random(number)
        self.votes: list[Vote] = []

    def run(self) -> None:
        for _ in range(REQUESTS):
            events = [self._event() for _ in range(self._choice.randint(1, 4))]
            for verified in self._choice.choice([(True,), (False,), (False,), (True, False), (False, True)]):
                self._send(compact(events), verified)
                self.votes += [
                    Vote(each["user"], each["data"]["choice"], each["pos_ms"], each["id"], verified) for each in events
                ]

    def _event(self) -> dict[str, Any]:
        user, pos_ms = f"u{self._number}-{self._choice.randrange(40)}", self._choice.randrange(5000)
        return event(
            user=user, pos_ms=pos_ms, type="vote", data={"poll": "final", "choice": self._choice.choice(POLLS["final"])}
        )

    def _send(self, body: bytes, verified: bool) -> None:
        headers = {"Authorization": f"Bearer {self._token}"} if verified else {}
        until = time.monotonic() + stretch(TIMEOUT_S)
        while True:
            assert time.monotonic() < until
            try:
                if self._server.request("POST", "/events", body, **headers).status == 204:
                    return
            except OSError, http.client.HTTPException:
                pass  # it was killed
            time.sleep(0.02)


def expected(votes: list[Vote]) -> list[Result]:
    """By the rules in docs/run/poll-rules.md: a user's last vote, of those with a valid token if there is one."""
    last: dict[str, Vote] = {}
    for vote in votes:
        standing = last.get(vote.user)
        if standing is None or (vote.verified, vote.pos_ms, vote.id) > (
            standing.verified,
            standing.pos_ms,
            standing.id,
        ):
            last[vote.user] = vote
    verified = Counter(vote.choice for vote in last.values() if vote.verified is True)
    unverified = Counter(vote.choice for vote in last.values() if vote.verified is False)
    assert verified and unverified
    return [Result("final", verified, unverified)]


def compared(shipper: Shipper, *, apply: bool = False) -> Reconciled:
    spool = Spool(shipper.spool)

    def look(positions: Mapping[str, Any]) -> list[SurveyedSpool]:
        found = survey(spool, positions)
        return [SurveyedSpool("collector-1", found["at_ms"], found["last"], found["segments"])]

    assert shipper.redis
    collectors = Collectors(look, lambda positions: list(pending(spool, positions)))
    hbase = Hbase("127.0.0.1", shipper.gateway.port)
    try:
        client = shipper.redis.client()
        return reconcile(hbase, client, collectors, [SHOW], whole=True, apply=apply, progress=lambda _: None)
    finally:
        hbase.close()


def test_votes_without_a_valid_token_are_counted_apart_whatever_is_killed(shipper: Shipper) -> None:
    shipper.gateway.start()
    shipper.start_redis()
    assert shipper.redis
    with shipper.collector(tokens="marked", workers=2, segment_age_s=1) as server:
        process = shipper.start()
        wait_for((shipper.spool / "spool.P2").exists, "the shipper to say what it reads")
        crowd = [Crowd(server, number, by_python("first", SHOW, "*")) for number in range(CLIENTS)]
        for each in crowd:
            each.start()
        for _ in range(2):
            time.sleep(0.5)
            server.kill()
            kill_group(process)
            server.start()
            process = shipper.start()
            time.sleep(0.5)
            shipper.redis.kill()
            shipper.redis.start()
        for each in crowd:
            each.join(TIMEOUT_S)
            assert not each.is_alive()
        server.stop()
        wait_for(lambda: shipper.segments() == [], "everything to be shipped")
        wanted = expected([vote for each in crowd for vote in each.votes])
        client = shipper.redis.client()
        assert results(client, SHOW, POLLS) == wanted
        assert not compared(shipper).has_differences

        client.delete(*(key for key in client.scan_iter() if key.startswith(("vote:", "tally:"))))
        assert results(client, SHOW, POLLS) == []
        assert compared(shipper, apply=True).applied
        assert results(client, SHOW, POLLS) == wanted
