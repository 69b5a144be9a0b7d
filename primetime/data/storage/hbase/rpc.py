"""A connection to a RegionServer or master in HBase's own RPC, with one call at a time.

The client sends a preamble, and a header with its user and the encoding of cells. Each call then has a length, a
header, a message and a cell block (hbase.apache.org/book, "RPC"). Field numbers are those of HBase 2.6's RPC.proto.
"""

from __future__ import annotations

import select
import socket
from collections.abc import Sequence
from contextlib import suppress
from struct import Struct

from primetime.core import connections
from primetime.core.waiting import stretch
from primetime.data.storage.hbase.multi_request import first_line
from primetime.data.storage.protobuf import delimited, field, fields, messages, read_delimited

CONNECT_S = 5  # a server in the same network accepts at once, or is down
CLIENT = b"ClientService"
ADMIN = b"AdminService"
MASTER = b"MasterService"
_PREAMBLE = b"HBas\x00\x50"  # version 0, authentication "simple": the server does not verify the user
_CELL_CODEC = b"org.apache.hadoop.hbase.codec.KeyValueCodec"
_MAX_RESPONSE_BYTES = 64 * 1024 * 1024  # a longer response is not from HBase
_SEND_BUFFER_BYTES = 256 * 1024  # a copy of a complete call would not stay in the processor's cache
_length = Struct(">I")


class RemoteError(Exception):
    """The server rejected a complete call. The connection stays usable."""


class ProtocolError(Exception):
    """The server closed the connection, or did not respond in HBase's RPC."""


class Connection:
    """Calls a `service` as `user`. After OSError or ProtocolError, the connection is unusable.

    Raises TimeoutError if the server does not respond for `timeout_s`.
    """

    def __init__(
        self,
        host: str,
        port: int,
        timeout_s: float,
        user: str,
        connect_s: float = CONNECT_S,
        service: bytes = CLIENT,
        connected: socket.socket | None = None,
    ) -> None:
        self._call = 0  # the number of the last call that was sent
        self._received = 0  # the number of the last call that has its response
        self._timeout_ms = int(stretch(timeout_s) * 1000)
        self._sock = connected or connections.connect((host, port), stretch(min(connect_s, timeout_s)))
        self._sock.settimeout(stretch(timeout_s))
        header = field(1, field(1, user.encode())) + field(2, service) + field(3, _CELL_CODEC)
        self._sock.sendall(_PREAMBLE + _length.pack(len(header)) + header)

    def send(self, method: str, message: bytes, cells: Sequence[bytes | memoryview]) -> None:
        """Send a call. Use `receive` for its response."""
        self._call += 1
        size = sum(map(len, cells))
        header = field(1, self._call) + field(3, method.encode()) + field(4, 1) + field(5, field(1, size))
        head = delimited(header + field(7, self._timeout_ms)) + delimited(message)
        buffer = bytearray(_length.pack(len(head) + size) + head)
        for block in cells:
            if len(buffer) > _SEND_BUFFER_BYTES:
                self._sock.sendall(buffer)
                buffer.clear()
            buffer += block
        self._sock.sendall(buffer)

    def receive(self) -> bytes:
        """Return the response to the last call."""
        return self.receive_with_cells()[0]

    def receive_with_cells(self) -> tuple[bytes, bytes, int]:
        """Return (response, data, offset). The cell block is the part of `data` from that offset on."""
        (length,) = _length.unpack(self._read(_length.size))
        if length > _MAX_RESPONSE_BYTES:
            raise ProtocolError(f"a response of {length} bytes")
        data = self._read(length)
        self._received = self._call
        try:
            header, at = read_delimited(data, 0)
            call = next((value for number, value in fields(header) if number == 1), 0)
            for error in messages(header, 2):
                raise RemoteError(first_line(error))
            if call != self._call:
                raise ProtocolError(f"a response to call {call!r}, not {self._call}")
            message, at = read_delimited(data, at)
            return message, data, at
        except ValueError as error:
            raise ProtocolError(f"a response that is not HBase's: {error}") from error

    def is_idle(self) -> bool:
        """Return whether no response is pending, and the server has neither closed the connection nor sent data."""
        return self._received == self._call and not self._has_data()

    def _has_data(self) -> bool:
        poll = select.poll()
        poll.register(self._sock, select.POLLIN)
        return bool(poll.poll(0))

    def close(self) -> None:
        with suppress(OSError):
            self._sock.shutdown(socket.SHUT_RDWR)  # also wakes another thread that waits on it
        self._sock.close()

    def _read(self, length: int) -> bytes:
        parts = []
        while length:
            part = self._sock.recv(length)
            if not part:
                raise ProtocolError("closed by the server")
            parts.append(part)
            length -= len(part)
        return b"".join(parts)
