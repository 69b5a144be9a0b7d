"""The actions of the live page that need hosts. The others: tests/wire/stage/test_on_processes.py."""

import re
import urllib.request
from collections.abc import Iterator
from urllib.parse import urlsplit

import pytest

from primetime.inventory.live import live
from primetime.shows.stage.director import Director
from primetime.topology import load
from primetime.workflows.control.cluster_control import ClusterControl
from primetime.workflows.control.session_state import StateFile
from tests.conftest import Demo
from tests.support.hosts.live_page import ask, by_hand, played
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release


@pytest.fixture
def url(demo: Demo) -> Iterator[str]:
    with by_hand(demo) as found:
        yield found


def declared(demo: Demo) -> list[str]:
    return [node.name for node in load(str(demo.topology)).nodes]


def test_a_collector_is_added_gets_traffic_and_is_removed_without_a_loss(demo: Demo, url: str) -> None:
    added = played(url, "add")
    assert "collector-2: created in" in added["line"]
    present = ask(url, "/snapshot")
    new = [node for node in present["nodes"] if node["name"] == "collector-2"]
    assert [(node["kind"], node["state"], node["verified"]) for node in new] == [
        ("collector", "up", []),
        ("shipper", "up", []),
    ]
    played(url, "burst")
    assert ask(url, "/snapshot")["accepted"].keys() == {"collector-1", "collector-2"}
    removed = played(url, "remove")
    assert "0 missing." in removed["line"]
    assert [node["name"] for node in demo.json("status")["nodes"]] == declared(demo)
    assert demo.json("verify")["failed"] == []
    assert demo.json("ledger", "--every-id")["problems"] == []


def test_a_collector_s_disk_is_full_under_a_burst_and_nothing_is_missing(demo: Demo, url: str) -> None:
    filled = played(url, "fill", beside="burst")
    [seconds] = re.findall(r"phones got 503 for (\d+) s, and retried", filled["line"])
    assert int(seconds) >= 8  # longer on a busy machine
    assert demo.json("verify")["failed"] == []
    assert demo.json("ledger", "--every-id")["problems"] == []


def test_the_next_live_page_repairs_what_a_killed_one_left_broken(demo: Demo) -> None:
    home = StateFile(demo.topology.stem)
    control = ClusterControl(live(load(str(demo.topology))))
    home.add(("empty", "collector-1"))
    control.fill("collector-1")()
    begun = demo.json("ledger")["totals"]["stored"]
    control.add(lambda line: None)
    home.add(("remove", "collector-2"))
    director = Director(ClusterControl(live(load(str(demo.topology)))), StateFile(demo.topology.stem), goal=1)
    assert len(director.repair_all()) == 2
    assert [node["name"] for node in demo.json("status")["nodes"]] == declared(demo)
    assert demo.json("verify")["failed"] == []
    assert demo.json("ledger")["totals"]["stored"] >= begun
    director.kept.forget()


def test_details_of_a_host_are_shown(url: str, demo: Demo) -> None:
    parts = urlsplit(url)
    with urllib.request.urlopen(f"http://{parts.netloc}/snapshots?token={parts.fragment}", timeout=60):
        wait_for(lambda: bool(ask(url, "/snapshot")["nodes"]), "the hosts are read")
    found = ask(url, "/nodes/collector-1")
    assert ["primetime-collector.service", "running"] in found["services"]
    assert found["log"]
    assert {name for name, sink in found["shipper"]["sinks"].items() if not sink.get("disabled")} == {"hbase", "redis"}
