"""Backups and archives in SeaweedFS, an S3 server that shares no code with moto or our client."""

import hashlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from primetime.core.errors import PrimetimeError, UsageError
from primetime.data.archive import shows
from primetime.data.archive.places import open_destination
from primetime.data.backup import backup_set, erasure_log, lock
from primetime.data.backup.vault import Vault
from primetime.data.storage.tables.erasures import Erasures
from primetime.drivers.aws import s3
from tests.support.archived_show import EVENTS, SHOW, quiet
from tests.support.backups import KEY, SHOWS, TOPOLOGY, Store, back_up, restored
from tests.support.servers import seaweedfs
from tests.support.servers.seaweedfs import BUCKET, S3Server

pytestmark = pytest.mark.release


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[S3Server]:
    with seaweedfs.running(tmp_path_factory.mktemp("s3")) as running, pytest.MonkeyPatch.context() as patch:
        for name, value in running.environment().items():
            patch.setenv(name, value)
        yield running


@pytest.fixture
def address(server: S3Server, tmp_path: Path) -> str:
    return f"s3://{BUCKET}/{tmp_path.name}"


def test_a_backup_is_repaired_pruned_and_restored(server: S3Server, address: str, tmp_path: Path) -> None:
    store, vault = Store(), Vault(open_destination(address), KEY)
    for show in SHOWS:
        store.ship(show, "anna", "ben")
    [piece] = back_up(store, vault).backup.shows[SHOWS[0]].pieces
    server.client().put_object(Bucket=BUCKET, Key=f"{tmp_path.name}/{piece}", Body=b"")
    assert list(backup_set.check(vault, TOPOLOGY, quiet).values()) == [[piece]]
    store.ship(SHOWS[1], "cleo")
    taken = back_up(store, vault, keep=1)
    assert (taken.repaired, vault.pieces(TOPOLOGY).keys()) == ([piece], taken.backup.pieces())
    assert restored(vault).events() == store.events()
    erasure_log.add(vault, TOPOLOGY, Erasures(shows={"n" * 63: 1, SHOWS[0]: 1 << 50}))
    assert len(restored(vault).events()) == 3


def test_a_second_run_is_locked_out(address: str) -> None:
    with lock.hold_lock(open_destination(address), TOPOLOGY), pytest.raises(lock.Busy):
        back_up(Store(), Vault(open_destination(address), KEY))


def test_an_archive_is_read_back(address: str) -> None:
    assert [shows.write(EVENTS, SHOW, open_destination(address), quiet).changed for _ in range(2)] == [2, 0]
    assert sorted(shows.read(SHOW, open_destination(address))) == sorted(receipt.wrap() for receipt in EVENTS)


def test_a_listing_has_more_than_one_page(server: S3Server, address: str, tmp_path: Path) -> None:
    client = server.client()
    for number in range(1001):
        client.put_object(Bucket=BUCKET, Key=f"{tmp_path.name}/many/{number}", Body=b"x")
    assert open_destination(address).sizes("many/") == {f"many/{number}": 1 for number in range(1001)}


def test_the_server_refuses_bytes_that_changed_after_their_checksum(
    address: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    bucket = open_destination(address)

    def of_other_bytes(*_: Any) -> Any:
        return hashlib.md5(b"other", usedforsecurity=False)

    monkeypatch.setattr(s3.hashlib, "file_digest", of_other_bytes)  # type: ignore[attr-defined]
    with pytest.raises(PrimetimeError, match="Digest"):
        bucket.write("piece", b"content")
    assert bucket.sizes("") == {}


def test_a_wrong_key_or_bucket_is_not_an_empty_place(address: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(UsageError, match="there is no bucket missing"):
        open_destination("s3://missing/x")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "c" * 40)
    with pytest.raises(PrimetimeError):
        open_destination(address)
