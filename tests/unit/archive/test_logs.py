"""Logs in an archive: each line once, whatever the journals delete or send twice, and the same bytes when repeated."""

from __future__ import annotations

import gzip
import json
from datetime import UTC, datetime
from pathlib import Path

from primetime.archive import logs
from primetime.archive.logs import Entry
from primetime.archive.places import Folder

HOUR = datetime(2026, 11, 28, 20, tzinfo=UTC)
NAME = "logs/host=store-1/hour=2026-11-28T20/part-0.jsonl.gz"


def line(number: int, cursor: str = "s=1") -> Entry:
    """As `journalctl -o json` prints it."""
    at_us = int(HOUR.timestamp() * 1_000_000) + number
    fields = {"__CURSOR": cursor, "MESSAGE": f"line {number}", "__REALTIME_TIMESTAMP": str(at_us)}
    found = logs.entry(json.dumps(fields).encode())
    assert found
    return found


def test_an_hour_is_sorted_by_time_without_fields_of_the_journal_s_file(tmp_path: Path) -> None:
    assert logs.archive_hour([line(2), line(1)], "store-1", HOUR, Folder(tmp_path)) == logs.ArchivedHour(2, True)
    written = gzip.decompress((tmp_path / NAME).read_bytes()).splitlines()
    assert [json.loads(each)["MESSAGE"] for each in written] == ["line 1", "line 2"]
    assert "__CURSOR" not in json.loads(written[0])


def test_archiving_an_hour_again_changes_no_byte_even_with_repeated_lines(tmp_path: Path) -> None:
    logs.archive_hour([line(1), line(2)], "store-1", HOUR, Folder(tmp_path))
    before = (tmp_path / NAME).read_bytes()
    again = [line(1, "s=2"), line(1, "s=3"), line(2)]
    assert logs.archive_hour(again, "store-1", HOUR, Folder(tmp_path)) == logs.ArchivedHour(2, False)
    assert (tmp_path / NAME).read_bytes() == before


def test_lines_deleted_from_a_journal_stay_in_the_archive(tmp_path: Path) -> None:
    logs.archive_hour([line(1), line(2)], "store-1", HOUR, Folder(tmp_path))
    assert logs.archive_hour([line(2), line(3)], "store-1", HOUR, Folder(tmp_path)) == logs.ArchivedHour(3, True)


def test_lines_of_all_hosts_are_read_in_order_of_time(tmp_path: Path) -> None:
    for host, numbers in (("a", (1, 4)), ("b", (2, 3))):
        logs.archive_hour(map(line, numbers), host, HOUR, Folder(tmp_path))
    assert [json.loads(each)["MESSAGE"] for each in logs.read(Folder(tmp_path))] == [f"line {n}" for n in (1, 2, 3, 4)]


def test_an_incomplete_line_is_ignored() -> None:
    assert [logs.entry(text) for text in (b"", b'{"MESSAGE": "x', b"{}", b"[]")] == [None] * 4


def test_equal_lines_of_one_microsecond_are_two_also_beside_a_copy_by_version_0_8(tmp_path: Path) -> None:
    logs.archive_hour([old := line(1)], "store-1", HOUR, Folder(tmp_path))
    texts = (json.dumps(json.loads(old[1]) | {"__CURSOR": f"s=a;i={number}"}).encode() for number in (1, 2))
    both = [logs.entry(text, is_original=True) for text in texts]
    assert logs.archive_hour(both, "store-1", HOUR, Folder(tmp_path)) == logs.ArchivedHour(2, True)
