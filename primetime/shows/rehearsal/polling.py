"""Waits for many sockets: with epoll, or where there is none (macOS) with the same methods on a selector."""

from __future__ import annotations

import contextlib
import select
import selectors
import socket
from typing import Protocol

READABLE = 0x1  # EPOLLIN
WRITABLE = 0x4  # EPOLLOUT
_TO_SELECTOR = {READABLE: selectors.EVENT_READ, WRITABLE: selectors.EVENT_WRITE}
_TO_SELECTOR[READABLE | WRITABLE] = selectors.EVENT_READ | selectors.EVENT_WRITE
_FROM_SELECTOR = {selector_events: events for events, selector_events in _TO_SELECTOR.items()}


class Poller(Protocol):
    """The methods of select.epoll that the load generator uses."""

    def register(self, file: socket.socket | int, events: int, /) -> None: ...
    def modify(self, file: socket.socket | int, events: int, /) -> None: ...
    def unregister(self, file: socket.socket | int, /) -> None: ...
    def poll(self, timeout_s: float, /) -> list[tuple[int, int]]: ...
    def close(self) -> None: ...


def poller() -> Poller:
    """The fastest one of this system."""
    return select.epoll() if hasattr(select, "epoll") else _Selector()


class _Selector:
    """Registers numbers and not sockets, because TLS replaces a socket by another one with the same number."""

    def __init__(self) -> None:
        self._selector = selectors.DefaultSelector()

    def register(self, file: socket.socket | int, events: int, /) -> None:
        self._selector.register(_number(file), _TO_SELECTOR[events])

    def modify(self, file: socket.socket | int, events: int, /) -> None:
        self._selector.modify(_number(file), _TO_SELECTOR[events])

    def unregister(self, file: socket.socket | int, /) -> None:
        with contextlib.suppress(KeyError):
            self._selector.unregister(_number(file))

    def poll(self, timeout_s: float, /) -> list[tuple[int, int]]:
        events: dict[int, int] = {}
        for key, ready in self._selector.select(timeout_s):  # kqueue reports each direction separately
            events[key.fd] = events.get(key.fd, 0) | _FROM_SELECTOR.get(ready, READABLE)
        return list(events.items())

    def close(self) -> None:
        self._selector.close()


def _number(file: socket.socket | int) -> int:
    return file if isinstance(file, int) else file.fileno()
