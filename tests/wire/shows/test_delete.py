"""A deleted show is removed from HBase, Redis and the warehouse, and other shows do not change."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from primetime.agents.audience.settle import settle
from primetime.core.errors import UsageError
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables.dead_letters import TABLE, DeadLetter
from primetime.shows.erasure.delete import remove, survey
from primetime.topology import parse
from primetime.topology.shows.declared_shows import Show
from primetime.workflows.data.delete_shows import require_old
from tests.support.broadcasts import config, deliver, event, votes
from tests.support.hbase.memory_hbase import ReadHbase
from tests.support.servers.postgres_server import PostgresServer
from tests.support.servers.redis_server import RedisServer
from tests.support.shipping import SPOOL
from tests.support.valid_topology import GOOD


@pytest.fixture(scope="module")
def server() -> Iterator[PostgresServer]:
    server = PostgresServer()
    yield server
    server.remove()


@pytest.fixture
def redis(tmp_path: Path) -> Iterator[Any]:
    server = RedisServer(tmp_path)
    yield server.client()
    server.kill()


def test_an_old_show_is_removed_from_everywhere_and_no_other(
    server: PostgresServer, redis: Any, tmp_path: Path
) -> None:
    lines = [*votes(anna="12", ben="1"), event(90, "quiz-1", "cleo", "open", item="x")]
    hbase, files = ReadHbase(), config(server, tmp_path / "shows")
    for line in lines:
        hbase.store(line.encode())
    for offset, show in enumerate(("quiz-1", "quiz-10")):
        letter = DeadLetter(
            SegmentId(f"{SPOOL}-w00", 1), offset, 0, 1, f'{{"id":"?","show":"{show}"}}'.encode(), "no id"
        )
        hbase.put(TABLE, {letter.row(): letter.cells()})
    for show in ("quiz-1", "quiz-10"):
        redis.hset(f"count:{show}", "1:vote", 3)
        redis.hset(f"vote:{show}:final", "anna", "1:2:a")
        redis.hset(f"vote:{show}/unverified:final", "ben", "1:2:a")
    deliver(server, lines)
    settle(files, ["quiz-1", "quiz-2"])
    with server.connect("controller") as postgres:

        def look() -> Any:
            return survey(hbase, redis, postgres, "quiz-1")

        found = look()
        assert (found.events, found.dead_letters, found.rows, found.files) == (3, 1, 3, 1)
        assert found.keys == ["count:quiz-1", "vote:quiz-1/unverified:final", "vote:quiz-1:final"]
        remove(hbase, redis, postgres, "quiz-1", lambda: None, lambda _: None)
        assert look().files == 1  # the warehouse's host did not answer: the same again goes on
        remove(hbase, redis, postgres, "quiz-1", lambda: bool(settle(files, [], removed=["quiz-1"])), lambda _: None)
        assert look().is_nothing
        assert postgres.execute("SELECT show_id, viewer FROM viewer_shows").fetchall() == [("quiz-2", "anna")]
    assert len(hbase.events()) == 1
    assert len(hbase.letters()) == 1
    assert sorted(redis.keys()) == ["count:quiz-10", "vote:quiz-10/unverified:final", "vote:quiz-10:final"]


def test_removing_the_last_show_removes_all_viewers(server: PostgresServer, tmp_path: Path) -> None:
    server.empty()
    deliver(server, votes(anna="1"))
    settle(config(server, tmp_path), ["quiz-1"])
    settle(config(server, tmp_path), [], removed=["quiz-1"])
    with server.connect() as postgres:
        assert postgres.execute("SELECT count(*) FROM viewer_shows").fetchone() == (0,)


def test_a_broadcast_can_be_deleted_when_it_is_over() -> None:
    start = datetime.now(UTC) - timedelta(days=7, minutes=10)
    weekly = Show("quiz", start.replace(tzinfo=None), "UTC", 5400, 0, 1000, 5, repeat_days=7)
    topology = replace(parse(GOOD, "t.yml"), shows=("quiz",), timed=(weekly,))
    require_old(topology, f"quiz-{start:%Y%m%d}")
    for days in (7, 14):
        with pytest.raises(UsageError, match="is not over until"):
            require_old(topology, f"quiz-{start + timedelta(days):%Y%m%d}")


def test_a_show_that_phones_may_still_send_is_refused() -> None:
    topology = parse(GOOD, "t.yml")
    with pytest.raises(UsageError, match="quiz-20261121 is declared in"):
        require_old(topology, "quiz-20261121")
    require_old(topology, "quiz-20261114")
