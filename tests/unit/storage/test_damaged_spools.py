"""Readers of a spool whose files are damaged, cannot be opened, or disappear after a scan."""

import os
from pathlib import Path
from typing import Any
from zlib import crc32

import psycopg
import pytest
import redis

from primetime.agents.shipper.gaps import Gaps
from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.agents.shipper.kinesis_lane import Positions
from primetime.agents.shipper.orphan_segments import OrphanCloser
from primetime.agents.shipper.spool_survey import survey
from primetime.core.errors import PrimetimeError
from primetime.data.storage.counts import client as counts
from primetime.data.storage.spool import record
from primetime.data.storage.spool.directory import Kind, SegmentId, Spool
from primetime.data.storage.spool.segment_reader import Closed
from primetime.data.storage.spool.segment_stream import Move, SourceReader
from primetime.data.storage.tables.forgotten import viewer_of
from primetime.data.storage.tables.ledger import DONE, LOST, OPEN, Ledger, Row, everything
from primetime.data.storage.warehouse import audiences
from primetime.data.storage.warehouse import client as warehouse
from tests.support.shipping import SPOOL, MemoryHbase, Writer, event

SOURCE = f"{SPOOL}-w00"
FIRST = SegmentId(SOURCE, 1)


@pytest.mark.parametrize("text", ["", "[]", "{}", '{"bytes": "many"}'])
def test_a_damaged_sidecar_guarantees_no_bytes(tmp_path: Path, text: str) -> None:
    (tmp_path / f"{FIRST}.closed").write_text(text)
    assert Spool(tmp_path).state(FIRST, Kind.CLOSED) == Closed(0)


def test_a_damaged_number_file_does_not_hide_the_others(tmp_path: Path) -> None:
    for name, text in {"spool.ulid": SPOOL, "w00.number": "\0\0", "w01.number": "7\n"}.items():
        (tmp_path / name).write_text(text)
    assert Spool(tmp_path).last_numbers() == {f"{SPOOL}-w01": 7}


def test_a_record_with_a_wrong_count_is_malformed_despite_its_checksum() -> None:
    header, payload = b"P1 1 3 2 5 ", b"{}\n"
    parsed = record.parse(header + b"%08x\n" % crc32(header + payload) + payload, 0, 0, 1)
    assert parsed == record.Malformed("1 events where the header says 2")


def test_a_segment_that_disappears_after_the_scan_is_left_to_the_next_scan(tmp_path: Path) -> None:
    class Stale(Spool):
        def scan(self) -> dict[SegmentId, Kind]:
            return {FIRST: Kind.OPEN}

    assert OrphanCloser(Stale(tmp_path)).close_dead() == []
    assert survey(Stale(tmp_path), {})["segments"] == {}
    assert SourceReader(Stale(tmp_path), SOURCE, "").next({1: Kind.OPEN}, 10) is None


def test_a_segment_that_cannot_be_opened_is_kept_and_reported_and_the_next_is_shipped(tmp_path: Path) -> None:
    class Broken(Spool):
        """Fails after the first look at the segment."""

        validators = 0

        def open(self, segment: SegmentId) -> int:
            self.validators += segment == FIRST
            if segment == FIRST and self.validators > 1:
                raise OSError(5, os.strerror(5))
            return super().open(segment)

    broken = Writer(tmp_path, 1).write(event(1)).seal()
    Writer(tmp_path, 2).write(event(2)).seal()
    sink = HbaseSink(spool := Broken(tmp_path), hbase := MemoryHbase(), settle_s=0)
    for _ in range(4):
        sink.step()
    assert "cannot be opened" in everything(hbase)[FIRST].notes["reason"]
    assert (hbase.events(), broken.exists()) == ([event(2)], True)
    assert SourceReader(spool, SOURCE, "").next({1: Kind.SEALED}, 10) == Move("", "2:0", gap=True)


def test_a_position_that_is_not_written_yet_is_waited_for(tmp_path: Path) -> None:
    """After a power cut, a store may be ahead of a segment that is still open."""
    writer = Writer(tmp_path).write(event(1))
    ahead = 2 * writer.bytes
    reader = SourceReader(Spool(tmp_path), SOURCE, f"1:{ahead}")
    assert reader.next({1: Kind.OPEN}, 10) is None
    reader.close()
    writer.die()


def test_a_stored_segment_that_cannot_be_removed_is_reported_once_and_removed_later(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    class ReadOnly(Spool):
        tries = 0

        def remove(self, segment: SegmentId) -> None:
            self.tries += 1
            if self.tries < 3:
                raise OSError(30, os.strerror(30))
            super().remove(segment)

    sealed = Writer(tmp_path).write(event(1)).seal()
    sink = HbaseSink(ReadOnly(tmp_path), hbase := MemoryHbase(), settle_s=0)
    for _ in range(8):
        sink.step()
    assert (hbase.events(), sealed.exists()) == ([event(1)], False)
    assert sum("is stored, but cannot be removed" in message for message in caplog.messages) == 1


@pytest.mark.parametrize(
    ("rows", "on_disk", "lost"),
    [
        ({2: DONE, 3: DONE, 4: DONE}, None, {}),
        ({}, 2, {}),  # the scan missed it during a rename
        ({3: DONE}, None, {2: "2", 4: "4"}),
        ({3: OPEN}, None, {2: "2", 3: "4"}),
    ],
)
def test_only_segments_that_are_neither_stored_nor_on_disk_are_lost(
    tmp_path: Path, rows: dict[int, str], on_disk: int | None, lost: dict[int, str]
) -> None:
    ledger = Ledger(hbase := MemoryHbase())
    ledger.write({SegmentId(SOURCE, number): Row(state) for number, state in {1: DONE, **rows}.items()})
    if on_disk:
        Writer(tmp_path, on_disk).seal()
    Gaps(Spool(tmp_path), ledger, 0).check(SOURCE, [1, 5])
    assert {name.number: row.notes["last"] for name, row in everything(hbase).items() if row.state == LOST} == lost


def test_a_position_that_cannot_be_saved_is_remembered_and_reported_once(tmp_path: Path, caplog: Any) -> None:
    positions = Positions(tmp_path / "gone", "kinesis")
    positions.write(SOURCE, "1:10")
    positions.write(SOURCE, "1:20")
    assert positions.read(SOURCE) == "1:20"
    assert ["cannot save positions" in message for message in caplog.messages] == [True]


def test_a_viewer_is_recognised_in_an_event_with_half_an_emoji() -> None:
    assert viewer_of(event(1).replace(b'"u1+tv@example.org"', rb'"ann\ud83d"')) == "ann?"
    assert viewer_of(b"not JSON") is None


def test_a_password_that_cannot_be_read_is_a_failed_login(tmp_path: Path) -> None:
    with pytest.raises(redis.AuthenticationError, match="no password for shipper"):
        counts.Login("shipper", (tmp_path / "none").read_text).get_credentials()
    with pytest.raises(psycopg.OperationalError, match="no password for shipper"):
        warehouse.Login("127.0.0.1", 1, "shipper", (tmp_path / "none").read_text).connect()


@pytest.mark.parametrize(("text", "problem"), [(None, "not there"), ("{", "truncated"), ("{}", "missing required")])
def test_a_bad_configuration_of_the_warehouse_is_reported(text: str | None, problem: str, tmp_path: Path) -> None:
    if text:
        (tmp_path / "config").write_text(text)
    with pytest.raises(PrimetimeError, match=f"config: .*{problem}"):
        audiences.load(tmp_path / "config")
