"""Masks the secrets in what a command quotes from hosts, such as their logs and the errors of their programs."""

from __future__ import annotations

import threading
from collections.abc import Collection

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.messages.masking import masked
from primetime.topology import Topology
from primetime.topology.secrets import topology as secrets


class HostMask:
    """A function that masks the secrets of hosts in these groups. It reads them when it gets its first text."""

    def __init__(self, topology: Topology, groups: Collection[str]) -> None:
        self._topology = topology
        self._groups = groups
        self._has_read = False
        self._reading = threading.Lock()

    def __call__(self, text: str) -> str:
        with self._reading:
            if text and not self._has_read:
                self._read()
                self._has_read = True
        return masked(text)

    def _read(self) -> None:
        """`masked` knows each secret that this process has read. Logs must stay readable when the store is not."""
        store = secrets.store(self._topology)
        try:
            for name in secrets.readable(self._topology, self._groups):
                store.get(name)
        except PrimetimeError as error:
            notices.send(f"warning: the hosts' secrets cannot be read, so their output may show them: {error.message}")
