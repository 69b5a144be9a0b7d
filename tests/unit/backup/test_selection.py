"""The order of a restore, the sample of a restore test, and a backup that takes over from a lost host."""

import pytest

from primetime.core.errors import PrimetimeError
from primetime.data.archive.places import Folder
from primetime.data.backup import backup_set, drills, lock, pieces, selection
from primetime.data.backup.vault import Damaged, Vault
from tests.support.archived_show import quiet
from tests.support.backups import KEY, TOPOLOGY, Store, back_up

NEWEST = "gala-20990102"


@pytest.fixture
def vault(tmp_path):
    return Vault(Folder(tmp_path), KEY)


@pytest.fixture
def backup(vault, monkeypatch):
    monkeypatch.setattr(pieces, "PIECE_BYTES", 1)
    monkeypatch.setattr(selection, "SAMPLE_PIECES", 3)
    store = Store()
    for show in (NEWEST, "quiz-20990101", "pilot", "special", "drill"):
        store.ship(show, "anna", "ben", "cleo")
    return selection.newest_first(vault, back_up(store, vault).backup, ())


def test_the_newest_show_is_restored_first_and_drills_last(vault, backup):
    backup_set.restore(Store(), vault, backup, (steps := []).append)
    assert [step.split()[1][:-1] for step in steps[:5]] == [NEWEST, "quiz-20990101", "special", "pilot", "drill"]


def test_a_sample_has_the_newest_show_and_still_notices_a_difference(vault, backup):
    chosen, sample = selection.draw_sample(vault, backup)
    assert chosen.shows[NEWEST] == backup.shows[NEWEST] and 6 <= chosen.events < backup.events
    assert (sample.whole_show, sample.pieces) == (NEWEST, 3)
    restored = backup_set.restore(store := Store(), vault, chosen, quiet)
    assert backup_set.compare(store, restored, quiet) == []
    store.delete("events", *next(backup_set.cells_of(vault, list(chosen.shows.values())[-1]))[:2])
    assert len(backup_set.compare(store, restored, quiet)) == 1


def test_a_missing_piece_fails_even_if_it_is_not_drawn(vault, backup):
    vault.place.remove(backup.shows["pilot"].pieces[0])
    with pytest.raises(Damaged, match="is missing"):
        selection.draw_sample(vault, backup)


def test_the_record_names_a_sample_until_a_whole_test(vault, backup):
    for sample in (selection.draw_sample(vault, backup)[1], None):
        drills.record_drill(vault, TOPOLOGY, backup.began_ms // 1000, sample)
        assert drills.last_sample(vault, TOPOLOGY) == sample


def test_only_the_same_command_takes_over_a_lock_and_its_first_holder_stops(vault, monkeypatch):
    monkeypatch.setattr(lock, "pause", (pauses := []).append)
    with lock.hold_lock(vault.place, TOPOLOGY, "first") as cut_off:
        with pytest.raises(lock.Busy), lock.hold_lock(vault.place, TOPOLOGY, "second"):
            pass
        with lock.hold_lock(vault.place, TOPOLOGY, "first"), pytest.raises(PrimetimeError, match="lost its lock"):
            cut_off.confirm()
    assert sum(pauses) > lock.RENEW_S
