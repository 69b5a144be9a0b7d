"""Each key of the live page on real hosts, judged by what a phone gets. Without hosts: tests/wire/stage/."""

import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from urllib.parse import urlsplit

import pytest
import requests

from primetime.inventory.live import live
from primetime.shows.stage.director import Director
from primetime.topology import load
from primetime.workflows.control.cluster_control import ClusterControl
from primetime.workflows.control.session_state import StateFile
from tests.conftest import Demo
from tests.support.hosts.live_page import GOAL, ask, by_hand, looking, played
from tests.support.polls import phone_vote
from tests.support.waiting import stretch, wait_for

pytestmark = pytest.mark.release

SAVED, UNREACHABLE, DISK_FULL = "204", "503 No collector responds", "No space left on device"


@pytest.fixture
def url(demo: Demo) -> Iterator[str]:
    with by_hand(demo) as found, looking(found):
        yield found


class Phone:
    """A phone in the room. `answers` has the status and text that each of its votes got."""

    def __init__(self, url: str) -> None:
        self._origin = f"http://{urlsplit(url).netloc}"
        self.answers: list[str] = []

    def poll(self) -> dict[str, Any]:
        return dict(requests.get(f"{self._origin}/poll", timeout=stretch(20)).json())

    def vote(self) -> str:
        poll = self.poll()
        vote = phone_vote(1, poll["choices"][0]["choice"], poll["poll"])
        answer = requests.post(f"{self._origin}/events", vote, headers={"Origin": self._origin}, timeout=stretch(20))
        self.answers.append(f"{answer.status_code} {answer.text}".strip())
        return self.answers[-1]

    def has_got(self, words: str) -> bool:
        return any(words in answer for answer in self.answers)

    @contextmanager
    def voting(self) -> Iterator[None]:
        """Vote twice a second during the block."""
        has_ended = threading.Event()

        def keep_voting() -> None:
            while not has_ended.wait(0.5):
                self.vote()

        thread = threading.Thread(target=keep_voting)
        thread.start()
        try:
            yield
        finally:
            has_ended.set()
            thread.join()


def declared(demo: Demo) -> list[str]:
    return [node.name for node in load(str(demo.topology)).nodes]


def button(url: str, action: str) -> dict[str, Any]:
    return next(each for each in ask(url, "/snapshot")["moments"] if each["id"] == action)


def line_at_end(url: str, action: str, seen: Counter[str] | None = None) -> str:
    """The last line of a running action, which must succeed. `seen` gets the lines before it."""

    def has_ended() -> bool:
        now = button(url, action)
        if seen is not None:
            seen[now["line"]] += 1
        return bool(now["state"] != "running")

    wait_for(has_ended, f"{action} ends", 240)
    ended = button(url, action)
    assert ended["state"] == "done", ended["line"]
    return str(ended["line"])


def assert_counted(url: str, phone: Phone, votes: int) -> None:
    """E gives the phone a final result with so many votes."""
    assert f"Counted: {votes:,}." in played(url, "close")["line"]
    poll = phone.poll()
    assert (poll["state"], sum(poll["votes"].values())) == ("final", votes)
    assert phone.vote().startswith("409")


@pytest.mark.parametrize(
    ("keys", "answer", "on_purpose"),
    [
        (("burst", "fill"), DISK_FULL, "a disk filled"),
        (("fill", "burst"), DISK_FULL, "a disk filled"),
        (("kill", "burst"), UNREACHABLE, "a collector killed"),
        (("unplug", "burst"), SAVED, "the store unplugged"),
    ],
    ids=("BX", "XB", "KB", "UB"),
)
def test_a_fault_meets_the_votes_and_all_count(url: str, keys: tuple[str, str], answer: str, on_purpose: str) -> None:
    """K and U wait for their burst in the same way as X, so one order is enough for them."""
    [fault] = set(keys) - {"burst"}
    phone = Phone(url)
    for key in keys:
        ask(url, f"/moments/{key}", "POST")
    wait_for(lambda: ask(url, "/snapshot")["last_burst"], "the burst has its round", 60)
    with phone.voting():
        line = line_at_end(url, fault)
    assert phone.has_got(answer) and phone.vote() == SAVED, phone.answers
    assert f"with {on_purpose} on purpose. 0 missing." in line_at_end(url, "burst")
    if fault == "fill":  # more than the phone's own
        assert int(line.split("full: ")[1].split()[0].replace(",", "")) > len(phone.answers), line
    if fault == "unplug":
        assert not phone.has_got("503") and " 0 votes waited" not in line
    assert_counted(url, phone, GOAL + 1)


def test_the_other_keys_and_a_reset(demo: Demo, url: str) -> None:
    phone = Phone(url)
    played(url, "open")
    assert phone.vote() == SAVED
    lines = Counter[str]()
    ask(url, "/moments/add", "POST")
    assert "collector-2: created in" in line_at_end(url, "add", lines)
    new = [node for node in ask(url, "/snapshot")["nodes"] if node["name"] == "collector-2"]
    assert [(node["state"], node["verified"]) for node in new] == [("up", [])] * 2
    with phone.voting():
        played(url, "vote")
        assert ask(url, "/snapshot")["accepted"].keys() == {"collector-1", "collector-2"}
    ask(url, "/moments/remove", "POST")
    assert "0 missing." in line_at_end(url, "remove", lines)
    assert {"installing and configuring collector-2", "collector-2 is gone; updating the other hosts"} <= set(lines)
    assert [node["name"] for node in demo.json("status")["nodes"]] == declared(demo)
    assert phone.vote() == SAVED and set(phone.answers) == {SAVED}
    assert "0 missing." in played(url, "count")["line"]
    assert played(url, "verify")["line"].endswith(" 0 failed.")
    assert_counted(url, phone, 2_000 + 1)

    played(url, "reset")
    assert phone.poll()["state"] == "unopened" and phone.vote().startswith("409")
    wait_for(lambda: {str(node["verified"]) for node in ask(url, "/snapshot")["nodes"]} == {"[]"}, "passed checks")
    found = ask(url, "/nodes/collector-1")
    assert ["primetime-collector.service", "running"] in found["services"]
    assert found["log"] and dict(found["figures"])["disk"].endswith(" GiB free")
    assert {name for name, sink in found["shipper"]["sinks"].items() if not sink.get("disabled")} == {"hbase", "redis"}


def test_the_next_live_page_repairs_what_a_killed_one_left_broken(demo: Demo) -> None:
    begun = demo.json("ledger")["totals"]["stored"]
    home = StateFile(demo.topology.stem)
    control = ClusterControl(live(load(str(demo.topology))))
    control.add(lambda line: None)
    home.add(("remove", "collector-2"))
    home.add(("empty", "collector-1"))
    control.fill("collector-1")
    director = Director(ClusterControl(live(load(str(demo.topology)))), StateFile(demo.topology.stem), goal=1)
    assert len(director.repair_all()) == 2
    assert [node["name"] for node in demo.json("status")["nodes"]] == declared(demo)
    assert demo.json("verify")["failed"] == []
    assert demo.json("ledger")["totals"]["stored"] >= begun
    director.kept.forget()
