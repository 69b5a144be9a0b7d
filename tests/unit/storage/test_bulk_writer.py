"""Many cells go directly to the RegionServers, and through the gateway if that fails."""

from contextlib import closing
from types import SimpleNamespace

import pytest

from primetime.data.storage.hbase import HbaseUnavailable
from primetime.data.storage.hbase.bulk_writer import MOST_FAILURES, put_all
from primetime.data.storage.hbase.reading_client import ReadingHbase
from tests.support.hbase.gateway import GatewayServer
from tests.support.waiting import TIMEOUT_S

BATCHES = [{b"row %d" % n: [(b"q", b"v%d" % n, n + 1)]} for n in range(8)]
STORED = {row: {b"q": cells[0][1:]} for rows in BATCHES for row, cells in rows.items()}


@pytest.fixture
def gateway():
    server = GatewayServer()
    server.start()
    yield server
    server.regionserver.close()


def put(gateway):
    with closing(ReadingHbase("127.0.0.1", gateway.port, TIMEOUT_S, [], {})) as hbase:
        put_all(hbase, "events", BATCHES)
    return gateway.hbase.tables["events"]


def test_all_batches_go_to_the_regionserver(gateway):
    assert (put(gateway), len(gateway.regionserver.calls)) == (STORED, len(BATCHES))


def test_a_batch_whose_connection_breaks_goes_through_the_gateway(gateway):
    gateway.regionserver.fail_next = [None]
    assert put(gateway) == STORED


def test_a_regionserver_that_keeps_failing_is_not_asked_again(gateway):
    gateway.regionserver.fail_next = [None] * len(BATCHES)
    assert (put(gateway), len(gateway.regionserver.fail_next)) == (STORED, len(BATCHES) - MOST_FAILURES)


def test_a_batch_that_neither_takes_is_an_error(gateway):
    gateway.regionserver.fail_next, gateway.hbase.down = [None] * len(BATCHES), True
    with pytest.raises(HbaseUnavailable):
        put(gateway)


def test_several_batches_are_sent_before_the_first_is_awaited():
    steps = []

    def start_put(table, rows):
        steps.append("sent")
        return lambda: steps.append("awaited")

    client = SimpleNamespace(start_put=start_put, close=lambda: None)
    put_all(SimpleNamespace(direct=lambda: client), "events", BATCHES[:4])
    assert steps == ["sent", "sent", "sent", "awaited", "sent", "awaited", "awaited", "awaited"]
