"""Counts stay exact after the loss of the primary Redis' host, and a host that returns joins again."""

import contextlib
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
import redis

from primetime.agents.shipper.redis_sink import RedisSink
from primetime.core import connections
from primetime.data.storage.spool.directory import Spool
from tests.support.servers.redis_sentinels import Replicated
from tests.support.shipping import SHOW, SPOOL, Writer, event
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

SEGMENTS, EVENTS = 60, 200


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Replicated]:
    cluster = Replicated(tmp_path)
    yield cluster
    cluster.close()


def test_counts_are_exact_after_a_failover_and_the_old_primary_becomes_a_replica(
    cluster: Replicated, tmp_path: Path
) -> None:
    spool = tmp_path / "spool"
    spool.mkdir()
    for number in range(SEGMENTS):
        Writer(spool, number + 1).write(*(event(number * EVENTS + each) for each in range(EVENTS))).seal()
    sink = RedisSink(Spool(spool), cluster.client("shipper"), batch_events=EVENTS, settle_s=0)
    lost = cluster.primary()

    def step() -> bool:
        with contextlib.suppress(redis.RedisError):
            sink.step()
        return bool(sink.report()["positions"].get(f"{SPOOL}-w00") == f"{SEGMENTS + 1}:0")

    for _ in range(SEGMENTS // 3):
        step()
    threading.Timer(0.05, lost.kill).start()
    wait_for(step, "everything to be counted")
    wait_for(lambda: not lost.processes, "the primary to be lost")
    wait_for(step, "all of it again, by the other one")
    assert cluster.client().get(f"total:{SHOW}") == str(SEGMENTS * EVENTS)
    assert cluster.primary() is not lost

    lost.start()
    wait_for(cluster.is_complete, "the lost one to follow")
    assert lost.client().get(f"total:{SHOW}") == str(SEGMENTS * EVENTS)
    assert cluster.primary() is not lost


def test_a_client_finds_the_primary_through_sentinels(cluster: Replicated) -> None:
    client = cluster.client()
    client.set("total:x", 1)
    assert client.connection_pool.get_master_address()[0] == cluster.hosts[0].address
    with pytest.raises(redis.exceptions.NoPermissionError):
        cluster.client("shipper").flushall()


def test_sentinels_and_the_primary_that_they_name_are_reached_by_the_inventory_s_route(cluster, monkeypatch):
    primary, opened, connect = cluster.primary(), [], connections.connect
    monkeypatch.setattr(connections, "is_forwarded", lambda address: True)
    monkeypatch.setattr(
        connections, "connect", lambda where, timeout_s: opened.append(where) or connect(where, timeout_s)
    )
    assert cluster.client().ping()
    assert len(opened) == 2 and opened[1][0] == primary.address
