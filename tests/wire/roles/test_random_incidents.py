"""The first page and `status` agree with each other, and with what the phones have sent, during seeded incidents.

Collectors, shippers, Redis and Prometheus are real. `status` reads their pages without a login.
"""

import json
import random
import re
import time
from contextlib import ExitStack, nullcontext
from unittest import mock

import pytest

from primetime import cli
from primetime.core import notices
from primetime.core.terminal.console import Console
from primetime.core.vote_outcomes import REASONS
from primetime.inventory.model import HostAccess, Inventory
from primetime.inventory.records import maintenance
from primetime.providers import driver_provider
from primetime.shows.polls import lifecycle
from primetime.workflows.diagnosis import status
from tests.support.monitoring.faulty_evening import MISTAKES, FaultyEvening, Vote
from tests.support.monitoring.first_page import read_card
from tests.support.monitoring.two_shows import LARGE, SMALL
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.release, pytest.mark.needs("prometheus", "prometheus-blackbox-exporter")]

SEED = 1
FAILED_S = 20
ALL_YES = dict.fromkeys(("accepted", "stored", "counted"), "yes")


@pytest.fixture(scope="module")
def evening(tmp_path_factory):
    with ExitStack() as stack:
        made = FaultyEvening(tmp_path_factory.mktemp("evening"), stack)
        wait_for(lambda: len(made.prometheus.now("up == 1")) == 9, "all targets are scraped")
        made.mark(LARGE)
        yield made


@pytest.fixture
def read_status(evening, monkeypatch, capsys, no_local_hosts):
    """A function that returns the JSON of `status`."""
    located = {node.name: HostAccess("127.0.0.1", "", "", "") for node in evening.topology.nodes}
    inventory = Inventory(evening.topology, located, "", ())
    monkeypatch.setattr(notices, "_listeners", [])
    monkeypatch.setattr(status, "examine", evening.examine)
    monkeypatch.setattr(status, "with_hosts_behind", lambda result, _: result)
    monkeypatch.setattr(status.redis_primary, "find", mock.Mock(return_value=None))
    monkeypatch.setattr(maintenance, "windows", lambda _: {})
    monkeypatch.setattr(driver_provider, "live", lambda _: inventory)
    monkeypatch.setattr(driver_provider, "mark_silent_hosts", lambda inventory, _: inventory)
    monkeypatch.setattr(driver_provider.hosts, "existing_states", lambda _: dict.fromkeys(located, "running"))

    def read():
        cli._run(["status", "-t", str(evening.file), "--json"], Console(as_json=True))
        return json.loads(capsys.readouterr().out.splitlines()[-1])

    return read


@pytest.fixture
def read_both(evening, read_status):
    """A function that returns step → (state, text), of the page and of `status`."""

    def read():
        page = read_card(evening.prometheus.url, LARGE).steps
        votes = read_status()["votes"]
        return (
            {step: (word.state, word.below) for step, word in page.items()},
            {step: (each["state"], each["detail"]) for step, each in votes.items()},
        )

    return read


def wait_until_both(read_both, states, is_explained=lambda verdicts: True):
    """A busy machine may miss a scrape, or fall behind for a moment."""
    last = []

    def agree():
        last[:] = read_both()
        return all(
            {step: verdicts[step][0] for step in states} == states and is_explained(verdicts) for verdicts in last
        )

    try:
        wait_for(agree, f"both say {states}")
    except AssertionError as error:
        pytest.fail(f"{error}, but they say {last}")


def test_there_is_a_mistake_for_each_reason():
    assert REASONS.keys() <= MISTAKES.keys()


def test_both_are_green_while_few_votes_fail(evening, read_both):
    with evening.voting(MISTAKES["choice"], random.Random(SEED).uniform(0.01, 0.03)):
        time.sleep(FAILED_S)
        wait_until_both(read_both, ALL_YES)


@pytest.mark.parametrize("name", random.Random(SEED).sample(list(MISTAKES), len(MISTAKES)))
def test_both_name_the_share_that_fails_and_its_reason(evening, read_both, name):
    mistake = MISTAKES[name]
    share = 0.08 * 10 ** random.Random(f"{SEED} {name}").random()  # up to 0.8
    began_s = time.monotonic()

    def is_explained(verdicts):
        stated = re.search(r"(\d+) % fail\w*.*? because (.*)", verdicts[mistake.step][1])
        sent = sum(failed) / len(failed)
        return stated and mistake.reason in stated[2] and int(stated[1]) / 100 == pytest.approx(sent, rel=0.2)

    with evening.draining() if name == "draining" else nullcontext(), evening.voting(mistake, share) as failed:
        time.sleep(FAILED_S)
        assert sum(failed) / len(failed) > 1 / 20
        for verdicts in read_both():
            assert verdicts[mistake.step][0] not in ("yes", "idle"), f"{share:.0%} fail, but: {verdicts}"
        wait_until_both(read_both, ALL_YES | {mistake.step: "partly"}, is_explained)
    assert [alert for alert, _ in evening.pages_since(began_s) if alert.startswith("Votes")] == []


def test_both_name_a_poll_that_nobody_has_opened_until_it_is(evening, read_status):
    def named():
        return read_card(evening.prometheus.url, SMALL).amber_polls, read_status().get("unopened_polls")

    votes = random.Random(SEED).randrange(20, 200)
    assert {evening.send(Vote(show=SMALL)) for _ in range(votes)} == {204}
    expected = [f"final is not open: {votes} votes"], [{"show": SMALL, "poll": "final", "votes": votes}]
    wait_for(lambda: named() == expected, f"both name {votes} votes")
    evening.mark(SMALL)
    wait_for(lambda: named() == ([], []), "neither names the opened poll")
    evening.mark(SMALL, lifecycle.close_poll)  # an open poll without votes would page


@pytest.mark.parametrize(
    ("parts", "unknown"), [(["shipper"], ["stored", "counted"]), (["collector", "shipper"], list(ALL_YES))]
)
def test_both_name_a_silent_host_and_call_it_unknown(evening, read_both, parts, unknown):
    def is_explained(verdicts):
        texts = [verdicts[step][1] for step in unknown]
        return all("collector-2" in text and not re.search(r"\b\d s behind", text) for text in texts)

    with evening.voting(), evening.silenced(*parts):
        wait_until_both(read_both, ALL_YES | dict.fromkeys(unknown, "unknown"), is_explained)


def test_neither_is_green_while_redis_hangs(evening, read_both):
    with evening.voting():
        wait_until_both(read_both, ALL_YES)
        with evening.silenced("redis"):
            time.sleep(FAILED_S)
            assert [verdicts for verdicts in read_both() if verdicts["counted"][0] in ("yes", "idle")] == []
        wait_until_both(read_both, ALL_YES)
