"""A running app gets a name, the collectors' key and a database, and its certificate is renewed."""

import http.client
import json
import socket
import ssl
from contextlib import closing

import pytest

from primetime.inventory.live import live
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from tests.support.hosts.edited_cluster import Edited
from tests.support.servers.pebble import acme_server
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

NAME = "play.internal"
TOPOLOGY = {
    **{"name": "test-app-https", "provider": "nspawn", "image": "bookworm", "shows": ["quiz"], "partial": True},
    "app": {"name": "page", "source": "page", "watch": "1s", "drain_within": "1s"},
    "groups": {
        "front": {"roles": ["balancer", "collector"], "count": 1, "memory_mb": 320},
        "web": {"roles": ["app/web"], "count": 1, "memory_mb": 256},
    },
}
PAGE = """\
import json, os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

class Page(BaseHTTPRequestHandler):
    def do_GET(self):
        wants_https = "TOKEN_KEY" in os.environ  # as Django with SECURE_SSL_REDIRECT
        self.send_response(301 if wants_https and self.headers["X-Forwarded-Proto"] != "https" else 200)
        self.end_headers()
        seen = self.headers["X-Forwarded-For"], self.headers["X-Forwarded-Proto"], os.environ.get("TOKEN_KEY")
        self.wfile.write(json.dumps(seen).encode())

ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Page).serve_forever()
"""


def visit(address, port, trust=None):
    with closing(http.client.HTTPConnection(address, port, timeout=30)) as connection:
        connection.connect()
        if trust:
            connection.sock = trust.wrap_socket(connection.sock, server_hostname=NAME)
        connection.request("GET", "/", headers={"Host": NAME})
        response = connection.getresponse()
        return json.load(response) if response.status == 200 else response.getheader("Location")


def test_a_running_app_becomes_the_show_s_page(tmp_path, tmp_path_factory, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path_factory.mktemp("home")))
    (tmp_path / "page").mkdir()
    (tmp_path / "page/page.py").write_text(PAGE)
    (procfile := tmp_path / "page/Procfile").write_text("web: python page.py\n")
    with acme_server(tmp_path_factory.mktemp("acme")) as issuer, Edited.of(tmp_path, TOPOLOGY).converged() as cluster:
        issuer.trust(monkeypatch)
        inventory = live(load(str(cluster.topology)))
        front, [viewer] = inventory.located["front-1"].address, inventory.controllers
        cluster.run("app", "deploy")
        assert visit(front, 8000) == [viewer, "http", None]

        with socket.create_server((viewer, 0)) as database:
            port = database.getsockname()[1]
            connect = f"python3 -c \"import socket; socket.create_connection(('{viewer}', {port}), 2)\""
            procfile.write_text(f"web: python page.py\nrelease: {connect}\n")
            assert "reaches: [HOST:PORT]" in cluster.run("app", "deploy", check=False).stderr
            app = {"names": [NAME], "secrets": {"TOKEN_KEY": "collector_token_key"}, "reaches": [f"{viewer}:{port}"]}
            settings = {
                **{"certificate": "given", "names": ["vote.internal"], "plain": False, "tokens": "marked"},
                **{"acme_directory": issuer.directory, "acme_dns": str(issuer.program), "acme_wait_s": 0},
            }
            settings = {f"collector_{key}": value for key, value in settings.items()}
            cluster.declare({**TOPOLOGY, "app": TOPOLOGY["app"] | app, "settings": settings})
            cluster.run("up", "--yes")
            assert cluster.json("certificate", "renew")["installed"] == ["web-1", "front-1"]
            assert f"https://{NAME}/ answers 200" in cluster.run("app", "deploy").stdout
            assert cluster.run("ssh", "front-1", "--", connect, check=False).returncode == 1

        assert cluster.json("certificate", "renew", "--now")["installed"] == ["web-1", "front-1"]
        key = secrets.value(load(str(cluster.topology)), "collector_token_key").text
        trust = ssl.create_default_context(cadata=issuer.root)
        wait_for(lambda: visit(front, 443, trust) == [viewer, "https", key], "the page over HTTPS", 30)
        assert visit(front, 80) == f"https://{NAME}/"
        read = cluster.run("app", "run", "--", "cat", "/etc/primetime/app/certificate.pem", check=False)
        assert "Permission denied" in read.stderr
        assert cluster.json("converge")["changes"] == []
        cluster.run("verify")
