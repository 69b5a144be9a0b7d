"""Segment numbers that are used again, for example after a restored snapshot: the new segments are stored as well."""

from pathlib import Path

import pytest

from primetime.data.storage.spool.directory import Spool
from tests.support.shipper.hbase_sink import FIRST, SECOND, empty, ship, sink
from tests.support.shipping import SPOOL, MemoryHbase, Writer, event


def shipped(spool: Path, hbase: MemoryHbase, number: int, *events: bytes) -> None:
    writer = Writer(spool, number)
    for each in events:
        writer.write(each)
    writer.seal()
    ship(sink(spool, hbase), empty(spool))


def first_version(hbase: MemoryHbase) -> None:
    """Rows as revision 57ea3e3 wrote them."""
    for cells in hbase.tables["ledger"].values():
        cells.pop(b"crc", None)


# Rows of the first version cannot tell apart as many events of as many bytes.
@pytest.mark.parametrize(("others", "old"), [(1, False), (2, False), (3, False), (1, True), (3, True)])
def test_a_new_segment_with_the_number_of_a_stored_one_is_stored(tmp_path: Path, others: int, old: bool) -> None:
    hbase = MemoryHbase()
    shipped(tmp_path, hbase, 1, event(1), event(2))
    before = hbase.ledger(FIRST)
    if old:
        first_version(hbase)
    shipped(tmp_path, hbase, 1, *(event(number) for number in range(3, 3 + others)))
    assert hbase.events() == [event(number) for number in range(1, 3 + others)]
    assert hbase.ledger(FIRST)["stored"] == before["stored"]
    (renamed,) = [name.decode() for name in hbase.tables["ledger"] if not name.decode().startswith(SPOOL)]
    assert (hbase.ledger(renamed)["state"], hbase.ledger(renamed)["stored"]) == ("done", str(others))


def test_a_segment_with_the_same_start_but_another_end_is_a_new_one(tmp_path: Path) -> None:
    """A machine that was restored with its memory: the segment that was open then is written on."""
    hbase = MemoryHbase()
    shipped(tmp_path, hbase, 1, event(1), event(2))
    shipped(tmp_path, hbase, 1, event(1), event(2), event(3))
    shipped(tmp_path, hbase, 1, event(1), event(4))
    assert hbase.events() == [event(number) for number in (1, 2, 3, 4)]


def test_while_it_is_written_it_keeps_its_name(tmp_path: Path) -> None:
    hbase = MemoryHbase()
    shipped(tmp_path, hbase, 1, event(1))
    writer = Writer(tmp_path, 1, reserve=4096).write(event(2))
    shipper = sink(tmp_path, hbase)
    for _ in range(3):
        shipper.step()
    assert [str(segment) for segment in Spool(tmp_path).scan()] == [FIRST]
    writer.write(event(3)).seal()
    ship(shipper, empty(tmp_path))
    assert hbase.events() == [event(1), event(2), event(3)]


@pytest.mark.parametrize("events", [1, 4], ids=["shorter", "longer"])
def test_a_new_segment_with_the_number_of_a_half_stored_one_is_stored_completely(tmp_path: Path, events: int) -> None:
    hbase = MemoryHbase()
    writer = Writer(tmp_path, 1, reserve=4096).write(event(1)).write(event(2))
    ship(sink(tmp_path, hbase), lambda: len(hbase.events()) == 2)
    writer.die().unlink()
    shipped(tmp_path, hbase, 1, *(event(number) for number in range(3, 3 + events)))
    assert hbase.events() == [event(number) for number in range(1, 3 + events)]


@pytest.mark.parametrize("old", [False, True], ids=["", "rows of the first version"])
def test_the_same_segment_continues_at_its_position(tmp_path: Path, old: bool) -> None:
    hbase = MemoryHbase()
    writer = Writer(tmp_path, 1, reserve=4096).write(event(1)).write(event(2))
    ship(sink(tmp_path, hbase), lambda: len(hbase.events()) == 2)
    if old:
        first_version(hbase)
    writer.write(event(3)).seal()
    hbase.tables["events"].clear()
    ship(sink(tmp_path, hbase), empty(tmp_path))
    assert hbase.events() == [event(3)]
    shipped(tmp_path, hbase, 2, event(4))
    assert {hbase.ledger(name)["state"] for name in (FIRST, SECOND)} == {"done"}
