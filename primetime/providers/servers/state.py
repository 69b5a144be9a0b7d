"""The state of a cluster on servers: every server has it. Releases also have a copy on this machine."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.records.history import Entry
from primetime.drivers.ssh import history as on_servers
from primetime.drivers.ssh import releases
from primetime.drivers.ssh.login import folder_of
from primetime.drivers.ssh.site import OURS, UNREACHABLE, Site, newest
from primetime.providers.local.state import LocalState

if TYPE_CHECKING:
    from primetime.artifacts.release import Release


class ServersState(LocalState):
    @property
    def _folder(self) -> Path:
        return folder_of(self.topology.name)

    @property
    def _site(self) -> Site:
        assert self.topology.servers
        return self.topology.servers.site

    def read(self, name: str) -> str:
        return self._site.read(name).strip()

    def read_if_any(self, name: str) -> str:
        """Also asks released servers, which still have data. NotAsDeclared if only a silent server may have it."""
        servers = self._site.survey_promptly()
        keepers = [server for server in servers if server.keeps_state]
        silent = [server for server in servers if server.state == UNREACHABLE]
        if silent and not keepers:
            raise NotAsDeclared(f"no claimed server answers, and {silent[0].server} {silent[0].problem}")
        return newest(keepers).get(name, (0, ""))[1].strip()

    def exists(self) -> bool:
        return any(server.state == OURS for server in self._site.survey_promptly())

    def write(self, name: str, text: str) -> None:
        self._site.write(name, text)

    def append_history(self, entries: Sequence[Entry], within_s: float, on_stored: Callable[[Entry], None]) -> None:
        on_servers.append(self._site, entries, within_s)

    def read_history(self, last: int, known: Collection[str]) -> list[Entry]:
        return on_servers.read(self._site, 0 if known else last)

    def write_releases(self, text: str, versions: Collection[str]) -> None:
        super().write_releases(text, versions)
        releases.prune(self._site, {f"{version}.tar" for version in versions})

    def store_release(self, release: Release) -> None:
        super().store_release(release)
        releases.store(self._site, {self._tar(release.version): release.sha256})

    def release_tar(self, version: str, sha256: str) -> Path:
        place = self._tar(version)
        if not place.exists() and not releases.fetch(self._site, place, sha256):
            raise PrimetimeError(
                f"release {version} is neither on this machine nor on a server that answers",
                hint=f"converge from the machine that has deployed it, or run {self.topology.command('app', 'deploy')}",
            )
        return place
