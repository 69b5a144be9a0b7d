"""A lane gives others priority, for a limited time."""

import os
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from primetime.agents.shipper import lane_status
from primetime.agents.shipper import sink_worker as lane_module
from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.agents.shipper.sink_worker import Linger, Throttle
from primetime.data.storage.spool.directory import Spool
from tests.support.shipping import MemoryHbase, Writer, event


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """The monotonic clock as its one element."""
    now = [1000.0]
    monkeypatch.setattr(lane_module.time, "monotonic", lambda: now[0])
    return now


def test_it_waits_while_others_are_behind_and_no_longer_than_told(clock: list[float]) -> None:
    throttle = Throttle(lambda: True, max_pause_s=10, share=0.1)
    waited = []
    for now in (1000, 1009, 1010, 1500):
        clock[0] = now
        waited.append(throttle.should_wait())
    assert waited == [True, True, False, False]


def test_it_waits_anew_once_others_had_caught_up(clock: list[float]) -> None:
    behind = [True]
    throttle = Throttle(lambda: behind[0], max_pause_s=10, share=0.1)
    throttle.should_wait()
    clock[0] += 20
    behind[0] = False
    caught_up = throttle.should_wait()
    behind[0] = True
    assert (caught_up, throttle.should_wait()) == (False, True)


def test_after_its_patience_it_uses_only_its_share_of_the_time(clock: list[float]) -> None:
    behind = [True]
    throttle = Throttle(lambda: behind[0], max_pause_s=10, share=0.1)
    throttle.should_wait()
    clock[0] += 20
    assert not throttle.should_wait()
    assert throttle.rest_s(0.05) == pytest.approx(0.45)
    assert throttle.rest_s(5) == 10  # a step that took long does not stop it for a minute
    behind[0] = False
    throttle.should_wait()
    assert throttle.rest_s(0.05) == 0


class FullBatches:
    """A sink that always has more."""

    retryable: tuple[type[Exception], ...] = ()

    def __init__(self, clock: list[float]) -> None:
        self.clock = clock

    def step(self) -> int:
        self.clock[0] += 0.05
        return 5000

    def report(self) -> dict[str, object]:
        return {}


@pytest.mark.parametrize(("behind", "pause_s"), [(True, 0.45), (False, 0)])
def test_a_lane_that_is_behind_rests_between_its_batches_only_while_others_are_too(
    tmp_path: Path, clock: list[float], behind: bool, pause_s: float
) -> None:
    throttle = Throttle(lambda: behind, max_pause_s=10, share=0.1)
    throttle.should_wait()
    clock[0] += 20
    lane = lane_module.Lane("redis-0", FullBatches(clock), tmp_path, 0.02, 0.1, throttle)
    assert lane._step(5000) == pytest.approx(pause_s)


def test_a_lane_without_events_does_not_ask_whether_others_are_behind(tmp_path: Path, clock: list[float]) -> None:
    """Files are read for the answer, several times a second. The next events wait as long as the first ones."""
    asked, sizes = [], [5000, 0, 0, 5000, 5000]

    class Trickle(FullBatches):
        def step(self) -> int:
            return sizes.pop(0)

    def behind() -> bool:
        asked.append(clock[0])
        return True

    lane = lane_module.Lane("redis-0", Trickle(clock), tmp_path, 0.02, 0.1, Throttle(behind, max_pause_s=10, share=0.1))
    for now in (0, 20, 30, 40, 50, 55, 60):
        clock[0] = now
        lane._step(5000)
    assert (asked, sizes) == ([0, 20, 30, 55, 60], [5000])


@pytest.mark.parametrize(("lanes_behind", "behind"), [([], False), ([False, False], False), ([False, True], True)])
def test_the_backlog_is_the_largest_of_the_earlier_sinks_lanes(
    tmp_path: Path, lanes_behind: list[bool], behind: bool
) -> None:
    for number, word in enumerate(lanes_behind):
        lane_status.write(lane_status.lane_file(tmp_path, f"hbase-{number}"), {"behind": word})
    lane_status.write(lane_status.lane_file(tmp_path, "redis-0"), {"behind": True})
    assert lane_status.Backlog(tmp_path, ["hbase"])() is behind
    assert lane_status.Backlog(tmp_path, ["hbase", "redis"])()


class Unavailable:
    """A sink whose store is down."""

    retryable: tuple[type[Exception], ...] = (OSError,)

    def step(self) -> int:
        raise OSError("down")

    def report(self) -> dict[str, object]:
        return {}


@pytest.mark.parametrize(("outage_s", "max_pause_s"), [(0, 0.1), (4, 0.5), (49, 5), (3600, 5)])
def test_the_pause_before_a_retry_grows_with_the_outage(
    tmp_path: Path, clock: list[float], outage_s: float, max_pause_s: float
) -> None:
    lane = lane_module.Lane("hbase-0", Unavailable(), tmp_path, 0.02, 0.1)
    lane._step(5000)
    clock[0] += outage_s
    assert all(max_pause_s / 2 <= round(lane._step(5000), 6) <= max_pause_s for _ in range(20))


def test_lanes_can_replace_the_same_file_at_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file, rename = tmp_path / "forgotten.json", Path.rename
    other_lane = f"from {lane_status.__name__} import Path, write; write(Path({str(file)!r}), dict(lane=1))"

    def rename_after_the_other_lane(source: Path, target: Path) -> None:
        subprocess.run([sys.executable, "-c", other_lane], check=True)
        assert lane_status.read(file) == {"lane": 1}
        rename(source, target)

    monkeypatch.setattr(Path, "rename", rename_after_the_other_lane)
    lane_status.write(file, {"lane": 0})
    assert lane_status.read(file) == {"lane": 0}
    assert list(tmp_path.iterdir()) == [file]


def pauses(linger: Linger, events_per_s: int, steps: int) -> list[float]:
    result = [0.02]
    for _ in range(steps):
        result.append(linger.pause_s(round(events_per_s * result[-1]), 0))
    return result[1:]


def test_a_trickle_is_collected_into_fewer_batches_until_a_burst_or_a_silence() -> None:
    linger = Linger(0.02, 0.5)
    assert pauses(linger, 110, 10)[::9] == [0.02, 0.5]
    assert linger.pause_s(15_000, 0) == 0.02
    assert max(pauses(linger, 2400, 20)) < 0.1  # a lane's part of a million on 42 collectors
    assert pauses(linger, 110, 10)[-1] == 0.5
    linger.pause_s(0, 0.5)
    assert linger.pause_s(1, 0.6) == 0.02


def test_other_sinks_keep_their_pause() -> None:
    assert set(pauses(Linger(0.2, 0), 110, 10)) == {0.2}


@pytest.mark.parametrize(("events", "pause_s"), [(100, 0.5), (1000, 0.02)])
@pytest.mark.parametrize("is_new", [False, True], ids=["same segment", "new segment"])
def test_a_burst_ends_the_pause_of_a_lane(tmp_path: Path, is_new: bool, events: int, pause_s: float) -> None:
    def wait(seconds: float) -> None:
        if not waits:
            (Writer(tmp_path, 2) if is_new else writer).write(*map(event, range(events)))
        waits.append(seconds)

    writer, sink, waits = Writer(tmp_path).write(event(0)), HbaseSink(Spool(tmp_path), MemoryHbase()), []
    lane = lane_module.Lane("hbase-0", sink, tmp_path, 0.5, 0.5, has_backlog=sink.has_backlog)
    lane.run(SimpleNamespace(is_set=lambda: bool(waits), wait=wait), 5000, os.getppid())
    assert sum(waits) == pytest.approx(pause_s)
