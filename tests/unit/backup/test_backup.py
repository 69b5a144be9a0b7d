"""Backups are complete, encrypted and incremental, and a store that has lost data does not replace them."""

import os
from base64 import urlsafe_b64encode
from pathlib import Path

import pytest

from primetime.core.errors import PrimetimeError, UsageError
from primetime.data.archive.places import Folder
from primetime.data.backup import backup_set, drills, erasure_log
from primetime.data.backup.taking import Options, Shrunk
from primetime.data.backup.vault import Damaged, Vault
from primetime.data.storage.hbase import HbaseUnavailable
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import erasures, restored_shows
from primetime.data.storage.tables.dead_letters import DeadLetter
from primetime.shows.ledger import dead_letters
from tests.support.archived_show import quiet
from tests.support.backups import KEY, SHOWS, SOURCE, TOPOLOGY, Store, back_up, restored


@pytest.fixture
def store() -> Store:
    store = Store()
    for show in SHOWS:
        store.ship(show, "anna", *["a viewer"] * 9)
    store.add_letter(SHOWS[0], "anna")
    return store


@pytest.fixture
def vault(tmp_path: Path) -> Vault:
    return Vault(Folder(tmp_path), KEY)


def shows_read(store: Store, vault: Vault) -> set[str]:
    store.scans.clear()
    back_up(store, vault)
    return {start[1:-5].decode() for start, _ in store.events_scans()}


def contents(folder: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_restored_cells_equal_the_original_ones(store: Store, vault: Vault) -> None:
    backup = back_up(store, vault).backup
    assert (backup.events, backup_set.read(vault, TOPOLOGY)) == (20, backup)
    for table in ("events", "deadletters", "ledger"):
        assert restored(vault).tables[table] == store.tables[table]
    assert backup_set.compare(restored(vault), backup, quiet) == []


def test_a_single_missing_event_is_a_difference(store: Store, vault: Vault) -> None:
    [event] = store.ship(SHOWS[1], "ben")
    backup = back_up(store, vault).backup
    store.lose(event)
    assert backup_set.compare(store, backup, quiet) == [f"{SHOWS[1]} differs: 10 cells in the store, 11 in the backup"]


def test_an_unchanged_show_is_not_read_again(store: Store, vault: Vault) -> None:
    back_up(store, vault)
    store.ship(SHOWS[1], "ben")
    assert shows_read(store, vault) == {SHOWS[1]}
    assert restored(vault).events() == store.events()


def test_a_dead_letter_makes_its_show_be_read_only_when_it_is_replayed(store: Store, vault: Vault) -> None:
    back_up(store, vault)
    [event] = Store().ship("a-new-show", "ben")
    letter = DeadLetter(SegmentId(SOURCE, 1), 0, 0, 1, event, "of an older version")
    store.put("deadletters", {letter.row(): letter.cells()})
    assert shows_read(store, vault) == set()
    dead_letters.replay(store, None, "", quiet)
    assert shows_read(store, vault) == {"a-new-show"}
    assert event in restored(vault).events()


def test_the_ledger_is_read_before_what_it_counts(store: Store, vault: Vault) -> None:
    back_up(store, vault)
    order = list(dict.fromkeys(table for table, *_ in store.scans))
    assert order == ["forgotten", "ledger", "deadletters", "evidence", "events"]


def test_no_file_reveals_its_content(store: Store, vault: Vault, tmp_path: Path) -> None:
    store.forget("anna", vault)
    store.delete_show(SHOWS[0], vault)
    back_up(store, vault)
    files = contents(tmp_path)
    text = b"".join([*files.values(), *(str(path.relative_to(tmp_path)).encode() for path in files)])
    [digest] = erasures.read(store).viewers.hashes
    secrets = (b"viewer", b"quiz", b"quiz".hex().encode(), b"pos_ms", bytes(range(32)), digest.hex().encode())
    assert [word for word in secrets if word in text] == []


def test_another_key_can_neither_read_nor_add_a_backup(store: Store, vault: Vault, tmp_path: Path) -> None:
    back_up(store, vault)
    before, other = contents(tmp_path), Vault(vault.place, urlsafe_b64encode(os.urandom(32)).decode())
    with pytest.raises(PrimetimeError, match="encrypted with another key"):
        backup_set.read(other, TOPOLOGY)
    with pytest.raises(PrimetimeError, match="encrypted with another key"):
        back_up(store, other, keep=1, options=Options(accept_loss=True))
    assert contents(tmp_path) == before


@pytest.mark.parametrize("key", ["", KEY[:-1], KEY[:24], "ü"])
def test_an_incomplete_key_is_refused(key: str, tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="44 characters"):
        Vault(Folder(tmp_path), key)


def test_a_missing_backup_is_refused_with_the_existing_ones(store: Store, vault: Vault) -> None:
    name = back_up(store, vault).backup.name
    with pytest.raises(UsageError, match=f"no backup yesterday: choose from {name}"):
        backup_set.read(vault, TOPOLOGY, "yesterday")


@pytest.mark.parametrize("new_events", [0, 100])
def test_a_new_store_is_refused_and_changes_nothing(
    store: Store, vault: Vault, tmp_path: Path, new_events: int
) -> None:
    back_up(store, vault)
    before, new = contents(tmp_path), Store()
    for show in SHOWS if new_events else ():
        new.ship(show, *["ben"] * new_events)
    with pytest.raises(Shrunk, match="run `restore` first"):
        back_up(new, vault, keep=1, day=30)
    assert contents(tmp_path) == before


def test_one_lost_event_is_noticed_among_new_ones(store: Store, vault: Vault) -> None:
    [event] = store.ship(SHOWS[0], "ben")
    back_up(store, vault)
    store.lose(event)
    store.ship(SHOWS[0], "ben", "cleo")
    with pytest.raises(Shrunk, match=f"lacks events of {SHOWS[0]}"):
        back_up(store, vault)


def test_a_lost_dead_letter_is_noticed(store: Store, vault: Vault) -> None:
    back_up(store, vault)
    store.tables["deadletters"].clear()
    with pytest.raises(Shrunk, match="deadletters"):
        back_up(store, vault)


def test_a_store_whose_restore_was_interrupted_is_refused(store: Store, vault: Vault) -> None:
    back_up(store, vault)
    half = restored(vault)
    half.tables["ledger"].clear()
    with pytest.raises(Shrunk, match="ledger"):
        back_up(half, vault)


def test_events_of_a_failed_restore_are_in_the_next_backup(store: Store, vault: Vault) -> None:
    old, new = back_up(store, vault).backup, Store()
    back_up(new, vault, options=Options(accept_loss=True))
    vault.place.remove(old.shows[SHOWS[0]].pieces[0])
    with pytest.raises(Damaged):
        backup_set.restore(new, vault, old, quiet)
    assert back_up(new, vault).backup.events == 10
    assert restored(vault).events() == new.events()
    assert SHOWS[1] not in shows_read(new, vault)


def test_events_restored_between_a_backup_and_ctrl_c_are_in_the_next_backup(store: Store, vault: Vault) -> None:
    [event] = Store().ship(SHOWS[0], "ben")
    with pytest.raises(KeyboardInterrupt), restored_shows.writing(store, SHOWS[0]):
        back_up(store, vault)
        store.store(event)
        raise KeyboardInterrupt
    assert shows_read(store, vault) == {SHOWS[0]}
    assert event in restored(vault).events()


def test_an_accepted_loss_prunes_nothing_and_is_noted(store: Store, vault: Vault) -> None:
    good, new = back_up(store, vault).backup.name, Store()
    assert back_up(new, vault, keep=1, day=100, options=Options(accept_loss=True)).backup.accepted_loss
    assert not back_up(new, vault, keep=1, days=14, day=113).backup.accepted_loss
    assert restored(vault, good).events() == store.events()


def test_a_failed_read_of_the_erasures_fails_the_backup(store: Store, vault: Vault) -> None:
    store.forget("anna")
    store.failures = 1
    with pytest.raises(HbaseUnavailable):
        back_up(store, vault)
    assert backup_set.names(vault, TOPOLOGY) == []


def test_what_was_erased_after_a_backup_is_left_out_of_it(store: Store, vault: Vault) -> None:
    backup = back_up(store, vault).backup
    store.forget("anna", vault)
    store.delete_show(SHOWS[1], vault)
    new = Store()
    written = backup_set.restore(new, vault, backup, quiet)
    assert (new.events(), new.letters(), written.events) == (store.events(), [], 9)
    assert erasures.read(new) == erasures.read(store)
    assert backup_set.compare(new, written, quiet) == []


def test_erasures_explain_a_smaller_store_and_reach_earlier_backups(store: Store, vault: Vault, tmp_path: Path) -> None:
    first = back_up(store, vault).backup.name
    store.forget("anna")
    store.delete_show(SHOWS[1])
    assert list(back_up(store, vault).backup.shows) == [SHOWS[0]]
    for file in (tmp_path / "erasures" / TOPOLOGY).iterdir():
        file.unlink()  # manifests have a copy
    assert restored(vault, first).events() == store.events()


def test_the_name_of_a_deleted_show_can_be_used_again(store: Store, vault: Vault) -> None:
    back_up(store, vault)
    store.delete_show(SHOWS[0], vault)
    store.ship(SHOWS[0], "ben")
    assert back_up(store, vault).backup.shows[SHOWS[0]].cells == 1
    assert restored(vault).events() == store.events()


def test_a_viewer_who_is_listed_but_not_yet_deleted_is_not_backed_up(store: Store, vault: Vault) -> None:
    other = Store()
    other.forget("anna")
    erasures.record(store, erasures.read(other))
    backup = back_up(store, vault).backup
    assert [piece for piece in backup.pieces() if b"anna" in vault.get(piece)] == []


def test_a_viewer_who_is_forgotten_during_a_backup_is_no_loss(store: Store, vault: Vault) -> None:
    back_up(store, vault)
    store.ship(SHOWS[0], "ben")

    def forget(table: str) -> None:
        if table == "events":
            store.before_scan = lambda table: None
            store.forget("anna")

    store.before_scan = forget
    back_up(store, vault)
    assert restored(vault).events() == store.events()


def test_an_erasure_with_another_key_stops_a_restore(store: Store, vault: Vault) -> None:
    back_up(store, vault)
    store.forget("anna", Vault(vault.place, urlsafe_b64encode(bytes(32)).decode()))
    with pytest.raises(PrimetimeError, match="another key"):
        erasure_log.of_place(vault, TOPOLOGY)


def test_only_a_drill_of_a_newer_backup_moves_the_time_of_the_last_test(store: Store, vault: Vault) -> None:
    first_s = back_up(store, vault).backup.began_ms // 1000
    assert drills.tested_s(vault, TOPOLOGY) == first_s
    back_up(store, vault, keep=1, day=40)
    assert drills.tested_s(vault, TOPOLOGY) == first_s
    assert [drills.record(vault, TOPOLOGY, first_s + more) for more in (100, 50)] == [first_s + 100] * 2
