"""Tables that are created twice or not at all, regions without a server, and other rare answers of the store."""

import threading
from collections.abc import Iterator
from contextlib import closing, nullcontext
from types import SimpleNamespace
from typing import Any

import pytest

from primetime.core.errors import PrimetimeError
from primetime.core.event import SALTS, ulid
from primetime.data.storage.hbase import Hbase, HbaseUnavailable, admin, key_values, rpc, thrift_gateway
from primetime.data.storage.hbase.key_values import KeyValues
from primetime.data.storage.hbase.reading_client import ReadingHbase
from primetime.data.storage.hbase.regionserver_client import DirectHbase
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.spool.record import Record
from primetime.data.storage.tables import events
from primetime.data.storage.tables.batch import Batch
from primetime.data.storage.tables.erasures import Erasures
from primetime.data.storage.tables.forgotten import ForgottenViewers
from tests.support.aws.answers import Answers
from tests.support.hbase.gateway import GatewayServer
from tests.support.hbase.memory_hbase import ReadHbase
from tests.support.shipping import RECEIVED_MS, SHOW, SPOOL, event
from tests.support.waiting import TIMEOUT_S

EVENTS = [SimpleNamespace(ns=b"default", qualifier=b"events")]
LOST = HbaseUnavailable("lost the connection")


def create(monkeypatch: pytest.MonkeyPatch, closed: threading.Event | None = None, **methods: Any) -> None:
    """Create a table through a gateway with these methods."""
    gateway = SimpleNamespace(
        call=lambda name, **values: methods[name](**values), close=(closed or threading.Event()).set
    )
    monkeypatch.setattr(admin, "Gateway", lambda *_: gateway)
    admin.create_table("store-1", 1, "events", [b"b", b"a"])


@pytest.mark.parametrize("splits", [[b""], [b"a", b"a"]])
def test_split_keys_that_hbase_would_refuse_are_not_sent(splits: list[bytes], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(admin, "Gateway")
    with pytest.raises(ValueError, match="split keys must be distinct and not empty"):
        admin.create_table("store-1", 1, "events", splits)


def test_an_existing_table_is_not_created_again(monkeypatch: pytest.MonkeyPatch) -> None:
    create(monkeypatch, getTableNamesByPattern=Answers(EVENTS), createTable=(created := Answers(None)))
    assert created.calls == []


@pytest.mark.parametrize("exists", [True, False])
def test_a_failed_creation_is_an_error_only_if_the_table_is_missing(exists: bool, monkeypatch: Any) -> None:
    listed = Answers([], EVENTS if exists else [])
    with nullcontext() if exists else pytest.raises(HbaseUnavailable):
        create(monkeypatch, getTableNamesByPattern=listed, createTable=Answers(LOST), isTableAvailable=Answers(False))
    assert len(listed.calls) == 2


def test_a_creation_ends_as_soon_as_the_table_is_available(monkeypatch: pytest.MonkeyPatch) -> None:
    closed, available = threading.Event(), Answers(HbaseUnavailable("TableNotFoundException"), False, True)
    monkeypatch.setattr(admin, "POLL_S", 0)
    methods = {"getTableNamesByPattern": Answers([]), "createTable": lambda **_: closed.wait(TIMEOUT_S)}
    create(monkeypatch, closed, **methods, isTableAvailable=available)
    assert len(available.calls) == 3


def test_a_store_without_the_table_has_no_identity(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(thrift_gateway.Gateway, "call", Answers(SimpleNamespace(columnValues=[])))
    with pytest.raises(HbaseUnavailable, match="hbase:meta has no such table"):
        Hbase("127.0.0.1", 1).identity()


@pytest.fixture
def gateway() -> Iterator[GatewayServer]:
    server = GatewayServer()
    server.start()
    yield server
    server.regionserver.close()


def test_a_connection_is_not_used_for_a_second_call_during_the_first(
    gateway: GatewayServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The garbage collector can close an abandoned scan at any moment."""

    def receiving(client: Any, method: str) -> Any:
        during.append(connection.is_connected(connection.connections))
        return receive(client, method)

    during, receive = list[bool](), thrift_gateway._Client.receive
    monkeypatch.setattr(thrift_gateway._Client, "receive", receiving)
    with closing(Hbase("127.0.0.1", gateway.port, timeout_s=TIMEOUT_S)) as hbase:
        connection = hbase._gateway
        assert hbase.get("ledger", b"row") == {}
        assert (during, connection.is_connected(connection.connections)) == ([False], True)


def test_a_region_without_a_server_is_read_through_the_gateway(gateway: GatewayServer) -> None:
    gateway.hbase.put("events", {b"row": [(b"q", b"v", 1)]})
    gateway.regions["events"] = {b"": ("OPENING", gateway.regionserver.port)}
    with closing(ReadingHbase("127.0.0.1", gateway.port, TIMEOUT_S, [], {})) as hbase:
        assert list(hbase.scan("events", b"", b"")) == [(b"row", b"q", b"v", 1)]
    assert gateway.regionserver.headers == []


def test_after_one_timeout_a_server_s_other_connections_are_not_waited_for(
    gateway: GatewayServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    gateway.regions["events"] = {start: ("OPEN", gateway.regionserver.port) for start in (b"", b"m")}
    monkeypatch.setattr(rpc.Connection, "send", sent := Answers(None))
    monkeypatch.setattr(rpc.Connection, "receive", received := Answers(TimeoutError()))
    hbase = DirectHbase("127.0.0.1", gateway.port, timeout_s=TIMEOUT_S)
    with closing(hbase), pytest.raises(HbaseUnavailable, match="no answer for"):
        hbase.put("events", {row: [(b"q", bytes(1_000_000), 1)] for row in (b"a", b"z")})
    assert (len(sent.calls), len(received.calls)) == (2, 1)


def test_a_server_that_cannot_be_reached_is_tried_once_for_a_large_put(
    gateway: GatewayServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    gateway.regions["events"] = {start: ("OPEN", gateway.regionserver.port) for start in (b"", b"m")}
    monkeypatch.setattr(rpc.Connection, "send", sent := Answers(TimeoutError()))
    hbase = DirectHbase("127.0.0.1", gateway.port, timeout_s=TIMEOUT_S)
    with closing(hbase), pytest.raises(HbaseUnavailable, match="cannot be reached"):
        hbase.put("events", {row: [(b"q", bytes(1_000_000), 1)] for row in (b"a", b"z")})
    assert len(sent.calls) == 1


def test_a_window_that_is_too_large_is_not_read_to_its_end(monkeypatch: pytest.MonkeyPatch) -> None:
    def pages(*words: Any) -> Iterator[KeyValues]:
        for page in all_pages(*words):
            read.append(len(page))
            yield page

    hbase, read = ReadHbase(), list[int]()
    for number in range(20 * SALTS):
        hbase.store(event(number, pos_ms=number))
    all_pages = hbase.pages
    monkeypatch.setattr(hbase, "pages", pages)
    monkeypatch.setattr(key_values, "PAGE_CELLS", 1)
    monkeypatch.setattr(events, "WINDOW_EVENTS", 2)
    assert (events._read([hbase], SHOW.encode(), range(2), all_versions=False), read) == (None, [1, 1, 1])


def test_cells_are_not_sorted_by_another_number_of_ranks() -> None:
    """The loop in C would read beyond the cells."""
    with pytest.raises(ValueError, match="1 ranks for 0 cells"):
        KeyValues(b"").sort([1])


def test_a_probe_is_stored_but_belongs_to_no_show() -> None:
    segment, batch = SegmentId(f"{SPOOL}-w00", 1), Batch()
    sent = b'{"id":"%s","show":"_probe","pos_ms":0}' % ulid(RECEIVED_MS, 1).encode()
    batch.add(segment, [Record(0, 40, 400, RECEIVED_MS, [sent, event(1)])])
    progress = batch.progress[segment]
    assert (progress.probes, progress.stored, batch.dead, len(dict(batch.rows))) == (1, {SHOW: 1}, [], 2)


def test_forgotten_viewers_of_two_topologies_are_not_merged() -> None:
    """Hashes of one would never match with the salt of the other."""
    first, second = (Erasures(ForgottenViewers(name, frozenset([name]))) for name in (b"evening", b"morning"))
    with pytest.raises(PrimetimeError, match="viewers were forgotten in two topologies, evening and morning"):
        first | second
