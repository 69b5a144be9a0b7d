"""The copy of the history in a place of backups."""

import json
from pathlib import Path

import msgspec
import pytest

from primetime.cli import _run
from primetime.core.errors import PrimetimeError
from primetime.core.records.history import JOB_FILE, Entry, encode
from primetime.core.terminal.console import Console
from primetime.data.archive.places import Folder
from primetime.data.backup import history, scheduled
from primetime.data.backup.vault import Vault
from tests.support.backups import KEY, SHOWS, Store

FIRST, SECOND = (Entry(name, "2026-11-21T20:00:00+00:00", 1.0, "ops@laptop", "up", "", False, 0) for name in "12")


def test_a_scheduled_backup_adds_to_the_history_of_an_earlier_cluster(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    place, store = tmp_path / "place", Store()
    history.add(Vault(Folder(place), KEY), "demo", lambda _: [FIRST])
    store.ship(SHOWS[0], "u-1")
    config = scheduled.Config("demo", str(place), "", 86_400, 14, 14, [("store-1", 1)], {}, "", [])
    (tmp_path / "config.json").write_bytes(msgspec.json.encode(config))
    (tmp_path / scheduled.KEY).write_text(KEY)
    (tmp_path / JOB_FILE).write_text(encode([SECOND]))
    monkeypatch.setattr(scheduled, "ReadingHbase", lambda *_: store)
    assert scheduled.run(tmp_path, tmp_path / "metrics.prom") == 0

    monkeypatch.setenv("PRIMETIME_BACKUP_KEY", KEY)
    assert _run(["history", "-t", "demo", "--from", str(place)], Console(as_json=True)) == 0
    printed = json.loads(capsys.readouterr().out.splitlines()[-1])["history"]
    assert printed == [json.loads(encode([entry])) for entry in (FIRST, SECOND)]


def test_a_damaged_copy_is_replaced_with_a_warning(tmp_path: Path) -> None:
    vault = Vault(Folder(tmp_path), KEY)
    vault.place.write("history/demo/entries", b"damaged")
    assert "was damaged" in history.add(vault, "demo", lambda _: [SECOND])[0]
    assert history.read(vault, "demo") == [SECOND]


def test_a_history_that_cannot_be_read_is_a_warning_and_keeps_the_copy(tmp_path: Path) -> None:
    def refuse(_: object) -> list[Entry]:
        raise PrimetimeError("no server answers")

    vault = Vault(Folder(tmp_path), KEY)
    history.add(vault, "demo", lambda _: [FIRST])
    assert history.add(vault, "demo", refuse) == ["the history was not copied: no server answers"]
    assert history.read(vault, "demo") == [FIRST]
