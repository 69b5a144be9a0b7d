"""The live page on a demo of processes: its numbers agree with the ledger, and only one page runs."""

import json
import os
import signal
import socket
import urllib.request
from collections.abc import Iterator
from contextlib import suppress
from urllib.parse import urlsplit

import pytest
from selenium.webdriver.common.by import By

from bench.ports import free_port
from primetime.cli.stage import PORT
from primetime.core.errors import PrimetimeError
from primetime.core.paths import home
from primetime.inventory.clients.redis import client_of
from primetime.inventory.live import live
from primetime.shows.stage import background
from primetime.topology import load
from primetime.workflows.control import page_process
from tests.conftest import Cli
from tests.support.browser import chromium
from tests.support.hosts.live_page import GOAL, ask, by_hand, played
from tests.support.polls import phone_vote
from tests.support.servers.process_cluster import NAME, process_cluster
from tests.support.stage_page import press, sized, text
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release


@pytest.fixture(scope="module")
def demo(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cli]:
    with process_cluster(tmp_path_factory.mktemp("demo")) as cluster, pytest.MonkeyPatch.context() as patch:
        patch.setenv("PRIMETIME_HOME", str(cluster.home))
        cluster.run("demo", "--updates", "2e4", "--no-stage")
        yield Cli(cluster.file)


@pytest.fixture(name="home")
def home_of_the_demo(demo: Cli) -> None:
    """Replaces this folder's empty PRIMETIME_HOME, in which the cluster would not be found."""


@pytest.fixture
def url(demo: Cli) -> Iterator[str]:
    with by_hand(demo) as found:
        yield found


def test_a_burst_moves_the_numbers_and_they_agree_with_the_ledger(demo: Cli, url: str) -> None:
    before = demo.json("ledger")["totals"]["stored"]
    parts = urlsplit(url)
    most = 0
    stream = urllib.request.urlopen(f"http://{parts.netloc}/snapshots?token={parts.fragment}", timeout=60)
    with stream:
        ask(url, "/moments/burst", "POST")
        for line in stream:
            snapshot = json.loads(line[6:]) if line.startswith(b"data: ") else None
            if snapshot:
                most = max(most, snapshot["counter"]["last"])
                burst = snapshot["moments"][0]
                proof = snapshot["proof"]
                if burst["state"] in ("done", "failed") and proof["stored"] >= before + GOAL and not proof["comparing"]:
                    break
        wait_for(lambda: not ask(url, "/snapshot")["proof"]["waiting"], "the shipper's next status")
    assert (burst["state"], burst["id"]) == ("done", "burst"), burst["line"]
    assert 0 < most <= GOAL
    ledger = demo.json("ledger")
    assert proof["stored"] == ledger["totals"]["stored"] == before + GOAL
    assert (proof["missing"], ledger["problems"]) == (0, [])
    assert snapshot["room"]["total"] == GOAL
    assert {node["state"] for node in snapshot["nodes"]} == {"up"}


def test_the_demo_s_live_page_is_served_until_another_one_replaces_it(demo: Cli) -> None:
    topology = load(str(demo.topology))
    with by_hand(demo), pytest.raises(PrimetimeError, match=f"served by `stage -t {NAME}`"):
        background.start(topology, free_port())
    first = background.start(topology, free_port())
    assert ask(first, "/snapshot")["topology"] == NAME
    assert background.start(topology, free_port()) == first
    with by_hand(demo) as second:
        assert ask(second, "/snapshot")["topology"] == NAME
        assert page_process.background_process(NAME).told() is None


def test_the_live_page_takes_another_port_if_its_own_is_in_use(demo: Cli) -> None:
    taken = background.free_port(PORT)
    with socket.create_server(("127.0.0.1", taken)), by_hand(demo) as url:
        assert urlsplit(url).port != taken
        assert ask(url, "/snapshot")["topology"] == NAME


def test_the_demo_s_live_page_can_be_stopped_and_leaves_no_token_after_a_kill(demo: Cli) -> None:
    topology, attendant = load(str(demo.topology)), page_process.background_process(NAME)
    for by in (signal.SIGINT, signal.SIGKILL):
        background.start(topology, free_port())
        announced = attendant.told()
        assert announced
        if by == signal.SIGKILL:
            os.kill(announced["pid"], by)
        page_process.discard(NAME)
        wait_for(lambda: attendant.told() is None, "it has ended")
        assert not list((home() / "stage").glob(f"{NAME}.*"))


def new_round(url):
    for action in ("open", "close", "open"):
        played(url, action)


def test_a_vote_moves_the_poll_each_time_and_each_phone_counts_once(demo: Cli, url: str) -> None:
    new_round(url)
    for total in (2_000, 4_000):
        assert played(url, "vote")["line"] == "Saved votes of simulated phones: 2,000."
        wait_for(lambda total=total: ask(url, "/snapshot")["room"]["total"] == total, "all are counted")
        assert ask(url, "/snapshot")["room"]["question"] == "Who should win tonight?"


def with_a_kill(url, action):
    """The last line of an action during which a collector is killed."""
    ask(url, f"/moments/{action}", "POST")
    played(url, "kill")

    def lines():
        moments = ask(url, "/snapshot")["moments"]
        return [moment["line"] for moment in moments if moment["id"] == action and moment["state"] != "running"]

    return wait_for(lines, f"{action} ends", 240)[0]


def test_the_certificate_of_a_burst_has_its_deliberate_kill(demo, url):
    line = with_a_kill(url, "burst")
    assert line.endswith("with a collector killed on purpose. 0 missing.")
    certificate = demo.json("status")["certificate"]
    assert certificate["faults"]["kill"] >= 3
    assert demo.json("rehearse", "--check", certificate["run"])["faults"] == certificate["faults"]


def test_the_final_result_has_every_invented_vote_despite_a_kill(url):
    new_round(url)
    assert with_a_kill(url, "vote") == "Saved votes of simulated phones: 2,000."
    assert played(url, "close")["line"].endswith("Counted: 2,000.")


FIGURES = ("last", "burst-sent", "burst-stored", "burst-repeats", "waiting", "missing", "sent", "stored", "dead")


def vote_by_phone(url, vote):
    origin = f"http://{urlsplit(url).netloc}"
    request = urllib.request.Request(f"{origin}/events", vote, {"Origin": origin})
    with urllib.request.urlopen(request, timeout=60) as answer:
        assert answer.status == 204


@pytest.mark.needs("chromium", "chromedriver")
def test_each_figure_equals_its_source_after_a_kill_and_repeats(demo, url, tmp_path):
    def state(action):
        return next(each["state"] for each in ask(url, "/snapshot")["moments"] if each["id"] == action)

    def figures():
        return {name: text(browser, name).replace(",", "") for name in FIGURES}

    new_round(url)
    before = demo.json("ledger")["totals"]["stored"]
    vote = phone_vote(1, poll="room")
    with chromium(tmp_path / "profile") as browser:
        sized(browser, 1280, 720, motion="reduce")
        browser.get(url)
        wait_for(lambda: "Voting is open" in text(browser, "poll-name"), "the page")
        press(browser, "b", "k")
        wait_for(lambda: text(browser, "mark") == "unknown: a collector is away", "the kill", CLUSTER_S)
        assert (text(browser, "waiting"), text(browser, "missing")) == ("?", "?")
        assert "idle" not in text(browser, "places")
        wait_for(lambda: state("kill") == "done", "the collector is back", CLUSTER_S)
        for _ in range(3):  # a phone in the room sends its vote again, which is no repeat of the burst
            vote_by_phone(url, vote)
        wait_for(lambda: state("burst") == "done", "the burst", CLUSTER_S)
        wait_for(lambda: text(browser, "mark") == "unknown until you press C", "the phone's vote is not compared")
        played(url, "count")

        ledger, certificate = demo.json("ledger", "--every-id"), demo.json("status")["certificate"]
        tally = client_of(live(load(str(demo.topology)))).hgetall(f"tally:{certificate['show']}:room")
        assert sum(map(int, tally.values())) == GOAL + 1
        certificates = [json.loads(path.read_text()) for path in home().glob("runs/*/*/certificate.json")]
        sources = {
            "last": GOAL + 1,
            "burst-sent": certificate["sent"],
            "burst-stored": certificate["stored"],
            "burst-repeats": ledger["totals"]["stored"] - before - GOAL - 3,
            "waiting": ledger["totals"]["waiting"],
            "missing": sum(run["missing"] for run in ledger["runs"]),
            "sent": sum(each["sent"] for each in certificates),
            "stored": ledger["totals"]["stored"],
            "dead": ledger["totals"]["dead"],
        }
        expected = {name: str(number) for name, number in sources.items()}
        with suppress(AssertionError):
            wait_for(lambda: figures() == expected, "the next readings")
        assert figures() == expected
        bars = [each.text.replace(",", "") for each in browser.find_elements(By.CSS_SELECTOR, "#choices .users")]
        assert bars == [tally[choice] for choice in "abcd"]
        assert f"{GOAL:,} received in {round(certificate['accept_seconds'], 1):g} seconds" in text(browser, "hero-2")
        assert text(browser, "mark") == "✓ nothing missing"
