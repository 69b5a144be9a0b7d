"""A topology with a store in memory, for `backup` and `restore` from the command line."""

import json
from pathlib import Path
from typing import Any

import pytest

from primetime.cli import _parser, backup, restore
from primetime.core import notices
from primetime.core.terminal.console import Console
from primetime.data.storage.hbase import admin
from primetime.inventory.model import HostAccess, Inventory
from primetime.shows.erasure import erase_again
from primetime.topology import load
from primetime.workflows.data import backup as backing_up
from primetime.workflows.data import restore as restoring
from tests.support.backups import SHOWS, STORE_TOPOLOGY, Store


class Cluster:
    """A topology whose store tests can replace."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> None:
        self.file = folder / "t.yml"
        self.place = str(folder / "backups")
        self.store = Store()
        self._capfd = capfd
        self.file.write_text(STORE_TOPOLOGY)
        monkeypatch.setenv("PRIMETIME_HOME", str(folder / "home"))
        located = {"store-1": HostAccess("127.0.0.1", "", "", "")}
        self.inventory = Inventory(load(str(self.file)), located, "127.0.0.0/24", ())
        monkeypatch.setattr(admin, "create_table", lambda *_: None)
        for module in (backing_up, restoring, erase_again):
            monkeypatch.setattr(module, "hbase_of", lambda _: self.store)
        for module in (backing_up, restoring):
            monkeypatch.setattr(module, "live", lambda _: self.inventory)
        self.warnings = []
        monkeypatch.setattr(notices, "send", self.warnings.append)
        for show in SHOWS:
            self.store.ship(show, "anna", "ben")

    def run(self, verb: str, *words: str) -> dict[str, Any]:
        command, option = (backup, "--to") if verb == "backup" else (restore, "--from")
        line = [verb, *words, option, self.place, "-t", str(self.file)]
        code = command.run(_parser(line).parse_args(line), Console(as_json=True))
        return {**json.loads(self._capfd.readouterr().out.splitlines()[-1]), "exit": code}
