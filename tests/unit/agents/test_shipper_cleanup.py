"""When a segment may be removed, to the second: tests the last value before and the first value after each limit."""

from pathlib import Path

import pytest

from primetime.agents.shipper import segment_cleanup
from primetime.agents.shipper.segment_cleanup import OtherSink, SegmentCleanup
from primetime.data.storage.spool import segment_reader
from primetime.data.storage.spool.directory import SegmentId, Spool
from primetime.data.storage.spool.segment_reader import Sealed, SegmentReader
from primetime.data.storage.tables.ledger import DONE, Ledger, Row
from tests.support.shipping import SPOOL, MemoryHbase, Writer, event

SEGMENT = SegmentId(f"{SPOOL}-w00", 1)


class Clock:
    def __init__(self) -> None:
        self.now = 1000.0

    def monotonic(self) -> float:
        return self.now


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    clock = Clock()
    for module in (segment_cleanup, segment_reader):
        monkeypatch.setattr(module, "time", clock)
    return clock


def retirement(spool: Path, awaited: OtherSink) -> SegmentCleanup:
    Writer(spool).write(event(1)).seal()
    ledger = Ledger(MemoryHbase())
    ledger.write({SEGMENT: Row(state=DONE)})
    found = SegmentCleanup(Spool(spool), ledger, {"redis": awaited})
    found.add(SEGMENT, Row(state=DONE))
    return found


def is_there(spool: Path) -> bool:
    return (spool / f"{SEGMENT}.sealed").exists()


def test_segments_wait_for_an_unavailable_sink_until_its_grace_is_over(tmp_path: Path, clock: Clock) -> None:
    waiting = retirement(tmp_path, OtherSink(lambda segment: False, grace_s=600))
    clock.now += 599.9
    waiting.run()
    assert is_there(tmp_path)
    clock.now += 0.1
    waiting.run()
    assert not is_there(tmp_path)


def test_a_segment_stays_for_a_while_after_a_sink_with_a_replica_has_passed_it(tmp_path: Path, clock: Clock) -> None:
    waiting = retirement(tmp_path, OtherSink(lambda segment: True, grace_s=600, keep_s=30))
    waiting.run()
    clock.now += 29.9
    waiting.run()
    assert is_there(tmp_path)
    clock.now += 0.1
    waiting.run()
    assert not is_there(tmp_path)


def test_this_time_starts_again_if_a_replica_that_took_over_was_behind(tmp_path: Path, clock: Clock) -> None:
    passed = [True]
    waiting = retirement(tmp_path, OtherSink(lambda segment: passed[0], grace_s=600, keep_s=30))
    waiting.run()
    for passed[0] in (False, True):
        clock.now += 20
        waiting.run()
    clock.now += 29.9
    waiting.run()
    assert is_there(tmp_path)


def test_a_disk_that_does_not_answer_is_given_up_after_ten_seconds(
    tmp_path: Path, clock: Clock, monkeypatch: pytest.MonkeyPatch
) -> None:
    sealed = Writer(tmp_path).write(event(1)).seal()
    with sealed.open("rb") as file:
        tail = SegmentReader(file.fileno())

        def failing(fd: int, length: int, offset: int) -> bytes:
            raise OSError(5, "Input/output error")

        monkeypatch.setattr("os.pread", failing)
        tail.read(Sealed(), 1)
        clock.now += 9.9
        tail.read(Sealed(), 1)
        assert tail.fault is None
        clock.now += 0.1
        tail.read(Sealed(), 1)
        assert tail.fault and tail.fault.reason == "cannot be read: Input/output error"
