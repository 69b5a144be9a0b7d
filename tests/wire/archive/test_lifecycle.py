"""Backups go on under a bucket's lifecycle rules, and erasures name the versions that it keeps."""

import pytest

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.data.archive import shows
from primetime.data.archive.places import BucketAccess, open_destination
from primetime.data.backup import backup_set, history, manifest, pieces
from primetime.data.backup.vault import Vault
from primetime.data.storage.receipts import Receipt
from primetime.data.storage.tables import erasures
from primetime.inventory import backup_places
from primetime.shows.erasure import erasure_records
from primetime.topology import parse
from tests.support.archived_show import quiet
from tests.support.aws.bucket_server import HOME, NAME, bucket_server
from tests.support.backups import KEY, SHOWS, STORE_TOPOLOGY, TOPOLOGY, Store, back_up, restored
from tests.support.hbase.memory_hbase import RECEIVED_MS


class Site:
    def __init__(self, s3):
        self.s3, self.store, self.warnings = s3, Store(), []
        access = BucketAccess(s3.url, keys=("id", "secret"))
        self.vault = Vault(open_destination(f"s3://{NAME}", HOME, access=access), KEY)
        for show in SHOWS:
            self.store.ship(show, "anna", "ben")

    def back_up(self, day, **options):
        self.s3.advance(RECEIVED_MS / 1000 + day * 86_400)
        return back_up(self.store, self.vault, day=day, **options)

    def freeze(self, prefix, storage_class="GLACIER"):
        self.s3.classes |= {key: storage_class for key in self.s3.objects if key.startswith(prefix)}

    def forget(self):
        self.store.forget("anna")
        places = {f"s3://{NAME}": erasure_records.Place(HOME)}
        return erasure_records.publish(parse(STORE_TOPOLOGY, "t.yml"), places, erasures.read(self.store))


@pytest.fixture
def site(monkeypatch, tmp_path):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    with bucket_server() as s3:
        site = Site(s3)
        monkeypatch.setattr(notices, "send", site.warnings.append)
        monkeypatch.setattr(backup_places, "vault_of", lambda *_: site.vault)
        site.back_up(0)
        yield site


@pytest.mark.parametrize("storage_class", ["GLACIER", "DEEP_ARCHIVE", "INTELLIGENT_TIERING"])
def test_the_next_backup_replaces_cold_pieces(site, monkeypatch, storage_class):
    site.freeze("pieces/", storage_class)
    if storage_class != "INTELLIGENT_TIERING":  # a listing finds them, also those that are thawed for a while
        monkeypatch.setattr(pieces, "CHECK_BYTES", 0)
        site.s3.thawed = {min(site.s3.classes)}
    taken = site.back_up(31)
    assert (site.s3.classes, taken.warnings, taken.repaired) == ({}, [], [])
    assert restored(site.vault).events() == site.store.events()
    assert "moved 3 files of the backups to cold storage" in site.warnings[0]


def test_cold_pieces_hide_no_loss(site):
    site.freeze("pieces/")
    site.store.lose(site.store.events()[0])
    with pytest.raises(PrimetimeError, match="the store has fewer"):
        site.back_up(31)


def test_a_restore_names_all_objects_to_thaw(site):
    site.freeze("pieces/")
    with pytest.raises(PrimetimeError, match="3 objects of the backup are in cold storage") as refused:
        restored(site.vault)
    assert all(backup_set.check(site.vault, TOPOLOGY, quiet).values())
    assert "until they are thawed" in site.warnings[0]
    site.s3.thawed = {line.strip().removeprefix(f"s3://{NAME}/") for line in str(refused.value).splitlines()[1:]}
    assert restored(site.vault).events() == site.store.events()


def test_a_place_that_is_all_cold_takes_erasures_and_backups_and_loses_nothing(site):
    site.vault.write(f"history/{TOPOLOGY}/entries", b"")
    site.s3.objects[f"locks/{TOPOLOGY}/{'0' * 32}"] = b"{}"
    site.freeze("")
    [remains], failures = site.forget()
    assert ("cold storage" in remains, failures) == (True, [])
    assert "was not compared" in site.back_up(40).warnings[0]
    assert "was not copied" in history.add(site.vault, TOPOLOGY, lambda _: [])[0]
    assert site.back_up(41, keep=3).warnings == []
    site.s3.thawed = set(site.s3.classes)
    assert restored(site.vault, manifest.names(site.vault, TOPOLOGY)[0]).events() == site.store.events()
    site.s3.thawed = set()
    assert site.back_up(42, keep=3).backup.pieces() == set(site.vault.pieces(TOPOLOGY))


def test_manifests_stay_younger_than_a_transition(site):
    site.back_up(8)
    old = {key.split("/")[0] for key in site.s3.objects if site.s3.written_s[key] < site.s3.now_s}
    assert (old, site.warnings) == ({"pieces"}, [])


def test_kept_backups_and_erasures_outlive_an_expiry(site):
    site.s3.expiry_days = 30
    site.forget()
    for day in (10, 20, 30):
        site.back_up(day)
    before = set(site.s3.objects)
    site.s3.advance(site.s3.now_s + 14 * 86_400)
    assert set(site.s3.objects) == before
    assert list(backup_set.check(site.vault, TOPOLOGY, quiet).values()) == [[]] * 4
    assert "deletes files of the backups after 30 days" in site.warnings[0]


@pytest.mark.parametrize("has_versions", [False, True])
def test_an_erasure_and_a_rewritten_archive_name_the_versions(site, has_versions):
    site.s3.has_versions = has_versions
    assert any("earlier versions" in line for line in site.forget()[0]) == has_versions
    events = [Receipt(event, RECEIVED_MS, True) for event in Store().ship("quiz", "anna", "ben")]
    shows.write(events, "quiz", site.vault.place, quiet)
    assert site.warnings == []
    shows.write(events[1:], "quiz", site.vault.place, quiet, is_erased=lambda _: True)
    assert any("earlier versions" in line for line in site.warnings) == has_versions
