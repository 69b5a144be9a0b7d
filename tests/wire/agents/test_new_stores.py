"""A real Redis or PostgreSQL that loses its content under a running sink gets every event of the spool."""

import contextlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from primetime.agents.shipper import positioned_sink
from primetime.agents.shipper.positioned_sink import PositionedSink
from primetime.agents.shipper.redis_sink import RedisSink
from primetime.agents.shipper.warehouse_lane import WarehouseSink
from primetime.core.waiting import wait_for
from primetime.data.storage.spool.directory import Spool
from tests.support.servers.postgres_server import PostgresServer
from tests.support.servers.redis_server import RedisServer
from tests.support.shipper.warehouse_sink import login
from tests.support.shipping import SHOW, Writer, event
from tests.support.waiting import TIMEOUT_S


class Store(NamedTuple):
    """A server, with functions that create its sink, count its events, and delete everything."""

    sink: Callable[[Spool], PositionedSink[Any]]
    count: Callable[[], int]
    replace: Callable[[], object]


@pytest.fixture(scope="module", params=["redis", "postgresql"])
def store(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Store]:
    if request.param == "redis":
        redis = RedisServer(tmp_path_factory.mktemp("redis"))
        with contextlib.closing(redis.client()) as client:
            yield Store(
                lambda spool: RedisSink(spool, client, batch_events=2, settle_s=0),
                lambda: int(client.get(f"total:{SHOW}") or 0),
                lambda: (client.flushall(), client.script_flush()),
            )
        redis.kill()
        return
    postgres = PostgresServer()

    def count() -> int:
        with postgres.connect() as connection:
            return len(connection.execute("SELECT id FROM events").fetchall())

    yield Store(lambda spool: WarehouseSink(spool, login(postgres), batch_events=2, settle_s=0), count, postgres.empty)
    postgres.remove()


@pytest.mark.parametrize("stored", [4, 6], ids=["in the middle", "idle in an open segment"])
def test_the_new_store_gets_all_events_of_the_spool(
    tmp_path: Path, store: Store, stored: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(positioned_sink, "POLL_S", 0.0)
    store.replace()
    Writer(tmp_path, 1).write(event(1), event(2)).seal()
    writer = Writer(tmp_path, 2, reserve=4096).write(event(3), event(4)).write(event(5), event(6))
    sink = store.sink(Spool(tmp_path))

    def count_after_a_step() -> int:
        with contextlib.suppress(*sink.retryable):
            sink.step()
        return store.count()

    assert wait_for(lambda: count_after_a_step() >= stored, TIMEOUT_S, 0)
    store.replace()
    assert wait_for(lambda: count_after_a_step() == 6, TIMEOUT_S, 0)
    writer.die()
