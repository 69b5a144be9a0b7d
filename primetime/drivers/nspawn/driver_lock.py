"""The methods of a driver that let only one command at a time change a network."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager

from primetime.core.filesystem import file_lock
from primetime.drivers.nspawn.state import Network

_GRACE_S = 0.2  # another process may hold the lock for an instant to check it


@contextmanager
def locked(network: Network, command: str) -> Iterator[None]:
    """The lock without a driver, which would load libcloud."""
    with file_lock.locked(network.command_lock, command, _GRACE_S):
        yield


class LockMixin:
    """For drivers with a local network."""

    _network: Network

    def ex_lock(self, command: str) -> AbstractContextManager[None]:
        """Allow only one command at a time on this network. PrimetimeError naming the command that holds the lock."""
        return locked(self._network, command)

    def ex_at_work(self) -> str | None:
        """The command that holds `ex_lock` now, with its pid and start time; None if there is none."""
        return file_lock.holder(self._network.command_lock)
