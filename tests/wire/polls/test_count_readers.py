"""The live page and the report show only declared words, and no live counts that have a gap."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from primetime.data.storage.counts import basis
from primetime.data.storage.polls import in_redis
from primetime.data.storage.polls.records import Poll as RecordedPoll
from primetime.shows.polls import live_counts
from primetime.shows.polls.stores import HBASE
from primetime.shows.polls.vote_results import LETTERS, results
from primetime.shows.report.page import page
from primetime.shows.report.polls import settle
from primetime.shows.report.summary import ReportData
from primetime.shows.report.time_range import Window
from primetime.shows.stage.room import Room
from primetime.topology import load
from primetime.workflows.control import cluster_readers
from primetime.workflows.control.page_state import Poll
from tests.support.polls import OPENED_MS, SPEC, Shipper, ballot
from tests.support.shipping import SHOW, Writer
from tests.support.waiting import wait_for

DECLARED = {"final": tuple(SPEC.choices)}


@pytest.fixture
def panel(operator, monkeypatch):
    """Returns the poll of the live page's panel."""
    monkeypatch.setattr(cluster_readers, "client_of", lambda *_: operator.client)
    monkeypatch.setattr(cluster_readers, "hbase_of", lambda *_, **__: operator.hbase)
    monkeypatch.setattr(cluster_readers, "POLLS_EVERY_S", 0)
    monkeypatch.setattr(cluster_readers, "RECORDS_EVERY_S", 0)
    topology = SimpleNamespace(shows=[SHOW], timed=(), polls=DECLARED, in_group=lambda group: ["store-1"])
    counts = cluster_readers.Counts(SimpleNamespace(topology=topology))
    return lambda: counts.read().poll


@pytest.fixture
def counted(tmp_path, operator, server):
    """The shipper of a poll that nobody has opened, with two votes for a."""
    Writer(tmp_path, 1).write(ballot("ann", "a"), ballot("bob", "a"), received_ms=OPENED_MS).seal()
    made = Shipper(tmp_path, operator.hbase, server)
    made.ship()
    return made


def lose_a_vote(operator):
    operator.client.hdel(f"vote:{SHOW}:final", "bob")
    operator.client.hset(f"tally:{SHOW}:final", "a", 1)
    operator.client.hset("tally:/upsets", "losses", "a-loss")


def reported(operator, failures=()):
    stores = operator.load()[0]
    stores.failures.update(failures)
    topology = replace(load("demo"), poll_specs={"final": SPEC})
    return settle(results(operator.client, SHOW, DECLARED), stores, topology, (None, None))


def test_only_declared_polls_and_choices_are_shown(operator, panel):
    operator.client.hset(f"tally:{SHOW}:Your host is an idiot", "haha", 9000)
    assert panel() is None
    operator.client.hset(f"tally:{SHOW}/unverified:final", mapping={"a": 30, "b": 1, "an insult": 99})
    assert panel() == Poll("final", (), SHOW, unverified=31)
    operator.client.hset(f"tally:{SHOW}:final", mapping={"b": 2, "a": 3, "an insult": 99})
    assert panel() == Poll("final", (("a", 3), ("b", 2)), SHOW, unverified=31)


def test_the_live_page_has_no_counts_during_a_gap_and_the_right_ones_after_it(operator, counted, panel):
    room = Room(SHOW, {"final": SPEC}, operator.client, operator.hbase)

    def shown():
        room.refresh()
        return panel(), room.on_screen()["total"], room.on_screen()["has_gap"]

    right = Poll("final", (("a", 2),), SHOW), 2, False
    assert shown() == right
    lose_a_vote(operator)
    assert shown() == (Poll("final", (), SHOW, has_gap=True), 0, True)
    counted.repair()
    assert shown() == right


def test_the_panel_notices_an_opening_that_redis_has_missed(operator, counted, panel):
    operator.open(OPENED_MS + 1)
    operator.client.delete(in_redis.KEY, f"tally:{SHOW}/basis:final")
    operator.client.hset(f"tally:{SHOW}:final", "a", 2)
    wait_for(lambda: panel().has_gap, "the gap")


def test_a_final_result_outlasts_a_gap(operator, counted, panel):
    operator.open()
    operator.close()
    operator.result()
    lose_a_vote(operator)
    assert panel() == Poll("final", (("a", 2),), SHOW)


def test_a_report_counts_in_hbase_during_a_gap_or_says_that_it_cannot(operator, counted):
    lose_a_vote(operator)
    [result] = reported(operator)
    assert (result.basis, result.votes, result.gap) == ("stored", {"a": 2}, "")
    now = datetime.now(UTC)
    window = Window(now - timedelta(hours=1), now, "as asked for")
    html = page(ReportData(SHOW, "test", window, polls=reported(operator, {HBASE: "no answer"})), now, "test")
    assert "The live counts have a gap" in html and '<table class="poll">' not in html


def test_a_new_poll_of_the_live_page_has_no_gap_from_before_it(operator):
    operator.client.hset("tally:/upsets", "losses", "a-loss")
    poll = RecordedPoll(SHOW, "vote-201500", LETTERS)
    basis.begin(operator.client, poll, OPENED_MS)
    assert not any(live_counts.read(operator.client, poll).values())
