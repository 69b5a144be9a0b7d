"""A port of 127.0.0.1 that leads to a port of a host, and serves only the account that has opened it.

Browsers cannot use the private Unix sockets of `connections`, and a TCP port has no permissions. So the kernel is asked
who owns the other end of each connection.
"""

from __future__ import annotations

import os
import socket
import socketserver
import subprocess
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from primetime.core import connections

LOOPBACK = "127.0.0.1"
CONNECT_S = 30
CHUNK_BYTES = 65536
_TABLES = ("/proc/net/tcp", "/proc/net/tcp6")  # Java reaches IPv4 addresses from sockets of IPv6


class OwnPort(socketserver.ThreadingTCPServer):
    """Listens at once, on a free port for 0. `refused` is told of each connection from another account."""

    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 128

    def __init__(self, port: int, refused: Callable[[], None]) -> None:
        super().__init__((LOOPBACK, port), socketserver.BaseRequestHandler)
        self.port = int(self.socket.getsockname()[1])
        self.target: connections.Address = ("", 0)
        self._refused = refused

    def finish_request(self, request: socket.socket, client_address: connections.Address) -> None:  # type: ignore[override]
        if _find_owner(client_address, (LOOPBACK, self.port)) not in _callers():
            self._refused()
            return
        with suppress(OSError), connections.connect(self.target, CONNECT_S) as service:
            service.settimeout(None)
            request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=_copy, args=(request, service), daemon=True).start()
            _copy(service, request)
            request.shutdown(socket.SHUT_RDWR)  # ends the other direction


def _callers() -> set[int]:
    """Under sudo, the browser runs as the person who has called it. Root could take the ssh key anyway."""
    own = os.getuid()
    return {0, own, int(os.environ.get("SUDO_UID", own)) if own == 0 else own}


def _copy(source: socket.socket, sink: socket.socket) -> None:
    with suppress(OSError):
        while chunk := source.recv(CHUNK_BYTES):
            sink.sendall(chunk)
    with suppress(OSError):
        sink.shutdown(socket.SHUT_WR)


def _find_owner(client: connections.Address, server: connections.Address) -> int | None:
    """The user id of a connection's client on this machine; None if no process has its socket any more."""
    return _ask_proc(client, server) if Path(_TABLES[0]).exists() else _ask_lsof(client, server)


def _ask_proc(client: connections.Address, server: connections.Address) -> int | None:
    ends = _as_in_proc(client), _as_in_proc(server)
    mapped = f"{0:016X}{int.from_bytes(bytes.fromhex('0000ffff'), sys.byteorder):08X}"
    for table in filter(Path.exists, map(Path, _TABLES)):
        for line in table.read_text().splitlines()[1:]:
            _, local, remote, _, _, _, _, uid, _, inode, *_ = line.split()
            is_open = inode != "0"  # a closed socket is listed as root's
            if is_open and (local.removeprefix(mapped), remote.removeprefix(mapped)) == ends:
                return int(uid)
    return None


def _as_in_proc(end: connections.Address) -> str:
    return f"{int.from_bytes(socket.inet_aton(end[0]), sys.byteorder):08X}:{end[1]:04X}"


def _ask_lsof(client: connections.Address, server: connections.Address) -> int | None:
    """For macOS. Each process has a line `uUID`, and after it a line `nLOCAL->REMOTE` for each socket."""
    listed = subprocess.run(["lsof", "-nP", "-Fun", f"-iTCP:{client[1]}"], capture_output=True, text=True).stdout
    uid = None
    for line in listed.splitlines():
        if line.startswith("u"):
            uid = int(line[1:])
        elif line == "n{}:{}->{}:{}".format(*client, *server):
            return uid
    return None
