"""Reads a source in order, from position to position."""

from pathlib import Path

import pytest

from primetime.data.storage.spool.directory import Kind, Spool
from primetime.data.storage.spool.segment_stream import QUARTER_MS, Move, SourceReader
from tests.support.shipping import RECEIVED_MS, SPOOL, Writer, event, record

SOURCE = f"{SPOOL}-w00"


def moves(spool: Path, reader: SourceReader, max_events: int = 100) -> list[Move]:
    """Every move that there is now, each applied."""
    found = []
    while move := reader.next({segment.number: kind for segment, kind in Spool(spool).scan().items()}, max_events):
        found.append(move)
        reader.advance(move)
    return found


def events_of(found: list[Move]) -> list[bytes]:
    return [event for move in found for event in move.events]


def test_a_source_is_read_in_order_of_its_segments(tmp_path: Path) -> None:
    for number in (1, 2, 3):
        Writer(tmp_path, number).write(event(number)).seal()
    found = moves(tmp_path, SourceReader(Spool(tmp_path), SOURCE, ""))
    assert [(move.start, move.end) for move in found] == [("", "2:0"), ("2:0", "3:0"), ("3:0", "4:0")]
    assert events_of(found) == [event(1), event(2), event(3)]


@pytest.mark.parametrize("max_events", [1, 2, 3, 100])
def test_wherever_the_position_is_no_event_is_left_out_or_read_twice(tmp_path: Path, max_events: int) -> None:
    everything = [event(number) for number in range(9)]
    Writer(tmp_path, 1).write(*everything[:4]).write(everything[4]).seal()
    Writer(tmp_path, 2).write(*everything[5:]).seal()
    found = moves(tmp_path, SourceReader(Spool(tmp_path), SOURCE, ""), max_events)
    assert events_of(found) == everything
    for taken in range(len(found)):
        position = found[taken].start
        rest = moves(tmp_path, SourceReader(Spool(tmp_path), SOURCE, position), max_events)
        assert events_of(rest) == events_of(found[taken:]), position


def test_an_open_segment_is_followed_and_left_when_it_is_sealed(tmp_path: Path) -> None:
    reader = SourceReader(Spool(tmp_path), SOURCE, "")
    writer = Writer(tmp_path, reserve=4096).write(event(1))
    assert events_of(moves(tmp_path, reader)) == [event(1)]
    assert moves(tmp_path, reader) == []
    writer.write(event(2))
    assert events_of(moves(tmp_path, reader)) == [event(2)]
    writer.seal()
    assert [move.end for move in moves(tmp_path, reader)] == ["2:0"]


def test_a_move_holds_events_of_one_quarter_only(tmp_path: Path) -> None:
    later = RECEIVED_MS + QUARTER_MS
    Writer(tmp_path).write(event(1)).write(event(2), received_ms=later).write(event(3), received_ms=later).seal()
    found = moves(tmp_path, SourceReader(Spool(tmp_path), SOURCE, ""))
    assert [(move.quarter - RECEIVED_MS // QUARTER_MS, len(move.events)) for move in found] == [(0, 1), (1, 2)]


def test_a_corrupt_segment_is_read_as_far_as_it_goes_and_left(tmp_path: Path) -> None:
    Writer(tmp_path, 1).write(event(1)).append(record(7, [event(7)])).seal()
    Writer(tmp_path, 2).write(event(2)).seal()
    found = moves(tmp_path, SourceReader(Spool(tmp_path), SOURCE, ""))
    assert (events_of(found), found[-1].end) == ([event(1), event(2)], "3:0")


def test_segments_that_are_gone_are_a_gap(tmp_path: Path) -> None:
    Writer(tmp_path, 4).write(event(4)).seal()
    found = moves(tmp_path, SourceReader(Spool(tmp_path), SOURCE, "2:77", settle_s=0))
    assert found[0] == Move("2:77", "4:0", gap=True)
    assert events_of(found) == [event(4)]


def test_a_segment_that_disappears_while_it_is_read_is_a_gap(tmp_path: Path) -> None:
    reader = SourceReader(Spool(tmp_path), SOURCE, "", settle_s=0)
    writer = Writer(tmp_path, 1).write(event(1))
    (first,) = moves(tmp_path, reader)
    writer.die().unlink()
    Writer(tmp_path, 2).write(event(2)).seal()
    found = moves(tmp_path, reader)
    assert (found[0], events_of(found)) == (Move(first.end, "2:0", gap=True), [event(2)])


def test_a_gap_counts_only_after_some_time(tmp_path: Path) -> None:
    Writer(tmp_path, 2).write(event(2)).seal()
    assert moves(tmp_path, SourceReader(Spool(tmp_path), SOURCE, "1:0", settle_s=3600)) == []


def test_a_segment_that_a_renaming_hides_is_no_gap(tmp_path: Path) -> None:
    for number in (1, 2):
        Writer(tmp_path, number).write(event(number)).seal()
    assert SourceReader(Spool(tmp_path), SOURCE, "", settle_s=0).next({2: Kind.SEALED}, 9) is None


def test_nothing_after_the_position_is_no_gap(tmp_path: Path) -> None:
    Writer(tmp_path, 1).write(event(1)).seal()
    assert moves(tmp_path, SourceReader(Spool(tmp_path), SOURCE, "2:0", settle_s=0)) == []


def test_the_reader_can_jump_to_another_position(tmp_path: Path) -> None:
    Writer(tmp_path, 1).write(event(1)).seal()
    reader = SourceReader(Spool(tmp_path), SOURCE, "")
    moves(tmp_path, reader)
    reader.seek("")
    assert events_of(moves(tmp_path, reader)) == [event(1)]


def test_moves_are_full_while_events_wait(tmp_path: Path) -> None:
    """A lane rests after one that is not."""
    events, writer = [event(number) for number in range(18)], Writer(tmp_path)
    for first in range(0, 18, 3):
        writer.write(*events[first : first + 3])
    found = moves(tmp_path, SourceReader(Spool(tmp_path), SOURCE, ""), max_events=5)
    assert [move.events for move in found] == [events[:5], events[5:10], events[10:15], events[15:]]
