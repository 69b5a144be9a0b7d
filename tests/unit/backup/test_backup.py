"""Backups are complete, encrypted and incremental, and are refused if a bit has changed."""

from __future__ import annotations

import json
import os
from base64 import urlsafe_b64encode
from pathlib import Path

import pytest

from primetime.archive.places import Folder
from primetime.backup import snapshot
from primetime.backup.vault import Vault
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.event import ulid
from tests.support.hbase.memory_hbase import RECEIVED_MS, ReadHbase

SHOWS = ("quiz-20261114", "quiz-20261121")
KEY = urlsafe_b64encode(bytes(range(32))).decode()


def event(show: str, number: int) -> bytes:
    return json.dumps({"id": ulid(RECEIVED_MS, number), "show": show, "pos_ms": number, "user": "a viewer"}).encode()


@pytest.fixture
def hbase() -> ReadHbase:
    found = ReadHbase()
    for show in SHOWS:
        for number in range(300):
            found.store(event(show, number))
        stored(found, show, 300)
    found.bury(b"no event")
    return found


def stored(hbase: ReadHbase, show: str, events: int) -> None:
    """What the shipper's ledger says of a show."""
    hbase.put("ledger", {f"S-w00-{SHOWS.index(show):010d}".encode(): [(b"stored:" + show.encode(), b"%d" % events, 1)]})


def quiet(text: str) -> None: ...


def take(hbase: ReadHbase, vault: Vault, began_ms: int = RECEIVED_MS) -> snapshot.Backup:
    last = snapshot.read(vault, "t") if snapshot.names(vault, "t") else None
    return snapshot.take(hbase, vault, snapshot.Backup("t", began_ms), last, quiet)


def test_restored_cells_equal_the_original_ones(hbase: ReadHbase, tmp_path: Path) -> None:
    vault = Vault(Folder(tmp_path), KEY)
    assert take(hbase, vault).events == 600
    again = snapshot.read(Vault(Folder(tmp_path), KEY), "t")
    fresh = ReadHbase()
    snapshot.restore(fresh, vault, again, quiet)
    assert fresh.tables == hbase.tables
    assert snapshot.compare(fresh, again, quiet) == []


def test_a_single_missing_event_is_a_difference(hbase: ReadHbase, tmp_path: Path) -> None:
    vault = Vault(Folder(tmp_path), KEY)
    backup = take(hbase, vault)
    hbase.lose(event(SHOWS[1], 7))
    assert snapshot.compare(hbase, backup, quiet) == [f"{SHOWS[1]} differs: 299 cells in the store, 300 in the backup"]


def test_an_unchanged_show_is_not_read_again(hbase: ReadHbase, tmp_path: Path) -> None:
    vault = Vault(Folder(tmp_path), KEY)
    take(hbase, vault)
    hbase.store(event(SHOWS[1], 999))
    stored(hbase, SHOWS[1], 301)
    hbase.scans.clear()
    backup = take(hbase, vault, RECEIVED_MS + 1000)
    assert {start[1:-1].decode() for start, _ in hbase.events_scans()} == {SHOWS[1]}
    assert backup.events == 601


def test_all_shows_are_read_again_after_a_dead_letter_was_replayed(hbase: ReadHbase, tmp_path: Path) -> None:
    vault = Vault(Folder(tmp_path), KEY)
    take(hbase, vault)
    hbase.bury(b"another")
    hbase.scans.clear()
    take(hbase, vault, RECEIVED_MS + 1000)
    assert {start[1:-1].decode() for start, _ in hbase.events_scans()} == set(SHOWS)


def test_no_file_reveals_its_content(hbase: ReadHbase, tmp_path: Path) -> None:
    take(hbase, Vault(Folder(tmp_path), KEY))
    content = b"".join(path.read_bytes() for path in tmp_path.rglob("*") if path.is_file())
    assert not [word for word in (b"viewer", b"quiz", b"pos_ms", bytes(range(32))) if word in content]


def test_one_changed_bit_fails_the_restore_and_names_the_piece(hbase: ReadHbase, tmp_path: Path) -> None:
    vault = Vault(Folder(tmp_path), KEY)
    backup = take(hbase, vault)
    piece = tmp_path / backup.shows[SHOWS[0]].pieces[0]
    content = bytearray(piece.read_bytes())
    content[len(content) // 2] ^= 1
    piece.write_bytes(content)
    with pytest.raises(PrimetimeError, match=f"{backup.shows[SHOWS[0]].pieces[0]} of the backup was changed"):
        snapshot.restore(ReadHbase(), vault, backup, quiet)


def test_another_key_cannot_decrypt_a_backup(hbase: ReadHbase, tmp_path: Path) -> None:
    take(hbase, Vault(Folder(tmp_path), KEY))
    with pytest.raises(PrimetimeError, match="encrypted with another key"):
        snapshot.read(Vault(Folder(tmp_path), urlsafe_b64encode(os.urandom(32)).decode()), "t")


def test_old_backups_are_removed_with_their_unused_pieces(hbase: ReadHbase, tmp_path: Path) -> None:
    vault = Vault(Folder(tmp_path), KEY)
    for number in range(3):
        hbase.store(event(SHOWS[1], 1000 + number))
        stored(hbase, SHOWS[1], 301 + number)
        last = take(hbase, vault, RECEIVED_MS + number * 1000)
    assert snapshot.forget(vault, "t", keep=1)[0] == 2
    assert {str(path.relative_to(tmp_path)) for path in (tmp_path / "pieces").iterdir()} == last.pieces()
    snapshot.restore(ReadHbase(), vault, last, quiet)


def test_a_missing_backup_is_refused_with_the_existing_ones(hbase: ReadHbase, tmp_path: Path) -> None:
    vault = Vault(Folder(tmp_path), KEY)
    name = take(hbase, vault).name
    with pytest.raises(UsageError, match=f"no backup yesterday: choose from {name}"):
        snapshot.read(vault, "t", "yesterday")
