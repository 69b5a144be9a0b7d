"""The port of `open` serves its caller, and no other account of the machine."""

import os
import queue
import socket
import socketserver
import subprocess
import threading
from contextlib import contextmanager

import pytest

from primetime.core.hosts import own_port

NOBODY = 65534
ASK = 'exec 3<>"/dev/tcp/127.0.0.1/$0"; echo hello >&3; "$@" <&3'


@contextmanager
def serving(server):
    threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
    try:
        yield server
    finally:
        server.shutdown()


@pytest.fixture
def port():
    """Leads to a service that repeats a line. `events` has what the service has received, and each refusal."""
    events = queue.Queue()

    class Echo(socketserver.StreamRequestHandler):
        def handle(self):
            events.put(line := self.rfile.readline())
            self.wfile.write(line)

    service = socketserver.TCPServer(("127.0.0.1", 0), Echo)
    with service, serving(service), own_port.OwnPort(0, lambda: events.put("refused")) as port:
        port.target, port.events = service.server_address, events
        yield port


def ask_as_nobody(port, then="cat"):
    command = ["bash", "-c", ASK, str(port.port), then]
    return subprocess.run(command, user=NOBODY, cwd="/", capture_output=True, timeout=60).stdout


@pytest.mark.parametrize("address", ["127.0.0.1", "::ffff:127.0.0.1"])
def test_the_caller_gets_a_large_answer_after_it_has_stopped_sending(port, address):
    if ":" in address and not os.path.exists("/proc/net/tcp6"):  # noqa: PTH110
        pytest.skip("this kernel has no IPv6")
    line = b"x" * 1_000_000
    with serving(port), socket.create_connection((address, port.port), 60) as client:
        client.sendall(line)
        client.shutdown(socket.SHUT_WR)
        assert client.makefile("rb").read() == line


@pytest.mark.needs("users")
def test_another_account_is_refused_unless_it_has_called_sudo(port, monkeypatch):
    monkeypatch.delenv("SUDO_UID", raising=False)
    with serving(port):
        assert (ask_as_nobody(port), port.events.get(timeout=60)) == (b"", "refused")
        monkeypatch.setenv("SUDO_UID", str(NOBODY))
        assert ask_as_nobody(port) == b"hello\n"


@pytest.mark.needs("users")
def test_a_request_whose_sender_has_already_gone_is_refused(port):
    ask_as_nobody(port, then="true")
    with serving(port):
        assert port.events.get(timeout=60) == "refused"


@pytest.mark.merge
@pytest.mark.needs("users", "lsof")
def test_lsof_names_the_owner_of_the_client_and_not_of_the_server():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        server = listener.getsockname()
        with subprocess.Popen(["bash", "-c", ASK, str(server[1]), "cat"], user=NOBODY, cwd="/"):
            connection, client = listener.accept()
            with connection:
                assert own_port._ask_lsof(client, server) == NOBODY
                assert own_port._ask_lsof(("127.0.0.2", client[1]), server) is None
                connection.recv(100)
