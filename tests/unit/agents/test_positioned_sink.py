"""A sink with positions leaves a source alone while its position makes no sense, and takes the others."""

from pathlib import Path

import pytest

from primetime.agents.shipper.positioned_sink import AppliedBatch, PositionedSink
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.spool.segment_stream import Move
from tests.support.shipping import SPOOL, Writer, event


class Memory(PositionedSink[Move]):
    """Keeps events and positions in memory."""

    store, repair_hint = "memory", "set it"

    def __init__(self, spool: Spool, positions: dict[str, str]) -> None:
        super().__init__(spool)
        self.positions, self.stored = positions, list[bytes]()

    def position(self, source: str) -> str:
        return self.positions.get(source, "")

    def prepare_batch(self, source: str, move: Move) -> Move:
        return move

    def apply(self, source: str, batch: Move) -> AppliedBatch:
        self.stored += batch.events
        self.positions[source] = batch.end
        return AppliedBatch(batch.count)


@pytest.mark.parametrize("position", ["hello", "1:7"], ids=["no position", "inside a record"])
def test_a_position_that_makes_no_sense_stops_only_its_source(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, position: str
) -> None:
    for worker in (0, 1):
        Writer(tmp_path, worker=worker).write(event(worker)).seal()
    sink = Memory(Spool(tmp_path), {f"{SPOOL}-w00": position})
    assert [sink.step(), sink.step(), sink.stored] == [1, 0, [event(1)]]
    assert [record.message.split(": ")[0] for record in caplog.records] == [f"{SPOOL}-w00"]  # told once
    del sink.positions[f"{SPOOL}-w00"]
    assert [sink.step(), sink.stored] == [1, [event(1), event(0)]]
