"""Tells the guard what a command is about to do: first its plan, and then that it begins to change hosts."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import NamedTuple


class Interruption(NamedTuple):
    """A planned step, such as "restart primetime-redis on cache-1". That of a service has its host and its unit."""

    text: str
    host: str = ""
    unit: str = ""


PARKING = Interruption("park the cluster")  # unlike all others, it lasts until somebody ends it


@dataclass(eq=False)
class Listener:
    """The guard of one action. `judge` raises an error to refuse a plan."""

    judge: Callable[[Sequence[Interruption]], None]
    before_first_change: Callable[[], None] | None = None  # None again once it has been called

    @property
    def is_untouched(self) -> bool:
        return self.before_first_change is not None


_listeners: dict[str, list[Listener]] = {}  # by the name of the cluster; one action can call another


@contextmanager
def listening(cluster: str, listener: Listener) -> Iterator[None]:
    """Give `listener` the announcements of the block."""
    listeners = _listeners.setdefault(cluster, [])
    listeners.append(listener)
    try:
        yield
    finally:
        listeners.remove(listener)


def announce(cluster: str, planned: Sequence[Interruption]) -> None:
    """Return if these steps may be taken. Call this before the first change."""
    if planned and (listeners := _listeners.get(cluster)):
        listeners[-1].judge(planned)


def announce_first_change(cluster: str) -> None:
    """Return when the cluster has recorded that the command changes it. Only the first call has an effect."""
    for listener in _listeners.get(cluster, ()):
        record = listener.before_first_change
        listener.before_first_change = None
        if record:
            record()


def is_untouched(cluster: str) -> bool:
    """Whether a command applies a topology, and has not announced its first change."""
    return any(listener.is_untouched for listener in _listeners.get(cluster, ()))
