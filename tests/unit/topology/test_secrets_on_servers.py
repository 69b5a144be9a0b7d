"""The secrets on servers, with many threads and with two operators."""

import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

from primetime.core.errors import PrimetimeError
from primetime.drivers.ssh.login import Server
from primetime.drivers.ssh.site import OURS, UNREACHABLE, ReachedServer
from primetime.topology.secrets.keys import Key
from primetime.topology.secrets.on_servers import ServerStore
from primetime.topology.secrets.store import Store


class SlowSite:
    """Counts how many surveys ran at once. Each would take a session of every server's sshd."""

    def __init__(self):
        self.running, self.most, self.servers = [], 0, []

    def survey_promptly(self):
        self.running.append(None)
        time.sleep(0.2)
        self.most = max(self.most, len(self.running))
        self.running.pop()
        return []


def test_checks_that_ask_at_once_share_one_session_of_each_server(tmp_path):
    local, site = Store(tmp_path / "secrets", Key(tmp_path / "key")), SlowSite()
    local.set({"password": "its value"})
    with ThreadPoolExecutor(16) as pool:
        values = set(pool.map(lambda _: ServerStore(local, site, list).get("password").text, range(16)))
    assert (values, site.most) == ({"its value"}, 1)


def test_the_last_of_two_operators_wins_also_within_a_second_and_against_a_server_that_missed_it(tmp_path, monkeypatch):
    def call(found, _, function, folder, files=()):
        stored[found.server.name].update(files)

    def survey():
        return [ReachedServer(Server(name, "", ""), "", states[name], secrets=stored[name]) for name in stored]

    def operator(name):
        return ServerStore(Store(tmp_path / name, Key(tmp_path / f"{name}.key")), site, stored.keys)

    stored, states = {"a": {}, "b": {}}, {"a": OURS, "b": OURS}
    site = SimpleNamespace(topology="t", servers=stored, survey=survey, survey_promptly=survey)
    monkeypatch.setattr(ReachedServer, "call", call)
    assert operator("ben").get("password") is None
    operator("ann").set({"password": "first"})
    assert operator("ben").set({"password": "generated"}, replace=False) == []
    states["a"] = UNREACHABLE
    operator("ben").set({"password": "second"})
    with pytest.raises(PrimetimeError, match="every server must get the new key"):
        operator("ben").change_key()
    states["a"] = OURS
    assert stored["a"]["password"].split()[0] < stored["b"]["password"].split()[0]
    operator("ann").share()
    assert (operator("ann").get("password").text, stored["a"]) == ("second", stored["b"])
