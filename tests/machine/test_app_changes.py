"""An app on one real host, written as for Heroku: a new health path, rollbacks, and what visitors send."""

import json
import os
import signal
import subprocess
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest
import yaml

from primetime.core import http_client
from primetime.core.paths import REPO
from primetime.inventory.live import live
from primetime.inventory.records import app_release
from primetime.topology import load
from tests.conftest import Cli
from tests.support.crowd import Visitors
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

NAME = "test-app-changes"
SERVER = """\
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

class Page(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1
    def do_GET(self):
        clients = ",".join(self.headers.get_all("X-Forwarded-For", []))
        body = (clients if self.path == "/client" else os.environ["BODY"]).encode()
        self.send_response(200 if self.path in ("/", "/client", os.environ["HEALTH"]) else 404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
    def log_message(self, *words):
        pass

ThreadingHTTPServer(("0.0.0.0", int(os.environ["PORT"])), Page).serve_forever()
"""


@dataclass(frozen=True)
class App(Cli):
    """A topology, with the app's folder beside it."""

    def declare(self, body: str, health: str, watch: str = "1s") -> None:
        source = self.topology.parent / "page"
        source.mkdir(exist_ok=True)
        (source / "Procfile").write_text(f"web: BODY={body} HEALTH={health} python serve.py\n")
        (source / "serve.py").write_text(SERVER)
        head = {"name": NAME, "provider": "nspawn", "image": "bookworm", "shows": ["rehearsal"]}
        app = {"name": "page", "source": "page", "health": health, "watch": watch, "drain_within": "1s"}
        groups = {"web": {"roles": ["app/web"], "count": 1, "memory_mb": 192}}
        self.topology.write_text(yaml.safe_dump({**head, "app": app, "groups": groups}))

    def deploy(self, body: str, health: str) -> dict[str, Any]:
        self.declare(body, health)
        return self.json("app", "deploy")

    def endpoint(self) -> tuple[str, int]:
        return live(load(str(self.topology))).endpoint("app_web", "http")

    def get(self, path: str = "", **headers: str) -> str:
        request = urllib.request.Request("http://{}:{}/".format(*self.endpoint()) + path, headers=headers)
        with http_client.urlopen(request, timeout=60) as answer:
            return str(answer.read().decode())


@pytest.fixture(scope="module")
def app(tmp_path_factory: pytest.TempPathFactory) -> Iterator[App]:
    made = App(tmp_path_factory.mktemp("app") / f"{NAME}.yml")
    made.declare("first", "/up")
    with made.converged():
        yield made


def test_deploy_prints_the_app_s_address(app: App) -> None:
    app.declare("first", "/up")
    url = "http://{}:{}/".format(*app.endpoint())
    assert url in app.run("app", "deploy").stdout
    assert app.json("app", "deploy")["url"] == url


def test_an_app_that_listens_on_every_address_passes_the_checks(app: App) -> None:
    app.deploy("first", "/up")
    app.run("converge")
    app.run("verify")


def test_a_visitor_cannot_choose_the_address_that_the_app_sees(app: App) -> None:
    app.deploy("first", "/up")
    assert app.get("client", **{"X-Forwarded-For": "203.0.113.7"}) == app.get("client") != ""


def test_a_release_brings_its_health_path_and_takes_it_back(app: App) -> None:
    app.deploy("old", "/up")
    with Visitors(*app.endpoint(), visitors=2) as crowd:
        app.declare("new", "/healthz")
        app.run("converge")  # the serving release does not answer at the new path
        assert app.get("ready") == "ready\n"
        app.run("app", "deploy")
        assert app.get() == "new"
        app.ssh("web-1", "systemctl", "reload", "primetime-app-web")
        app.run("app", "rollback")
        assert app.get() == "old"
        app.deploy("newer", "/live")  # without a converge
        crowd.more(20)
    assert (crowd.failed, app.get()) == ({}, "newer")
    app.run("converge")
    assert app.json("converge")["changes"] == []


def test_a_repeated_rollback_never_returns_to_the_withdrawn_release(app: App) -> None:
    app.deploy("oldest", "/up")
    app.deploy("good", "/up")
    bad = app.deploy("bad", "/up")["version"]
    app.declare("bad", "/up", watch="1h")
    app.run("converge")
    command = ["bin/primetime", "app", "rollback", "-t", str(app.topology)]
    with subprocess.Popen(command, cwd=REPO, stdin=subprocess.DEVNULL, start_new_session=True) as rollback:
        wait_for(lambda: app_release.history(load(str(app.topology))).is_rolling_back, "the watch", 240)
        os.killpg(rollback.pid, signal.SIGINT)
    assert rollback.returncode == 130
    end_the_watch(app)
    app.run("app", "rollback")
    assert app.get() == "good"
    app.run("app", "rollback")
    assert app.get() == "oldest"
    refused = app.run("app", "rollback", check=False)
    assert (refused.returncode, bad in refused.stderr, app.get()) == (2, True, "oldest")
    app.run("app", "rollback", bad)
    assert app.get() == "bad"


def end_the_watch(app: App) -> None:
    """As when the hour has passed. Later watches last a second."""
    app.declare("bad", "/up")
    app.run("converge")
    record = "/var/lib/primetime-app/web.json"
    ended = json.dumps({**json.loads(app.ssh("web-1", "cat", record)), "until": 0})
    app.ssh("web-1", "sh", "-c", f"echo '{ended}' > {record}.test && mv {record}.test {record}")
