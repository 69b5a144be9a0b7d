"""A topology's flows on a real host: from a stream to a stream, with moto as AWS."""

import json
import subprocess
import time
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from primetime.core.event import ulid
from primetime.core.waiting import wait_for
from primetime.data.storage.polls.records import Window
from primetime.inventory.live import live
from primetime.shows.polls import streams
from primetime.topology import load
from tests.conftest import Cli
from tests.support.aws.moto_server import REGION, running
from tests.support.aws.streams import consumed, make_stream
from tests.support.hosts.edited_cluster import Edited
from tests.support.hosts.edits import setting_edits
from tests.support.waiting import TIMEOUT_S

pytestmark = pytest.mark.release

NODE, AWS, PORT = "intake-1", "198.51.100.7", 80  # an address outside the cluster's network, as AWS has
TOPOLOGY = f"""\
name: test-flows
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
flows:
  partner: {{source: spool, sink: "kinesis:quiz-events", types: [vote], region: {REGION}}}
  guests: {{source: "kinesis:guest-votes", sink: collector, region: {REGION}}}
groups:
  intake: {{roles: [collector, shipper, stream], count: 1, memory_mb: 512}}
"""


@dataclass(frozen=True)
class Intake:
    cli: Cli
    streams: Any

    def post(self, event: bytes) -> None:
        """As a phone does."""
        address = self.cli.json("status")["endpoints"]["collector"]
        with urllib.request.urlopen(f"http://{address}/events", b"[" + event + b"]", timeout=10) as answer:
            assert answer.status == 204


def made(number: int, type_: str) -> bytes:
    given = {"id": ulid(1_700_000_000_000, number), "show": "quiz", "pos_ms": 1, "user": "u", "type": type_}
    return json.dumps(given).encode()


@pytest.fixture(scope="module")
def intake(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Intake]:
    path = tmp_path_factory.mktemp("topology") / "test-flows.yml"
    path.write_text(TOPOLOGY)
    subprocess.run(["ip", "address", "add", f"{AWS}/32", "dev", "lo"], check=True)
    try:
        with pytest.MonkeyPatch.context() as patch, running(AWS, PORT) as moto:
            patch.setenv("AWS_ENDPOINT_URL_KINESIS", moto.url)
            aws = make_stream(moto, "quiz-events")
            make_stream(moto, "guest-votes")
            cli = Cli(Path(path))
            for name in ("shipper_kinesis_keys", "stream_keys"):
                keys = ["bin/primetime", "secret", "set", name, "-t", str(path)]
                subprocess.run(keys, input=f"{'A' * 20}:{'b' * 40}\n", text=True, check=True, capture_output=True)
            with cli.converged():
                yield Intake(cli, aws)
    finally:
        subprocess.run(["ip", "address", "del", f"{AWS}/32", "dev", "lo"], check=True)


def test_votes_from_phones_and_from_a_stream_arrive_in_the_other_stream(intake: Intake) -> None:
    """By way of the collector's disk, and of no HBase: there is none."""
    intake.post(made(1, "answer"))
    intake.post(made(2, "vote"))
    intake.streams.put_record(StreamName="guest-votes", PartitionKey="a", Data=made(3, "vote"))
    found = wait_for(lambda: len(every := consumed(intake.streams, "quiz-events")) >= 2 and every, TIMEOUT_S)
    assert sorted(found or []) == [made(2, "vote"), made(3, "vote")]


def test_a_poll_s_result_learns_how_far_the_stream_has_been_read(intake: Intake) -> None:
    inventory = live(load(str(intake.cli.topology)))
    now_ms = time.time_ns() // 1_000_000

    def waiting(closed_ms: int) -> tuple[str, ...]:
        return streams.check(inventory, Window(now_ms - 1, closed_ms, frozenset())).waiting

    assert wait_for(lambda: not waiting(now_ms), TIMEOUT_S), waiting(now_ms)
    assert waiting(now_ms + 3_600_000) == (f"{NODE}: the flow guests has not been read up to the closing",)


def test_every_setting_is_applied_to_the_running_host(intake: Intake) -> None:
    cluster = Edited(intake.cli.topology)
    assert cluster.apply([*setting_edits("stream"), *setting_edits("shipper_kinesis")])
    cluster.require_checks()
    intake.streams.put_record(StreamName="guest-votes", PartitionKey="a", Data=made(4, "vote"))
    assert wait_for(lambda: made(4, "vote") in consumed(intake.streams, "quiz-events"), TIMEOUT_S)
