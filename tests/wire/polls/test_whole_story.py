"""The commands, a drill and the live page's story, on a real cluster of processes."""

import json
import os
import signal
import subprocess
import sys
from contextlib import contextmanager, suppress

import pytest
from selenium.webdriver.common.by import By

from bench.ports import free_port
from primetime.core import http_client
from primetime.inventory.live import live
from primetime.shows.drills import feature, runner
from primetime.shows.drills.changes import Changes
from primetime.shows.drills.cluster import connect
from primetime.shows.polls.times import utc
from primetime.topology import load
from primetime.workflows.control.session_state import DRILL, StateFile
from tests.support.browser import chromium
from tests.support.polls import ballot, recount
from tests.support.servers.process_cluster import process_cluster
from tests.support.shipping import SHOW
from tests.support.stage_page import press, sized, text
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for

pytestmark = pytest.mark.release

POLLS = {
    "encore": {"question": "Which song?", "choices": {"s": "The slow one", "f": "The fast one"}, "counts": "live"},
    "final": {"question": "Who wins?", "choices": {"a": "Anna", "b": "Ben"}},
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with process_cluster(tmp_path_factory.mktemp("polls"), provider="processes", polls=POLLS) as cluster:
        cluster.run("demo", "--no-stage")  # any other cluster refuses a fault while a poll gets votes
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("PRIMETIME_HOME", str(cluster.home))
            cluster.address = live(load(str(cluster.file))).endpoint("collector", "http")
        yield cluster


@contextmanager
def in_background(cluster, output, *words):
    command = [sys.executable, "-m", "primetime", *map(str, words), "-t", str(cluster.file)]
    environment = os.environ | {"PRIMETIME_HOME": str(cluster.home)}
    with output.open("w") as file, subprocess.Popen(command, stdout=file, env=environment) as process:
        try:
            yield output.read_text
        finally:
            process.send_signal(signal.SIGINT)


def request(cluster, method, path, body=None):
    connection = http_client.Connection(*cluster.address)
    with suppress(OSError):
        connection.request(method, path, body)
        response = connection.getresponse()
        return response.status, response.read().decode()
    return 0, ""


def send(cluster, *votes):
    wait_for(lambda: request(cluster, "POST", "/events", b"[%b]" % b",".join(votes))[0] == 204, "a 204", CLUSTER_S)


def test_the_room_votes_and_sees_the_final_result_after_a_kill(cluster, tmp_path):
    with (
        in_background(cluster, tmp_path / "out", "stage", "--json", "--port", free_port()) as output,
        chromium(tmp_path / "profile") as browser,
    ):
        url = json.loads(wait_for(output, "the live page", CLUSTER_S))["url"]

        def act(key, line):
            browser.get(url)
            wait_for(lambda: text(browser, "board-buttons"), "the buttons")
            press(browser, key)
            wait_for(
                lambda: text(browser, "board-line").startswith(line) or "✕" in text(browser, "board-line"),
                line,
                CLUSTER_S,
            )
            assert text(browser, "board-line").endswith("✓")

        def open_phone(state):
            browser.get(url.partition("#")[0] + "vote")
            wait_for(lambda: text(browser, "state") == state, state)

        sized(browser, 1280, 720, motion="reduce")
        act("o", "Votes count")
        open_phone("Voting is open")
        assert text(browser, "question") == "Which song?"
        browser.find_elements(By.CSS_SELECTOR, "main button")[1].click()
        wait_for(lambda: "The fast one is saved" in text(browser, "said"), "the vote")
        act("k", "collector-1 was down")
        act("e", "Every collector has delivered")
        wait_for(lambda: browser.find_element(By.ID, "board-state").text == "Final result · 1 vote", "the screen")
        open_phone("Final result")
        assert "The fast oneWinner · Your vote100 %" in text(browser, "choices")


def test_a_poll_closes_while_its_collector_and_redis_are_down(cluster, tmp_path):
    names, repeated = (SHOW, "final"), ballot("ann", "a")
    assert "did you mean final" in cluster.run("poll", "open", SHOW, "finale", code=2).stderr
    wait_for(lambda: '"unopened"' in request(cluster, "GET", f"/polls/{SHOW}/final")[1], "the declared poll")
    send(cluster, ballot("ann", "b", 9000))
    cluster.run("poll", "open", *names)
    send(cluster, repeated, ballot("bob", "a"), ballot("cyd", "b"))
    for node in ("collector-1", "redis-1"):
        cluster.node(node).kill()
    closing = cluster.run("poll", "close", *names)
    assert "Redis has not recorded" in closing.stdout + closing.stderr
    waiting = cluster.json("poll", "result", *names, code=3)
    assert not waiting["final"] and "Redis may have the time" in str(waiting["verdict"])
    cluster.run("poll", "close", *names, "--at", utc(waiting["closed_ms"]))
    assert "collector-1" in str(cluster.json("poll", "result", *names, code=3)["verdict"])
    cluster.run("up")
    with in_background(cluster, tmp_path / "out", "events", SHOW, "--follow") as output:
        wait_for(lambda: '"cyd"' in output(), "the stored events", CLUSTER_S, error=LostEvent)
        send(cluster, repeated, ballot("bob", "b", 9000), ballot("dee", "b"))
        wait_for(lambda: '"dee"' in output(), "a new event", CLUSTER_S)

    doubtful = cluster.run("poll", "result", *names, "--timeout", "4m", code=3).stdout
    assert "early votes could change the winner (1 for b, 1 against a)" in doubtful
    assert "0 ms later" not in doubtful
    final = cluster.run(
        "poll", "result", *names, "--as-counted", "--timeout", "4m", "--output", tmp_path / "notary"
    ).stdout
    assert "1 early, 2 late" in final and "final: Anna (a) wins with 2 of 3 votes" in final
    assert recount(tmp_path / "notary") == {"a": 2, "b": 1}
    path = f"/polls/{SHOW}/final?t={cluster.run('poll', 'token', SHOW).stdout.strip()}"
    wait_for(lambda: '"votes":{"a":2,"b":1}' in request(cluster, "GET", path)[1], "the counts for graphics")
    period = closing.stdout.splitlines()[0]
    assert any(entry["command"].endswith(period) for entry in cluster.json("history")["history"])
    cluster.run("show", "report", SHOW, "--output", tmp_path / "report.html")
    report = (tmp_path / "report.html").read_text()
    assert "<td>Anna</td><td>2</td>" in report and "Final result" in report


def test_a_drill_checks_a_poll_of_its_own(cluster, monkeypatch):
    """The command needs hosts for its faults. These steps do not."""
    monkeypatch.setenv("PRIMETIME_HOME", str(cluster.home))
    inventory = live(load(str(cluster.file)))
    steps = ["poll final opens", "30 viewers vote in poll final within 1 s", "poll final closes at 0:15"]
    steps += ["the result of poll final is final", "poll final has 31 votes"]
    [scenario] = feature.parse("Scenario: a vote\n" + "".join(f"  And {step}\n" for step in steps), "poll.feature")
    changes = Changes(inventory, StateFile(inventory.topology.name, DRILL), print)
    result = runner.run(scenario, connect(lambda: inventory, SHOW), changes, print)
    assert [step.verdict for step in result.steps] == ["ok"] * 4 + ["failed"], result.steps
