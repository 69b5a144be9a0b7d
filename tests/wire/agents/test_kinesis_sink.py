"""Events in a Kinesis stream, read by a consumer that shares no code with primetime."""

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from primetime.agents.shipper.forgotten_cache import ForgottenCache
from primetime.agents.shipper.kinesis_lane import KinesisSink
from primetime.artifacts import bundle
from primetime.core.errors import PrimetimeError
from primetime.data.archive import streams as archived
from primetime.data.storage.kinesis.writer import Stream
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.tables import forgotten
from primetime.drivers.aws.kinesis import StreamsDriver
from tests.support.aws.moto_server import REGION, Moto
from tests.support.aws.streams import consumed, consumed_lines, make_stream, throttled
from tests.support.servers.collector_server import kill_group
from tests.support.shipper.process import TIMEOUT_S, Shipper, fill
from tests.support.shipping import SPOOL, MemoryHbase, Writer, event
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

STREAM = "quiz-events"


@pytest.fixture
def shipper(tmp_path: Path, moto: Moto) -> Iterator[Shipper]:
    shipper = Shipper(tmp_path)
    yield shipper
    shipper.close()


def flow(**changes: Any) -> dict[str, Any]:
    """The tables of a shipper with a stream and without Redis."""
    table = {"lanes": 1, "batch_events": 5000, "grace_s": 3600, "stream": STREAM, "region": REGION, "rest_s": 0.01}
    return {"redis": None, "kinesis-partner": table | changes}


def test_a_stream_has_every_event_after_kills_and_throttling(shipper: Shipper, moto: Moto) -> None:
    """HBase is away, so that the spool has all of it until the end."""
    streams = make_stream(moto, STREAM)
    written = fill(shipper.spool, 20, events=2500)
    assert len(written) == 100_000
    with throttled(0.3) as refused:
        for number in range(2, 16, 3):
            process = shipper.start(**flow(lanes=2, batch_events=1000))
            wait_for(lambda: min(positions(shipper), default=0) >= number)  # noqa: B023
            kill_group(process)
        shipper.start(**flow(lanes=2))
        wait_for(lambda: positions(shipper) == [21, 21])
    found = consumed(streams, STREAM)
    assert refused[0] > 100
    assert sorted(set(found)) == written


def positions(shipper: Shipper) -> list[int]:
    """The segment that the flow is in, of each source."""
    found = (path.read_text().partition(":")[0] for path in shipper.spool.glob("kinesis-partner.*.position"))
    return [int(number or 0) for number in found]


def test_an_unavailable_stream_does_not_delay_other_sinks(shipper: Shipper, moto: Moto) -> None:
    shipper.gateway.start()
    written = fill(shipper.spool, 2)
    process = shipper.start(**flow())
    wait_for(lambda: shipper.gateway.events() == written)
    last_error = wait_for(lambda: shipper.status()["sinks"]["kinesis-partner"]["last_error"])
    assert f"Stream {STREAM} under account" in last_error
    assert len(shipper.segments()) == 4
    streams = make_stream(moto, STREAM)
    wait_for(lambda: shipper.segments() == [])
    assert sorted(consumed(streams, STREAM)) == written
    process.terminate()


def test_an_unavailable_stream_does_not_fill_the_spool_and_its_gap_is_reported(
    shipper: Shipper,
    moto: Moto,
) -> None:
    fill(shipper.spool, 3, workers=1)
    process = shipper.start(**flow(grace_s=0.5, batch_events=50))
    wait_for(lambda: shipper.status().get("sinks", {}).get("kinesis-partner", {}).get("last_error"))
    shipper.gateway.start()  # not before: a flow that begins after the segments are gone does not lack them
    wait_for(lambda: shipper.segments() == [])
    streams = make_stream(moto, STREAM)
    writer = Writer(shipper.spool, 4).write(event(1000))  # an open segment stays
    wait_for(lambda: event(1000) in consumed(streams, STREAM))
    writer.die()
    process.terminate()
    assert process.stdout
    assert f"`primetime archive SHOW --to kinesis:{STREAM}` sends a show from the store" in process.stdout.read()


def test_a_flow_selects_events_by_show_and_type(shipper: Shipper, moto: Moto) -> None:
    shipper.gateway.start()
    streams = make_stream(moto, STREAM)
    chosen = event(1, "vote", show="quiz-20261121")
    others = [event(2, "answer", show="quiz-20261121"), event(3, "vote", show="quizzes"), event(4, "vote", show="news")]
    Writer(shipper.spool).write(chosen, *others, b'{"show":"quiz"}').seal()
    assert shipper.start("--drain", **flow(shows=["quiz"], types=["vote"])).wait(TIMEOUT_S) == 0
    assert consumed(streams, STREAM) == [chosen]


def test_a_flow_says_how_and_when_each_event_came(shipper: Shipper, moto: Moto) -> None:
    shipper.gateway.start()
    streams, vote = make_stream(moto, STREAM), event(1, "vote")
    Writer(shipper.spool).write(event(2), unverified=[vote], received_ms=10).write(vote, received_ms=20).seal()
    assert shipper.start("--drain", **flow(types=["vote"])).wait(TIMEOUT_S) == 0
    assert [*map(json.loads, consumed_lines(streams, STREAM))] == [
        {"received_ms": 10, "verified": False, "event": json.loads(vote)},
        {"received_ms": 20, "verified": True, "event": json.loads(vote)},
    ]


def test_a_flow_leaves_forgotten_viewers_out(tmp_path: Path, moto: Moto) -> None:
    streams, listed = make_stream(moto, STREAM), forgotten.add(MemoryHbase(), "demo", json.loads(event(1))["user"])
    Writer(tmp_path).write(event(1), event(2), unverified=[event(1)]).seal()
    sink = KinesisSink(Spool(tmp_path), lambda: StreamsDriver(region=REGION), STREAM)
    sink.forgotten = ForgottenCache(lambda: listed, 0)
    sink.step()
    assert [json.loads(line)["event"] for line in consumed_lines(streams, STREAM)] == [json.loads(event(2))]


def test_the_adopter_of_a_spool_continues_at_the_old_position(shipper: Shipper, moto: Moto) -> None:
    shipper.gateway.start()
    streams = make_stream(moto, STREAM)
    writer = Writer(shipper.spool, reserve=4096).write(event(1))
    process = shipper.start(**flow())
    position = shipper.spool / f"kinesis-partner.{SPOOL}-w00.position"
    wait_for(position.exists)
    process.terminate()
    process.wait()
    writer.write(event(2)).seal()
    assert shipper.start("--drain", **flow()).wait(TIMEOUT_S) == 0
    assert sorted(consumed(streams, STREAM)) == [event(1), event(2)]  # their viewers are in different shards
    assert position.read_text().strip() == "2:0"
    assert position.stat().st_mode & 0o777 == 0o660


def test_a_new_flow_begins_with_the_existing_spool(shipper: Shipper, moto: Moto) -> None:
    shipper.gateway.start()
    streams = make_stream(moto, STREAM)
    Writer(shipper.spool, 7).write(event(7)).seal()
    process = shipper.start("--drain", **flow())
    assert process.wait(TIMEOUT_S) == 0
    assert consumed(streams, STREAM) == [event(7)]
    assert process.stdout
    assert "was removed before" not in process.stdout.read()


def test_a_stored_show_is_sent_again(moto: Moto, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(archived, "PAUSE_S", 0.01)
    streams = make_stream(moto, STREAM)
    written = [event(number) for number in range(12_000)]
    with throttled(0.5) as refused:
        sent = archived.send(written, Stream(STREAM, lambda: StreamsDriver(region=REGION)), lambda text: None)
    assert (sent, refused[0] > 10) == (12_000, True)
    assert sorted(consumed(streams, STREAM)) == sorted(written)


def test_a_stream_that_accepts_nothing_for_long_is_reported(moto: Moto, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(archived, "TIMEOUT_S", 0)
    make_stream(moto, STREAM)
    message = f"stream {STREAM} takes nothing now: ProvisionedThroughputExceededException"
    with throttled(1), pytest.raises(PrimetimeError, match=message):
        archived.send([event(1)], Stream(STREAM, lambda: StreamsDriver(region=REGION)), lambda text: None)


def test_only_topologies_with_flows_have_an_aws_client_in_their_bundle(shipper: Shipper, moto: Moto) -> None:
    """Run by a plain Python, as on a host; that of other topologies is without it."""
    shipper.gateway.start()
    streams = make_stream(moto, STREAM)
    Writer(shipper.spool).write(event(1)).seal()
    tree = shipper.spool.with_name("tree")
    tree.mkdir()
    subprocess.run(["tar", "-xf", bundle.STREAMING_SHIPPER.ensure(), "-C", tree], check=True)
    shipper.write_config(**flow())
    command = ["/usr/bin/python3", "-S", "-B", "-m", "primetime.agents.shipper", "--drain", "--config"]
    environment = {"PYTHONPATH": str(tree), **moto.environment()}
    done = subprocess.run(
        [*command, shipper.config], cwd="/", env=environment, capture_output=True, text=True, timeout=TIMEOUT_S
    )
    assert (done.returncode, done.stderr) == (0, "")
    assert consumed(streams, STREAM) == [event(1)]
    assert not list(Path(bundle.wheels(bundle.SHIPPER.lock)).glob("libcloud*"))
