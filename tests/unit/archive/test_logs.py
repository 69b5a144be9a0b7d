"""Logs in an archive: each line once, whatever the journals delete or send twice, and the same bytes when repeated."""

import base64
import gzip
import json
import random
from pathlib import Path

import pytest

from primetime.data.archive import log_lines, logs
from primetime.data.archive.log_lines import Entry
from primetime.data.archive.logs import ArchivedPart
from primetime.data.archive.places import Folder
from tests.support.log_store import HOUR_US, archive_lines

NAME = "logs/host=store-1/hour=2026-11-28T20/part-0.jsonl.gz"
ODD = [b"GET /\r", b"\x1b[31mred\x1b[0m", b"a\0b", b"caf\xe9", b"\xff\xfe", "café\r".encode()]


def line(number: int, cursor: str = "s=1", **more: object) -> Entry:
    """As `journalctl -o json` prints it."""
    fields = {"__CURSOR": cursor, "MESSAGE": f"line {number}", "__REALTIME_TIMESTAMP": str(HOUR_US + number), **more}
    found = log_lines.from_journal(json.dumps(fields).encode())
    assert found
    return found


def messages(folder: Path) -> list[str]:
    return [json.loads(each)["MESSAGE"] for each in logs.read(Folder(folder))]


def contents(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in sorted(folder.rglob("*.gz"))}


def write_as_version_0_9(folder: Path, records: list[bytes]) -> None:
    text = ""
    for number, record in enumerate(records):
        fields = {"MESSAGE": list(record), "__REALTIME_TIMESTAMP": str(HOUR_US + number)}
        text += json.dumps(fields, separators=(",", ":")) + "\n"
    Folder(folder).write(NAME, gzip.compress(text.encode()))


@pytest.fixture
def small_parts(monkeypatch: pytest.MonkeyPatch) -> None:
    """A part is full with three lines."""
    monkeypatch.setattr(logs, "PART_BYTES", 3 * len(line(1)[1]))


def test_an_hour_is_sorted_by_time_without_fields_of_the_journal_s_file(tmp_path: Path) -> None:
    assert archive_lines([line(2), line(1)], Folder(tmp_path)) == [ArchivedPart(2, True)]
    written = gzip.decompress((tmp_path / NAME).read_bytes()).splitlines()
    assert [json.loads(each)["MESSAGE"] for each in written] == ["line 1", "line 2"]
    assert "__CURSOR" not in json.loads(written[0])


def test_archiving_an_hour_again_changes_no_byte_even_with_repeated_lines(tmp_path: Path) -> None:
    archive_lines([line(1), line(2)], Folder(tmp_path))
    before = (tmp_path / NAME).read_bytes()
    again = [line(1, "s=2"), line(1, "s=3"), line(2)]
    assert archive_lines(again, Folder(tmp_path)) == [ArchivedPart(2, False)]
    assert (tmp_path / NAME).read_bytes() == before


def test_lines_deleted_from_a_journal_stay_in_the_archive(tmp_path: Path) -> None:
    archive_lines([line(1), line(2)], Folder(tmp_path))
    assert archive_lines([line(2), line(3)], Folder(tmp_path)) == [ArchivedPart(3, True)]


def test_lines_of_all_hosts_are_read_in_order_of_time(tmp_path: Path) -> None:
    for host, numbers in (("a", (1, 4)), ("b", (2, 3))):
        archive_lines(map(line, numbers), Folder(tmp_path), host)
    assert messages(tmp_path) == [f"line {n}" for n in (1, 2, 3, 4)]


def test_an_incomplete_line_is_ignored() -> None:
    assert [log_lines.from_journal(text) for text in (b"", b'{"MESSAGE": "x', b"{}", b"[]")] == [None] * 4


def test_equal_lines_of_one_microsecond_are_two_also_beside_a_copy_by_version_0_8(tmp_path: Path) -> None:
    archive_lines([old := line(1)], Folder(tmp_path))
    texts = (json.dumps(json.loads(old[1]) | {"__CURSOR": f"s=a;i={number}"}).encode() for number in (1, 2))
    both = [log_lines.from_journal(text, is_original=True) for text in texts]
    assert archive_lines(both, Folder(tmp_path)) == [ArchivedPart(2, True)]


@pytest.mark.parametrize("name", ["MESSAGE", "PRIMETIME_FILE"])
@pytest.mark.parametrize("record", ODD)
def test_a_field_is_text_and_its_bytes_can_be_recovered(name: str, record: bytes) -> None:
    fields = json.loads(line(1, **{name: list(record)})[1])
    assert fields[name] == record.decode(errors="backslashreplace")
    if fields[name].encode() == record:
        assert f"{name}_BASE64" not in fields
    else:
        assert base64.b64decode(fields[f"{name}_BASE64"]) == record


def test_a_repeated_message_is_one_text_and_other_repeated_fields_stay_lists() -> None:
    fields = json.loads(line(1, MESSAGE=["one", list(b"two\r")], TAG=["a", "b"])[1])
    assert (fields["MESSAGE"], fields["TAG"]) == ("one\ntwo\r", ["a", "b"])


def test_an_archive_of_version_0_9_is_read_as_text(tmp_path: Path) -> None:
    write_as_version_0_9(tmp_path, ODD)
    assert messages(tmp_path) == [record.decode(errors="backslashreplace") for record in ODD]


def test_a_line_that_version_0_9_archived_as_bytes_is_not_added_again_as_text(tmp_path: Path) -> None:
    write_as_version_0_9(tmp_path, ODD)
    again = [line(number, MESSAGE=list(record)) for number, record in enumerate(ODD)]
    assert archive_lines(again, Folder(tmp_path)) == [ArchivedPart(len(ODD), False)]
    assert archive_lines([*again, line(9)], Folder(tmp_path)) == [ArchivedPart(len(ODD) + 1, True)]


def test_a_line_is_added_to_a_file_that_has_another_one_in_both_forms(tmp_path: Path) -> None:
    write_as_version_0_9(tmp_path, [b"one\r"])
    with (tmp_path / NAME).open("ab") as file:
        file.write(gzip.compress(line(0, MESSAGE="one\r")[1] + b"\n"))
    archive_lines([line(1)], Folder(tmp_path))
    assert messages(tmp_path) == ["one\r", "line 1"]


@pytest.mark.usefixtures("small_parts")
def test_a_large_hour_has_parts_and_later_lines_leave_the_full_ones_alone(tmp_path: Path) -> None:
    archive_lines(map(line, range(1, 8)), Folder(tmp_path))
    assert list(contents(tmp_path)) == ["part-0.jsonl.gz", "part-0000000004.jsonl.gz", "part-0000000007.jsonl.gz"]
    assert archive_lines([line(8)], Folder(tmp_path)) == [ArchivedPart(2, True)]


@pytest.mark.usefixtures("small_parts")
def test_equal_times_stay_in_one_part(tmp_path: Path) -> None:
    same_time = [line(1, MESSAGE=f"line {letter}") for letter in "abcde"]
    assert archive_lines(same_time, Folder(tmp_path)) == [ArchivedPart(5, True)]


@pytest.mark.usefixtures("small_parts")
@pytest.mark.parametrize("seed", range(10))
def test_parts_have_each_line_once_after_late_lines_repetitions_and_failed_writes(tmp_path: Path, seed: int) -> None:
    chance = random.Random(seed)

    class Failing(Folder):
        def write(self, name, content):
            if chance.random() < 0.3:
                raise OSError("No space left on device")
            super().write(name, content)

    for newest in range(10, 60, 10):
        numbers = chance.sample(range(newest), 8)
        try:
            archive_lines(map(line, numbers), Failing(tmp_path))
        except OSError:
            archive_lines(map(line, numbers), Folder(tmp_path))
        assert {f"line {number}" for number in numbers} <= set(messages(tmp_path))
    archive_lines(map(line, range(60)), Folder(tmp_path))
    assert messages(tmp_path) == [f"line {number}" for number in range(60)]
