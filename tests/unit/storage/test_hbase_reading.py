"""Scans directly from RegionServers: the same cells as through the gateway, also when a server fails."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from itertools import islice

import pytest

from bench.ports import free_port
from primetime.data.storage.hbase import HbaseUnavailable
from primetime.data.storage.hbase.reading_client import ReadingHbase
from tests.support.hbase.gateway import GatewayServer, region_name
from tests.support.hbase.regionserver import Found, RegionServer
from tests.support.waiting import wait_for

EVERYTHING = bytes(range(256))
CELLS: Found = [
    (b"\0" + EVERYTHING, b"", b"", 0),
    (b"\0" + EVERYTHING, EVERYTHING, EVERYTHING * 3, 2**63 - 1),
    *((b"a", b"q%02d" % n, b"v%d" % n, 1000 + n) for n in range(10)),
    *((b"row %d" % n, b"r", b"x" * n, n) for n in range(5)),
]


@pytest.fixture
def gateway() -> Iterator[GatewayServer]:
    server = GatewayServer()
    server.start()
    for row, qualifier, value, time_ms in CELLS:
        server._put("events", {row: [(qualifier, value, time_ms)]})
    yield server
    server.regionserver.close()


@pytest.fixture
def hbase(gateway: GatewayServer) -> Iterator[ReadingHbase]:
    """A client that only knows the server's address by its name in HBase."""
    client = ReadingHbase("127.0.0.1", gateway.port, 20, [], {"127.0.0.1": "localhost"})
    yield client
    client.close()


def test_all_cells_arrive_in_order_page_by_page(gateway: GatewayServer, hbase: ReadingHbase) -> None:
    assert list(hbase.scan("events", b"", b"")) == CELLS
    assert gateway.regionserver.scans == {}
    assert gateway._scans == {}  # the gateway was not asked


def test_a_range_a_prefix_and_keys_only(hbase: ReadingHbase) -> None:
    assert list(hbase.scan("events", b"a", b"row 1", prefix=b"q0", keys_only=True)) == [
        (row, qualifier, b"", time_ms) for row, qualifier, _, time_ms in CELLS if qualifier.startswith(b"q0")
    ]
    assert list(hbase.scan("events", b"a", b"row 1", prefix=b"r")) == [(b"row 0", b"r", b"", 0)]
    assert list(hbase.scan("events", b"b", b"b")) == []


def test_a_scan_continues_on_the_next_region_s_server(gateway: GatewayServer, hbase: ReadingHbase) -> None:
    other = RegionServer(gateway._put, gateway._read)
    gateway.regions["events"] = {
        b"": ("OPEN", gateway.regionserver.port),
        b"m": ("OPEN", other.port),
        b"s": ("OPEN", gateway.regionserver.port),
    }
    whole, part = list(hbase.scan("events", b"", b"")), list(hbase.scan("events", b"row 3", b"row 9"))
    other.close()
    assert (whole, part) == (CELLS, CELLS[-2:])
    assert gateway.regionserver.calls == [[region_name("events", start)] for start in (b"", b"s")]
    assert other.calls == [[region_name("events", b"m")]] * 2


def test_a_reader_that_stops_early_leaves_no_scanner(gateway: GatewayServer, hbase: ReadingHbase) -> None:
    scan = hbase.scan("events", b"", b"")
    assert list(islice(scan, 4)) == CELLS[:4]
    assert len(gateway.regionserver.scans) == 1
    scan.close()  # type: ignore[attr-defined]
    assert gateway.regionserver.scans == {}


@pytest.mark.parametrize("answer", [None, b"HTTP/1.1 400 Bad Request\r\n\r\n"], ids=["hangs up", "another protocol"])
@pytest.mark.parametrize("page_cells", [1, 3])
@pytest.mark.parametrize("read", [0, 1, 3, 4])
def test_after_a_failure_the_gateway_returns_the_rest(
    gateway: GatewayServer, hbase: ReadingHbase, answer: bytes | None, read: int, page_cells: int
) -> None:
    gateway.regionserver.page_cells = page_cells
    scan = hbase.scan("events", b"", b"")
    found = list(islice(scan, read))
    gateway.regionserver.fail_next = [answer]
    assert found + list(scan) == CELLS


def test_a_region_that_has_moved_is_read_through_the_gateway_and_then_found(
    gateway: GatewayServer, hbase: ReadingHbase
) -> None:
    gateway.regionserver.refuse[region_name("events", b"")] = "org.apache.hadoop.hbase.NotServingRegionException: gone"
    assert list(hbase.scan("events", b"", b"")) == CELLS
    gateway.regionserver.refuse.clear()
    gateway.regionserver.calls.clear()
    assert list(hbase.scan("events", b"a", b"")) == CELLS[2:]
    assert gateway.regionserver.calls == [[region_name("events", b"")]]


def test_a_server_that_cannot_be_reached_is_tried_once(gateway: GatewayServer, hbase: ReadingHbase) -> None:
    gateway.regions["events"] = {b"": ("OPEN", free_port())}
    assert list(hbase.scan("events", b"", b"")) == CELLS
    gateway.regions["events"] = {b"": ("OPEN", gateway.regionserver.port)}
    assert list(hbase.scan("events", b"", b"")) == CELLS
    assert gateway.regionserver.calls == []


def test_closing_it_ends_the_wait_of_another_thread(gateway: GatewayServer, hbase: ReadingHbase) -> None:
    gateway.regionserver.fail_next = [b""]  # silence
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(list, hbase.scan("events", b"", b""))
        wait_for(lambda: not gateway.regionserver.fail_next, "the call")
        hbase.close()
        with pytest.raises(HbaseUnavailable, match="closed"):
            waiting.result(timeout=20)


def test_another_client_does_not_look_up_regions_again(hbase: ReadingHbase) -> None:
    with closing(hbase.another()) as other:
        assert list(hbase.scan("events", b"", b"")) == list(other.scan("events", b"", b"")) == CELLS
        assert (hbase._gateway.connections, other._gateway.connections) == (1, 0)


def test_closing_another_client_keeps_the_regions_that_it_has_looked_up(hbase: ReadingHbase) -> None:
    with closing(hbase.another()) as other:
        list(other.scan("events", b"", b""))
    assert list(hbase.scan("events", b"", b"")) == CELLS
    assert hbase._gateway.connections == 0
