"""The real Prometheus and prober try each address of the phones' name. All servers are in a network of their own."""

import ctypes
import json
import socket
import socketserver
import ssl
import struct
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest
import yaml
from jinja2 import Environment, FileSystemLoader, StrictUndefined

from primetime.core.paths import REPO
from primetime.inventory.prometheus_targets import address_probes, public_probes
from primetime.rolespec.incidents import PUBLIC
from primetime.shows.ready.gauges import Latest
from primetime.topology import parse
from roles.monitoring.settings import Monitoring
from tests.support.docs.ec2_page import write_certificate
from tests.support.production import PRODUCTION
from tests.support.servers.prometheus_server import prometheus_server
from tests.support.waiting import wait_for

pytestmark = [
    pytest.mark.release,
    pytest.mark.needs("namespaces", "mount", "prometheus", "prometheus-blackbox-exporter"),
]

CLONE_NEWNET = 0x40000000
NAME, ALIVE, DEAD = "vote.show.test", "127.0.0.2", "127.0.0.3"
URL = f"https://{NAME}/live"
TYPE_A = 1


class NameServer(socketserver.BaseRequestHandler):
    """Gives every name both addresses, the living one first."""

    def handle(self) -> None:
        query, connection = self.request
        name_end = query.index(b"\0", 12) + 1
        question = query[12 : name_end + 4]
        [kind] = struct.unpack_from("!H", query, name_end)
        addresses = (ALIVE, DEAD) if kind == TYPE_A else ()
        header = query[:2] + struct.pack("!5H", 0x8180, 1, len(addresses), 0, 0)
        record = struct.pack("!3HIH", 0xC00C, TYPE_A, 1, 60, 4)  # its name points to the question
        answers = b"".join(record + socket.inet_aton(address) for address in addresses)
        connection.sendto(header + question + answers, self.client_address)


class Balancer(BaseHTTPRequestHandler):
    """Answers only requests for its name."""

    def do_GET(self) -> None:
        self.send_response(200 if (self.headers["Host"], self.path) == (NAME, "/live") else 404)
        self.end_headers()
        self.wfile.write(b"live\n")


@pytest.fixture
def stack() -> Iterator[ExitStack]:
    """Moves this thread, and all that it starts, to a network that has only loopback."""
    libc = ctypes.CDLL(None, use_errno=True)
    with Path("/proc/thread-self/ns/net").open() as before, ExitStack() as started:
        assert libc.unshare(CLONE_NEWNET) == 0
        started.callback(libc.setns, before.fileno(), CLONE_NEWNET)
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        yield started


def serve(stack: ExitStack, server: socketserver.BaseServer) -> None:
    stack.enter_context(server)
    Thread(target=server.serve_forever, daemon=True).start()
    stack.callback(server.shutdown)


def start_balancer(stack: ExitStack, folder: Path) -> None:
    """It refuses a handshake without its name, as a shared balancer would."""
    write_certificate(folder, NAME)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(folder / "chain.pem", folder / "key.pem")
    tls.sni_callback = lambda _, name, __: None if name == NAME else ssl.ALERT_DESCRIPTION_UNRECOGNIZED_NAME
    server = ThreadingHTTPServer((ALIVE, 443), Balancer)
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    serve(stack, server)


def render_config(folder: Path, settings: Monitoring) -> str:
    data = yaml.safe_load(PRODUCTION)
    data["settings"] = {"collector_names": [NAME], "collector_certificate": "given"}
    probes = public_probes(parse(yaml.safe_dump(data), "t.yml"), "watch-1")
    (folder / "probes.json").write_text(json.dumps(probes))
    (folder / "rules.yml").write_text("groups: []")
    values = {"monitoring": settings, "address": "127.0.0.1", "node_name": "watch-1", "topology": "test"}
    values |= {"targets": folder, "rules": "rules.yml", "members": {"scrapes": [], "probes": []}}
    values["address_probes"] = address_probes(probes)
    templates = Environment(loader=FileSystemLoader(REPO), undefined=StrictUndefined)
    return templates.get_template("templates/monitoring/prometheus.yml.j2").render(values)


def test_a_dead_address_fails_its_probe_although_the_name_answers(stack: ExitStack, tmp_path: Path) -> None:
    serve(stack, socketserver.UDPServer(("127.0.0.1", 53), NameServer))
    start_balancer(stack, tmp_path)
    resolver = tmp_path / "resolv.conf"
    resolver.write_text("nameserver 127.0.0.1\n")
    with_resolver = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"', str(resolver)]
    settings = Monitoring()
    options = [f"--config.file={REPO}/templates/monitoring/prober.yml.j2"]
    options.append(f"--web.listen-address=127.0.0.1:{settings.prober_port}")
    prober = stack.enter_context(subprocess.Popen([*with_resolver, "prometheus-blackbox-exporter", *options]))
    stack.callback(prober.kill)
    server = stack.enter_context(prometheus_server(tmp_path, render_config(tmp_path, settings), prefix=with_resolver))

    def read_probes() -> dict[str, float]:
        samples = Latest(server.url).now(f"probe_success{{job='probe',group='{PUBLIC}',node='watch-1'}}")
        return {labels["instance"]: value for labels, value in samples}

    expected = {URL: 1, f"{URL} via {ALIVE}:443": 1, f"{URL} via {DEAD}:443": 0}
    wait_for(lambda: read_probes() == expected, "each address has its own result")
