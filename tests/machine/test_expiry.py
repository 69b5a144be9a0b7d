"""Hosts that remove themselves at a time, once, and not if they were already removed."""

import os
import re
import signal
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.drivers.nspawn import leftovers
from primetime.providers.local import expiry
from primetime.topology import Topology, load
from tests.conftest import Cli
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

NAME = "test-expiry"
FAR_S = 3600.0


@pytest.fixture
def topology(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Topology]:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    path = tmp_path / "t.yml"
    path.write_text(
        f"name: {NAME}\nprovider: nspawn\nimage: bookworm\nshows: [quiz]\npartial: true\n"
        "groups:\n  redis: {roles: [redis], count: 1, memory_mb: 128}\n"
    )
    yield load(str(path))
    expiry.end(NAME)
    leftovers.sweep(NAME)


def waits() -> list[int]:
    """The processes that wait to remove it."""
    found = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            words = path.read_bytes().split(b"\0")
        except OSError:
            continue
        if b"primetime.providers.local.expiry" in words and any(word.startswith(f"{NAME},".encode()) for word in words):
            found.append(int(path.parent.name))
    return found


def test_hosts_are_removed_at_their_time_without_leftovers(topology: Topology) -> None:
    cli = Cli(Path(topology.file))
    cli.run("up", "--yes")
    expiry.schedule(topology, at := time.time() + FAR_S)
    assert cli.json("status")["expires"] == pytest.approx(at)
    assert re.search(r"will be deleted in (1 h 0|5\d) min", cli.run("status").stdout)
    expiry.schedule(topology, time.time())
    wait_for(lambda: leftovers.find(NAME) == [], "it has removed itself", 180)
    wait_for(lambda: waits() == [], "nothing waits")


def test_a_new_time_replaces_the_old_one(topology: Topology) -> None:
    expiry.schedule(topology, time.time() + FAR_S)
    [first] = waits()
    expiry.schedule(topology, later := time.time() + 2 * FAR_S)
    wait_for(lambda: first not in waits(), "the first one, which no longer waits, has ended")
    assert len(waits()) == 1
    assert expiry.expires_at(NAME) == later


def test_down_ends_the_waiting_process(topology: Topology) -> None:
    expiry.schedule(topology, time.time() + FAR_S)
    assert Cli(Path(topology.file)).json("down", "--yes")["left"] == []
    assert (expiry.expires_at(NAME), leftovers.find(NAME)) == (None, [])
    wait_for(lambda: waits() == [], "what no longer waits has ended")


def test_a_killed_waiting_process_is_noticed_and_can_be_replaced(topology: Topology) -> None:
    expiry.schedule(topology, time.time() + FAR_S)
    os.kill(waits()[0], signal.SIGKILL)
    wait_for(lambda: expiry.expires_at(NAME) is None, "it is dead")
    expiry.schedule(topology, time.time() + FAR_S)
    assert len(waits()) == 1
