"""Archives a show into a folder: every event once, the same bytes when repeated, and read back in order."""

from __future__ import annotations

import gzip
from pathlib import Path

import pytest

from primetime.archive import shows
from primetime.archive.places import Folder, place
from primetime.core.errors import UsageError
from primetime.storage.tables.events import events, received_events
from tests.support.archived_show import EVENTS, SHOW, event, quiet
from tests.support.hbase.memory_hbase import RECEIVED_MS, ReadHbase


def contents(folder: Path) -> dict[str, bytes]:
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_every_event_is_once_in_the_file_of_its_hour(tmp_path: Path) -> None:
    written = shows.write(EVENTS, SHOW, Folder(tmp_path), quiet)
    assert (written.events, written.files, written.changed) == (500, 2, 2)
    lines = {name: gzip.decompress(content).splitlines() for name, content in contents(tmp_path).items()}
    assert sorted(line for each in lines.values() for line in each) == sorted(event for event, _ in EVENTS)
    assert all(name.startswith(f"show={SHOW}/hour=20") and name.endswith("/part-0.jsonl.gz") for name in lines)


def test_archiving_a_show_again_changes_no_byte(tmp_path: Path) -> None:
    shows.write(EVENTS, SHOW, Folder(tmp_path), quiet)
    before = contents(tmp_path)
    assert shows.write(EVENTS, SHOW, Folder(tmp_path), quiet).changed == 0
    assert contents(tmp_path) == before


def test_a_late_event_changes_only_its_hour_and_deleted_events_disappear(tmp_path: Path) -> None:
    shows.write(EVENTS, SHOW, Folder(tmp_path), quiet)
    late = [*EVENTS, (event(999, 5000), RECEIVED_MS)]
    assert shows.write(late, SHOW, Folder(tmp_path), quiet).changed == 1
    first_hour = [each for each in EVENTS if each[1] == RECEIVED_MS]
    assert shows.write(first_hour, SHOW, Folder(tmp_path), quiet).removed == 1
    assert list(shows.read(SHOW, Folder(tmp_path))) != []


def test_large_hours_are_split_into_files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shows, "PART_EVENTS", 100)
    assert shows.write(EVENTS, SHOW, Folder(tmp_path), quiet).files == 6


def test_an_archive_returns_events_in_the_store_s_order(tmp_path: Path) -> None:
    hbase = ReadHbase()
    for each, _ in EVENTS:
        hbase.store(each)
    shows.write(received_events(lambda: hbase, SHOW), SHOW, Folder(tmp_path), quiet)
    assert list(shows.read(SHOW, Folder(tmp_path))) == list(events(lambda: hbase, SHOW, 0, None))
    assert shows.shows(Folder(tmp_path)) == [SHOW]


@pytest.mark.parametrize("address", ["ftp://host/folder", "s3://", "s3://UPPER/x", "hdfs://store"])
def test_an_invalid_place_is_refused_with_the_valid_forms(address: str) -> None:
    with pytest.raises(UsageError, match="write a folder, s3://BUCKET/PREFIX"):
        place(address)
