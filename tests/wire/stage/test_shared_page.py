"""`stage --share` and `--public` on a demo of processes, with phones in a second network namespace."""

import http.client
import json
import os
import select
import socket
import socketserver
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from bench.ports import free_port
from tests.conftest import Cli
from tests.support.hosts.live_page import GOAL, ask, by_hand, played
from tests.support.polls import phone_vote
from tests.support.servers.process_cluster import process_cluster
from tests.support.suite.capabilities import require
from tests.support.waiting import CLUSTER_S, TIMEOUT_S, stretch, wait_for

pytestmark = pytest.mark.release

# The laptop has two addresses on its link to the room. The second one stands for a router or a container's host.
LAPTOP, FORWARDER, PHONE = "10.251.83.1", "10.251.83.2", "10.251.83.9"


@pytest.fixture(scope="module")
def room():
    """A pool whose thread is in the room's network. The link ends with that thread, even after kill -9."""
    require("namespaces", "ip")
    link = f"room{os.getpid()}"

    def run(*commands):
        subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)

    with ThreadPoolExecutor(1, initializer=os.unshare, initargs=(os.CLONE_NEWNET,)) as pool:
        pair = f"link add wifi up type veth peer name {link} netns {os.getpid()}"
        pool.submit(run, pair, f"address add {PHONE}/28 dev wifi", "link set lo up").result()
        run(f"address add {LAPTOP}/28 dev {link}", f"address add {FORWARDER}/28 dev {link}", f"link set {link} up")
        yield pool
    wait_for(lambda: not Path("/sys/class/net", link).exists(), "the link is gone")


@pytest.fixture(scope="module")
def cluster(room, tmp_path_factory):
    with process_cluster(tmp_path_factory.mktemp("demo")) as cluster, pytest.MonkeyPatch.context() as patch:
        patch.setenv("PRIMETIME_HOME", str(cluster.home))
        cluster.run("demo", "--updates", "2e3", "--no-stage")
        yield cluster


@pytest.fixture(name="home")
def home_of_the_demo(cluster):
    """Replaces this folder's empty PRIMETIME_HOME, in which the cluster would not be found."""


class Phones:
    def __init__(self, room, address):
        self._room = room
        self._address = address

    def request(self, method, path, body=None):
        def send():
            with closing(http.client.HTTPConnection(self._address, timeout=stretch(TIMEOUT_S))) as connection:
                connection.request(method, path, body, {"Origin": f"http://{self._address}"})
                response = connection.getresponse()
                return response.status, response.read().decode()

        return self._room.submit(send).result()

    def vote(self, phone, choice):
        poll = json.loads(self.request("GET", "/poll")[1])
        return self.request("POST", "/events", phone_vote(phone, choice, poll["poll"]))[0]


def hold_a_vote(url, phones):
    """Three phones vote and one changes its mind. They can do nothing else, and the result has their votes."""
    played(url, "open")
    assert [phones.request("GET", path)[0] for path in ("/vote", "/vote.js", "/vote.svg")] == [200] * 3
    assert [phones.vote(*vote) for vote in ((1, "a"), (2, "b"), (3, "a"), (3, "b"))] == [204] * 4
    private = [("GET", "/snapshot"), ("GET", "/session.html"), ("POST", "/moments/close"), ("POST", "/screen")]
    assert [phones.request(*request)[0] for request in private] == [401] * 4
    played(url, "close")
    assert phones.vote(4, "a") == 409
    result = json.loads(phones.request("GET", "/poll")[1])
    assert (result["state"], result["votes"]) == ("final", {"a": 1, "b": 2, "c": 0, "d": 0})


class Forward(socketserver.BaseRequestHandler):
    def handle(self):
        with socket.create_connection(self.server.target) as onward:
            other = {self.request: onward, onward: self.request}
            while True:
                ready, *_ = select.select(list(other), [], [])[0]
                if not (data := ready.recv(65536)):
                    return
                other[ready].sendall(data)


@contextmanager
def forwarded(target):
    with socketserver.ThreadingTCPServer((FORWARDER, 0), Forward) as server:
        server.target, server.daemon_threads = target, True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"{FORWARDER}:{server.server_address[1]}"
        finally:
            server.shutdown()


def test_the_room_reaches_a_shared_page_and_no_other(cluster, room):
    port = free_port()
    phones = Phones(room, f"{LAPTOP}:{port}")
    with by_hand(Cli(cluster.file), "--port", str(port)), pytest.raises(ConnectionRefusedError):
        phones.request("GET", "/vote")
    with by_hand(Cli(cluster.file), "--port", str(port), "--share", LAPTOP) as url:
        assert url.startswith("http://127.0.0.1:")
        assert ask(url, "/snapshot")["vote_at"] == f"http://{LAPTOP}:{port}/vote"
        hold_a_vote(url, phones)


def test_the_room_reaches_a_public_page_through_a_forwarded_port(cluster, room):
    port = free_port()
    with forwarded((LAPTOP, port)) as public, forwarded((LAPTOP, port)) as unnamed:
        options = ("--port", str(port), "--share", LAPTOP, "--public", f"http://{public}")
        with by_hand(Cli(cluster.file), *options) as url:
            assert ask(url, "/snapshot")["vote_at"] == f"http://{public}/vote"
            assert Phones(room, unnamed).request("GET", "/vote")[0] == 421
            hold_a_vote(url, Phones(room, public))


def test_a_meeting_outlasts_a_restart_and_an_outage_but_not_a_reset(cluster, room):
    def button(action):
        return next(each for each in ask(url, "/snapshot")["moments"] if each["id"] == action)

    port = free_port()
    options = ("--port", str(port), "--share", LAPTOP)
    with by_hand(Cli(cluster.file), *options) as url:
        played(url, "burst")
        assert Phones(room, f"{LAPTOP}:{port}").vote(1, "a") == 204
        played(url, "count")
    with by_hand(Cli(cluster.file), *options) as url:
        assert ask(url, "/snapshot")["phase"] == "burst"
        assert "the room has voted" in button("burst")["refused"]
        ask(url, "/moments/unplug", "POST")
        wait_for(lambda: "is unplugged" in button("unplug")["line"], "the fault")
        assert played(url, "close")["line"].endswith(f"Counted: {GOAL + 1:,}.")
        assert not ask(url, "/snapshot")["proof"]["uncompared"]
        wait_for(lambda: button("unplug")["state"] == "done", "the store is whole", CLUSTER_S)

        cluster.run("demo", "reset")
        played(url, "open")
        now = ask(url, "/snapshot")
        assert (now["meeting"], now["phase"], now["room"]["round"], now["room"]["total"]) == (1, "room", 1, 0)
        assert (button("close")["state"], now["proof"]["uncompared"]) == ("ready", False)
