"""Reads a Kinesis stream: its events are on a real collector's disk before the checkpoint moves."""

import json
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from aws_kinesis_agg.aggregator import RecordAggregator

from bench.ports import free_port
from primetime.core import http_client
from primetime.data.storage.receipts import Receipt
from primetime.verify.prometheus_text import samples
from tests.support.aws.moto_server import REGION, Moto
from tests.support.aws.streams import make_stream
from tests.support.servers.collector_server import Server, collector
from tests.support.shipping import event
from tests.support.waiting import wait_for

STREAM = "partner-votes"


class Reading:
    """A collector, and the processes that read a stream into it."""

    def __init__(self, folder: Path, server: Server, token_key: str = "") -> None:
        self.folder, self.server = folder, server
        self.config, self.metrics_port = folder / "stream.toml", free_port()
        self.config.write_text(
            f'collector = "127.0.0.1:{server.settings.port}"\nfolder = "{folder}"\ntoken_key = "{token_key}"\n'
            f'metrics_address = "127.0.0.1"\nmetrics_port = {self.metrics_port}\n'
            f'[partner]\nstream = "{STREAM}"\nregion = "{REGION}"\n'
        )
        self.processes: list[subprocess.Popen[bytes]] = []

    def start(self) -> subprocess.Popen[bytes]:
        command = [sys.executable, "-m", "primetime.agents.stream_reader", "--config", str(self.config)]
        self.processes.append(subprocess.Popen(command, stdout=subprocess.DEVNULL))
        return self.processes[-1]

    def stored(self) -> set[bytes]:
        return set(self.server.stored())

    def close(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()


@pytest.fixture
def reading(tmp_path: Path, moto: Moto) -> Iterator[Reading]:
    with collector() as server:
        reading = Reading(tmp_path, server)
        yield reading
        reading.close()


def put(streams: Any, events: list[bytes], together: int) -> None:
    """As a partner's own producer writes them: by AWS's aggregator, `together` in a record."""
    records = []
    for first in range(0, len(events), together):
        aggregator = RecordAggregator()
        for each in events[first : first + together]:
            aggregator.add_user_record(str(first), each)
        key, _, data = aggregator.clear_and_get().get_contents()
        records.append({"PartitionKey": key, "Data": data})
    for first in range(0, len(records), 100):
        assert streams.put_records(StreamName=STREAM, Records=records[first : first + 100])["FailedRecordCount"] == 0


def test_every_event_of_a_stream_is_on_disk_whichever_process_is_killed(reading: Reading, moto: Moto) -> None:
    streams = make_stream(moto, STREAM)
    written = [event(number) for number in range(20_000)]
    put(streams, written, 100)
    for share in (4, 2):
        process = reading.start()
        wait_for(lambda: len(reading.stored()) > len(written) // share)  # noqa: B023
        process.send_signal(signal.SIGKILL)
        process.wait()
        reading.server.kill()
        reading.server.start()
    reading.start()
    wait_for(lambda: reading.stored() == set(written))


def test_reading_continues_after_a_stream_was_split(reading: Reading, moto: Moto) -> None:
    streams = make_stream(moto, STREAM, shards=1)
    put(streams, [event(1)], 1)
    reading.start()
    wait_for(lambda: reading.stored() == {event(1)})
    [shard] = streams.list_shards(StreamName=STREAM)["Shards"]
    streams.split_shard(StreamName=STREAM, ShardToSplit=shard["ShardId"], NewStartingHashKey=str(1 << 127))
    put(streams, [event(number) for number in range(2, 50)], 1)
    wait_for(lambda: len(reading.stored()) == 49)


def test_records_are_taken_as_people_write_them(reading: Reading, moto: Moto) -> None:
    streams = make_stream(moto, STREAM)
    lines = b"".join(event(number) + b"\n" for number in (1, 2))
    pretty = json.dumps(json.loads(event(3)), indent=2).encode()
    wrong = b'{"id":"1","show":"quiz"}'
    records = [
        {"PartitionKey": str(number), "Data": data} for number, data in enumerate((lines, pretty, wrong, event(4)))
    ]
    streams.put_records(StreamName=STREAM, Records=records)
    process = reading.start()
    wait_for(lambda: len(reading.stored()) == 4)
    refused = reading.folder / "partner.refused"
    wait_for(refused.exists)
    dead_letter = json.loads(refused.read_text())
    assert dead_letter["event"] == wrong.decode()
    assert "id" in dead_letter["why"]
    metrics = samples("127.0.0.1", reading.metrics_port)
    assert metrics['primetime_stream_events_total{flow="partner"}'] == 4
    assert metrics['primetime_stream_refused_total{flow="partner"}'] == 1
    process.terminate()
    assert process.wait(60) == 0


def test_it_tells_how_far_it_has_read_and_that_another_cluster_s_receipt_was_old(reading: Reading, moto: Moto) -> None:
    def progress() -> dict[str, Any]:
        with http_client.urlopen(f"http://127.0.0.1:{reading.metrics_port}/delays", 5) as response:
            return json.load(response)["partner"]

    streams = make_stream(moto, STREAM)
    streams.put_record(StreamName=STREAM, PartitionKey="a", Data=event(1))
    put_ms = time.time_ns() // 1_000_000
    reading.start()
    wait_for(reading.stored)
    wait_for(lambda: progress()["read_until_ms"] >= put_ms, "the reader has passed the record")
    received_ms = put_ms - 60_000
    streams.put_record(StreamName=STREAM, PartitionKey="a", Data=Receipt(event(2), received_ms, True).wrap())
    wait_for(lambda: received_ms in [since_ms for since_ms, _, _ in progress()["delays"]], "the receipt's delay")


def test_it_sends_tokens_if_the_collector_checks_them(tmp_path: Path, moto: Moto) -> None:
    streams = make_stream(moto, STREAM)
    written = {event(1), event(2, show="news"), event(3)}
    put(streams, list(written), 3)
    with collector(tokens="required") as server:
        reading = Reading(tmp_path, server, str(server.root / "tls" / "tokens.keys"))
        reading.start()
        wait_for(lambda: reading.stored() == written)
        reading.close()
