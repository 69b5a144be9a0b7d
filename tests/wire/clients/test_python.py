"""The reference client in Python with real collectors: everything that `send` accepted is stored despite all kills."""

import io
import json
import random
import signal
import socketserver
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import islice
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from urllib.error import HTTPError

import pytest

from bench.ports import free_port
from primetime.core.event import ULID
from tests.support.python_client import FILE, load, viewer_token
from tests.support.recorded_data import unpack
from tests.support.servers.collector_server import SHOW, Server, collector
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

# argv: outbox, address, how many. Prints each id once `send` has returned, and stays.
SENDER = """
import sys, time
import primetime_client
client = primetime_client.Client([sys.argv[2]], sys.argv[1])
for number in range(int(sys.argv[3])):
    print(client.send({"show": "%s", "pos_ms": number, "user": f"u{number}", "type": "answer"}), flush=True)
time.sleep(600)
"""


client_module = load()


@pytest.fixture
def server() -> Iterator[Server]:
    with collector() as running:
        yield running


def address(server: Server) -> str:
    return f"http://127.0.0.1:{server.settings.port}"


def client_of(server: Server, outbox: Path, **more: Any) -> Any:
    return client_module.Client([address(server)], str(outbox), **more)


def an_event(number: int, **changes: Any) -> dict[str, Any]:
    return {"show": SHOW, "pos_ms": number, "user": f"u{number}", "type": "answer", **changes}


def identities(server: Server) -> set[bytes]:
    """The different events in the spool: a resend has the same bytes."""
    return set(server.stored())


def ids(events: set[bytes]) -> list[str]:
    return sorted(json.loads(event)["id"] for event in events)


def test_an_event_gets_a_ulid_and_is_stored_with_its_fields(server: Server, tmp_path: Path) -> None:
    with client_of(server, tmp_path / "outbox.db") as client:
        event_id = client.send(an_event(7, data={"text": "söß \u2028, half \ud83c"}))
        assert client.flush(60)
    (stored,) = identities(server)
    assert ULID.fullmatch(event_id)
    assert json.loads(stored) == {"id": event_id, **an_event(7, data={"text": "söß \u2028, half \ud83c"})}


def test_nothing_is_lost_while_collectors_are_killed_again_and_again(server: Server, tmp_path: Path) -> None:
    sent = []
    with client_of(server, tmp_path / "outbox.db") as client:
        for number in range(600):
            sent.append(client.send(an_event(number)))
            if number % 200 == 150:
                server.kill()
                server.start()
        assert client.flush(60), client.trouble
    assert ids(identities(server)) == sorted(sent)


def test_the_next_program_delivers_the_events_of_a_killed_one(server: Server, tmp_path: Path) -> None:
    server.kill()
    outbox = tmp_path / "outbox.db"
    command = [sys.executable, "-c", SENDER % SHOW, str(outbox), address(server), "50"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, cwd=FILE.parent) as program:
        assert program.stdout
        sent = [program.stdout.readline().strip() for _ in range(50)]
        program.send_signal(signal.SIGKILL)
    server.start()
    with client_of(server, outbox) as client:
        assert client.flush(60), client.trouble
    assert ids(identities(server)) == sorted(sent)


def test_only_the_invalid_event_of_a_batch_is_set_aside(server: Server, tmp_path: Path) -> None:
    server.kill()  # so that all of them go out as one batch
    with client_of(server, tmp_path / "outbox.db") as client:
        good = [client.send(an_event(number)) for number in range(20)]
        bad = client.send(an_event(0, show="never-declared"))
        good += [client.send(an_event(number)) for number in range(20)]
        server.start()
        assert client.flush(60), client.trouble
        (parked,) = client.parked()
    assert (parked.id, parked.reason.startswith("400 event 0 has a show that is not declared")) == (bad, True)
    assert ids(identities(server)) == sorted(good)


def test_the_client_waits_for_a_full_spool_and_sends_the_same_bytes_again(tmp_path: Path) -> None:
    with collector(spool_budget_mb=5) as server:
        while server.post([an_event(0, id=client_module.new_id(), data="x" * 100_000)]).status == 204:
            pass
        with client_of(server, tmp_path / "outbox.db") as client:
            event_id = client.send(an_event(1))
            wait_for(lambda: str(client.trouble).startswith("503 "), "the client to hear of it")
            assert client.waiting() == 1
            for shipped in server.spool.glob("*.sealed"):
                shipped.unlink()
            assert client.flush(60), client.trouble
        assert event_id in ids(identities(server))


def test_an_outbox_of_the_released_client_is_delivered(server: Server, tmp_path: Path) -> None:
    waiting, refused = json.loads((unpack("data_of_0.1.0", tmp_path) / "outbox.expected.json").read_text())
    kept = {"id": waiting, "show": "news", "pos_ms": 1, "user": "u1"}
    parked = json.dumps({"id": refused, "pos_ms": 1, "user": "u1"}).encode()
    with client_of(server, tmp_path / "outbox.db") as client:
        assert client.flush(60), client.trouble
        assert client.trouble == "1 event was refused with 400 event 0 has no show"
        assert client.take_parked() == [(refused, parked, "400 event 0 has no show")]
        assert (client.parked(), client.trouble) == ([], None)
    assert identities(server) == {json.dumps(kept).encode()}


def test_the_client_switches_to_another_collector(server: Server, tmp_path: Path) -> None:
    dead = f"http://127.0.0.1:{free_port()}"
    with client_module.Client([dead, address(server)], str(tmp_path / "outbox.db")) as client:
        client.send(an_event(1))
        assert client.flush(60), client.trouble
    assert len(identities(server)) == 1


def test_pauses_grow_and_differ_from_client_to_client(
    server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    server.kill()
    drawn: list[float] = []

    def noted(least: float, most: float) -> float:
        drawn.append(random.uniform(least, most))
        return drawn[-1]

    monkeypatch.setattr(client_module, "random", SimpleNamespace(uniform=noted))
    pauses: list[list[float]] = []
    for number in range(2):
        drawn.clear()
        with client_of(server, tmp_path / f"{number}.db") as client:
            began = time.monotonic()
            client.send(an_event(1))
            wait_for(lambda: len(drawn) >= 4, "the fourth try")
            assert time.monotonic() - began >= sum(drawn[:3]), "it waits as long as it has drawn"
        pauses.append(drawn[:])
    assert all(one == sorted(one) and one[-1] > 2 * one[0] for one in pauses)
    assert pauses[0] != pauses[1]


# What a collector never says, but something between may: (answer, whether the connection is closed after it).
STRANGE = {
    "nothing": (b"", True),
    "silence": (b"", False),
    "no HTTP": (b"\x16\x03\x01\x00\xff SSH-2.0\r\n", True),
    "an endless header": (b"HTTP/1.1 200 OK\r\nX: " + b"x" * 100_000, False),
    "half a body": (b"HTTP/1.1 503 Busy\r\nContent-Length: 100\r\n\r\nthe disk", True),
    "a body that stalls": (b"HTTP/1.1 503 Busy\r\nContent-Length: 100\r\n\r\nthe disk", False),
    "a Retry-After that is a digit and no number": (
        b"HTTP/1.1 503 Busy\r\nRetry-After: \xb2\r\nContent-Length: 0\r\n\r\n",
        False,
    ),
    "chunks that are none": (b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzzz\r\n", False),
    "a redirect to a page that answers 204": (
        b"HTTP/1.1 302 Found\r\nLocation: /live\r\nContent-Length: 0\r\n\r\n",
        False,
    ),
}


@pytest.mark.parametrize("answer", STRANGE)
def test_after_any_answer_the_same_events_are_sent_again(server: Server, tmp_path: Path, answer: str) -> None:
    response, closes = STRANGE[answer]
    with strange_server(response, closes) as strange:
        client = client_module.Client([strange, address(server)], str(tmp_path / "outbox.db"), timeout_s=0.5)
        with client:
            event_id = client.send(an_event(1))
            assert client.flush(60), client.trouble
    assert ids(identities(server)) == [event_id]


def test_a_very_slow_answer_is_aborted(tmp_path: Path) -> None:
    with (
        strange_server(b"HTTP/1.1 200 OK\r\nX: " + b"x" * 1000, False, every_s=0.1) as strange,
        client_module.Client([strange], str(tmp_path / "outbox.db"), timeout_s=0.5) as client,
    ):
        client.send(an_event(1))
        wait_for(lambda: "timed out" in str(client.trouble), "the client to give up")


def test_events_go_over_https(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with collector(certificate="own", https_port=free_port()) as server:
        https_url = f"https://127.0.0.1:{server.settings.https_port}"
        with client_module.Client([https_url], str(tmp_path / "outbox.db")) as client:
            event_id = client.send(an_event(1))
            wait_for(lambda: "CERTIFICATE_VERIFY_FAILED" in str(client.trouble), "a certificate that is not trusted")
            monkeypatch.setenv("SSL_CERT_FILE", str(server.root / "authority" / "certificate.pem"))
            assert client.flush(60), client.trouble
        assert ids(identities(server)) == [event_id]


def test_an_expired_token_is_replaced(tmp_path: Path) -> None:
    tokens = [viewer_token("first", SHOW, "u1", seconds) for seconds in (900, -1)]
    with (
        collector(tokens="required") as server,
        client_of(server, tmp_path / "outbox.db", token=tokens.pop) as client,
    ):
        event_id = client.send(an_event(1))
        assert client.flush(60), client.trouble
        assert (ids(identities(server)), tokens) == ([event_id], [])


@pytest.mark.parametrize("skew_s", [0, -3600, 3600])
def test_a_token_is_renewed_before_it_ends_without_a_401(tmp_path, skew_s):
    module, slept_s, tokens = load(), 0, []
    module.time = SimpleNamespace(
        time=lambda: time.time() + skew_s + slept_s, monotonic=lambda: time.monotonic() + slept_s, time_ns=time.time_ns
    )

    def token():
        tokens.append(viewer_token("first", SHOW, "u1", 900 + slept_s))
        return tokens[-1]

    with (
        collector(tokens="marked") as server,
        module.Client([address(server)], str(tmp_path / "outbox.db"), token=token) as client,
    ):
        for _ in range(2):
            client.save(an_event(1)).result(60)
        assert len(tokens) == 1
        slept_s = 790
        wait_for(lambda: tokens[1:] == [client._pass], "a renewal while idle")
        slept_s = 5000
        client.save(an_event(1)).result(60)
        assert tokens[2:] == [client._pass]


def test_a_follower_keeps_its_interval_before_the_opening_and_sees_corrections(monkeypatch):
    module, pauses = load(), []
    answers = [None] * 9 + [(0, "closed"), (0, "open"), (1, "open"), (0, "final"), (1, "final"), (2, "open")]

    def urlopen(request, timeout):
        if not (answer := next(script)):
            raise HTTPError(request.full_url, 404, "Not Found", {}, None)
        revision, state = answer
        return io.StringIO(json.dumps({"revision": revision, "state": state, "final": state == "final", "age_ms": 0}))

    monkeypatch.setattr(module.urllib.request, "urlopen", urlopen)
    module.time = SimpleNamespace(sleep=pauses.append)
    for all_rounds, more in ((False, []), (True, ["open"])):
        script = iter(answers)
        polls = islice(module.follow_poll(["http://collector.example"], SHOW, "final", all_rounds=all_rounds), 4)
        assert [poll["state"] for poll in polls] == ["closed", "open", "final", *more]
    assert max(pauses) <= 2.5


def test_a_long_request_can_be_cancelled() -> None:
    with strange_server(b"", False) as silent:
        line = client_module._Line(silent, 600)
        asking = threading.Thread(target=line.post, args=(b"[]", 600), daemon=True)
        asking.start()
        wait_for(lambda: line._http and line._http.sock, "a connection")
        line.end()
        asking.join(60)
        assert not asking.is_alive()


@pytest.mark.parametrize(
    ("scheme", "asked"),
    [("http", b"POST http://collector.example/events HTTP/1.1\r\n"), ("https", b"CONNECT collector.example:443 ")],
)
def test_the_proxy_of_the_environment_is_used(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, scheme: str, asked: bytes
) -> None:
    heard: list[bytes] = []
    with strange_server(b"HTTP/1.1 204 No Content\r\n\r\n", True, heard=heard) as proxy:
        monkeypatch.setenv(f"{scheme}_proxy", proxy.replace("//", "//ann:s%20t@"))
        with client_module.Client([f"{scheme}://collector.example"], str(tmp_path / "outbox.db")) as client:
            client.send(an_event(1))
            wait_for(lambda: heard, "a request to the proxy")
    assert heard[0].startswith(asked)
    assert b"Proxy-Authorization: Basic YW5uOnMgdA==" in heard[0]


def test_connections_are_reused(server: Server, tmp_path: Path) -> None:
    with client_of(server, tmp_path / "outbox.db") as client:
        for number in range(5):
            client.send(an_event(number))
            assert client.flush(60), client.trouble
        connection = client._lines[0]._http
        client.send(an_event(5))
        assert client.flush(60), client.trouble
        assert connection is client._lines[0]._http
        server.kill()
        server.start()
        client.send(an_event(6))
        assert client.flush(60), client.trouble
    assert len(identities(server)) == 7


@contextmanager
def strange_server(answer: bytes, closes: bool, every_s: float = 0, heard: list[bytes] | None = None) -> Iterator[str]:
    """Says the same to every request: at once, or a byte at a time; `heard` gets the requests."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            request = self.request.recv(65536)
            if heard is not None:
                heard.append(request)
            with suppress(OSError):
                for part in [answer] if not every_s else [answer[at : at + 1] for at in range(len(answer))]:
                    self.request.sendall(part)
                    time.sleep(every_s)
                while not closes and self.request.recv(65536):
                    pass  # the rest of the request, until the client has gone

    class Listener(socketserver.ThreadingTCPServer):
        daemon_threads = True

    with Listener(("127.0.0.1", 0), Handler) as listener:
        threading.Thread(target=listener.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{listener.server_address[1]}"
        listener.shutdown()
