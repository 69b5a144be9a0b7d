"""Releases an app on two real hosts behind a balancer: visitors notice neither good nor bad releases."""

import itertools
import os
import signal
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml

from primetime.core.paths import REPO
from primetime.inventory.live import live
from primetime.topology import load
from tests.conftest import Cli
from tests.support.crowd import Visitors

pytestmark = pytest.mark.release

NAME = "test-app"
REQUESTS = 20_000
SERVER = """\
import os, sys, threading, time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

class Page(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1  # an answer leaves in one piece: half of one cannot be asked for again
    def do_GET(self):
        body = ({body!r} + os.environ.get("MOOD", "")).encode()
        self.send_response({status} if self.path == "/up" else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
    def log_message(self, *words):
        pass

ThreadingHTTPServer.request_queue_size = 128
{more}
time.sleep(0.5)
ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Page).serve_forever()
"""
DIES = "threading.Timer({after_s}, lambda: os._exit(7)).start()"


@dataclass(frozen=True)
class Deployed(Cli):
    """The topology, its app's folder, and where visitors connect."""

    source: Path = Path()
    way_in: tuple[str, int] = ("", 0)

    def declare(self, **app: Any) -> None:
        groups = {
            "web": {"roles": ["app/web"], "count": 2, "memory_mb": 192},
            "balancer": {"roles": ["balancer"], "count": 1, "memory_mb": 128},
        }
        head = {"name": NAME, "provider": "nspawn", "image": "bookworm", "shows": ["rehearsal"], "partial": True}
        app_keys = {"name": "page", "source": str(self.source), "health": "/up", "healthy_within": "10s", **app}
        self.topology.write_text(yaml.safe_dump({**head, "app": app_keys, "groups": groups}))

    def write(self, body: str, status: int = 200, more: str = "") -> None:
        (self.source / "Procfile").write_text("web: python serve.py\n")
        (self.source / "serve.py").write_text(SERVER.format(body=body, status=status, more=more))

    def serving(self) -> set[str]:
        return {each["version"] for each in self.json("app", "status")["processes"]}


@pytest.fixture(scope="module")
def app(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployed]:
    folder = tmp_path_factory.mktemp("app")
    made = Deployed(folder / f"{NAME}.yml", source=folder / "page")
    made.source.mkdir()
    made.declare(watch="70s")
    made.write("first")
    with made.converged():
        made.run("app", "deploy")
        [way_in] = live(load(str(made.topology))).every_endpoint("balancer", "app")
        yield Deployed(made.topology, source=made.source, way_in=way_in)


def test_no_request_fails_while_releases_change(app: Deployed) -> None:
    with Visitors(*app.way_in) as crowd:
        for number in itertools.count():
            app.write(f"release {number}")
            app.run("app", "deploy")
            if crowd.number >= REQUESTS:
                break
        crowd.more(200)
    assert crowd.failed == {}
    assert crowd.kept > REQUESTS / 10
    assert f"release {number}" in crowd.answers


def test_a_release_that_never_answers_gets_no_traffic(app: Deployed) -> None:
    before = app.serving()
    app.write("nobody sees this", status=503)
    with Visitors(*app.way_in) as crowd:
        done = app.run("app", "deploy", check=False)
        crowd.more(200)
    assert (done.returncode, crowd.failed) == (3, {})
    assert "did not answer in time: GET /up answers 503 nobody sees this" in done.stderr
    assert "firewall" not in done.stderr
    assert "nobody sees this" not in crowd.answers
    assert app.serving() == before


def test_a_release_that_fails_on_the_second_host_is_reverted_on_the_first(app: Deployed) -> None:
    before = app.serving()
    app.write("half", more="if os.uname().nodename == 'web-2': sys.exit('no table here')")
    with Visitors(*app.way_in) as crowd:
        done = app.run("app", "deploy", check=False)
        crowd.more(200)
    assert (done.returncode, crowd.failed) == (3, {})
    assert "web-2: release" in done.stderr and "no table here" in done.stderr
    assert app.serving() == before


def test_the_previous_release_takes_over_from_one_that_dies_after_a_minute(app: Deployed) -> None:
    before = app.serving()
    app.write("mortal", more=DIES.format(after_s=60))
    with Visitors(*app.way_in) as crowd:
        done = app.run("app", "deploy", check=False)
        crowd.more(200)
    assert (done.returncode, crowd.failed) == (3, {})
    assert "switched back from release" in done.stderr and "it ended by itself" in done.stderr
    assert crowd.answers["mortal"] > 200
    assert app.serving() == before


def test_a_deploy_killed_at_any_step_completes_when_it_is_repeated(app: Deployed) -> None:
    app.declare(watch="1s", drain_within="1s")
    app.run("converge")
    with Visitors(*app.way_in, visitors=2) as crowd:
        for step in itertools.count(1):
            app.write(f"after {step}")
            if not killed(app, step):
                break
            app.run("app", "deploy")
            assert len(app.serving()) == 1
            crowd.more(20)
            assert f"after {step}" in crowd.answers
    assert crowd.failed == {}
    assert step > 8
    assert app.json("converge")["changes"] == []


def test_a_changed_environment_is_applied_without_a_failed_request(app: Deployed) -> None:
    app.declare(watch="1s", drain_within="1s", env={"MOOD": ", merrily"})
    with Visitors(*app.way_in) as crowd:
        app.run("converge")
        crowd.more(200)
    assert crowd.failed == {}
    assert any(answer.endswith(", merrily") for answer in crowd.answers)
    assert app.json("converge")["changes"] == []


def killed(app: Deployed, step: int) -> bool:
    """Whether a deploy was killed when it said its line of this number; it may have ended before."""
    command = ["bin/primetime", "app", "deploy", "-v", "-t", str(app.topology)]
    with subprocess.Popen(
        command, cwd=REPO, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, start_new_session=True
    ) as process:
        assert process.stderr
        for _ in range(step):
            if not process.stderr.readline():
                return False
        os.killpg(process.pid, signal.SIGKILL)
    return True
