"""Writes directly to RegionServers: what arrives where, and what their failures mean to the caller."""

import time
from collections.abc import Iterator

import pytest

from bench.ports import free_port
from primetime.data.storage.hbase import Hbase, HbaseUnavailable
from primetime.data.storage.hbase.encoding import Cell, ConditionalPut
from primetime.data.storage.hbase.regionserver_client import DirectHbase
from primetime.data.storage.protobuf import field
from tests.support.hbase.gateway import GatewayServer, region_name
from tests.support.hbase.recording import meta_rows, multi_response
from tests.support.hbase.regionserver import RegionServer, exception, frame_answer, recorded_result, stored_result
from tests.support.waiting import stretch

Rows = dict[bytes, list[Cell]]
ROW: Rows = {b"row": [(b"q", b"v", 1)]}
MOVED = "org.apache.hadoop.hbase.exceptions.RegionMovedException: Region moved to: store-2"


@pytest.fixture
def gateway() -> Iterator[GatewayServer]:
    server = GatewayServer()
    server.start()
    yield server
    server.regionserver.close()


@pytest.fixture
def other(gateway: GatewayServer) -> Iterator[RegionServer]:
    """A second RegionServer, which has the rows of `events` from m on."""
    server = RegionServer(gateway._put)
    gateway.regions["events"] = {b"": ("OPEN", gateway.regionserver.port), b"m": ("OPEN", server.port)}
    yield server
    server.close()


@pytest.fixture
def hbase(gateway: GatewayServer) -> Iterator[DirectHbase]:
    client = DirectHbase("127.0.0.1", gateway.port, timeout_s=20, user="somebody")
    yield client
    client.close()


def stored(gateway: GatewayServer, table: str = "events") -> Rows:
    """A table's rows, sorted."""
    rows = sorted(gateway.hbase.tables.get(table, {}).items())
    return {row: [(qualifier, *cell) for qualifier, cell in sorted(cells.items())] for row, cells in rows}


def test_written_data_arrives_unchanged(gateway: GatewayServer, hbase: DirectHbase) -> None:
    everything = bytes(range(256))
    rows = {b"\0" + everything: [(b"", b"", 0), (everything, everything * 9, 2**63 - 1)], b"b": [(b"q", b"v", 1)]}
    hbase.put("events", rows)
    assert stored(gateway) == rows


def test_each_row_goes_to_the_server_that_has_its_region(
    gateway: GatewayServer, hbase: DirectHbase, other: RegionServer
) -> None:
    rows = {row: [(b"q", b"v", 1)] for row in (b"a", b"lzz", b"m", b"z")}
    hbase.put("events", rows)
    assert stored(gateway) == rows
    assert gateway.regionserver.calls == [[region_name("events", b"")]]
    assert other.calls == [[region_name("events", b"m")]]


@pytest.mark.parametrize("refusing", [b"", b"m"])
def test_a_large_put_uses_several_connections_and_needs_the_answer_on_each(
    gateway: GatewayServer, hbase: DirectHbase, refusing: bytes
) -> None:
    server = gateway.regionserver
    gateway.regions["events"] = {start: ("OPEN", server.port) for start in (b"", b"m")}
    rows = {row: [(b"q", bytes(1_000_000), 1)] for row in (b"a", b"z")}
    hbase.put("events", rows)
    assert (stored(gateway), len(server.headers)) == (rows, 2)
    server.refuse[region_name("events", refusing)] = MOVED
    with pytest.raises(HbaseUnavailable, match="RegionMovedException"):
        hbase.put("events", rows)


def test_a_large_put_is_split_into_calls(gateway: GatewayServer, hbase: DirectHbase) -> None:
    rows = {b"row %d" % row: [(b"%04d" % n, bytes(5_000), n) for n in range(600)] for row in range(3)}
    hbase.put("events", rows)
    assert len(gateway.regionserver.calls) > 1
    assert stored(gateway) == rows


def test_one_connection_serves_all_calls_and_sends_the_user(gateway: GatewayServer, hbase: DirectHbase) -> None:
    hbase.put("events", ROW)
    hbase.put("ledger", ROW)
    codec = b"org.apache.hadoop.hbase.codec.KeyValueCodec"
    assert gateway.regionserver.headers == [
        field(1, field(1, b"somebody")) + field(2, b"ClientService") + field(3, codec)
    ]


def test_a_connection_closed_while_idle_is_replaced_without_an_error(
    gateway: GatewayServer, hbase: DirectHbase
) -> None:
    hbase.put("events", ROW)
    gateway.regionserver.hang_up()
    (connection,) = hbase._servers._connections.values()
    until = time.monotonic() + stretch(20)
    while connection.is_idle():
        assert time.monotonic() < until
    hbase.put("events", ROW)
    assert len(gateway.regionserver.headers) == 2


def test_an_abandoned_put_does_not_affect_the_next_one(gateway: GatewayServer, hbase: DirectHbase) -> None:
    hbase.start_put("events", ROW)
    gateway.regionserver.refuse[region_name("events", b"")] = MOVED
    with pytest.raises(HbaseUnavailable, match="RegionMovedException"):
        hbase.put("events", ROW)


def test_the_error_of_an_asynchronous_put_is_raised_when_it_is_awaited(
    gateway: GatewayServer, hbase: DirectHbase
) -> None:
    gateway.regionserver.refuse[region_name("events", b"")] = MOVED
    stored_by_now = hbase.start_put("events", ROW)
    with pytest.raises(HbaseUnavailable, match="RegionMovedException"):
        stored_by_now()
    gateway.regionserver.refuse.clear()
    hbase.put("events", ROW)
    assert stored(gateway) == ROW


def test_a_region_that_refuses_is_unavailable_with_the_first_line_of_its_error(
    gateway: GatewayServer, hbase: DirectHbase
) -> None:
    gateway.regionserver.refuse[region_name("events", b"")] = MOVED
    with pytest.raises(HbaseUnavailable, match=r"RegionMovedException: Region moved to: store-2$"):
        hbase.put("events", ROW)
    assert stored(gateway) == {}


def test_a_row_that_is_refused_is_unavailable(gateway: GatewayServer, hbase: DirectHbase) -> None:
    result = field(1, 0) + field(3, exception("org.apache.hadoop.hbase.RegionTooBusyException: memstore"))
    gateway.regionserver.fail_next = [frame_answer(1, field(1, field(1, field(1, 1)) + field(1, result)))]
    with pytest.raises(HbaseUnavailable, match=r"RegionTooBusyException: memstore$"):
        hbase.put("events", ROW)


def test_a_call_that_is_refused_as_a_whole_is_unavailable(gateway: GatewayServer, hbase: DirectHbase) -> None:
    gateway.regionserver.fail_next = [
        frame_answer(1, b"", exception("org.apache.hadoop.hbase.CallQueueTooBigException: 7"))
    ]
    with pytest.raises(HbaseUnavailable, match=r"CallQueueTooBigException: 7$"):
        hbase.put("events", ROW)


def test_after_a_move_the_same_put_finds_the_region(
    gateway: GatewayServer, hbase: DirectHbase, other: RegionServer
) -> None:
    hbase.put("events", ROW)
    other.refuse[region_name("events", b"m")] = MOVED
    with pytest.raises(HbaseUnavailable):
        hbase.put("events", {b"z": ROW[b"row"]})
    gateway.regions["events"][b"m"] = ("OPEN", gateway.regionserver.port)
    hbase.put("events", {b"z": ROW[b"row"]})
    assert stored(gateway) == {**ROW, b"z": ROW[b"row"]}


def test_of_two_servers_one_that_refuses_makes_the_put_unavailable(
    gateway: GatewayServer, hbase: DirectHbase, other: RegionServer
) -> None:
    gateway.regionserver.refuse[region_name("events", b"")] = MOVED
    with pytest.raises(HbaseUnavailable):
        hbase.put("events", {b"a": ROW[b"row"], b"z": ROW[b"row"]})
    gateway.regionserver.refuse.clear()
    hbase.put("events", {b"a": ROW[b"row"], b"z": ROW[b"row"]})  # and no late answer is taken for this one's
    assert list(stored(gateway)) == [b"a", b"z"]


@pytest.mark.parametrize(
    ("answer", "message"),
    [
        (None, "closed by the server"),
        (b"HTTP/1.1 400 Bad Request\r\n\r\n", "a response of"),
        (frame_answer(9, b""), "a response to call 9"),
        (b"\x00\x00\x00\x02\x05\x08", "not HBase's"),
    ],
    ids=["hangs up", "another protocol", "another call's answer", "a torn answer"],
)
def test_a_server_that_closes_the_connection_is_unavailable_until_the_next_put(
    gateway: GatewayServer, hbase: DirectHbase, answer: bytes | None, message: str
) -> None:
    gateway.regionserver.fail_next = [answer]
    with pytest.raises(HbaseUnavailable, match=message):
        hbase.put("events", ROW)
    hbase.put("events", ROW)
    assert stored(gateway) == ROW


def test_a_silent_server_is_unavailable(gateway: GatewayServer) -> None:
    hbase = DirectHbase("127.0.0.1", gateway.port, timeout_s=1)
    gateway.regionserver.fail_next = [b""]
    with pytest.raises(HbaseUnavailable, match=r"no answer for 1 s"):
        hbase.put("events", ROW)
    hbase.close()


def test_a_missing_server_is_unavailable(gateway: GatewayServer, hbase: DirectHbase) -> None:
    gateway.regions["events"] = {b"": ("OPEN", free_port())}
    with pytest.raises(HbaseUnavailable, match="cannot be reached"):
        hbase.put("events", ROW)


def rows_named(*keys: bytes) -> Rows:
    return dict.fromkeys(keys, ROW[b"row"])


def test_a_closed_region_fails_only_the_puts_of_its_own_rows(gateway: GatewayServer, hbase: DirectHbase) -> None:
    gateway.replay("closed")
    hbase.put("events", rows_named(b"a"))
    with pytest.raises(HbaseUnavailable, match="not being served"):
        hbase.put("events", rows_named(b"z", b"b"))
    assert list(stored(gateway)) == [b"a", b"b"]


def test_a_region_takes_the_first_put_after_it_has_opened(gateway: GatewayServer, hbase: DirectHbase) -> None:
    gateway.replay("closed")
    hbase.put("events", rows_named(b"a"))
    gateway.replay("open")
    hbase.put("events", rows_named(b"z"))
    assert list(stored(gateway)) == [b"a", b"z"]


@pytest.mark.parametrize("failure", ["closed", "refuses", "unreachable"])
def test_the_later_calls_of_a_large_put_continue_after_a_region_has_failed(
    gateway: GatewayServer, hbase: DirectHbase, failure: str
) -> None:
    port = gateway.regionserver.port
    first = {"closed": ("CLOSED", port), "refuses": ("OPEN", port), "unreachable": ("OPEN", free_port())}[failure]
    gateway.regions["events"] = {b"": first, b"m": ("OPEN", port)}
    gateway.regionserver.refuse[region_name("events", b"")] = MOVED
    with pytest.raises(HbaseUnavailable):
        hbase.put("events", {row: [(b"q", bytes(3_000_000), 1)] for row in (b"a", b"x", b"y")})
    assert list(stored(gateway)) == [b"x", b"y"]


@pytest.mark.parametrize(("before", "after"), [("open", "split"), ("split", "merged")])
def test_after_a_split_or_merge_the_retry_reaches_the_new_regions(
    gateway: GatewayServer, hbase: DirectHbase, before: str, after: str
) -> None:
    """The parent of the split is still in hbase:meta, with the state CLOSED."""
    gateway.replay(before)
    hbase.put("events", rows_named(b"z"))
    gateway.replay(after)
    with pytest.raises(HbaseUnavailable, match="NotServingRegionException"):
        hbase.put("events", rows_named(b"a", b"n", b"y"))
    assert list(stored(gateway)) == [b"a", b"z"]
    hbase.put("events", rows_named(b"a", b"n", b"y"))
    assert gateway.regionserver.calls[-1] == [
        name for name, cells in meta_rows(after).items() if cells[b"state"] == b"OPEN"
    ]


def test_rows_that_no_region_covers_are_unavailable(gateway: GatewayServer, hbase: DirectHbase) -> None:
    gateway.replay("split")
    assert gateway.replayed
    gateway.replayed.popitem()
    with pytest.raises(HbaseUnavailable, match="not being served"):
        hbase.put("events", rows_named(b"n", b"z"))
    assert list(stored(gateway)) == [b"n"]


def test_the_recorded_response_of_a_moved_region_is_an_error(gateway: GatewayServer, hbase: DirectHbase) -> None:
    gateway.regionserver.fail_next = [frame_answer(1, multi_response("moved"))]
    with pytest.raises(HbaseUnavailable, match="RegionMovedException: Region moved to"):
        hbase.put("events", ROW)


def test_the_fake_confirms_a_put_as_recorded() -> None:
    assert stored_result(1) == recorded_result("stored")


@pytest.mark.parametrize(
    ("response", "error"),
    [(b"", "0 of 1 regions"), (stored_result(0), "0 of 2 puts"), (stored_result(1), "1 of 2 puts")],
)
def test_a_put_without_a_result_is_not_stored(
    gateway: GatewayServer, hbase: DirectHbase, response: bytes, error: str
) -> None:
    gateway.regionserver.fail_next = [frame_answer(1, response)]
    with pytest.raises(HbaseUnavailable, match=error):
        hbase.put("events", rows_named(b"a", b"b"))


def test_one_failed_row_among_stored_ones_is_an_error(gateway: GatewayServer, hbase: DirectHbase) -> None:
    stored_row = field(1, field(1, 0) + field(2, b""))
    failed_row = field(1, field(1, 1) + field(3, exception("java.io.IOException: too busy")))
    gateway.regionserver.fail_next = [frame_answer(1, field(1, stored_row + failed_row))]
    with pytest.raises(HbaseUnavailable, match="too busy"):
        hbase.put("events", rows_named(b"a", b"b"))


def test_rows_with_long_numbers_in_their_actions_are_stored(gateway: GatewayServer, hbase: DirectHbase) -> None:
    """From 128 on, an index, a key's length and a number of cells take a second byte."""
    rows: Rows = {b"r" * n: [(b"%d" % cell, b"v", 1) for cell in range(n)] for n in range(100, 300)}
    hbase.put("events", rows)
    assert {row: len(cells) for row, cells in stored(gateway).items()} == {row: len(row) for row in rows}


@pytest.mark.parametrize("client", [Hbase, DirectHbase])
def test_a_conditional_put_changes_only_rows_with_the_expected_value(
    gateway: GatewayServer, client: type[Hbase]
) -> None:
    hbase = client("127.0.0.1", gateway.port)
    hbase.put("events", rows_named(b"a", b"b"))
    expected = {b"a": b"v", b"b": b"other", b"missing": b"v"}
    puts = [ConditionalPut(row, [(b"q", b"new", 2)], b"q", value) for row, value in expected.items()]
    assert hbase.put_if("events", puts) == {b"b", b"missing"}
    assert stored(gateway) == {b"a": [(b"q", b"new", 2)], b"b": ROW[b"row"]}
    hbase.close()


def test_a_conditional_put_to_a_closed_region_is_unavailable(gateway: GatewayServer, hbase: DirectHbase) -> None:
    gateway.replay("closed")
    with pytest.raises(HbaseUnavailable, match="not being served"):
        hbase.put_if("events", [ConditionalPut(b"z", ROW[b"row"], b"q", b"v")])


def test_a_missing_table_is_unavailable(gateway: GatewayServer, hbase: DirectHbase) -> None:
    gateway.regions["events"] = {}
    with pytest.raises(HbaseUnavailable, match="no such table"):
        hbase.put("events", ROW)


def test_a_negative_time_never_reaches_hbase(gateway: GatewayServer, hbase: DirectHbase) -> None:
    with pytest.raises(ValueError, match="1970"):
        hbase.put("events", {b"row": [(b"q", b"v", -1)]})
    assert gateway.regionserver.calls == []
