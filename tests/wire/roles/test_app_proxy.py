"""The proxy in front of an app, with real HAProxy: busy and dead releases, HTTPS, and the balancer before it."""

import http.client
import json
import runpy
import shutil
import socket
import ssl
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
from primetime.certificates import own_authority
from primetime.converge.this_host import Peer
from primetime.core.paths import REPO
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.waiting import wait_for
from roles.app.settings import AppWeb
from roles.balancer.routes import routes
from roles.balancer.settings import Balancer
from roles.collector.settings import Collector

pytestmark = [pytest.mark.release, pytest.mark.needs("haproxy")]

TEMPLATES = REPO / "templates" / "app"
NAMES = ("play.show.test", "www.show.test")
VIEWER = "127.0.0.77"
FORGED = {
    **dict.fromkeys(("X-Forwarded-For", "X_Forwarded_For", "X-Real-IP", "Client-IP", "Forwarded"), "forged"),
    **dict.fromkeys(("X-Forwarded-Proto", "X_Forwarded_Proto", "X-Forwarded-Ssl", "X-Forwarded-Host"), "forged"),
}
app_front = SimpleNamespace(**runpy.run_path(REPO / "primetime/agents/standalone/app/app_front.py"))


class Page(BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/crash" and self.server.crashes:
            self.server.crashes -= 1
            return
        if self.path in self.server.slow_paths:
            self.server.resumed.wait()
        self.send_response(self.server.health if self.path == "/up" else 200)
        self.send_header("Seen", json.dumps({name.lower(): self.headers.get_all(name) for name in self.headers}))
        self.send_header("Content-Length", len(self.server.slot))
        self.end_headers()
        self.wfile.write(self.server.slot.encode())

    do_POST = do_GET

    def log_message(self, *words):
        pass


class Proxy(ExitStack):
    def start(self, process="web", is_released=True, **settings):
        folder = Path(self.enter_context(tempfile.TemporaryDirectory(dir="/tmp")))  # a socket's path must be short
        self.port, self.ports = free_port(), {slot: free_port() for slot in app_front.SLOTS}
        (folder / "health").write_text("blue /up\ngreen /up\n")
        ports = {name: free_port() for name in ("metrics_port", "https_port", "proxied_port", "proxied_https_port")}
        self.folder, self.web = folder, AppWeb(port=self.port, **{"max_connections": 200, **ports, **settings})
        authority = own_authority.authority(folder / "authority")
        (folder / "pem").write_text(authority.issue([*NAMES, "vote.show.test"], 1))
        self.trust = ssl.create_default_context(cadata=authority.pem)
        config = Template((TEMPLATES / "haproxy.cfg.j2").read_text(), undefined=StrictUndefined).render(
            app=SimpleNamespace(drain_within_s=30),
            process=process,
            front=self.web,
            origins={name: f"https://{name}" for name in NAMES},
            balancers=["127.0.0.1"],
            certificate=folder / "pem",
            tls_1_2=True,
            address="127.0.0.1",
            slots=list(self.ports.items()),
            health_paths=folder / "health",
            run_path=folder,
        )
        self.visitors = self.enter_context(ThreadPoolExecutor(20))
        self._run(folder, config, *["RELEASED=1"] * is_released)
        assert wait_for((folder / "green.sock").exists, 20)
        self.front = app_front.Front(str(folder / "admin.sock"))
        assert wait_for(self._is_empty, 20)

    def _run(self, folder, config, *variables):
        assert "-m reg" not in config  # the units forbid executable memory, which a regular expression needs
        (folder / "cfg").write_text(config + "\n")
        command = [shutil.which("haproxy") or "/usr/sbin/haproxy", "-dW", "-f", str(folder / "cfg")]  # no warnings
        self.callback(self.enter_context(subprocess.Popen(dies_with_parent(["env", *variables, *command]))).kill)

    def balancer(self, passes_to=("collector", "app"), **settings):
        """Start the cluster's balancer before this proxy, and before pages that answer `collector`."""
        (folder := self.folder / "balancer").mkdir()
        ports = {name: free_port() for name in ("port", "https_port", "app_port", "metrics_port")}
        front = Balancer(passes_to, certificate="own", app_tls=self.web.tls, max_connections=100, **ports, **settings)
        collector, context = (
            Collector(port=free_port(), https_port=free_port()),
            ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER),
        )
        context.load_cert_chain(self.folder / "pem")
        self._serve("collector", HTTPServer(("127.0.0.1", collector.port), Page))
        secure = HTTPServer(("127.0.0.1", collector.https_port), Page)
        secure.socket = context.wrap_socket(secure.socket, server_side=True)
        self._serve("collector", secure)
        hosts = {group: [Peer(group, "127.0.0.1")] for group in ("collector", "app_web")}
        ways = routes(front, collector, self.web, hosts, NAMES, ["127.0.0.1"])
        template = Template((REPO / "templates/balancer/haproxy.cfg.j2").read_text(), undefined=StrictUndefined)
        config = template.render(balancer=front, address="127.0.0.1", run_path=folder, ways=ways)
        self._run(folder, config.replace("inspect-delay 5s", "inspect-delay 2s"))
        assert wait_for(lambda: _is_listening(front.metrics_port), 20)
        return front

    def visit(self, port, url, headers=None, source=VIEWER, preface=b""):
        """A browser's request, whose connection stays open. The response's `seen` has the headers that the app got."""
        scheme, _, name, path = url.split("/", 3)
        line = self.enter_context(socket.create_connection(("127.0.0.1", port), 30, (source, 0)))
        line.sendall(preface)
        if scheme == "https:":
            line = self.enter_context(self.trust.wrap_socket(line, server_hostname=name))
        fields = "".join(f"{key}: {value}\r\n" for key, value in {"Host": name, **(headers or {})}.items())
        line.sendall(f"GET /{path} HTTP/1.1\r\n{fields}\r\n".encode())
        response = self.enter_context(http.client.HTTPResponse(line))
        response.begin()
        response.text, response.seen = response.read().decode(), json.loads(response.getheader("Seen", "{}"))
        return response

    def _is_empty(self):
        try:
            return all(line["status"] == "DOWN" for line in self.front.servers().values())
        except app_front.Failed:
            return False

    def release(self, slot, kind=HTTPServer):
        """By default it handles one request at a time, with a backlog of 5."""
        self._serve(slot, server := kind(("127.0.0.1", self.ports[slot]), Page))
        assert wait_for(lambda: app_front.is_prompt(self.front.servers()[slot]), 20)
        return server

    def _serve(self, slot, server):
        server.slot, server.health, server.slow_paths, server.resumed = slot, 200, {"/slow"}, threading.Event()
        server.handle_error = lambda *_: None  # a check that has timed out has closed its connection
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        for step in (server.server_close, server.shutdown, server.resumed.set):
            self.callback(step)

    def ask(self, path, method="GET"):
        with closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=90)) as connection:
            connection.request(method, path)
            response = connection.getresponse()
            return response.status, response.read().decode().strip()

    def is_slow(self):
        return any(
            line.startswith("prompt,blue,") and ",DOWN," in line for line in self.front.ask("show stat").splitlines()
        )


def _is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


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


def test_a_delivered_request_is_repeated_at_most_once(proxy):
    proxy.start()
    release = proxy.release("blue")
    for method, crashes, status, left in (("GET", 1, 200, 0), ("GET", 9, 502, 7), ("POST", 9, 502, 8)):
        release.crashes = crashes
        assert (proxy.ask("/crash", method)[0], release.crashes) == (status, left)


def test_idle_connections_leave_room_for_new_visitors(proxy):
    proxy.start(max_connections=20)
    proxy.release("blue")
    visits = [proxy.visit(proxy.port, "http://page/") for _ in range(60)]
    assert {visit.text for visit in visits} == {"blue"}
    assert not visits[0].will_close


def test_visits_before_the_first_deploy_are_no_errors_of_the_app(proxy):
    proxy.start(is_released=False)
    assert proxy.ask("/") == (503, "nothing was deployed yet")
    metrics = proxy.visit(proxy.web.metrics_port, "http://page/metrics").text
    assert 'haproxy_backend_http_responses_total{proxy="app",code="5xx"} 0\n' in metrics


@pytest.mark.parametrize("passes_to", [("collector", "app"), ("app",)], ids="+".join)
def test_names_get_https_with_the_viewer_s_address_and_plain_http_redirects(proxy, passes_to):
    proxy.start(tls="proxy", has_balancer=True)
    proxy.release("blue")
    balancer = proxy.balancer(passes_to, plain=False)
    for name in NAMES:
        for port in (proxy.web.https_port, balancer.https_port):
            seen = proxy.visit(port, f"https://{name}/", FORGED).seen
            assert (seen["x-forwarded-for"], seen["x-forwarded-proto"]) == ([VIEWER], ["https"])
            assert "forged" not in str(seen)
        for port in (proxy.port, balancer.port, balancer.app_port):
            moved = proxy.visit(port, f"http://{name}:{port}/a?b=c", {"X-Forwarded-Proto": "https"})
            assert (moved.status, moved.getheader("Location")) == (308, f"https://{name}/a?b=c")
    assert proxy.visit(proxy.port, "http://other.test/a").getheader("Location") == f"https://{NAMES[0]}/a"
    assert proxy.ask("/ready") == (200, "ready")


@pytest.mark.parametrize("plain", [True, False])
def test_the_collectors_keep_their_name_and_their_rule_for_plain_http(proxy, plain):
    proxy.start(tls="proxy", has_balancer=True)
    balancer = proxy.balancer(plain=plain)
    assert proxy.visit(balancer.https_port, "https://vote.show.test/").text == "collector"
    assert proxy.visit(balancer.port, "http://vote.show.test/", source="127.0.0.1").text == "collector"
    if plain:
        assert proxy.visit(balancer.port, "http://vote.show.test/", {"Origin": NAMES[0]}).text == "collector"
    else:
        with pytest.raises(ConnectionError):
            proxy.visit(balancer.port, "http://vote.show.test/")


@pytest.mark.parametrize(("balancers", "scheme"), [((), "http"), (("127.0.0.78",), "http"), ((VIEWER,), "https")])
def test_without_names_only_a_team_s_listed_proxy_may_name_the_scheme(proxy, balancers, scheme):
    proxy.start(has_balancer=True, balancers=balancers)
    proxy.release("blue")
    port = proxy.balancer().app_port
    seen = proxy.visit(port, "http://page/", {"X-Forwarded-For": "forged"}).seen
    assert (seen["x-forwarded-for"], seen["x-forwarded-proto"]) == ([VIEWER], ["http"])
    seen = proxy.visit(port, "http://page/", FORGED | {"X-Forwarded-Proto": "https"}).seen
    assert (seen["x-forwarded-proto"], "forged" in str(seen)) == ([scheme], scheme == "https")


def test_a_balancer_that_is_upgraded_first_reaches_a_host_without_the_proxy_protocol(proxy):
    proxy.start()
    proxy.release("blue")
    assert proxy.visit(proxy.balancer().app_port, "http://page/").text == "blue"


def test_only_a_listed_balancer_may_name_the_viewer(proxy):
    proxy.start(tls="balancer")
    proxy.release("blue")
    port, preface = proxy.web.proxied_https_port, b"PROXY TCP4 192.0.2.7 192.0.2.1 50000 443\r\n"
    seen = proxy.visit(port, "http://page/", source="127.0.0.1", preface=preface).seen
    assert (seen["x-forwarded-for"], seen["x-forwarded-proto"]) == (["192.0.2.7"], ["https"])
    with pytest.raises(ConnectionError):
        proxy.visit(port, "http://page/", preface=preface)
    assert proxy.visit(proxy.port, "http://page/", preface=preface).status == 400
