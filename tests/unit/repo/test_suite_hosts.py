"""The suite removes its own hosts, and leaves a user's hosts and files alone."""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO, home
from primetime.drivers.nspawn import cgroup, leftovers, state
from tests.support.runner import suite_hosts
from tests.support.waiting import wait_for

pytestmark = pytest.mark.merge

EARLIER, LATER = (suite_hosts.PREFIX + name for name in ("staging-of-a-user", "later-of-a-user"))


@pytest.fixture
def networks(tmp_path, monkeypatch):
    existing = {"demo", EARLIER}
    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path / "cache"))
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    for module in (leftovers, state):
        monkeypatch.setattr(module, "RUN", tmp_path / "run")
        monkeypatch.setattr(module, "STATE", tmp_path / "state")
    monkeypatch.setattr(suite_hosts.containers, "topologies", list)
    monkeypatch.setattr(leftovers, "networks", lambda: sorted(existing))
    monkeypatch.setattr(leftovers, "find", lambda name: [])
    monkeypatch.setattr(leftovers.network, "destroy", lambda network: existing.discard(network.name))
    return existing


def test_only_the_hosts_of_tests_are_removed(networks):
    key = home() / "keys" / f"{LATER}.key"
    with suite_hosts.removed_afterwards(pytest.fail):
        networks |= {"test-demo", LATER}
        key.parent.mkdir(parents=True)
        key.touch()
    assert (networks, key.exists()) == ({"demo", EARLIER, LATER}, True)


def test_the_next_run_removes_the_hosts_of_an_aborted_one(networks, tmp_path):
    note, messages = tmp_path / "cache/hosts-before-tests.json", []
    with suite_hosts.removed_afterwards(pytest.fail):
        during = note.read_bytes()
    note.write_bytes(during)
    networks.add("test-demo")
    with suite_hosts.removed_afterwards(messages.append):
        assert networks == {"demo", EARLIER}
    assert messages == ["removed leftovers of test-demo from an earlier run"]


def test_a_user_s_hosts_with_the_name_of_a_test_stop_the_run(networks):
    networks.add("test-demo")
    with pytest.raises(PrimetimeError, match="the hosts of test-demo,"), suite_hosts.removed_afterwards(pytest.fail):
        pytest.fail("the tests ran")
    assert "test-demo" in networks


def test_a_test_gets_neither_the_caller_s_home_nor_the_time_factor(tmp_path):
    caller = {"PRIMETIME_HOME": str(tmp_path), "PRIMETIME_TIME_FACTOR": "4"}
    (tmp_path / "test_a.py").write_text(f"import os\ndef test_a(): assert not {caller}.items() & os.environ.items()")
    (tmp_path / "conftest.py").write_text("from tests.support.suite.environment import *")
    done = subprocess.run([sys.executable, "-m", "pytest", tmp_path], cwd=REPO, env=os.environ | caller)
    assert done.returncode == 0


def test_hosts_get_more_cpu_only_while_other_tests_run(tmp_path, monkeypatch):
    monkeypatch.setattr(cgroup, "hierarchies", lambda: [cgroup.Hierarchy(tmp_path, frozenset())])
    weight = tmp_path / "primetime/cpu.weight"

    def other_tests():
        weight.parent.mkdir()
        weight.touch()
        wait_for(lambda: weight.read_text() == "1200", "the higher weight")

    with ThreadPoolExecutor() as beside:
        suite_hosts.prefer_hosts_until(running := beside.submit(other_tests))
    assert (running.exception(), weight.read_text()) == (None, "100")
