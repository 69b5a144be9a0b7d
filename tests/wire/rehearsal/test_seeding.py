"""Seeded shows with a real Redis: the counts match the seed, and the sender continues until all events are accepted."""

import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
import redis

from primetime.core.errors import PrimetimeError
from primetime.data.storage.counts.client import script
from primetime.data.storage.counts.encoding import encode
from primetime.data.storage.spool.segment_stream import Move
from primetime.shows.rehearsal.seeding import state_hash
from primetime.shows.rehearsal.seeding.plant_seed import after
from primetime.shows.rehearsal.seeding.send import send
from primetime.shows.rehearsal.seeding.state_hash import Seeded
from tests.support.hbase.memory_hbase import ReadHbase
from tests.support.servers.redis_server import RedisServer
from tests.support.waiting import TIMEOUT_S

SHOW = "quiz-20261114"


@pytest.fixture(scope="module")
def seeded() -> Seeded:
    return Seeded.of([SHOW], 1)


@pytest.fixture
def client(tmp_path: Path) -> Iterator[redis.Redis]:
    server = RedisServer(tmp_path)
    try:
        yield server.client()
    finally:
        server.kill()


@pytest.fixture
def hbase(seeded: Seeded) -> ReadHbase:
    hbase = ReadHbase()
    for event in seeded.events[SHOW]:
        hbase.store(event)
    return hbase


def count(client: redis.Redis, events: list[bytes], source: str = "a") -> None:
    """What a shipper does: with the script that counts in a cluster."""
    apply, at = script(client), ""
    for start in range(0, len(events), 5000):
        move = Move(at, f"1:{start + 1}", events[start : start + 5000], 7)
        assert apply(keys=[f"position:{source}"], args=[encode(move, source, 60)])[0] == 1
        at = move.end


def test_a_state_counted_by_shippers_has_the_hash_of_the_seed(
    client: redis.Redis, hbase: ReadHbase, seeded: Seeded
) -> None:
    count(client, list(reversed(seeded.events[SHOW])))
    assert state_hash.current_hash(hbase, client, [SHOW]) == seeded.sha256()
    assert state_hash.beside(hbase, client, [SHOW]) == {}
    client.hincrby(f"tally:{SHOW}:q1", "a", 1)
    assert state_hash.current_hash(hbase, client, [SHOW]) != seeded.sha256()


def test_counts_of_other_shows_are_reported(client: redis.Redis, hbase: ReadHbase, seeded: Seeded) -> None:
    count(client, list(seeded.events[SHOW]))
    count(client, [seeded.events[SHOW][0].replace(SHOW.encode(), b"other")], "b")
    assert state_hash.current_hash(hbase, client, [SHOW]) == seeded.sha256()
    assert state_hash.beside(hbase, client, [SHOW]) == {"Redis keys": 2}  # its count and its total


class Collector(BaseHTTPRequestHandler):
    """Answers as `answers` say, one after the other, then 204; keeps what it has acknowledged."""

    protocol_version = "HTTP/1.1"
    answers: list[int]
    taken: list[bytes]

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        status = self.answers.pop() if self.answers else 204
        if status == 204:
            self.taken.append(body)
        self.send_response(status)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, format: str, *args: object) -> None:
        pass


@contextmanager
def collector(*answers: int) -> Iterator[tuple[tuple[str, int], list[bytes]]]:
    taken: list[bytes] = []
    handler = type("One", (Collector,), {"answers": list(answers), "taken": taken})
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield ("127.0.0.1", int(server.server_address[1])), taken
        finally:
            server.shutdown()


def test_a_refused_batch_is_sent_again_with_the_same_bytes(seeded: Seeded) -> None:
    events = list(seeded.events[SHOW][:250])
    with collector(503, 400, 503) as (where, taken):
        send(events, [where], print, after(TIMEOUT_S))
    assert sorted(event["id"] for body in taken for event in json.loads(body)) == sorted(
        json.loads(event)["id"] for event in events
    )


def test_an_unreachable_collector_is_skipped(seeded: Seeded) -> None:
    with collector() as (where, taken):
        send(list(seeded.events[SHOW][:100]), [("127.0.0.1", 1), where], print, after(TIMEOUT_S))
    assert len(taken) == 1


def test_a_batch_that_is_never_accepted_ends_with_the_collector_s_message(seeded: Seeded) -> None:
    with (
        collector(*[503] * 1000) as (where, _),
        pytest.raises(PrimetimeError, match="did not accept the seeded show: 503"),
    ):
        send(list(seeded.events[SHOW][:1]), [where], print, lambda: True)
