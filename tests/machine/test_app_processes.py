"""An app with a plain worker on two real hosts: what a deploy starts and reports, and how `app run` ends."""

import os
import pty
import signal
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest
import yaml

from primetime.core.paths import REPO
from tests.conftest import Cli
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

NAME = "test-app-processes"
SERVER = """\
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

class Page(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response({status})
        self.send_header("Location", "https://localhost/")
        self.end_headers()

ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Page).serve_forever()
"""
LIKE_DJANGO = '200 if self.headers["Host"] == "localhost" else 400'


@dataclass(frozen=True)
class App(Cli):
    def declare(self, worker: str = "sleep 1001", status: str = "200", more: str = "", **app: Any) -> None:
        source = self.topology.parent / "page"
        source.mkdir(exist_ok=True)
        (source / "Procfile").write_text(f"web: python serve.py\nworker: {worker}\n{more}")
        (source / "serve.py").write_text(SERVER.format(status=status))
        head = {"name": NAME, "provider": "nspawn", "image": "trixie", "network": "10.78.2.0/24", "shows": ["quiz"]}
        times = {"watch": "8s", "drain_within": "1s", "healthy_within": "15s"}
        declared = {"name": "page", "source": "page", "env": {"SHOW": 'a "$quiz"'}, **times, **app}
        groups = {
            "web": {"roles": ["app/web"], "count": 1, "memory_mb": 192},
            "jobs": {"roles": ["app/process"], "count": 1, "memory_mb": 128},
        }
        self.topology.write_text(yaml.safe_dump({**head, "app": declared, "groups": groups}))

    def deploy(self, *, code: int = 0, **app: Any) -> str:
        self.declare(**app)
        done = self.run("app", "deploy", check=False)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    def sleeps(self, node: str) -> list[str]:
        return self.ssh(node, "ps -o args= -u app | sed -n 's/^sleep //p'").split()


@pytest.fixture(scope="module")
def app(tmp_path_factory: pytest.TempPathFactory) -> Iterator[App]:
    made = App(tmp_path_factory.mktemp("app") / f"{NAME}.yml")
    made.declare()
    with made.converged():
        made.run("verify")
        made.deploy()
        yield made


def test_a_worker_runs_only_on_its_hosts_and_follows_the_release(app: App) -> None:
    app.deploy()
    output = app.deploy(worker="sleep 1002", more="clock: sleep 1003")
    assert (app.sleeps("jobs-1"), app.sleeps("web-1")) == (["1002"], [])
    assert "no host runs the Procfile's process clock" in output
    app.run("app", "rollback")
    assert app.sleeps("jobs-1") == ["1001"]
    assert app.json("converge")["changes"] == []
    app.run("verify")


@pytest.mark.parametrize("worker", ["echo no broker; exit 1", "echo no broker; sleep 5; exit 1"])
def test_a_worker_that_ends_takes_the_release_back_on_all_hosts(app: App, worker: str) -> None:
    app.deploy()
    assert "no broker" in app.deploy(worker=worker, code=3)
    assert app.sleeps("jobs-1") == ["1001"]
    assert app.json("app", "status")["next_steps"] == []


def test_a_deploy_reports_what_a_visitor_gets(app: App) -> None:
    assert ":8100/ answers 200" in app.deploy(visit="/")
    assert "still serves" in app.deploy(status=LIKE_DJANGO, visit="/", code=3)
    assert app.json("app", "status")["visit"]["status"] == 200
    assert ":8100/ answers 400" in app.deploy(status=LIKE_DJANGO)
    assert ":8100/ answers 400" in app.run("app", "status").stdout


def test_a_redirect_at_the_health_path_is_reported_as_one(app: App) -> None:
    output = app.deploy(status="301", code=3)
    assert "answers 301, a redirect to https://localhost/" in output and "firewall" not in output


def test_a_changed_variable_is_named_until_a_converge_has_applied_it(app: App) -> None:
    assert "SHOW" not in app.deploy()
    assert "SHOW" in app.deploy(env={"SHOW": "news"})
    app.run("converge")
    pid = app.ssh("jobs-1", "systemctl show -P MainPID primetime-app-process").strip()
    assert "SHOW=news" in app.ssh("jobs-1", f"runuser -u app cat /proc/{pid}/environ")
    app.declare()
    app.run("converge")


def test_a_good_deploy_logs_no_alert(app: App) -> None:
    app.deploy(more="# another release")
    assert "Server app/" not in app.ssh("web-1", "journalctl -q -p warning -u primetime-app-web")


@pytest.mark.parametrize("at_terminal", [True, False])
def test_ctrl_c_ends_a_command_on_the_host(app: App, at_terminal: bool) -> None:
    keyboard, terminal = pty.openpty()
    command = ["setsid", "--ctty"] if at_terminal else ["setsid"]
    command += ["bin/primetime", "app", "run", "-t", str(app.topology), "--node", "web-1", "--", "sleep", "1004"]
    stream = terminal if at_terminal else subprocess.DEVNULL
    with subprocess.Popen(command, cwd=REPO, stdin=stream, stdout=stream, stderr=stream) as process:
        try:
            wait_for(lambda: app.sleeps("web-1"), "the command", 120)
        finally:
            os.write(keyboard, b"\x03") if at_terminal else os.killpg(process.pid, signal.SIGINT)
    wait_for(lambda: not app.sleeps("web-1"), "the end of the command", 60)
    os.close(keyboard)
    os.close(terminal)
    assert process.returncode == 130


def test_a_command_has_its_own_output_and_exit_code(app: App) -> None:
    done = app.run("app", "run", "--node", "jobs-1", "--", "sh", "-c", "echo $SHOW; exit 7", check=False)
    assert (done.returncode, done.stdout) == (7, 'a "$quiz"\n')
