"""The state of local hosts, in their folder on this machine."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from primetime.core import ssh
from primetime.core.files import sync_folder, write_text
from primetime.core.records import history
from primetime.core.records.history import Entry
from primetime.drivers.nspawn.state import Network
from primetime.drivers.ssh import history as on_servers
from primetime.inventory.providers import state_folder
from primetime.inventory.records.cluster_state import ClusterState
from primetime.topology import backups

if TYPE_CHECKING:
    from primetime.artifacts.release import Release

_RELEASES = "app"  # the name of their record


class LocalState(ClusterState):
    @property
    def _folder(self) -> Path:
        return state_folder(self.topology)

    @property
    def _history(self) -> Path:
        return self._folder / "history"

    def read(self, name: str) -> str:
        try:
            return (self._folder / "records" / name).read_text(errors="replace").strip()
        except (FileNotFoundError, NotADirectoryError):
            return ""

    def exists(self) -> bool:
        return self._folder.is_dir()

    def write(self, name: str, text: str) -> None:
        (self._folder / "records").mkdir(parents=True, exist_ok=True)
        write_text(self._folder / "records" / name, f"{text}\n")

    def read_history(self, last: int, known: Collection[str]) -> list[Entry]:
        try:
            return history.decode(self._history.read_text(errors="replace"))
        except FileNotFoundError:
            return []

    def append_history(self, entries: Sequence[Entry], within_s: float, on_stored: Callable[[Entry], None]) -> None:
        try:
            file = self._history.open("a+b")
        except FileNotFoundError:
            return
        with file:
            size = file.tell()
            is_cut_short = size > 0 and os.pread(file.fileno(), 1, size - 1) != b"\n"
            file.write(b"\n" * is_cut_short + history.encode(entries).encode())
            file.flush()
            os.fsync(file.fileno())
        copy = f"cd {on_servers.JOB_FOLDER} && cat >.history && chmod 644 .history && mv .history {history.JOB_FILE}"
        for node in self.topology.in_group(backups.ROLE):
            with suppress(subprocess.TimeoutExpired), self._history.open() as lines:  # the next command retries
                words = ssh.command(str(Network(self.topology.name).ssh_config), node.name, copy, within_s=within_s)
                subprocess.run(
                    words, stdin=lines, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, timeout=within_s
                )

    def read_releases(self) -> str:
        return self.read(_RELEASES)

    def write_releases(self, text: str, versions: Collection[str]) -> None:
        self.write(_RELEASES, text)
        for path in (self._folder / "releases").glob("*.tar"):
            if path.stem not in versions:
                path.unlink()

    def store_release(self, release: Release) -> None:
        place = self._tar(release.version)
        place.parent.mkdir(parents=True, exist_ok=True)
        new = place.with_suffix(".new")
        shutil.copyfile(release.tar, new)
        with new.open("rb") as copy:
            os.fsync(copy.fileno())  # before the record names it
        new.rename(place)
        sync_folder(place.parent)

    def release_tar(self, version: str, sha256: str) -> Path:
        return self._tar(version)

    def _tar(self, version: str) -> Path:
        return self._folder / "releases" / f"{version}.tar"
