"""`poll result --wait` counts while the poll is open, and needs neither the table `events` nor a fixed wait."""

import pytest

from primetime.shows.ledger import shipped
from primetime.shows.polls import clocks
from primetime.shows.polls.count import count_jobs, following
from primetime.shows.polls.count.ballots import Scan
from primetime.shows.polls.times import utc
from tests.support.poll_studio import Studio, instant
from tests.support.polls import ballot, nonzero
from tests.support.servers.collector_server import collector


@pytest.fixture
def studio(tmp_path, server, monkeypatch):
    with Studio(tmp_path, server, monkeypatch) as studio:
        studio.poll("open")
        studio.vote(ann="a")
        yield studio


def vote(studio, user, choice, member="collector-1"):
    """The vote reaches only the table `arrivals`."""
    studio.send([ballot(user, choice, show=studio.show)], member)
    studio.copy()
    instant()


def result_during(studio, monkeypatch, *steps):
    """Each pause of the count takes one of the steps."""
    remaining = iter(steps)
    monkeypatch.setattr(count_jobs, "pause", lambda _: next(remaining, instant)())
    monkeypatch.setattr(count_jobs, "HOSTS_EVERY_S", 0)
    monkeypatch.setattr(following, "ORDER_MS", 0)
    done = studio.poll("result", "--timeout", "1m")
    assert done.code == 0, done.text
    return done.data


def test_the_votes_are_read_before_the_closing_and_only_once(studio, monkeypatch):
    def close():
        before_closing.extend(read)
        studio.poll("close")

    read, before_closing = [], []
    add = Scan.add_arrivals
    monkeypatch.setattr(Scan, "add_arrivals", lambda scan, records: [read.extend(records), add(scan, records)])
    result = result_during(studio, monkeypatch, lambda: vote(studio, "bob", "b"), close)
    assert nonzero(result["votes"]) == {"a": 1, "b": 1}
    assert len(before_closing) == len(read) == 2 and len(studio.hbase.events()) == 1


def test_a_vote_that_was_read_is_late_if_the_closing_is_set_before_it(studio, monkeypatch):
    closed = utc(instant())
    steps = lambda: vote(studio, "bob", "b"), lambda: studio.poll("close", "--at", closed, "--drop-votes")
    result = result_during(studio, monkeypatch, *steps)
    assert (nonzero(result["votes"]), result["late"]) == ({"a": 1}, 1)


def test_a_collector_that_joins_meanwhile_is_waited_for(studio, monkeypatch):
    def join_and_close():
        studio.members["collector-2"] = studio.enter_context(collector(tokens="off", shows=(studio.show,)))
        studio.send([ballot("bob", "b", show=studio.show)], "collector-2")
        studio.poll("close")

    inventories = []
    survey = shipped._survey
    monkeypatch.setattr(shipped, "_survey", lambda hosts, *more: inventories.append(hosts) or survey(hosts, *more))
    monkeypatch.setattr(count_jobs, "wait_for_backlog", lambda *_: studio.ship())
    assert nonzero(result_during(studio, monkeypatch, join_and_close)["votes"]) == {"a": 1, "b": 1}
    assert not any(hosts.down for hosts in inventories)


def test_a_new_round_meanwhile_is_the_one_that_is_counted(studio, monkeypatch):
    steps = lambda: studio.poll("open", "--again", "--drop-votes"), lambda: vote(studio, "bob", "b")
    result = result_during(studio, monkeypatch, *steps, lambda: studio.poll("close"))
    assert (result["round"], nonzero(result["votes"])) == (2, {"b": 1})


@pytest.mark.parametrize("header", [clocks.WRITTEN_HEADER, "Of-Another-Version"])
def test_only_a_collector_that_reports_no_writes_is_given_the_time_of_its_slowest_one(studio, monkeypatch, header):
    studio.launch("collector-2")
    studio.poll("close")
    pauses_s = []
    monkeypatch.setattr(clocks, "WRITTEN_HEADER", header)
    monkeypatch.setattr(count_jobs, "pause", pauses_s.append)
    for module in (count_jobs, shipped):
        monkeypatch.setattr(module, "longest_commit_ms", lambda _: 3_600_000)
    done = studio.poll("result")
    is_old = header == "Of-Another-Version"
    assert (done.code, "events may arrive for" in done.text, sum(pauses_s) > 3000) == (3 * is_old, is_old, is_old)


def test_the_table_of_the_votes_waits_until_events_has_those_of_the_result(studio, monkeypatch):
    vote(studio, "bob", "b")
    studio.poll("close")
    assert studio.poll("result").code == 0
    monkeypatch.setattr(count_jobs, "wait_for_backlog", lambda *_: studio.ship())
    done = studio.run("events", studio.show, "--csv", "--poll", "final")
    assert done.code == 0 and "bob" in done.out
