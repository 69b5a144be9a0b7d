"""A place with a bad disk, damaged records or the remains of other runs."""

import errno
import json
import os
import socket
import time
from contextlib import nullcontext
from pathlib import Path

import pytest

from primetime.core.errors import NotAsDeclared
from primetime.data.archive.places import Folder
from primetime.data.backup import backup_set, erasure_log, lock, manifest, scheduled
from primetime.data.backup.taking import unfinished_file
from primetime.data.backup.vault import Damaged, Vault
from primetime.data.storage.tables import forgotten
from tests.support.aws.answers import Answers
from tests.support.backups import KEY, SHOWS, TOPOLOGY, Store, back_up, restored

OTHER_LOCK = f"locks/{TOPOLOGY}/{'0' * 32}"


@pytest.fixture
def vault(tmp_path: Path) -> Vault:
    return Vault(Folder(tmp_path), KEY)


def test_a_bad_block_counts_as_damage(vault: Vault, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Folder, "read", Answers(OSError(errno.EIO, "Input/output error")))
    with pytest.raises(Damaged, match="is on a damaged part of the disk"):
        vault.read("pieces/a")


def test_a_missing_piece_is_not_an_empty_one(vault: Vault) -> None:
    with pytest.raises(Damaged, match="is missing"):
        list(backup_set.cells_of(vault, manifest.Part(1, "", ("pieces/a",))))


def test_a_damaged_record_of_an_interrupted_run_is_ignored(vault: Vault) -> None:
    store = Store()
    store.ship(SHOWS[0], "anna")
    vault.place.write(unfinished_file(TOPOLOGY), b"torn")
    back_up(store, vault)
    assert restored(vault).events() == store.events()


@pytest.mark.parametrize("has_later_backup", [False, True])
def test_a_damaged_list_of_forgotten_viewers_is_an_error_until_a_later_backup_has_it(
    vault: Vault, has_later_backup: bool
) -> None:
    tables = {forgotten.TABLE: manifest.Part(1, "", ("pieces/lost",))}
    backups = [manifest.Backup(TOPOLOGY, 1000, tables=tables, version=1), manifest.Backup(TOPOLOGY, 2000)]
    for backup in backups[: 1 + has_later_backup]:
        vault.write(manifest.folder(TOPOLOGY) + backup.name, manifest.encode(backup))
    with nullcontext() if has_later_backup else pytest.raises(Damaged, match="pieces/lost"):
        assert not erasure_log.of_place(vault, TOPOLOGY)


def test_a_torn_lock_is_removed(vault: Vault) -> None:
    vault.place.write(OTHER_LOCK, b'{"host": ')
    with lock.hold_lock(vault.place, TOPOLOGY) as held:
        assert list(vault.place.names(f"locks/{TOPOLOGY}/")) == [held.name]


def test_the_lock_of_another_user_s_process_is_respected(vault: Vault, monkeypatch: pytest.MonkeyPatch) -> None:
    vault.place.write(OTHER_LOCK, json.dumps({"host": socket.gethostname(), "pid": 1, "time": time.time()}).encode())
    monkeypatch.setattr(os, "kill", Answers(PermissionError()))
    with pytest.raises(lock.Busy), lock.hold_lock(vault.place, TOPOLOGY):
        pass


def test_a_failed_job_ends_with_its_cause_and_its_exit_code(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("sys.argv", ["backup", "folder"])
    monkeypatch.setattr(scheduled, "run", Answers(NotAsDeclared("the store has shrunk")))
    assert (scheduled.main(), capsys.readouterr().err) == (NotAsDeclared.exit_code, "the store has shrunk\n")
