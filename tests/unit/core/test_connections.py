"""Connections to the cluster's hosts ignore proxies, and name the host if its ssh fails."""

import socket
import tempfile
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.error import HTTPError

import pytest

from primetime.core import connections, http_client
from primetime.core.ssh import login_folders


class Redirecting(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(302 if self.path == "/old" else 200)
        self.send_header("Location", "/new")
        self.end_headers()
        self.wfile.write(self.path.encode())


@pytest.fixture
def url():
    with HTTPServer(("127.0.0.1", 0), Redirecting) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_a_proxy_variable_is_ignored(url, monkeypatch):
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:9")
    monkeypatch.setenv("no_proxy", "")
    with http_client.urlopen(f"{url}/old", 30) as response:
        assert response.read() == b"/new"


def test_a_redirect_can_be_refused(url):
    with pytest.raises(HTTPError, match="302"):
        http_client.urlopen(f"{url}/old", 30, redirects=False)


@pytest.mark.needs("ssh")
def test_a_failed_login_names_the_host_and_leaves_no_folder(tmp_path, monkeypatch):
    monkeypatch.setattr(connections, "_routes", {})
    monkeypatch.setattr(tempfile, "tempdir", "/tmp")
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        (tmp_path / "config").write_text(f"HostName 127.0.0.1\nPort {closed.getsockname()[1]}\n")
        connections.set_route("127.0.0.2", connections.Route(str(tmp_path / "config"), "store-1"))
        with pytest.raises(OSError, match=r"ssh to store-1: .*Connection refused"):
            connections.connect(("127.0.0.2", 9), 30)
    assert not list(Path(tempfile.gettempdir()).glob(f"{login_folders.cluster_prefix(tmp_path)}*"))
