"""An erasure is recorded on this machine and in every backup place, or the failure is named. Keys are not invented."""

from pathlib import Path

import pytest

from primetime.core.errors import PrimetimeError
from primetime.core.terminal.console import Console
from primetime.data.archive.places import Folder
from primetime.data.backup import erasure_log
from primetime.data.backup.vault import Vault
from primetime.data.storage.tables import erasures, forgotten
from primetime.inventory import backup_keys
from primetime.shows.erasure import erasure_records
from primetime.topology import Topology, load
from primetime.workflows.data import backup_key
from tests.support.backups import KEY, Store, back_up

ERASED = erasures.Erasures(forgotten.ForgottenViewers(b"demo", frozenset([bytes(32)])), {"quiz": 5})


@pytest.fixture
def topology(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Topology:
    """The demo, with a backup in the folder `backups`."""
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.setenv(backup_keys.VARIABLE, KEY)
    back_up(Store(), Vault(Folder(tmp_path / "backups"), KEY), days=7, topology="demo")
    return load("demo")


def test_each_place_gets_the_record_or_is_named(topology: Topology, tmp_path: Path) -> None:
    store = Store()
    assert erasure_records.known_places(topology, None) == {}  # while HBase is down
    for name in ("backups", "unmounted"):
        erasures.add_place(store, str(tmp_path / name), "")
    assert not forgotten.read(store).hashes
    [remains], [failure] = erasure_records.publish(topology, erasure_records.known_places(topology, store), ERASED)
    assert remains.endswith("until 14 more backups exist, and 7 days after the next one")
    assert failure.startswith(f"not recorded in {tmp_path}/unmounted")
    assert not (tmp_path / "unmounted").exists()
    assert erasure_log.of_place(Vault(Folder(tmp_path / "backups"), KEY), "demo") == ERASED


@pytest.mark.parametrize("key", ["", "A" * 43 + "="])
def test_without_the_right_key_only_this_machine_has_the_record(
    topology: Topology, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, key: str
) -> None:
    monkeypatch.setenv(backup_keys.VARIABLE, key)
    _, [failure] = erasure_records.publish(topology, {str(tmp_path / "backups"): erasure_records.Place("")}, ERASED)
    assert " key " in failure
    assert not (tmp_path / "backups" / "erasures").exists()
    assert erasure_records.gather(topology, {}) == (ERASED, [])


def test_no_key_is_created_for_existing_backups(
    topology: Topology, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv(backup_keys.VARIABLE)
    file = backup_keys.local_key(topology).file
    with pytest.raises(PrimetimeError, match=f"copy it to {file}"):
        backup_key.writable_vault(topology, str(tmp_path / "backups"), "", Console())
    assert not file.exists()
    backup_key.writable_vault(topology, str(tmp_path / "new"), "", Console())
    assert file.exists()
