"""A shard that is throttled or fails delays only itself and its children, and shows in the lag."""

from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from primetime.agents.stream_reader.checkpoints import Checkpoints
from primetime.agents.stream_reader.delays import Delays
from primetime.agents.stream_reader.reader import Reader, read
from primetime.drivers.aws.kinesis import StreamsDriver
from tests.support.servers.kinesis_shards import THROTTLED, Shard, Stream, kinesis_stream

EPOCH_S = 1000


class Reading:
    """A reader with a simulated clock, which advances only while the reader waits."""

    def __init__(self, folder: Path, name: str = "votes") -> None:
        self.now_s = 0.0
        self.events: list[bytes] = []
        connect = partial(StreamsDriver, region="eu-central-1")
        checkpoints = Checkpoints(folder / "partner.json", name)
        delays = Delays(folder / "partner.delays", lambda: EPOCH_S + self.now_s)
        self.reader = Reader(connect, name, checkpoints, self.events.extend, delays, lambda: self.now_s)

    def run(self, seconds: float) -> None:
        end_s = self.now_s + seconds

        def wait(pause_s: float) -> bool:
            self.now_s += pause_s + 0.001
            return self.now_s >= end_s

        read(self.reader, wait)


@pytest.fixture
def stream(monkeypatch: pytest.MonkeyPatch) -> Iterator[Stream]:
    with kinesis_stream() as stream:
        monkeypatch.setenv("AWS_ENDPOINT_URL", stream.url)
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", "test")
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "test")
        yield stream


@pytest.fixture
def reading(stream: Stream, tmp_path: Path) -> Reading:
    return Reading(tmp_path)


@pytest.mark.parametrize("error", [THROTTLED, "KMSThrottlingException", "InternalFailureException"])
def test_a_failing_shard_does_not_stop_the_others(stream: Stream, reading: Reading, error: str) -> None:
    stream.shards = {"a": Shard([b"a"], error=error), "b": Shard([b"b"]), "c": Shard([b"c"])}
    reading.run(3)
    assert reading.events == [b"b", b"c"]
    stream.shards["a"].error = ""
    reading.run(10)
    assert reading.events == [b"b", b"c", b"a"]


def test_a_failing_shard_and_a_restart_are_recorded_as_delays(stream: Stream, reading: Reading, tmp_path: Path) -> None:
    def record(of: Reading) -> tuple[int, list[tuple[int, int]]]:
        """Seconds since the test's start. The first delay is the time before the reader's first start."""
        saved = of.reader.delays.to_json()
        spans = [(since // 1000 - EPOCH_S, until // 1000 - EPOCH_S) for since, until, _ in saved["delays"][1:]]
        return saved["read_until_ms"] // 1000 - EPOCH_S, spans

    stream.shards = {"a": Shard([b"a"]), "b": Shard([b"b"])}
    reading.run(5)
    assert record(reading) == (4, [])
    stream.shards["a"].error = THROTTLED
    reading.run(10)
    assert record(reading) == (4, [])
    stream.shards["a"].error = ""
    reading.run(5)
    assert record(reading) == (19, [(4, 17)])
    restarted = Reading(tmp_path)
    restarted.now_s = 100
    restarted.run(0.5)
    assert record(restarted) == (100, [(4, 17), (19, 100)])


def test_each_shard_has_its_own_pause(stream: Stream, reading: Reading) -> None:
    stream.shards = {"throttled": Shard(error=THROTTLED), "idle": Shard(), "busy": Shard([b"x"] * 1000)}
    reading.run(10)
    calls = {name: stream.calls["GetRecords", name] for name in stream.shards}
    assert calls == {"throttled": 4, "idle": 10, "busy": pytest.approx(49, abs=1)}


def test_the_lag_grows_while_a_shard_is_not_read(stream: Stream, reading: Reading) -> None:
    stream.shards = {"a": Shard(), "b": Shard()}
    reading.run(3)
    assert reading.reader.behind_s < 0.1
    stream.shards["a"].error = THROTTLED
    reading.run(30)
    assert reading.reader.behind_s == pytest.approx(30, abs=2)
    stream.shards["a"].error = ""
    reading.run(7)
    assert reading.reader.behind_s < 0.1


def test_the_lag_grows_while_the_reader_waits_for_the_collector(stream: Stream, reading: Reading) -> None:
    stream.shards = {"a": Shard()}
    reading.run(1)
    reading.now_s += 100
    assert reading.reader.behind_s == pytest.approx(100, abs=2)


def test_a_child_waits_for_both_parents_and_other_shards_do_not(stream: Stream, reading: Reading) -> None:
    stream.shards = {
        "child": Shard([b"child"], parents=("a", "b")),
        "a": Shard([b"a"], is_closed=True),
        "b": Shard([b"b1", b"b2"], is_closed=True, error=THROTTLED),
        "other": Shard([b"other"]),
    }
    reading.run(10)
    assert reading.events == [b"a", b"other"]
    stream.shards["b"].error = ""
    reading.run(10)
    assert reading.events == [b"a", b"other", b"b1", b"b2", b"child"]
    assert reading.reader.behind_s < 0.1


def test_known_shards_are_read_while_shards_cannot_be_listed(stream: Stream, reading: Reading) -> None:
    stream.shards = {"parent": Shard(), "other": Shard()}
    reading.run(1)
    stream.listing_error = "LimitExceededException"
    stream.shards["parent"].is_closed = True
    stream.shards["child"] = Shard([b"child"], parents=("parent",))
    reading.run(5)
    stream.shards["other"].records.append(b"other")
    reading.run(15)
    assert reading.events == [b"other"]
    assert reading.reader.behind_s == pytest.approx(20, abs=2)  # of the child, which is not known yet
    stream.listing_error = ""
    reading.run(10)
    assert reading.events == [b"other", b"child"]


def test_the_lag_grows_if_the_stream_was_never_reached(stream: Stream, reading: Reading) -> None:
    stream.listing_error = "ResourceNotFoundException"
    reading.run(30)
    assert reading.reader.behind_s == pytest.approx(30, abs=5)


def test_throttling_does_not_undo_the_way_through_a_stretch_without_records(stream: Stream, reading: Reading) -> None:
    stream.shards = {"a": Shard([None, None, None, b"a"], throttles_every_other_call=True)}
    reading.run(10)
    assert reading.events == [b"a"]


def test_an_expired_iterator_is_replaced_at_the_checkpoint(stream: Stream, reading: Reading) -> None:
    stream.shards = {"a": Shard([b"1"])}
    reading.run(2)
    stream.expire_iterators()
    stream.shards["a"].records.append(b"2")
    reading.run(5)
    assert reading.events == [b"1", b"2"]


def test_a_lasting_error_is_logged_once(stream: Stream, reading: Reading, caplog: pytest.LogCaptureFixture) -> None:
    stream.shards = {"a": Shard(error=THROTTLED), "b": Shard()}
    reading.run(20)
    [message] = caplog.messages
    assert message == f"votes: cannot read shard a, retrying: kinesis:GetRecords: {THROTTLED}: refused"


OF_0_6_0 = '{"a": "ended", "b": "1"}'


@pytest.mark.parametrize("reader", ["running", "restarted", "upgraded"])
@pytest.mark.parametrize("is_closed", [False, True])
def test_a_stream_that_was_created_again_is_read_whole(
    stream: Stream, reading: Reading, tmp_path: Path, reader: str, is_closed: bool
) -> None:
    stream.shards = {"a": Shard([b"test"], is_closed=True), "b": Shard([b"test"], parents=("a",))}
    reading.run(3)
    reading.events.clear()
    stream.recreate({"a": Shard([b"a"], is_closed=is_closed), "b": Shard([b"b1", b"b2"]), "c": Shard([b"c"])})
    if reader == "upgraded":
        (tmp_path / "partner.json").write_text(OF_0_6_0)
    reading = reading if reader == "running" else Reading(tmp_path)
    reading.run(5)
    assert sorted(reading.events) == [b"a", b"b1", b"b2", b"c"]


def test_an_ended_shard_does_not_hide_a_closed_one_of_the_next_stream(stream: Stream, reading: Reading) -> None:
    stream.shards = {"a": Shard([b"test"], is_closed=True)}
    reading.run(3)
    stream.recreate({"a": Shard([b"vote"], is_closed=True)})
    reading.run(70)
    assert reading.events == [b"test", b"vote"]


def test_positions_of_0_6_0_stay_until_the_flow_names_another_stream(stream: Stream, tmp_path: Path) -> None:
    stream.shards = {"a": Shard([b"a"], is_closed=True), "b": Shard([b"b1", b"b2"], parents=("a",))}
    (tmp_path / "partner.json").write_text(OF_0_6_0)
    for name, events in (("votes", [b"b2"]), ("votes", []), ("live", [b"a", b"b1", b"b2"])):
        (reading := Reading(tmp_path, name)).run(3)
        assert reading.events == events
