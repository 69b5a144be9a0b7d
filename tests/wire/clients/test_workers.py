"""The Python client in several processes that share an outbox, with a real collector."""

import json
import os
import socket
import subprocess
import sys
import sysconfig
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest

from bench.ports import free_port
from tests.support.docs.documented import texts
from tests.support.python_client import FILE, load
from tests.support.servers.collector_server import SHOW, collector, event
from tests.support.waiting import wait_for

START = """
import os, signal, sys, threading
if sys.argv[3:]:
    os.register_at_fork = lambda **hooks: None  # like a server that forks in C
from primetime_client import Client
client = Client(sys.argv[1], sys.argv[2])
poll = {"show": "%s", "poll": "final", "votes_per_viewer": 20}
"""
BUSY_PARENT = """
def send():
    while not done.wait(0.001):
        client.save({"show": poll["show"], "pos_ms": 1}).result(60)
done, children = threading.Event(), []
(thread := threading.Thread(target=send)).start()
for _ in range(5):
    if not (child := os.fork()):
        signal.alarm(100)
        for future in [client.vote(poll, "ann", "a") for _ in range(4)]:
            future.result()
        client.close()
        os._exit(0)
    children.append(child)
done.set()
thread.join()
assert not any([os.waitpid(child, 0)[1] for child in children])
client.save({"show": poll["show"], "pos_ms": 2}).result(60)
"""
DAEMON = """
(started, has_started), (ended, has_ended) = os.pipe(), os.pipe()
with client._outbox._lock:  # without the hooks, a fork in the middle of a statement is refused
    child = os.fork()
if child:
    os.close(has_started)
    os.read(started, 1)
    sys.exit(client.close())
signal.alarm(100)
os.close(has_ended)
os.chdir("..")
client.vote(poll, "ann", "a")
os.close(has_started)
os.read(ended, 1)
client.vote(poll, "ann", "a")
os._exit(0)
"""
IN_USE = """
is_held = threading.Event()
threading.Thread(target=lambda: (client._outbox._lock.acquire(), is_held.set(), signal.pause()), daemon=True).start()
is_held.wait()
if os.fork():
    sys.exit(os.wait()[1] != 0)
signal.alarm(100)
try:
    client.vote(poll, "ann", "a")
except RuntimeError as error:
    os._exit("after the fork" not in str(error))
os._exit(1)
"""


def run(program, folder, *arguments):
    command = [sys.executable, "-c", START % SHOW + program, *arguments]
    environment = os.environ | {"PYTHONPATH": str(FILE.parent)}
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=180)
    assert done.returncode == 0 and "Traceback" not in done.stderr, done.stderr


def address(server):
    return f"http://127.0.0.1:{server.settings.port}"


def places(server):
    return sorted(json.loads(line)["data"]["place"] for line in set(server.stored()) if b"place" in line)


@pytest.mark.parametrize(("outbox", "expected"), [("outbox.db", range(1, 21)), (":memory:", [1, 2, 3, 4] * 5)])
def test_the_children_of_a_busy_parent_save_their_votes(tmp_path, outbox, expected):
    with collector() as server:
        run(BUSY_PARENT, tmp_path, address(server), outbox)
        assert places(server) == sorted(expected)


@pytest.mark.parametrize("how", [(), ("without hooks",)])
def test_a_child_keeps_its_events_when_the_parent_closes_the_outbox(tmp_path, how):
    run(DAEMON, tmp_path, f"http://127.0.0.1:{free_port()}", "outbox.db", *how)
    with collector() as server, load().Client(address(server), str(tmp_path / "outbox.db")) as client:
        assert client.flush(60) and places(server) == [1, 2]


def test_a_child_that_inherits_a_held_lock_raises_instead_of_hanging(tmp_path):
    run(IN_USE, tmp_path, f"http://127.0.0.1:{free_port()}", "outbox.db", "without hooks")


def test_a_worker_adopts_waiting_events_and_their_owner_still_gets_its_answer(tmp_path):
    module, outbox = load(), str(tmp_path / "outbox.db")
    module.ADOPT_S, module.LAST_PAUSE_S = 0, 0.25
    with collector() as one, collector() as two, module.Client(address(one), outbox) as helper:
        helper.save(event()).result(60)
        two.kill()
        with module.Client(address(two), outbox) as owner:
            future = owner.save(event(type="adopted"))
            wait_for(lambda: not owner.waiting(), "the adoption")
            assert b"adopted" in b"".join(one.stored())
            two.start()
            assert future.result(60)


@pytest.mark.release
@pytest.mark.needs("gunicorn")
@pytest.mark.parametrize("options", [[], ["--preload", "--max-requests=10"]])
def test_the_manuals_backend_saves_each_vote_under_gunicorn(tmp_path, options):
    [code] = (text for text in texts("docs/develop/clients.md", "python") if "Flask" in text)
    environment = os.environ | {"PYTHONPATH": f"{FILE.parent}:{sysconfig.get_path('purelib')}", "HOME": str(tmp_path)}
    with collector() as server, socket.create_server(("127.0.0.1", 0)) as listener:
        login = "\ndef current_viewer(): return request.form['name']\n"
        (tmp_path / "backend.py").write_text(code.replace("https://collector.example", address(server)) + login)
        url = f"http://127.0.0.1:{listener.getsockname()[1]}/vote"

        def change_mind(name):
            for choice in "abcde":
                with urllib.request.urlopen(url, f"name={name}&choice={choice}".encode(), 120) as answer:
                    assert answer.read() == b"Your vote is saved."

        command = ["gunicorn", "backend:app", "--workers=4", f"--bind=fd://{listener.fileno()}", *options]
        with subprocess.Popen(command, cwd=tmp_path, env=environment, pass_fds=[listener.fileno()]) as gunicorn:
            try:
                with ThreadPoolExecutor(8) as pool:
                    list(pool.map(change_mind, range(40)))
            finally:
                gunicorn.terminate()
        votes = sorted(map(json.loads, set(server.stored())), key=lambda vote: (vote["user"], vote["id"]))
        assert "".join(vote["data"]["choice"] for vote in votes) == "abcde" * 40
