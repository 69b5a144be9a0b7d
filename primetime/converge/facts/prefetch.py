"""Requests the facts that the last converge read from each host, before they are needed.

Hosts read them while operations are prepared here. The file is only a hint: missing facts are read when needed, and
unneeded ones are ignored.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from pyinfra.api.host import Host

from primetime.converge.facts.fast_ssh import FastSSH
from primetime.converge.facts.host_digest import digest_command
from primetime.core import files
from primetime.core.paths import home


class Prefetcher:
    """Prefetches the facts of one topology's hosts. `with_digests` also requests the hashes for unchanged.py."""

    def __init__(self, topology: str, hosts: Iterable[Host], with_digests: bool) -> None:
        self._file = _file(topology)
        self._last_requests = files.read_json(self._file) or {}
        self._connectors = {host.name: host.connector for host in hosts if isinstance(host.connector, FastSSH)}
        self._digests = {
            name: digest_command(self._last_requests.get(name, ())) for name in self._connectors if with_digests
        }

    def prefetch(self) -> None:
        """Request a hash of all facts from each host, then the facts themselves."""
        for name, connector in self._connectors.items():
            digest = [self._digests[name]] if self._digests else []
            connector.prefetch([*digest, *self._last_requests.get(name, ())])

    def remember(self) -> None:
        """Save the requests for the next converge. Errors are ignored, since they only make it slower."""
        requests = {name: list(connector.fact_requests) for name, connector in self._connectors.items()}
        if {**self._last_requests, **requests} != self._last_requests:
            with suppress(OSError):
                self._file.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
                files.write_text(self._file, json.dumps({**self._last_requests, **requests}), mode=0o600)

    def digests(self) -> dict[str, tuple[str, str]] | None:
        """Host → its digest command and the output; None if a host was asked more than last time."""
        if any(
            connector.fact_requests.keys() - self._last_requests.get(name, ())
            for name, connector in self._connectors.items()
        ):
            return None
        return {
            name: (self._digests[name], each.prefetched_output(self._digests[name]))
            for name, each in self._connectors.items()
        }


def _file(topology: str) -> Path:
    return home() / "questions" / f"{topology}.json"
