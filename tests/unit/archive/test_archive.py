"""Archives a show into a folder: every event once, the same bytes when repeated, and read back in order."""

import gzip
from pathlib import Path

import pytest

from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.data.archive import shows
from primetime.data.archive.places import Folder, open_destination
from primetime.data.storage.receipts import Receipt, unwrap
from primetime.data.storage.tables.events import events, receipts
from tests.support.archived_show import EVENTS, SHOW, event, quiet
from tests.support.hbase.memory_hbase import RECEIVED_MS, ReadHbase


def contents(folder: Path) -> dict[str, bytes]:
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_every_event_is_once_in_the_file_of_its_hour(tmp_path: Path) -> None:
    written = shows.write(EVENTS, SHOW, Folder(tmp_path), quiet)
    assert (written.events, written.files, written.changed) == (500, 2, 2)
    lines = {name: gzip.decompress(content).splitlines() for name, content in contents(tmp_path).items()}
    archived = [line for each in lines.values() for line in each]
    assert sorted(archived) == sorted(receipt.wrap() for receipt in EVENTS)
    assert all(name.startswith(f"show={SHOW}/hour=20") and name.endswith("/part-0.jsonl.gz") for name in lines)


def test_archiving_a_show_again_changes_no_byte(tmp_path: Path) -> None:
    shows.write(EVENTS, SHOW, Folder(tmp_path), quiet)
    before = contents(tmp_path)
    assert shows.write(EVENTS, SHOW, Folder(tmp_path), quiet).changed == 0
    assert contents(tmp_path) == before


def test_a_late_event_changes_only_its_hour_and_deleted_events_disappear(tmp_path: Path) -> None:
    shows.write(EVENTS, SHOW, Folder(tmp_path), quiet)
    late = [*EVENTS, Receipt(event(999, 5000), RECEIVED_MS, True)]
    assert shows.write(late, SHOW, Folder(tmp_path), quiet).changed == 1
    first_hour = [each for each in EVENTS if each[1] == RECEIVED_MS]
    assert shows.write(first_hour, SHOW, Folder(tmp_path), quiet, is_erased=lambda _: True).removed == 1
    assert list(shows.read(SHOW, Folder(tmp_path))) != []


@pytest.mark.parametrize(("stored", "accept_loss"), [(0, False), (0, True), (499, False)])
def test_a_store_that_lacks_events_changes_nothing(tmp_path: Path, stored: int, accept_loss: bool) -> None:
    shows.write(EVENTS, SHOW, Folder(tmp_path), quiet)
    before, newer = contents(tmp_path), [Receipt(event(1000 + n, 1), RECEIVED_MS, True) for n in range(stored)]
    with pytest.raises(NotAsDeclared, match="not changed"):
        shows.write([*EVENTS[:stored], *newer], SHOW, Folder(tmp_path), quiet, accept_loss=accept_loss)
    assert contents(tmp_path) == before


def test_a_resent_event_has_two_receipts_and_counts_once(tmp_path: Path) -> None:
    both = [EVENTS[0], EVENTS[0]._replace(received_ms=EVENTS[1].received_ms)]
    assert shows.write(both, SHOW, Folder(tmp_path), quiet).events == 1
    assert list(shows.read(SHOW, Folder(tmp_path))) == [receipt.wrap() for receipt in both]


def test_the_bare_events_of_version_0_11_are_read_kept_and_converted(tmp_path: Path) -> None:
    place = Folder(tmp_path)
    place.write(f"show={SHOW}/hour=2026-01-01T00/part-0.jsonl.gz", gzip.compress(EVENTS[0].event + b"\n"))
    assert list(shows.read(SHOW, place)) == [EVENTS[0].event]
    with pytest.raises(NotAsDeclared, match="not changed"):
        shows.write(EVENTS[1:2], SHOW, place, quiet)
    shows.write(EVENTS[:1], SHOW, place, quiet)
    assert list(shows.read(SHOW, place)) == [EVENTS[0].wrap()]


def test_files_of_others_are_neither_read_nor_removed(tmp_path: Path) -> None:
    others = [f"show={SHOW}/SHA256SUMS", f"show={SHOW}/hour=2026-11-21T19/_SUCCESS", "show=notes/README.txt"]
    for name in others:
        Folder(tmp_path).write(name, b"mine")
    shows.write(EVENTS, SHOW, Folder(tmp_path), quiet, accept_loss=True)
    assert set(others) < contents(tmp_path).keys()
    assert (len(list(shows.read(SHOW, Folder(tmp_path)))), shows.shows(Folder(tmp_path))) == (500, [SHOW])


def test_a_damaged_file_is_named_and_replaced_on_request(tmp_path: Path) -> None:
    shows.write(EVENTS, SHOW, Folder(tmp_path), quiet)
    name = min(contents(tmp_path))
    (tmp_path / name).write_bytes((tmp_path / name).read_bytes()[:100])
    with pytest.raises(PrimetimeError, match=f"{name} of the archive is damaged"):
        shows.write(EVENTS, SHOW, Folder(tmp_path), quiet)
    assert shows.write(EVENTS, SHOW, Folder(tmp_path), quiet, accept_loss=True).changed == 1


@pytest.mark.parametrize("data", [rb'"\ud800"', b"1e999"])
def test_an_unusual_event_is_read_back(tmp_path: Path, data: bytes) -> None:
    unusual = event(1, 1)[:-1] + b',"data":' + data + b"}"
    shows.write([Receipt(unusual, RECEIVED_MS, True)], SHOW, Folder(tmp_path), quiet)
    assert [*map(unwrap, shows.read(SHOW, Folder(tmp_path)))] == [unusual]


def test_an_event_that_looks_like_a_receipt_is_not_taken_for_one() -> None:
    forged = Receipt(EVENTS[0][0], 1, True).wrap()[:-1] + b"," + EVENTS[1][0][1:]
    assert unwrap(forged) == unwrap(Receipt(forged, 2, False).wrap()) == forged


def test_large_hours_are_split_into_files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shows, "PART_EVENTS", 100)
    assert shows.write(EVENTS, SHOW, Folder(tmp_path), quiet).files == 6


def test_an_archive_returns_events_in_the_store_s_order(tmp_path: Path) -> None:
    hbase = ReadHbase()
    for each in EVENTS:
        hbase.store(each.event)
    shows.write(receipts(lambda: hbase, SHOW), SHOW, Folder(tmp_path), quiet)
    assert [*map(unwrap, shows.read(SHOW, Folder(tmp_path)))] == list(events(lambda: hbase, SHOW, 0, None))
    assert shows.shows(Folder(tmp_path)) == [SHOW]


@pytest.mark.parametrize("address", ["ftp://host/folder", "s3://", "s3://UPPER/x", "hdfs://store"])
def test_an_invalid_place_is_refused_with_the_valid_forms(address: str) -> None:
    with pytest.raises(UsageError, match="write a folder, s3://BUCKET/PREFIX"):
        open_destination(address)
