"""The files of backups: damage and its repair, retention, sharing a place, interrupted runs, and format 1."""

import json
import os
import shutil
import socket
import time
from base64 import b64decode, urlsafe_b64encode
from collections.abc import Callable
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import pytest

from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.paths import REPO
from primetime.core.terminal.console import Console
from primetime.data.archive.places import Folder
from primetime.data.backup import backup_set, erasure_log, lock, pieces
from primetime.data.backup.cells import by_row
from primetime.data.backup.taking import Options, Shrunk
from primetime.data.backup.vault import Damaged, Vault
from primetime.drivers.aws.errors import PermissionMissing, Refusal
from primetime.workflows.data import restore
from tests.support.archived_show import quiet
from tests.support.backups import KEY, SHOWS, TOPOLOGY, Store, back_up, restored

OLD = ("2020-09-13T122640Z", "2020-09-14T122640Z", "2020-09-15T122640Z")


def flip(path: Path) -> None:
    content = bytearray(path.read_bytes())
    content[len(content) // 2] ^= 1
    path.write_bytes(content)


def empty(path: Path) -> None:
    path.write_bytes(b"")


@pytest.fixture
def store() -> Store:
    store = Store()
    for show in SHOWS:
        store.ship(show, *["a viewer"] * 10)
    return store


@pytest.fixture
def vault(tmp_path: Path) -> Vault:
    return Vault(Folder(tmp_path), KEY)


@pytest.fixture
def old_vault(vault: Vault) -> Vault:
    """Written by version 0.2.0: three events, then Anna forgotten, then an empty store; `other` has the first again."""
    recorded = json.loads((REPO / "tests/unit/recorded/backups_of_0.2.0.json").read_text())
    for name, content in recorded.items():
        vault.place.write(name, b64decode(content))
    return vault


@pytest.mark.parametrize("damage", [flip, empty, Path.unlink])
def test_a_damaged_piece_is_named_and_the_next_backup_repairs_it(
    store: Store, vault: Vault, tmp_path: Path, damage: Callable[[Path], None]
) -> None:
    first, new = back_up(store, vault).backup, Store()
    [piece] = first.shows[SHOWS[0]].pieces
    damage(tmp_path / piece)
    assert backup_set.check(vault, TOPOLOGY, quiet) == {first.name: [piece]}
    with pytest.raises(Damaged, match=f"{piece} of the backup .*backup --full"):
        backup_set.restore(new, vault, first, quiet)
    assert (len(new.events()), "ledger" in new.tables) == (10, False)
    assert back_up(store, vault).repaired == [piece]
    assert restored(vault, first.name).events() == store.events()


@pytest.mark.parametrize(("damage", "full", "runs"), [(flip, False, 7), (flip, True, 1), (empty, False, 1)])
def test_in_a_large_backup_damage_is_found_within_some_runs(
    store: Store,
    vault: Vault,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    damage: Callable[[Path], None],
    full: bool,
    runs: int,
) -> None:
    monkeypatch.setattr(pieces, "PIECE_BYTES", 100)
    monkeypatch.setattr(pieces, "CHECK_BYTES", 0)
    piece = max(piece for part in back_up(store, vault).backup.shows.values() for piece in part.pieces)
    damage(tmp_path / piece)
    repaired = [back_up(store, vault, options=Options(full=full)).repaired for _ in range(runs)]
    assert [names for names in repaired if names] == [[piece]]
    assert runs == 1 or repaired[0] == []


def test_a_piece_under_another_name_is_damaged(store: Store, vault: Vault, tmp_path: Path) -> None:
    first, second, *_ = back_up(store, vault).backup.pieces()
    (tmp_path / first).write_bytes((tmp_path / second).read_bytes())
    with pytest.raises(Damaged, match="content of another piece"):
        vault.get(first)


def test_a_place_that_fails_is_not_taken_for_damage(store: Store, vault: Vault, tmp_path: Path) -> None:
    class Refusing(Folder):
        def read(self, name: str) -> bytes:
            raise PermissionError(name)

    back_up(store, vault)
    with pytest.raises(PrimetimeError, match="cannot be read") as refused:
        back_up(store, Vault(Refusing(tmp_path), KEY), options=Options(accept_loss=True))
    assert not isinstance(refused.value, Damaged)


def test_a_piece_that_disappears_during_a_run_fails_it(store: Store, vault: Vault, tmp_path: Path) -> None:
    [piece] = back_up(store, vault).backup.shows[SHOWS[0]].pieces
    store.ship(SHOWS[1], "ben")
    store.before_scan = lambda table: (tmp_path / piece).unlink(missing_ok=True) if table == "events" else None
    with pytest.raises(PrimetimeError, match=f"{piece} was removed"):
        back_up(store, vault, keep=1)


def test_no_backup_or_one_of_a_later_format_is_an_error(vault: Vault) -> None:
    with pytest.raises(PrimetimeError, match="no backup of t found"):
        backup_set.read(vault, TOPOLOGY)
    vault.write(f"backups/{TOPOLOGY}/{OLD[0]}", b'{"version": 3}')
    with pytest.raises(PrimetimeError, match="use a newer version"):
        back_up(Store(), vault, keep=1)


def test_damage_does_not_hide_an_empty_store(store: Store, vault: Vault, tmp_path: Path) -> None:
    for piece in back_up(store, vault).backup.pieces():
        (tmp_path / piece).unlink()
    with pytest.raises(Shrunk):
        back_up(Store(), vault)


def test_a_damaged_manifest_is_not_counted_and_its_pieces_stay(store: Store, vault: Vault, tmp_path: Path) -> None:
    first = back_up(store, vault).backup
    store.ship(SHOWS[0], "ben")
    second = back_up(store, vault).backup
    flip(tmp_path / "backups" / TOPOLOGY / second.name)
    store.ship(SHOWS[0], "cleo")
    back_up(store, vault, keep=2)
    assert backup_set.names(vault, TOPOLOGY)[:2] == [first.name, second.name]
    assert second.pieces() <= vault.pieces(TOPOLOGY).keys()


def test_without_a_readable_manifest_a_backup_needs_consent(store: Store, vault: Vault, tmp_path: Path) -> None:
    flip(tmp_path / "backups" / TOPOLOGY / back_up(store, vault).backup.name)
    with pytest.raises(PrimetimeError, match="--accept-loss"):
        back_up(store, vault)
    back_up(store, vault, keep=1, options=Options(accept_loss=True))
    assert len(backup_set.names(vault, TOPOLOGY)) == 2  # the damaged one may be repaired
    assert restored(vault).events() == store.events()


def test_a_place_that_changes_what_is_written_fails_the_backup(store: Store, tmp_path: Path) -> None:
    class Faulty(Folder):
        def write(self, name: str, content: bytes) -> None:
            super().write(name, content[:-1] if name.startswith("pieces/") else content)

    with pytest.raises(PrimetimeError, match="differs from what was just written"):
        back_up(store, Vault(Faulty(tmp_path), KEY))


def test_a_file_is_synced_before_its_rename_and_its_folders_after(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    synced = []

    def note(descriptor: int) -> None:
        path = Path(f"/proc/self/fd/{descriptor}").readlink()
        synced.append((str(path.relative_to(tmp_path)), (tmp_path / "pieces" / "a").exists()))

    monkeypatch.setattr(os, "fsync", note)
    Folder(tmp_path).write("pieces/a", b"x")
    assert synced == [("pieces/.a.new", False), ("pieces", True), (".", True)]


def test_a_failed_sync_leaves_the_old_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(descriptor: int) -> None:
        raise OSError("the disk is full")

    Folder(tmp_path).write("a", b"old")
    monkeypatch.setattr(os, "fsync", fail)
    with pytest.raises(OSError, match="full"):
        Folder(tmp_path).write("a", b"new")
    assert [path.read_bytes() for path in tmp_path.iterdir()] == [b"old"]


def test_a_folder_that_cannot_be_listed_is_not_empty(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    with pytest.raises(PrimetimeError, match="cannot list"):
        Folder(tmp_path / "file").sizes("backups/")


def test_pruning_removes_unused_pieces_and_no_files_of_others(store: Store, vault: Vault, tmp_path: Path) -> None:
    others = ["pieces/README", f"pieces/{TOPOLOGY}.sha256", f"backups/{TOPOLOGY}/notes", f"locks/{TOPOLOGY}/notes"]
    for name in others:
        vault.place.write(name, b"mine")
    (tmp_path / "pieces" / f".{TOPOLOGY}.0123.new").touch()
    for _ in range(3):
        store.ship(SHOWS[1], "ben")
        last = back_up(store, vault, keep=1).backup
    files = {str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*") if path.is_file()}
    assert files == {*others, *last.pieces(), f"backups/{TOPOLOGY}/{last.name}"}


def test_a_backup_is_kept_for_some_days_after_the_next_one(store: Store, vault: Vault) -> None:
    names = [back_up(store, vault, keep=2, days=14, day=day).backup.name for day in (0, 1, 1.1, 1.2, 14.9)]
    assert backup_set.names(vault, TOPOLOGY) == names
    names.append(back_up(store, vault, keep=2, days=14, day=15).backup.name)
    assert backup_set.names(vault, TOPOLOGY) == names[1:]


def test_the_newest_backup_has_the_last_name_after_a_clock_was_set_back(store: Store, vault: Vault) -> None:
    back_up(store, vault, day=5)
    store.ship(SHOWS[0], "ben")
    back_up(store, vault, keep=1, day=1)
    assert restored(vault).events() == store.events()


@pytest.mark.parametrize("key", [KEY, urlsafe_b64encode(bytes(32)).decode()])
def test_two_topologies_share_a_place(store: Store, vault: Vault, key: str) -> None:
    other, before = Vault(vault.place, key), store.events()
    back_up(store, other, topology=f"{TOPOLOGY}-b")
    for _ in range(2):
        back_up(store, vault, keep=1)
        store.ship(SHOWS[0], "ben")
    assert restored(other, topology=f"{TOPOLOGY}-b").events() == before


def test_a_second_run_is_refused_while_the_first_one_works(store: Store, vault: Vault) -> None:
    with lock.hold_lock(vault.place, TOPOLOGY), pytest.raises(lock.Busy, match=f"pid {os.getpid()}"):
        back_up(store, vault)
    assert list(vault.place.names("")) == []


@pytest.mark.parametrize(
    ("holder", "age_s", "is_stale"),
    [
        ({"host": "elsewhere", "pid": 1 << 30}, lock.STALE_S - 300, False),
        ({"host": "elsewhere", "pid": 1}, lock.STALE_S + 1, True),
        ({"host": socket.gethostname(), "pid": 1 << 30}, 0, True),
    ],
)
def test_the_lock_of_a_killed_run_ends(vault: Vault, holder: dict[str, Any], age_s: int, is_stale: bool) -> None:
    vault.place.write(f"locks/{TOPOLOGY}/{'0' * 32}", json.dumps({**holder, "time": time.time() - age_s}).encode())
    try:
        back_up(Store(), vault)
    except lock.Busy:
        assert not is_stale
    assert len(backup_set.names(vault, TOPOLOGY)) == is_stale


def test_a_run_that_has_lost_its_lock_commits_nothing(store: Store, vault: Vault) -> None:
    def take_over(table: str) -> None:
        for name in vault.place.names("locks/"):
            vault.place.remove(name)

    store.before_scan = take_over
    with pytest.raises(PrimetimeError, match="lost its lock"):
        back_up(store, vault)
    assert backup_set.names(vault, TOPOLOGY) == []


def test_an_interrupted_run_is_continued(store: Store, vault: Vault) -> None:
    def interrupt(table: str) -> None:
        if len(store.events_scans()) == 70:  # in the second show
            raise KeyboardInterrupt

    store.before_scan = interrupt
    with pytest.raises(KeyboardInterrupt):
        back_up(store, vault)
    store.before_scan, store.scans = lambda table: None, []
    back_up(store, vault)
    assert {start[1:-5].decode() for start, _ in store.events_scans()} == {SHOWS[1]}
    assert restored(vault).events() == store.events()


def test_a_backup_of_format_1_restores_without_viewers_that_a_later_one_lists(old_vault: Vault) -> None:
    assert [json.loads(event)["user"] for event in restored(old_vault, OLD[0]).events()] == ["ben", "cleo"]
    assert len(restored(old_vault, topology="other").events()) == 3
    assert backup_set.check(old_vault, TOPOLOGY, quiet) == {name: [] for name in OLD}


def test_an_empty_backup_of_format_1_is_not_restored_by_default(old_vault: Vault) -> None:
    with pytest.raises(NotAsDeclared, match=f"--at {OLD[1]}"):
        restore._check_newest(old_vault, backup_set.read(old_vault, TOPOLOGY), Console())


def test_format_2_continues_format_1_and_prunes_only_its_own_pieces(old_vault: Vault) -> None:
    old_vault.place.remove(f"backups/{TOPOLOGY}/{OLD[2]}")
    with pytest.raises(Shrunk):
        back_up(Store(), old_vault)
    store = restored(old_vault)
    new = back_up(store, old_vault, keep=1).backup
    assert set(old_vault.place.names("pieces/")) == new.pieces() | backup_set.read(old_vault, "other").pieces()
    assert restored(old_vault).events() == store.events()


def test_a_backup_passes_if_it_may_not_delete_pieces_of_format_1(old_vault: Vault, monkeypatch) -> None:
    remove, refused = old_vault.place.remove, []
    remove(f"backups/{TOPOLOGY}/{OLD[2]}")

    def remove_own(name: str) -> None:
        if TOPOLOGY not in name:
            refused.append(name)
            raise PermissionMissing(Refusal("AccessDenied", "Access Denied", "s3:DeleteObject", 403))
        remove(name)

    monkeypatch.setattr(old_vault.place, "remove", remove_own)
    back_up(restored(old_vault), old_vault, keep=1)
    assert refused and len(list(old_vault.place.names(f"backups/{TOPOLOGY}/"))) == 1


def test_a_lock_that_is_renewed_lasts_and_a_paused_one_is_given_up_before_it_is_stale(vault, monkeypatch):
    now = [0]
    monkeypatch.setattr(time, "time", lambda: now[0])
    with lock.hold_lock(vault.place, TOPOLOGY) as held:
        for _ in range(3):
            now[0] += lock.STALE_S / 2
            held.renew()
        now[0] += lock.STALE_S
        with pytest.raises(lock.Busy), lock.hold_lock(vault.place, TOPOLOGY):
            pass
        with pytest.raises(PrimetimeError, match="lost its lock"):
            held.renew()


@pytest.mark.parametrize("change", ["resend", "forget", "lose an event", "lose the ledger"])
def test_behind_damaged_pieces_only_an_erasure_explains_a_smaller_store(store, vault, tmp_path, change):
    store.ship(SHOWS[0], "dora")
    for piece in back_up(store, vault).backup.pieces():
        flip(tmp_path / piece)
    if change == "forget":
        store.forget("dora")
    elif change == "resend":  # the same cells, with a later time
        store.put("events", by_row((*cell[:3], cell[3] + 1) for cell in store.scan("events", b"", b"")))
    else:
        store.tables["ledger" if "ledger" in change else "events"].popitem()
    with pytest.raises(Shrunk, match="has fewer") if "lose" in change else nullcontext():
        back_up(store, vault, options=Options(full=True))


def test_a_damaged_manifest_does_not_hide_the_erasures_of_an_earlier_one(store, vault, tmp_path):
    store.forget("dora")
    back_up(store, vault)
    flip(tmp_path / "backups" / TOPOLOGY / back_up(store, vault).backup.name)
    shutil.rmtree(tmp_path / "erasures")
    assert erasure_log.of_place(vault, TOPOLOGY).has_viewer("dora")
