"""What the failures of a gateway mean to the caller. The gateway is a socket with a script."""

import select
import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from functools import partial
from typing import Any

import pytest
from thriftpy2.protocol import TCyBinaryProtocol
from thriftpy2.thrift import TApplicationException, TMessageType
from thriftpy2.transport import TCyBufferedTransport, TCyMemoryBuffer

from primetime.core.errors import PrimetimeError
from primetime.data.storage.hbase import Hbase, HbaseUnavailable, side_by_side
from primetime.data.storage.hbase import gateway_api as api
from primetime.data.storage.hbase.paging import FIRST_PARTS, GROWTH, Paging
from primetime.data.storage.hbase.thrift_gateway import _Transport
from tests.support.waiting import wait_for

HANG_UP = None
SILENCE = b""


class ScriptedGateway:
    """Answers the n-th call with the n-th answer of its script; remembers calls and counts connections."""

    def __init__(self, *answers: bytes | None) -> None:
        self.calls: list[str] = []
        self.connections = 0
        self._answers = list(answers)
        self._open: list[socket.socket] = []
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        self._thread = threading.Thread(target=self._serve)
        self._thread.start()

    def _serve(self) -> None:
        while True:
            try:
                sock, _ = self._listener.accept()
            except OSError:
                return
            self._open.append(sock)
            self.connections += 1
            protocol = TCyBinaryProtocol(TCyBufferedTransport(_Transport(sock)))
            with suppress(Exception):  # the client has gone, or close() has come
                while self._answer(sock, protocol):
                    pass
            sock.close()

    def _answer(self, sock: socket.socket, protocol: Any) -> bool:
        method, _, _ = protocol.read_message_begin()
        getattr(api.Hbase, f"{method}_args")().read(protocol)
        self.calls.append(method)
        answer = self._answers.pop(0)
        if answer is HANG_UP:
            return False
        sock.sendall(answer)
        return True

    def hang_up(self) -> None:
        for sock in self._open:
            sock.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        for sock in (self._listener, *self._open):
            with suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)
            sock.close()
        self._thread.join()


def message(method: str, kind: int, body: Any) -> bytes:
    buffer = TCyMemoryBuffer()
    protocol = TCyBinaryProtocol(buffer)
    protocol.write_message_begin(method, kind, 0)
    body.write(protocol)
    return bytes(buffer.getvalue())


def reply(method: str, **result: Any) -> bytes:
    return message(method, TMessageType.REPLY, getattr(api.Hbase, f"{method}_result")(**result))


def page(*qualifiers: bytes, each: int = 0, method: str = "getScannerRows") -> bytes:
    """Cells of one row, in one part or `each` so many."""
    cells = [api.ColumnValue(b"e", qualifier, b"", 1) for qualifier in qualifiers]
    size = each or max(1, len(cells))
    parts = [api.Row(b"row", cells[start : start + size]) for start in range(0, len(cells), size)]
    return reply(method, success=parts)


first = partial(page, method="getScannerResults")


PUT = reply("putMultiple")
FOUND = reply("get", success=api.Row(b"row", [api.ColumnValue(b"e", b"q", b"v", 1)]))
OPENED = reply("openScanner", success=7)
CLOSED = reply("closeScanner")

Start = Callable[..., tuple[ScriptedGateway, Hbase]]


@pytest.fixture
def gateway() -> Iterator[Start]:
    started: list[ScriptedGateway | Hbase] = []

    def start(*answers: bytes | None, timeout_s: float = 20) -> tuple[ScriptedGateway, Hbase]:
        scripted = ScriptedGateway(*answers)
        hbase = Hbase("127.0.0.1", scripted.port, timeout_s)
        started.extend((hbase, scripted))
        return scripted, hbase

    yield start
    for one in started:
        one.close()


def put(hbase: Hbase) -> None:
    hbase.put("events", {b"row": [(b"q", b"v", 1)]})


def test_a_port_where_nobody_listens_is_unavailable() -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
    with pytest.raises(HbaseUnavailable, match="cannot connect"):
        put(Hbase("127.0.0.1", port))


def test_a_gateway_that_dies_before_it_answers_is_unavailable(gateway: Start) -> None:
    _, hbase = gateway(HANG_UP)
    with pytest.raises(HbaseUnavailable, match="lost the connection"):
        put(hbase)


def test_a_gateway_that_says_nothing_is_unavailable(gateway: Start) -> None:
    _, hbase = gateway(SILENCE, timeout_s=0.1)
    with pytest.raises(HbaseUnavailable, match=r"no answer for 0\.1 s"):
        put(hbase)


def test_a_server_without_thrift_is_unavailable(gateway: Start) -> None:
    _, hbase = gateway(b"HTTP/1.1 400 Bad Request\r\n\r\n")
    with pytest.raises(HbaseUnavailable, match="lost the connection"):
        put(hbase)


def test_the_call_after_a_lost_connection_opens_a_new_one(gateway: Start) -> None:
    _, hbase = gateway(HANG_UP, FOUND)
    with pytest.raises(HbaseUnavailable):
        put(hbase)
    assert hbase.get("events", b"row") == {b"q": b"v"}


def test_a_late_answer_is_abandoned_with_its_connection(gateway: Start) -> None:
    scripted, hbase = gateway(SILENCE, FOUND, timeout_s=0.1)
    with pytest.raises(HbaseUnavailable):
        hbase.get("events", b"row")
    hbase._gateway._timeout_s = 20
    hbase.get("events", b"row")
    assert scripted.connections == 2


def test_a_connection_closed_while_idle_is_replaced_without_an_error(gateway: Start) -> None:
    scripted, hbase = gateway(FOUND, FOUND)
    hbase.get("events", b"row")
    scripted.hang_up()
    select.select([hbase._gateway._client.sock], [], [], 20)  # until the client's side knows
    assert hbase.get("events", b"row") == {b"q": b"v"}


def test_an_error_of_hbase_is_unavailable_with_its_first_line(gateway: Start) -> None:
    _, hbase = gateway(reply("putMultiple", io=api.IoError("region is opening\n\tat java.lang.Thread")))
    with pytest.raises(HbaseUnavailable, match=r"putMultiple: region is opening$"):
        put(hbase)


def test_an_error_after_retries_names_the_last_cause(gateway: Start) -> None:
    attempt = "2026-11-21T20:15:00.120Z, RpcRetryingCaller{globalStartTime=2026-11-21T20:14:59Z, pause=20}"
    text = (
        f"Failed after attempts=2, exceptions:\n{attempt}, java.net.ConnectException: refused\n"
        f"{attempt}, org.apache.hadoop.hbase.NotServingRegionException: ledger is not online\n\tat java.lang.Thread\n"
    )
    _, hbase = gateway(reply("putMultiple", io=api.IoError(text)))
    with pytest.raises(HbaseUnavailable, match=r"exceptions: NotServingRegionException: ledger is not online$"):
        put(hbase)


def test_an_error_of_hbase_keeps_the_connection(gateway: Start) -> None:
    scripted, hbase = gateway(reply("putMultiple", io=api.IoError("region is opening")), PUT)
    with pytest.raises(HbaseUnavailable):
        put(hbase)
    put(hbase)
    assert scripted.connections == 1


def test_a_gateway_with_another_protocol_is_not_retried(gateway: Start) -> None:
    unknown = TApplicationException(TApplicationException.UNKNOWN_METHOD, "Invalid method name: 'putMultiple'")
    _, hbase = gateway(message("putMultiple", TMessageType.EXCEPTION, unknown))
    with pytest.raises(PrimetimeError, match="Thrift2") as raised:
        put(hbase)
    assert not isinstance(raised.value, HbaseUnavailable)


def test_a_small_scan_is_one_call(gateway: Start) -> None:
    scripted, hbase = gateway(first(b"a", b"b"))
    assert [cell[1] for cell in hbase.scan("events", b"a", b"z")] == [b"a", b"b"]
    assert scripted.calls == ["getScannerResults"]


def test_a_larger_scan_goes_on_behind_its_first_page_and_closes_its_scanner(gateway: Start) -> None:
    names = [b"%02d" % number for number in range(FIRST_PARTS)]
    again = page(names[-1], b"a")  # the row of the last cell is read again from its start
    many = page(*([b"b"] * FIRST_PARTS * GROWTH), each=1)
    scripted, hbase = gateway(first(*names, each=1), OPENED, again, CLOSED)
    assert [cell[1] for cell in hbase.scan("events", b"a", b"z")] == [*names, b"a"]
    assert scripted.calls == ["getScannerResults", "openScanner", "getScannerRows", "closeScanner"]
    scripted, hbase = gateway(first(*names, each=1), OPENED, many, page(b"c"), CLOSED)
    assert [cell[1] for cell in hbase.scan("events", b"a", b"z")][-2:] == [b"b", b"c"]
    assert scripted.calls[2:] == ["getScannerRows", "getScannerRows", "closeScanner"]


def test_scans_that_share_a_paging_begin_with_larger_pages(gateway: Start) -> None:
    names = [b"%02d" % number for number in range(FIRST_PARTS + 1)]
    paging = Paging()
    scripted, hbase = gateway(first(b"a"), first(*names, each=1))
    for _ in range(2):
        list(hbase.scan("events", b"a", b"z", paging=paging))
    assert scripted.calls == ["getScannerResults"] * 2


def opened(gateway: Start, *answers: bytes | None) -> tuple[ScriptedGateway, Hbase, Iterator[Any]]:
    """A scan that has read its first page."""
    scripted, hbase = gateway(first(*[b"0"] * FIRST_PARTS, each=1), OPENED, *answers)
    scan = hbase.scan("events", b"a", b"z")
    for _ in range(FIRST_PARTS):
        next(scan)
    return scripted, hbase, scan


def test_a_scan_left_early_closes_its_scanner(gateway: Start) -> None:
    scripted, _, scan = opened(gateway, page(b"a", b"b"), CLOSED)
    next(scan)
    scan.close()  # type: ignore[attr-defined]
    assert scripted.calls[-1] == "closeScanner"


def test_a_scan_whose_page_fails_closes_its_scanner(gateway: Start) -> None:
    scripted, _, scan = opened(gateway, reply("getScannerRows", io=api.IoError("region moved")), CLOSED)
    with pytest.raises(HbaseUnavailable):
        list(scan)
    assert scripted.calls[-1] == "closeScanner"


def test_a_scan_never_continues_on_another_connection(gateway: Start) -> None:
    full = page(*[b"a"] * FIRST_PARTS * GROWTH, each=1)
    scripted, hbase, scan = opened(gateway, full, HANG_UP, FOUND, page(b"of another scanner"))
    next(scan)
    with pytest.raises(HbaseUnavailable):
        put(hbase)
    hbase.get("events", b"row")
    with pytest.raises(HbaseUnavailable, match="the scan began on"):
        list(scan)
    assert scripted.calls[-1] == "get"


def test_a_scan_of_an_empty_range_needs_no_call(gateway: Start) -> None:
    scripted, hbase = gateway()
    assert list(hbase.scan("events", b"a", b"a")) == []
    assert scripted.calls == []


@pytest.mark.parametrize(
    "failure", [HANG_UP, SILENCE, reply("get", io=api.IoError("no master"))], ids=["hangs up", "is silent", "refuses"]
)
def test_after_a_failure_the_next_gateway_is_asked_and_kept(gateway: Start, failure: bytes | None) -> None:
    first, _ = gateway(failure)
    second, _ = gateway(FOUND, FOUND)
    addresses = [("127.0.0.1", scripted.port) for scripted in (first, second)]
    hbase = Hbase(*addresses[0], 1, addresses[1:])
    assert [hbase.get("events", b"row") for _ in range(2)] == [{b"q": b"v"}] * 2
    assert (len(first.calls), len(second.calls), second.connections) == (1, 2, 1)
    hbase.close()


def test_the_first_gateway_is_asked_again_after_the_last(gateway: Start) -> None:
    first, _ = gateway(HANG_UP, FOUND)
    with socket.create_server(("127.0.0.1", 0)) as taken:
        nobody = taken.getsockname()
    hbase = Hbase("127.0.0.1", first.port, 1, [nobody])
    with pytest.raises(HbaseUnavailable, match="no other gateway answers"):
        hbase.get("events", b"row")
    assert hbase.get("events", b"row") == {b"q": b"v"}
    hbase.close()


def client_of(*gateways):
    first, *others = [("127.0.0.1", scripted.port) for scripted in gateways]
    return closing(Hbase(*first, 600, others))


def test_an_error_of_hbase_itself_is_not_awaited_from_every_gateway(gateway):
    gateways = [gateway(reply("get", io=api.IoError("no master")))[0] for _ in range(3)]
    with client_of(*gateways) as hbase, pytest.raises(HbaseUnavailable, match="no master"):
        hbase.get("events", b"row")
    assert [len(scripted.calls) for scripted in gateways] == [1, 1, 0]


def test_a_conditional_put_is_sent_once_to_a_gateway_that_has_answered(gateway):
    gateways = [gateway(*answers)[0] for answers in ([HANG_UP], [FOUND, HANG_UP], [])]
    with client_of(*gateways) as hbase, pytest.raises(HbaseUnavailable, match="checkAndPut: lost the connection"):
        hbase.put_if("polls", [(b"row", [(b"q", b"v", 1)], b"q", None)])
    assert [scripted.calls for scripted in gateways] == [["get"], ["get", "checkAndPut"], []]


def test_a_client_that_is_closed_during_a_call_asks_no_other_gateway(gateway):
    (first, _), (second, _) = gateway(SILENCE), gateway(FOUND)
    with client_of(first, second) as hbase, side_by_side([hbase]) as pool:
        asked = pool.submit(hbase.get, "events", b"row")
        wait_for(lambda: first.calls, "the call")
        hbase.close()
    assert (isinstance(asked.exception(), HbaseUnavailable), second.calls) == (True, [])


def test_ctrl_c_waits_for_no_answer_on_other_connections(gateway: Start) -> None:
    scripted, hbase = gateway(SILENCE, timeout_s=600)
    with pytest.raises(KeyboardInterrupt), side_by_side([hbase]) as pool:
        asked = pool.submit(hbase.get, "events", b"row")
        wait_for(lambda: scripted.calls, "the call")
        raise KeyboardInterrupt
    with pytest.raises(HbaseUnavailable, match="lost the connection"):
        asked.result()
