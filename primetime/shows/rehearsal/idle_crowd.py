"""Connects like phones that wait for a question: a few at a time, each with one request, and then silent."""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from time import monotonic

from primetime.shows.rehearsal.connection import IDLE, LATER, Connection
from primetime.shows.rehearsal.http_response import parse
from primetime.shows.rehearsal.polling import Poller

AT_ONCE = 64
_POLL_S = 0.05
_LIVE = b"GET /live HTTP/1.1\r\nHost: collector\r\n\r\n"  # a collector soon closes a connection without a request


def hold(connections: Sequence[Connection], epoll: Poller, seconds: float, timeout_s: float) -> dict[int, Connection]:
    """Open the connections, and return those that are still open after `seconds`, by file descriptor."""
    until = monotonic() + seconds
    waiting = deque(connections)
    opened: dict[int, Connection] = {}
    unanswered: set[Connection] = set()

    def drop(connection: Connection) -> None:
        opened.pop(connection.close(), None)
        unanswered.discard(connection)

    while (now := monotonic()) < until or unanswered:
        while waiting and len(unanswered) < AT_ONCE and now < until:
            connection = waiting.popleft()
            try:
                opened[connection.open(now)] = connection
                unanswered.add(connection)
            except OSError:
                drop(connection)
        for fd, _ in epoll.poll(_POLL_S):
            if fd not in opened:  # the lifeline: the parent process has ended
                raise SystemExit(1)
            try:
                if _advance(opened[fd]):
                    unanswered.discard(opened[fd])
            except LATER:
                continue
            except (OSError, ValueError):
                drop(opened[fd])
        for late in [connection for connection in unanswered if now > connection.since + timeout_s]:
            drop(late)
    return opened


def _advance(connection: Connection) -> bool:
    """Handle an event, and return whether the answer is complete. OSError or ValueError if the connection is lost."""
    if not connection.connected:
        if connection.finish_connecting():
            connection.carry(IDLE, _LIVE, monotonic())
        return False
    if not (data := connection.recv(4096)):
        raise ConnectionResetError
    connection.received += data
    if is_complete := parse(connection.received) is not None:
        connection.received = b""
    return is_complete
