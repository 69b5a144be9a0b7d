"""A connection to HBase's Thrift2 gateway, and the classification of its errors.

The gateway is `org.apache.hadoop.hbase.thrift2.ThriftServer` with its default transport (unframed) and protocol
(binary).
"""

from __future__ import annotations

import re
import select
import socket
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any

from thriftpy2.protocol.cybin import ProtocolError, TCyBinaryProtocol  # type: ignore[attr-defined]
from thriftpy2.thrift import TApplicationException, TClient, TException
from thriftpy2.transport import TCyBufferedTransport

from primetime.core import connections
from primetime.core.errors import PrimetimeError
from primetime.core.waiting import stretch
from primetime.data.storage.hbase import gateway_api as api

CONNECT_S = 5  # a gateway in the same network accepts at once, or is down
READ_BUFFER = 256 * 1024  # thriftpy2's own 4 KiB means a system call for each 20 cells of a scan
# A repetition of these calls has the same effect and result. Cells have their times, so that includes puts.
_REPEATABLE = ("get", "getScannerResults", "openScanner", "putMultiple", "deleteSingle", "deleteMultiple")

Address = tuple[str, int]


class HbaseUnavailable(PrimetimeError):
    """A call failed, and a retry may succeed. A write may have been applied, completely or in part."""


class NoSuchTable(HbaseUnavailable):
    """hbase:meta has no region of the table."""


class _GatewayDown(HbaseUnavailable):
    """The gateway accepts no connection, or has closed it."""


class _Transport:
    """A connected socket with the interface of a thriftpy2 transport."""

    def __init__(self, sock: socket.socket) -> None:
        self.sock = sock

    def read(self, max_bytes: int) -> bytes:
        return self.sock.recv(max_bytes)

    def write(self, data: bytes) -> None:
        self.sock.sendall(data)

    def flush(self) -> None:
        pass


class _Client(TClient):
    """thriftpy2's client on a connected socket."""

    def __init__(self, sock: socket.socket) -> None:
        self.sock = sock
        transport = TCyBufferedTransport(_Transport(sock), READ_BUFFER)
        super().__init__(api.Hbase, TCyBinaryProtocol(transport))  # type: ignore[arg-type]

    def send(self, method: str, arguments: dict[str, Any]) -> None:
        self._send(method, **arguments)

    def receive(self, method: str) -> Any:
        return self._recv(method)

    def is_closed(self) -> bool:
        """Return whether the gateway has closed the idle connection, as it does after a timeout, or has sent data."""
        poll = select.poll()
        poll.register(self.sock, select.POLLIN)
        return bool(poll.poll(0))


class Gateway:
    """Connects at the first call. After an error, it uses the next gateway of the same HBase. Not thread-safe."""

    def __init__(self, host: str, port: int, timeout_s: float, others: Iterable[Address] = ()) -> None:
        self.connections = 0  # count so far, which identifies the current one
        self._addresses = deque([(host, port), *others])
        self._timeout_s = timeout_s
        self._client: _Client | None = None
        self._is_calling = False
        self._close_count = 0

    @property
    def where(self) -> str:
        """The address of the current gateway."""
        host, port = self._addresses[0]
        return f"{host}:{port}"

    @property
    def address(self) -> Address:
        return self._addresses[0]

    @property
    def addresses(self) -> list[Address]:
        """All gateways, the current one first."""
        return list(self._addresses)

    def call(self, method: str, **arguments: Any) -> Any:
        """Make a call and return its result. Raises HbaseUnavailable if a retry may succeed.

        Gateways that are down are skipped. After silence or an error, only one more is asked, because the cause is
        usually HBase itself. A call that cannot be repeated is sent once, to a gateway that has answered before.
        """
        if method not in _REPEATABLE:
            self.find_answering()
            return self._exchange(method, lambda client: client.send(method, arguments))
        close_count = self._close_count
        errors = []
        while True:
            try:
                return self._exchange(method, lambda client: client.send(method, arguments))
            except HbaseUnavailable as error:
                errors.append(error)
                running_errors = [earlier for earlier in errors if not isinstance(earlier, _GatewayDown)]
                was_closed = self._close_count != close_count
                if was_closed or len(running_errors) > 1 or len(self._addresses) == 1:
                    raise
                if len(errors) == len(self._addresses):
                    if running_errors:  # a gateway that runs knows more about the cause
                        raise running_errors[0] from error.__cause__
                    raise HbaseUnavailable(f"{error}, and no other gateway answers") from error.__cause__

    def find_answering(self) -> None:
        """Move on to a gateway that answers, if there is a choice. Through ssh, only a call shows a closed port."""
        if len(self._addresses) > 1 and not self.is_connected(self.connections):
            self.call("get", table=b"hbase:meta", get=api.Get(b"events", [api.Column(b"table", b"state")]))

    def call_on(self, connection: int, method: str, **arguments: Any) -> Any:
        """Like `call`, but only on the connection with this number.

        A restarted gateway numbers its scanners from 0 again, so an old number may belong to another client's scan.
        """
        return self._exchange(method, lambda client: client.send(method, arguments), only_on=connection)

    def is_connected(self, connection: int) -> bool:
        """Return whether the connection with this number is still open, and no call is in progress."""
        if self._is_calling:
            return False
        self._discard_if_closed()
        return self._client is not None and self.connections == connection

    def close(self) -> None:
        """Close the connection. A call of another thread fails, and asks no other gateway."""
        self._close_count += 1
        self._disconnect()

    def _disconnect(self) -> None:
        client = self._client
        self._client = None
        if client is not None:
            with suppress(OSError):
                client.sock.shutdown(socket.SHUT_RDWR)  # also wakes another thread that waits on it
            client.sock.close()

    def _exchange(self, method: str, send: Callable[[_Client], None], only_on: int | None = None) -> Any:
        client = self._connect(method)
        if only_on not in (None, self.connections):
            raise self._unavailable(method, "the connection that the scan began on is lost")
        self._is_calling = True
        has_response = False
        try:
            send(client)
            response = client.receive(method)
            has_response = True
            return response
        except (api.IoError, api.IllegalArgument, TApplicationException) as error:
            has_response = True  # the error was read completely, so the connection stays usable
            raise self._classify(method, error) from error
        except TimeoutError as error:
            raise self._unavailable(method, f"no answer for {stretch(self._timeout_s):g} s") from error
        except (OSError, TException, ProtocolError) as error:
            raise self._unavailable(method, f"lost the connection ({_summary(error)})", _GatewayDown) from error
        finally:
            self._is_calling = False
            if not has_response:  # the rest of this response must not be read as the next one
                self._disconnect()

    def _connect(self, method: str) -> _Client:
        self._discard_if_closed()
        if self._client is None:
            try:
                sock = connections.connect(self._addresses[0], stretch(min(CONNECT_S, self._timeout_s)))
            except OSError as error:
                raise self._unavailable(method, f"cannot connect ({error})", _GatewayDown) from error
            sock.settimeout(stretch(self._timeout_s))
            self._client = _Client(sock)
            self.connections += 1
        return self._client

    def _discard_if_closed(self) -> None:
        if self._client is not None and self._client.is_closed():
            self._disconnect()

    def _classify(self, method: str, error: Exception) -> PrimetimeError:
        if isinstance(error, TApplicationException) and error.type == TApplicationException.UNKNOWN_METHOD:
            return PrimetimeError(f"{self.where} does not know {method}", hint="run HBase's Thrift2 gateway there")
        # A retry may succeed after an "illegal argument" (an expired scanner) and after an "internal error". Calls that
        # can never succeed raise ValueError before they are sent.
        return self._unavailable(method, _summary(error))

    def _unavailable(
        self, method: str, reason: str, kind: type[HbaseUnavailable] = HbaseUnavailable
    ) -> HbaseUnavailable:
        error = kind(f"HBase's gateway at {self.where}: {method}: {reason}")
        if len(self._addresses) > 1:  # also after an error from HBase, which this gateway may be unable to reach
            self._disconnect()
            self._addresses.rotate(-1)
        return error


def _summary(error: Exception) -> str:
    """Return an error in one line, because HBase's messages contain Java stack traces."""
    message = str(getattr(error, "message", None) or error).strip()
    first_line = message.splitlines()[0] if message else type(error).__name__
    # After its retries, HBase's client lists each attempt on a line with its time. The first line has no cause.
    causes = re.findall(r"^\d{4}-.*?, [\w.]+[.$](\w+Exception\b.{0,200})", message, re.MULTILINE)
    return f"{first_line} {causes[-1]}" if causes else first_line
