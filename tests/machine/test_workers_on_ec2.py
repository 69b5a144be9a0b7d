"""Workers in a scaling group of a simulated EC2: one starts, handles its queue's messages, and terminates itself."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.providers.ec2 import up_down
from primetime.topology import load
from tests.support.aws.moto_server import REGION
from tests.support.simulated_ec2.cluster import Cluster
from tests.support.simulated_ec2.instances import simulated_ec2

pytestmark = pytest.mark.release

NAME = "test-works"
TOPOLOGY = f"""\
name: {NAME}
provider: ec2
region: {REGION}
zones: [{REGION}a, {REGION}b]
network: 10.78.3.0/24
image: ami-0123456789abcdef0
controllers: [10.78.2.1/32]
shows: [rehearsal]
partial: true
app:
  name: adder
  source: adder
  watch: 2s
  drain_within: 5s
  queues: {{add: , sums: {{group: watch}}}}
groups:
  watch: {{roles: [app/web], size: m6i.large, cores: 1, memory_mb: 512, count: 1}}
  worker: {{roles: [app/worker], size: m6i.large, cores: 1, memory_mb: 512, min: 0, max: 3,
           scale_by: {{queue: add, idle: 1m}}}}
"""
SERVE = """\
import json, os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import boto3


class Adder(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()

    def do_POST(self):
        numbers = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        boto3.client("sqs").send_message(QueueUrl=os.environ["QUEUE_SUMS"], MessageBody=str(sum(numbers)))
        self.do_GET()


ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Adder).serve_forever()
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    path: Path = tmp_path_factory.mktemp("topology") / "t.yml"
    path.write_text(TOPOLOGY)
    folder = path.parent / "adder"
    folder.mkdir()
    (folder / "Procfile").write_text("web: python serve.py\nworker: python serve.py\n")
    (folder / "serve.py").write_text(SERVE)
    (folder / "requirements.txt").write_text("boto3\n")
    with pytest.MonkeyPatch.context() as patch, simulated_ec2(NAME, "10.78.2.0/23", lambda name: 768) as aws:
        patch.setenv("PRIMETIME_HOME", str(tmp_path_factory.mktemp("home")))
        cli, topology = aws.operator(path), load(str(path))
        cli.run("up", "--yes")
        made = Cluster(cli, aws, up_down.services(topology), topology)
        made.wait_for("watch-1")
        cli.run("app", "deploy")
        yield made
        assert cli.json("down", "--yes", "--purge")["left"] == []


def test_a_worker_starts_does_its_job_and_terminates_itself(cluster: Cluster) -> None:
    queues, scaling, group = cluster.services.queues, cluster.services.scaling, f"{NAME}-worker"
    add, sums = (queues.find_queue(f"{NAME}-{name}") for name in ("add", "sums"))
    assert add and sums
    queues.send(add, "[1, 2, 3]")
    scaling.ex_set_desired(group, 1)  # which an alarm does on AWS
    found: list[str] = []

    def done() -> bool:
        message = queues.receive(sums, 1, 60)
        found.extend([message.body] if message else [])
        return bool(found)

    cluster.wait_until(done, lambda: f"no sum came; status: {json.dumps(cluster.cli.json('status', check=False))}")
    assert found == ["6"]
    cluster.wait_until(lambda: not scaling.list_auto_scale_group_members(group), "the idle worker is still there")
    assert scaling.list_auto_scale_groups([group])[0].desired == 0
