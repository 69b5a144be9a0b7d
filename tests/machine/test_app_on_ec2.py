"""An app on a scaling group in a simulated EC2: a later member serves the deployed release."""

import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.providers.ec2 import up_down
from primetime.providers.ec2.hosts import live
from primetime.topology import load
from tests.conftest import Cli
from tests.support.aws.moto_server import REGION
from tests.support.simulated_ec2.balancer import balancer
from tests.support.simulated_ec2.cluster import Cluster
from tests.support.simulated_ec2.instances import simulated_ec2

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

NAME = "test-shop"
TOPOLOGY = f"""\
name: {NAME}
provider: ec2
region: {REGION}
zones: [{REGION}a, {REGION}b]
network: 10.78.1.0/24
image: ami-0123456789abcdef0
controllers: [10.78.0.1/32]
shows: [rehearsal]
partial: true
app: {{name: page, source: page, watch: 2s, drain_within: 1s}}
settings: {{app_web_port: 80}}
groups:
  web: {{roles: [app/web], size: m6i.large, cores: 1, memory_mb: 512, min: 1, max: 3}}
"""
PAGE = """\
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

class Page(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"{text}")

ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Page).serve_forever()
"""


def write(cluster: Cli, text: str) -> None:
    folder = cluster.topology.parent / "page"
    folder.mkdir(exist_ok=True)
    (folder / "Procfile").write_text("web: python serve.py\n")
    (folder / "serve.py").write_text(PAGE.format(text=text))


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    path: Path = tmp_path_factory.mktemp("topology") / "t.yml"
    path.write_text(TOPOLOGY)
    with (
        pytest.MonkeyPatch.context() as patch,
        simulated_ec2(NAME, "10.78.0.0/23", lambda name: 768) as aws,
        balancer(aws, "10.78.1.250"),
    ):
        patch.setenv("PRIMETIME_HOME", str(tmp_path_factory.mktemp("home")))
        cli, topology = aws.operator(path), load(str(path))
        cli.run("up", "--yes")
        yield Cluster(cli, aws, up_down.services(topology), topology)
        assert cli.json("down", "--yes", "--purge")["left"] == []


def pages(cluster: Cluster) -> list[str]:
    """The page of each member."""
    every = live.inventory(cluster.topology, cluster.services).every_endpoint("app_web", "http")
    answers = []
    for address, port in every:
        with urllib.request.urlopen(f"http://{address}:{port}/", timeout=30) as answer:
            answers.append(answer.read().decode())
    return answers


def test_a_later_member_serves_the_deployed_release(cluster: Cluster) -> None:
    write(cluster.cli, "first")
    cluster.cli.run("app", "deploy")
    assert pages(cluster) == ["first"]
    cluster.cli.run("scale", "web", "2")
    assert pages(cluster) == ["first", "first"]


def test_a_release_is_installed_on_every_member_and_recorded(cluster: Cluster) -> None:
    write(cluster.cli, "second")
    version = cluster.cli.json("app", "deploy")["version"]
    assert set(pages(cluster)) == {"second"}
    status = cluster.cli.json("app", "status")
    assert (status["version"], len(status["before"])) == (version, 1)
    assert status["visit"]["status"] == 200, "no page through the load balancer"
    cluster.cli.run("app", "rollback")
    assert set(pages(cluster)) == {"first"}
    assert cluster.cli.json("converge")["changes"] == []
