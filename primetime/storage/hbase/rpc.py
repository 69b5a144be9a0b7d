"""One TCP connection to a RegionServer: HBase's own RPC, one call after the other.

hbase.apache.org/book, "RPC": a preamble, a header that says who calls and how cells are encoded; then for each call its
length, a header, a message and a block of cells. Field numbers are those of HBase 2.6's RPC.proto.
"""

from __future__ import annotations

import select
import socket
from collections.abc import Sequence
from contextlib import suppress
from struct import Struct

from primetime.core import connections
from primetime.storage.hbase.multi_request import first_line
from primetime.storage.protobuf import delimited, field, fields, messages, read_delimited

CONNECT_S = 5  # a server in the same network answers at once or is not there
_PREAMBLE = b"HBas\x00\x50"  # version 0, authentication "simple": a user's name is only a claim
_CELLS = b"org.apache.hadoop.hbase.codec.KeyValueCodec"
_MOST_BYTES = 64 * 1024 * 1024  # of an answer; longer ones are not HBase's
_SENT_AT_ONCE = 256 * 1024  # a copy of a whole call would not stay in the processor's cache
_length = Struct(">I")


class Refused(Exception):
    """The server answered a call as a whole with an error. The connection can go on."""


class Broken(Exception):
    """Nobody answered, or not in HBase's RPC."""


class Connection:
    """Calls of ClientService, as `user`. OSError or Broken when the connection is of no more use: TimeoutError when
    nobody answers for `timeout_s`."""

    def __init__(self, host: str, port: int, timeout_s: float, user: str, connect_s: float = CONNECT_S) -> None:
        self._call = self._answered = 0
        self._timeout_ms = int(timeout_s * 1000)
        self._sock = connections.connect((host, port), min(connect_s, timeout_s))
        self._sock.settimeout(timeout_s)
        header = field(1, field(1, user.encode())) + field(2, b"ClientService") + field(3, _CELLS)
        self._sock.sendall(_PREAMBLE + _length.pack(len(header)) + header)

    def send(self, method: str, message: bytes, cells: Sequence[bytes | memoryview]) -> None:
        """One call; its answer comes next."""
        self._call += 1
        size = sum(map(len, cells))
        header = field(1, self._call) + field(3, method.encode()) + field(4, 1) + field(5, field(1, size))
        head = delimited(header + field(7, self._timeout_ms)) + delimited(message)
        waiting = bytearray(_length.pack(len(head) + size) + head)
        for block in cells:
            if len(waiting) > _SENT_AT_ONCE:
                self._sock.sendall(waiting)
                waiting.clear()
            waiting += block
        self._sock.sendall(waiting)

    def answer(self) -> bytes:
        """The message that answers the last call."""
        return self.answer_with_cells()[0]

    def answer_with_cells(self) -> tuple[bytes, bytes, int]:
        """(message, data, where in `data` the cells begin that come with the message; they end where it does)."""
        (length,) = _length.unpack(self._read(_length.size))
        if length > _MOST_BYTES:
            raise Broken(f"an answer of {length} bytes")
        data = self._read(length)
        self._answered = self._call
        try:
            header, at = read_delimited(data, 0)
            call = next((value for number, value in fields(header) if number == 1), 0)
            for error in messages(header, 2):
                raise Refused(first_line(error))
            if call != self._call:
                raise Broken(f"an answer to call {call!r}, not {self._call}")
            message, at = read_delimited(data, at)
            return message, data, at
        except ValueError as error:
            raise Broken(f"an answer that is not HBase's: {error}") from error

    def is_idle(self) -> bool:
        """Ready for a call: no answer is owed, and the server neither hung up nor sent what nobody asked for."""
        heard = select.poll()
        heard.register(self._sock, select.POLLIN)
        return self._answered == self._call and not heard.poll(0)

    def close(self) -> None:
        with suppress(OSError):
            self._sock.shutdown(socket.SHUT_RDWR)  # ends the wait of another thread, too
        self._sock.close()

    def _read(self, length: int) -> bytes:
        parts = []
        while length:
            parts.append(self._sock.recv(length))
            if not parts[-1]:
                raise Broken("it hung up")
            length -= len(parts[-1])
        return b"".join(parts)
