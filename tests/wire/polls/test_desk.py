"""The producer's desk over HTTP: who may change a poll, and that no repetition or question changes it twice."""

import csv
import http.client
import io
import json
import re
import ssl
import threading
import zipfile
from datetime import UTC, datetime, timedelta
from typing import get_args, get_type_hints
from unittest.mock import Mock
from urllib.error import HTTPError
from urllib.parse import unquote, urlsplit

import pytest

from primetime.certificates import own_authority
from primetime.cli import stage_desk
from primetime.core.errors import UsageError
from primetime.core.http_client import urlopen
from primetime.core.paths import home
from primetime.core.records import identity
from primetime.data.storage.hbase import HbaseUnavailable
from primetime.data.storage.polls import in_hbase
from primetime.shows.flow.vote_flow import FlowStage
from primetime.shows.polls import lifecycle
from primetime.shows.stage.desk import links, orders, readings, session, view
from primetime.topology import load
from tests.support.desk import DeskStudio, Person
from tests.support.docs.shown_output import assert_shown
from tests.support.poll_studio import instant
from tests.support.polls import Shipper, recount
from tests.support.viewers import viewer
from tests.support.waiting import TIMEOUT_S, stretch, wait_for

ACTIONS = get_args(get_type_hints(orders.Wish)["action"])


@pytest.fixture
def studio(tmp_path, server, monkeypatch):
    with DeskStudio(tmp_path, server, monkeypatch) as studio:
        yield studio


@pytest.fixture
def desk(studio):
    with studio.desk() as desk:
        yield desk


@pytest.fixture
def anna(studio, desk):
    return studio.link("--producer", "Anna")


def vote(studio, **choices):
    instant()
    studio.vote(**choices)
    instant()


def records(studio):
    return in_hbase.read(studio.hbase, studio.show)


def rounds(studio):
    return [poll["round"] for poll in studio.run("poll", "list", studio.show).data["polls"] if poll["poll"] == "final"]


def test_a_producer_runs_a_poll_and_the_history_names_who_did_what(studio, anna):
    ben = studio.link("--producer", "Bén <b>")
    studio.order(anna, "open")
    choices = {viewer(number): "a" if number % 3 else "b" for number in range(30)}
    vote(studio, **choices)
    assert [choice["votes"] for choice in anna.sees(state="open", total=30)["choices"]] == [20, 10]
    assert anna.request("/votes.csv?poll=final&round=1")[0] == anna.request("/proof.zip?poll=final&round=1")[0] == 409
    studio.order(ben, "close")
    vote(studio, late="b")
    anna.sees(state="previewed")
    studio.order(anna, "finalize")

    poll = anna.sees(state="final")
    result = studio.poll("result").data
    assert (poll["total"], poll["result"]["is_proved"], poll["result"]["uncounted"]) == (30, True, {"late": 1})
    assert (result["votes"], result["ballots_sha256"]) == ({"a": 20, "b": 10}, poll["result"]["ballots_sha256"])
    table = csv.DictReader(io.StringIO(anna.request("/votes.csv?poll=final&round=1")[1].decode("utf-8-sig")))
    assert {row["viewer"]: row["choice"] for row in table if row["counted"] == "1"} == choices
    zipfile.ZipFile(io.BytesIO(anna.request("/proof.zip?poll=final&round=1")[1])).extractall(studio.folder / "notary")
    assert recount(studio.folder / "notary") == result["votes"]
    assert "Bén &lt;b&gt; via" in (studio.folder / "notary" / "result.html").read_text()
    wait_for(lambda: "round 1 is final" in str(studio.printed), "the count has ended")
    history = [(entry["by"], entry["command"].split()[1]) for entry in studio.run("history").data["history"]]
    by_anna, by_ben = (f"{name} via {identity.operator()}" for name in ("Anna", "Bén <b>"))
    assert history == [(by_anna, "open"), (by_ben, "close"), (by_ben, "result"), (by_anna, "result")]


def test_only_a_producer_s_valid_link_changes_or_downloads_anything(studio, desk, anna):
    watcher = studio.link("--watcher", "Ben")
    withdrawn = studio.link("--producer", "Carl")
    replaced = studio.link("--producer", "Dora")
    assert withdrawn.poll()["actions"] == replaced.poll()["actions"] == ["open"]
    assert studio.run("stage", "--desk", "--withdraw", "carl").code == 0
    studio.link("--watcher", "Dora")
    of_other_show, token = links.create("quiz-20991231", "Emil", may_run=True)
    links.store(studio.topology, of_other_show)
    watchers = [watcher, Person(f"{desk.url}/#{desk.own_token}")]
    strangers = [withdrawn, replaced, *(Person(f"{desk.url}/#{text}") for text in ("", "wrong", token))]
    studio.order(anna, "open")
    before = records(studio)

    for person in (*watchers, *strangers):
        statuses = {person.send(action, name, closed_ms=0) for action in ACTIONS for name in ("final", "semi")}
        statuses |= {person.request(f"/{file}?poll=final&round=1")[0] for file in ("votes.csv", "proof.zip")}
        assert statuses | {person.answer({"id": "0"}, True)} == {403 if person in watchers else 401}
    assert {person.request("/state")[0] for person in strangers} == {401}
    assert [person.sees(state="open")["actions"] for person in watchers] == [[], []]
    foreign = anna.request("/orders", {"action": "close", "poll": "final", "round": 1}, Origin="https://other.example")
    assert foreign[0] == 403
    assert (records(studio), len(studio.ended_orders)) == (before, 1)


def test_a_link_ends_with_the_show_as_the_calendar_has_it_now(studio, anna):
    assert anna.state()["renewal"] is None
    studio.edit("lasts: 3h", "lasts: 14m, overrun: 1s")
    assert f"show extend {studio.show} 30m" in wait_for(lambda: anna.state()["renewal"], "the warning")
    studio.edit("lasts: 14m", "lasts: 5m")
    wait_for(lambda: anna.request("/state")[0] == 401, "the link has ended")
    assert anna.send("open") == 401
    with pytest.raises(HTTPError) as ended:
        urlopen(anna.url.replace("#", "state?token="), stretch(TIMEOUT_S))
    with ended.value as response:
        assert f"show extend {studio.show} 30m" in unquote(response.headers["primetime-renewal"])
    assert "is over" in studio.run("stage", "--desk", "--producer", "Ben").text
    studio.edit("lasts: 5m", "lasts: 9h")
    wait_for(lambda: anna.request("/state")[0] == 200, "the link is valid again")


def test_a_link_to_a_show_without_a_time_ends_after_a_day():
    topology = load("demo")
    link, _ = links.create(topology.shows[0], "Anna", may_run=True)
    assert timedelta(hours=23) < link.end(topology) - datetime.now(UTC) <= timedelta(hours=24)
    assert links.create("undeclared", "Anna", may_run=True)[0].has_ended(topology)


def test_links_survive_a_restart_are_stored_without_their_tokens_and_leave_nothing(studio):
    assert "no desk of studio runs" in studio.run("stage", "--desk", "--producer", "Anna").text
    with studio.desk() as first:
        anna = studio.link("--producer", "Anna")
        studio.order(anna, "open")
    vote(studio, first="a")
    assert studio.poll("close").code == 0
    with studio.desk() as second:
        anna.at(second).sees(state="closed", total=1)
        assert Person(f"{second.url}/#{first.own_token}").request("/state")[0] == 401
    token = urlsplit(anna.url).fragment.encode()
    assert [path for path in home().rglob("*") if path.is_file() and token in path.read_bytes()] == []
    assert "choose from Anna" in studio.run("stage", "--desk", "--withdraw", "Ana").text
    studio.run("stage", "--desk", "--withdraw", "Anna")
    assert not (home() / "desk").exists()


def test_there_are_no_routes_for_faults_invented_votes_or_a_reset(studio, anna):
    paths = [f"/moments/{name}" for name in ("burst", "vote", "kill", "unplug", "fill", "reset")]
    paths += ["/script", "/expiry", "/events", "/vote", "/snapshot", "/nodes/store-1", "/session.html"]
    assert {anna.request(path, body)[0] for path in paths for body in (None, {})} == {404}
    assert {anna.send(action) for action in ("burst", "kill", "reset")} == {400}
    assert {anna.send("open", **more) for more in ({"yes": True}, {"at": "1h"}, {"round": 0}, {"grace_s": 61})} == {400}
    assert [anna.request("/orders", body)[0] for body in (b"", b"\xff", b" " * 5000)] == [400, 400, 413]
    assert records(studio) == {}


def test_a_repeated_order_changes_nothing_also_after_a_restart(studio):
    with studio.desk():
        anna = studio.link("--producer", "Anna")
        for action in ("open", "close", "again"):
            studio.order(anna, action)
            vote(studio, **{action: "a"})
            anna.sees(state="previewed" if action == "close" else "open")
            before = records(studio)
            studio.order(anna, action)
            assert records(studio) == before
    with studio.desk() as desk:
        anna = anna.at(desk)
        for action in ("open", "close", "again"):
            studio.order(anna, action)
        assert records(studio) == before
        anna.sees(state="open", round=2, total=1)


@pytest.mark.parametrize("action", ["open", "again"])
def test_two_producers_who_have_both_read_the_poll_open_one_round(studio, anna, monkeypatch, action):
    ben = studio.link("--producer", "Ben")
    if action == "again":
        studio.poll("open")
        studio.poll("close")
    both_have_read = threading.Barrier(2, timeout=stretch(TIMEOUT_S))
    name = "open_again" if action == "again" else "open_poll"
    write = getattr(lifecycle, name)
    monkeypatch.setattr(lifecycle, name, lambda *arguments: (both_have_read.wait(), write(*arguments))[1])
    with studio.ending(orders=2):
        assert [person.send(action) for person in (anna, anna, ben)] == [202] * 3
    assert not both_have_read.broken
    assert rounds(studio) == [2 if action == "again" else 1]
    anna.sees(state="open")


def test_a_guard_s_question_waits_for_the_person_who_gave_the_order(studio, anna):
    ben = studio.link("--producer", "Ben")
    studio.order(anna, "open")
    vote(studio, first="a", second="b")
    anna.send("again")
    question = anna.question()
    assert question["topic"] == "new_round"
    assert (ben.state()["questions"], ben.answer(question, True), anna.answer({"id": "old"}, True)) == ([], 409, 409)
    studio.order(ben, "open", "semi")  # the question holds up no other order
    with studio.ending():
        anna.answer(question, False)
    assert (rounds(studio), anna.poll()["order"]["state"]) == ([1], "declined")

    anna.send("again")
    assert anna.answer(question, True) == 409
    with studio.ending():
        anna.answer(anna.question(), True)
    anna.sees(round=2, state="open", total=0)


def test_off_air_an_unanswered_question_stops_the_order(studio, monkeypatch):
    next_week = f"quiz-{studio.start + timedelta(14):%Y%m%d}"
    with studio.desk(show=next_week):
        anna = studio.link("--producer", "Anna")
        with monkeypatch.context() as patch:
            patch.setattr(orders, "ANSWER_S", 0.01)
            studio.order(anna, "open")
        assert anna.poll()["order"]["state"] == "declined" and not anna.state()["is_on_air"]
        anna.send("open")
        assert anna.question()["topic"] == "off_air"
    wait_for(lambda: len(studio.ended_orders) == 2, "the desk's end has declined the question")
    assert in_hbase.read(studio.hbase, next_week) == {}
    assert [entry["exit_code"] for entry in studio.run("history").data["history"]] == [1, 1]


def test_a_rehearsal_comes_first_off_air_and_needs_no_answer(studio):
    next_week = f"quiz-{studio.start + timedelta(14):%Y%m%d}"
    with studio.desk(show=next_week):
        anna = studio.link("--producer", "Anna")
        assert anna.poll()["actions"] == ["rehearse", "open"]
        for action in ("rehearse", "rehearse", "close"):
            studio.order(anna, action)
        anna.sees(state="previewed")
        studio.order(anna, "finalize")
        anna.sees(state="rehearsed", round=1, is_rehearsal=True, actions=["rehearse", "open"])
        for _ in range(2):
            studio.order(anna, "rehearse")
        anna.sees(state="open", round=2, is_rehearsal=True, actions=["close", "timer", "open"])
        with studio.ending():
            anna.send("open", round=2)
            anna.answer(anna.question(), True)
        anna.sees(state="open", round=3, is_rehearsal=False, is_from_before=True)


def test_a_rehearsal_that_was_left_open_is_gone_on_air(studio, anna):
    studio.poll("open", "--rehearsal", "--at", "10m")
    anna.sees(state="unopened", round=2, is_rehearsal=False, actions=["open"], total=None)
    for _ in range(2):
        studio.order(anna, "open", round=2)
    vote(studio, first="b")
    anna.sees(state="open", round=2, total=1, is_from_before=False)


def test_a_table_that_differs_from_the_result_is_not_delivered(studio, anna, monkeypatch):
    studio.poll("open")
    vote(studio, first="a")
    studio.poll("close")
    assert studio.poll("result").code == 0
    monkeypatch.setattr("primetime.shows.polls.exports.table.periods_with_votes", lambda *_: [])
    status, body = anna.request("/votes.csv?poll=final&round=1")
    assert (status, body.decode()) == (409, "failed: the table has 0 votes for a, and the result has 1")


def test_what_cannot_be_read_is_unknown_and_a_poll_still_closes_without_redis(studio, desk, anna, monkeypatch):
    studio.order(anna, "open")
    wait_for(lambda: anna.state()["verdict"]["state"] == "yes", "votes count")
    studio.server.kill()
    studio.steps = {**studio.steps, "counted": FlowStage("no", "store-1: redis is down")}
    wait_for(lambda: anna.state()["verdict"]["state"] == "no", "the worst step is the verdict")
    studio.order(anna, "close")
    anna.sees(state="counting", total=None)
    assert "Redis has not recorded the time" in str(studio.printed) and anna.state()["is_partly_read"]
    monkeypatch.setattr(readings, "read_overview", lambda _: 1 / 0)
    wait_for(lambda: anna.state()["verdict"]["state"] == "unknown", "the verdict is unknown")
    monkeypatch.setattr(in_hbase, "read", Mock(side_effect=HbaseUnavailable("the gateway does not answer")))
    operator = Person(f"{desk.url}/#{desk.own_token}")
    wait_for(lambda: "no store for polls answers" in str(operator.state()["details"]), "the desk names the outage")
    wait_for(lambda: not anna.state()["are_polls_current"], "the next reading of the polls fails too")
    assert anna.poll()["actions"]
    studio.order(anna, "open", "semi")
    assert anna.poll("semi")["order"] == {"action": "open", "state": "failed", "cause": "store"}
    assert not re.search("answer|gateway|socket|HBase|store-1", json.dumps(anna.state()))


def test_after_a_round_without_redis_a_watcher_reads_why_there_is_no_live_count(studio, anna):
    studio.order(anna, "open")
    studio.vote(ann="a", bob="a")
    studio.server.kill()
    assert studio.poll("open", "--again", "--drop-votes").code == 0
    studio.server.start()
    studio.vote(cyd="b")
    watcher = studio.link("--watcher", "Will")
    watcher.sees(round=2, total=None, gap="times")
    Shipper(studio.members["collector-1"].spool, studio.hbase, studio.server).repair()
    watcher.sees(round=2, total=1, gap=None)


@pytest.fixture
def stop_reading(monkeypatch):
    """A function after which the desk keeps the polls that it has read."""
    read = readings.Readings._read_polls
    is_stopping, has_stopped = threading.Event(), threading.Event()

    def read_or_repeat(self):
        if not is_stopping.is_set():
            return read(self)
        has_stopped.set()
        return self.polls.last

    def stop():
        is_stopping.set()
        wait_for(has_stopped.is_set, "the last reading has ended")

    monkeypatch.setattr(readings.Readings, "_read_polls", read_or_repeat)
    monkeypatch.setattr(view, "POLLS_VALID_S", stretch(TIMEOUT_S))
    return stop


def test_a_producer_sees_an_opening_before_the_next_reading(stop_reading, studio, anna):
    anna.sees(state="unopened", total=0)
    stop_reading()
    studio.order(anna, "open")
    poll = anna.poll()
    assert (poll["state"], poll["order"]["state"], poll["total"]) == ("open", "done", 0)


def test_an_opening_shows_no_votes_that_it_has_left_out(stop_reading, studio, anna):
    vote(studio, early="a")
    anna.sees(state="unopened", total=1)
    stop_reading()
    studio.order(anna, "open")
    poll = anna.poll()
    assert (poll["state"], poll["order"]["state"]) == ("unopened", "running")


def test_an_answer_that_is_too_old_counts_as_none():
    reading = readings.Reading(lambda: "yes", valid_s=0)
    reading.refresh()
    assert (reading.current, reading.last) == (None, "yes")


def test_a_new_poll_appears_and_a_broken_file_stops_nothing(studio, anna):
    studio.edit("semi: [a, b]", "semi: [a, b], encore: [a, b]")
    wait_for(lambda: len(anna.state()["polls"] or ()) == 3, "the new poll")
    studio.edit("polls: {", "polls: {{")
    studio.order(anna, "open", "encore")
    anna.sees("encore", state="open")


def test_the_command_shares_a_desk_only_with_https_as_the_manual_shows(studio, monkeypatch):
    given = []

    def use_until_ctrl_c():
        given.append(studio.run("stage", "--desk", "--producer", "Anna"))
        anna = Person(given[0].data["url"], ssl.create_default_context(cafile=own_authority.file()))
        assert anna.poll()["state"] == "unopened"
        with pytest.raises((ConnectionError, http.client.BadStatusLine)):
            Person(anna.url).request("/state")
        raise KeyboardInterrupt

    monkeypatch.setattr(stage_desk, "_wait_for_ctrl_c", use_until_ctrl_c)
    done = studio.run("stage", "--desk", "--share", "127.0.0.1", "--port", "0")
    assert done.code == 0 and links.running_desks(studio.topology) == {}
    assert_shown("docs/run/desk.md", done.out + given[0].out)
    refused = studio.run("stage", "--desk", "--share", "127.0.0.1", "--public", "http://127.0.0.1:8000")
    assert refused.code == 2 and "no plain HTTP" in refused.text


@pytest.mark.parametrize(
    ("words", "problem"),
    [
        (["--producer", "Anna"], "add --desk"),
        (["--desk", "--watcher", " "], "is not a name"),
        (["--desk", "--watcher", "Ben\x1b[2J"], "is not a name"),
        (["--desk", "--scale", "1:1"], "no bursts"),
        (["--desk", "quizz"], "is not declared"),
    ],
)
def test_a_wrong_command_line_is_refused(studio, words, problem):
    done = studio.run("stage", *words)
    assert done.code == 2 and problem in done.text


def test_no_outside_authority_is_asked_for_a_certificate_without_public(studio, monkeypatch):
    monkeypatch.setattr(own_authority, "NETWORKS", ("10.0.0.0/8",))  # so that the loopback counts as public
    monkeypatch.setattr(session, "_certificate", Mock(side_effect=AssertionError("it asked for one")))
    done = studio.run("stage", "--desk", "--share", "127.0.0.1", "--port", "0")
    assert done.code == 2 and "add --public https://127.0.0.1:" in done.text


def test_the_desk_is_for_the_broadcast_on_air_and_never_for_a_past_one(studio):
    assert {session.choose_show(studio.topology, name) for name in ("", "quiz", studio.show)} == {studio.show}
    with pytest.raises(UsageError, match="no broadcast that is on air or to come"):
        session.choose_show(studio.topology, studio.last_week)
