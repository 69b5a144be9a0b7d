"""A persistent, non-blocking connection of the load generator."""

from __future__ import annotations

import contextlib
import errno
import socket
import ssl
from collections import deque

from primetime.shows.rehearsal.polling import READABLE, WRITABLE, Poller

__all__ = ["IDLE", "LATER", "READABLE", "WRITABLE", "Connection", "TlsConnection"]

IDLE = -1
LATER = (BlockingIOError, ssl.SSLWantReadError)  # raised when an operation would block
HANDSHAKE_BYTES = 16_384  # read at once


class Connection:
    """A connection with at most one request at a time.

    `request` is the current request, or IDLE. `since` is the start of the request or of connecting; for a closed
    connection, it is the time to reopen it (CLOCK_MONOTONIC seconds). `received` holds a partial response, `unsent` the
    rest of the request, and `failures` counts consecutive ones.

    `queue` has requests that were encrypted in advance, with their numbers. TLS numbers its records, so the connection
    can send nothing else until `owed`, the number of such requests that it has not sent, is 0.
    """

    __slots__ = (
        "address", "answered", "connected", "epoll", "failures", "owed", "queue", "received", "recv", "request",
        "since", "sock", "unsent",
    )  # fmt: skip

    def __init__(self, address: tuple[str, int], epoll: Poller) -> None:
        self.address = address
        self.epoll = epoll
        self.sock: socket.socket | None = None
        self.since = 0.0
        self.failures = 0
        self.answered = False  # ever
        self.request = IDLE
        self.connected = False
        self.queue: deque[tuple[int, bytes]] = deque()
        self.owed = 0

    def open(self, now: float) -> int:
        """Start to connect, and return the file descriptor. Raises OSError if this fails at once."""
        family = socket.AF_INET6 if ":" in self.address[0] else socket.AF_INET
        self.sock = socket.socket(family, socket.SOCK_STREAM)
        self.sock.setblocking(False)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.recv = self.sock.recv
        self.since = now
        self.received = self.unsent = b""
        code = self.sock.connect_ex(self.address)
        if code not in (0, errno.EINPROGRESS):
            raise OSError(code, "connect")
        self.epoll.register(self.sock, READABLE | WRITABLE)
        return self.sock.fileno()

    def finish_connecting(self) -> bool:
        """Handle an event while connecting. Returns whether the connection is ready; raises OSError if it failed."""
        assert self.sock
        code = self.sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if code:
            raise OSError(code, "connect")
        self.connected = True
        self.epoll.modify(self.sock, READABLE)
        return True

    def encrypt(self, data: bytes) -> bytes:
        """The bytes to write for `data`. They must be written in the order of these calls."""
        return data

    def carry(self, request: int, data: bytes, now: float) -> None:
        """Encrypt a request and send it."""
        self.write(request, self.encrypt(data), now)

    def write(self, request: int, data: bytes, now: float) -> None:
        """Send an encrypted request. `flush` sends the part that the kernel does not accept at once."""
        assert self.sock
        self.request = request
        self.since = now
        try:
            sent = self.sock.send(data)
        except LATER:
            sent = 0
        if sent < len(data):
            self.unsent = data[sent:]
            self.epoll.modify(self.sock, READABLE | WRITABLE)

    def flush(self) -> None:
        """Send the rest of a request."""
        assert self.sock
        with contextlib.suppress(*LATER):
            self.unsent = self.unsent[self.sock.send(self.unsent) :]
        if not self.unsent:
            self.epoll.modify(self.sock, READABLE)

    def close(self) -> int:
        """Close the connection. Returns its old file descriptor, or -1."""
        fd = self.sock.fileno() if self.sock else -1
        if self.sock:
            with contextlib.suppress(OSError, ValueError):  # it failed before it was registered
                self.epoll.unregister(self.sock)
            self.sock.close()
        self.sock = None
        self.connected = False
        self.request = IDLE
        self.queue.clear()
        self.owed = 0
        return fd


class TlsConnection(Connection):
    """A TLS connection. It always does a full handshake, like a phone that connects for the first time."""

    __slots__ = ("context", "incoming", "name", "outgoing", "tls")

    def __init__(self, address: tuple[str, int], epoll: Poller, context: ssl.SSLContext, name: str = "") -> None:
        super().__init__(address, epoll)
        self.context = context
        self.name = name or address[0]

    def open(self, now: float) -> int:
        fd = super().open(now)
        self.incoming = ssl.MemoryBIO()
        self.outgoing = ssl.MemoryBIO()
        self.tls = self.context.wrap_bio(self.incoming, self.outgoing, server_hostname=self.name)
        self.recv = self._receive
        return fd

    def finish_connecting(self) -> bool:
        assert self.sock
        with contextlib.suppress(BlockingIOError):
            if not (data := self.sock.recv(HANDSHAKE_BYTES)):  # this also raises the error of connecting
                raise ConnectionResetError(errno.ECONNRESET, "closed during the handshake")
            self.incoming.write(data)
        try:
            self.tls.do_handshake()
            is_done = True
        except ssl.SSLWantReadError:
            is_done = False
        self.unsent += self.outgoing.read()
        if self.unsent:
            self.flush()
        if self.unsent:
            self.epoll.modify(self.sock, READABLE | WRITABLE)
        self.connected = is_done and not self.unsent
        return self.connected

    def encrypt(self, data: bytes) -> bytes:
        self.tls.write(data)
        return self.outgoing.read()

    def _receive(self, most: int, flags: int = 0) -> bytes:
        """Decrypt all that has arrived, since the epoll does not report data that TLS has already buffered."""
        assert self.sock
        if not (data := self.sock.recv(most)):
            return data
        self.incoming.write(data)
        data = self.tls.read(most)
        if self.incoming.pending or len(data) == most:
            with contextlib.suppress(ssl.SSLWantReadError):
                while more := self.tls.read(most):
                    data += more
        return data
