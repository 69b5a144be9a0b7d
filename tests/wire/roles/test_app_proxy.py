"""The proxy in front of an app, with real HAProxy: it tells a busy release from a dead one."""

import http.client
import runpy
import shutil
import subprocess
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from http.server import BaseHTTPRequestHandler, HTTPServer, ThreadingHTTPServer
from pathlib import Path
from types import SimpleNamespace

import pytest
from jinja2 import StrictUndefined, Template

from bench.ports import free_port
from primetime.core.paths import REPO
from primetime.core.subprocesses import dies_with_parent
from primetime.core.waiting import wait_for
from roles.app.settings import AppWeb

pytestmark = pytest.mark.needs("haproxy")

TEMPLATES = REPO / "templates" / "app"
app_front = SimpleNamespace(**runpy.run_path(TEMPLATES / "app_front.py"))


class Page(BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path in self.server.slow_paths:
            self.server.resumed.wait()
        self.send_response(self.server.health if self.path == "/up" else 200)
        self.end_headers()
        self.wfile.write(self.server.slot.encode())

    do_POST = do_GET

    def log_message(self, *words):
        pass


class Proxy(ExitStack):
    def start(self, process="web", **settings):
        folder = Path(self.enter_context(tempfile.TemporaryDirectory(dir="/tmp")))  # a socket's path must be short
        self.port, self.ports = free_port(), {slot: free_port() for slot in app_front.SLOTS}
        (folder / "health").write_text("blue /up\ngreen /up\n")
        config = Template((TEMPLATES / "haproxy.cfg.j2").read_text(), undefined=StrictUndefined).render(
            app=SimpleNamespace(drain_within_s=30),
            process=process,
            front=AppWeb(port=self.port, metrics_port=free_port(), max_connections=200, **settings),
            address="127.0.0.1",
            slots=list(self.ports.items()),
            health_paths=folder / "health",
            run_path=folder,
        )
        (folder / "cfg").write_text(config + "\n")
        command = [shutil.which("haproxy") or "/usr/sbin/haproxy", "-dW", "-f", str(folder / "cfg")]  # no warnings
        self.visitors = self.enter_context(ThreadPoolExecutor(20))
        self.callback(self.enter_context(subprocess.Popen(dies_with_parent(["env", "RELEASED=1", *command]))).kill)
        assert wait_for((folder / "green.sock").exists, 20)
        self.front = app_front.Front(str(folder / "admin.sock"))
        assert wait_for(self._is_empty, 20)

    def _is_empty(self):
        try:
            return all(line["status"] == "DOWN" for line in self.front.servers().values())
        except app_front.Failed:
            return False

    def release(self, slot, kind=HTTPServer):
        """By default it handles one request at a time, with a backlog of 5."""
        server = kind(("127.0.0.1", self.ports[slot]), Page)
        server.slot, server.health, server.slow_paths, server.resumed = slot, 200, {"/slow"}, threading.Event()
        server.handle_error = lambda *_: None  # a check that has timed out has closed its connection
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        for step in (server.server_close, server.shutdown, server.resumed.set):
            self.callback(step)
        assert wait_for(lambda: app_front.is_prompt(self.front.servers()[slot]), 20)
        return server

    def ask(self, path, method="GET"):
        with closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=90)) as connection:
            connection.request(method, path)
            response = connection.getresponse()
            return response.status, response.read().decode().strip()

    def is_slow(self):
        return any(
            line.startswith("prompt,blue,") and ",DOWN," in line for line in self.front.ask("show stat").splitlines()
        )


@pytest.fixture
def proxy():
    with Proxy() as started:
        yield started


def test_visitors_wait_for_a_release_whose_backlog_is_full(proxy):
    proxy.start()
    release = proxy.release("blue")
    visits = [proxy.visitors.submit(proxy.ask, "/slow") for _ in range(9)]
    assert wait_for(proxy.is_slow, 30)
    time.sleep(1)  # a check with a short limit for its connection would have failed by now
    assert app_front.is_busy(proxy.front.servers()["blue"])
    release.resumed.set()
    assert {visit.result() for visit in visits} == {(200, "blue")}


def test_a_host_with_a_slow_health_path_is_ready_only_while_it_answers_visitors(proxy):
    proxy.start()
    proxy.release("blue", ThreadingHTTPServer).slow_paths.add("/up")
    assert wait_for(lambda: proxy.ask("/ready") == (503, "no release answers"), 30)
    assert proxy.ask("/page") == (200, "blue")
    assert proxy.ask("/ready") == (200, "ready")


def test_the_standby_takes_over_from_a_dead_release(proxy):
    proxy.start()
    blue, _ = proxy.release("blue"), proxy.release("green")
    proxy.front.set("green", "drain")
    assert proxy.front.servers()["green"]["status"] == "DRAIN"
    assert {proxy.ask("/page") for _ in range(4)} == {(200, "blue")}
    blue.shutdown()
    blue.server_close()
    assert proxy.ask("/page", "POST") == (200, "green")


@pytest.mark.parametrize("fault", [{"health": 503}, {"slow_paths": {"/up"}}], ids=["unhealthy", "hanging"])
def test_a_broken_release_loses_its_visitors(proxy, fault):
    proxy.start(request_timeout_s=1)
    vars(proxy.release("blue")).update(fault)
    assert wait_for(lambda: proxy.front.servers()["blue"]["status"] == "DOWN", 30)
    assert proxy.ask("/page")[0] == proxy.ask("/ready")[0] == 503


def test_a_busy_worker_gets_fetched_jobs_but_asks_for_no_more(proxy):
    proxy.start("worker")
    release = proxy.release("blue")
    jobs = [proxy.visitors.submit(proxy.ask, "/slow", "POST") for _ in range(8)]
    assert wait_for(proxy.is_slow, 30)
    jobs.append(proxy.visitors.submit(proxy.ask, "/slow", "POST"))
    assert proxy.ask("/up")[0] == 503
    release.resumed.set()
    assert {job.result() for job in jobs} == {(200, "blue")}
