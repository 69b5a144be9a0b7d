"""The room's poll from O to E: every vote that a phone saw as saved is in the final result."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import pairwise
from types import SimpleNamespace

import msgspec
import pytest

from primetime.core.errors import PrimetimeError
from primetime.shows.polls import lifecycle
from primetime.shows.stage import actions
from primetime.shows.stage.cue_script import now_ms
from primetime.shows.stage.director import Director
from primetime.shows.stage.phone_votes import Audience
from primetime.shows.stage.poll_actions import with_poll_actions
from primetime.shows.stage.poller import Billing, Poller
from primetime.shows.stage.room import Room
from primetime.workflows.control.page_state import Proof
from primetime.workflows.control.session_state import StateFile
from tests.support.hbase.memory_hbase import ReadHbase
from tests.support.polls import SPEC, Operator, ballot, order, phone_vote
from tests.support.servers.stage import FakeCluster, FakeReadings
from tests.support.shipping import SHOW
from tests.support.stage_meeting import next_ms
from tests.support.waiting import wait_for

pytestmark = pytest.mark.merge


class Collector(BaseHTTPRequestHandler):
    def do_POST(self):
        page, events = self.server.page, json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        page.requests += 1
        page.may_answer.wait()
        status = page.statuses.pop() if page.statuses else 204
        for event in events if status == 204 else ():
            page.hbase.store(json.dumps(event).encode(), received_ms=now_ms())
        self.send_response(status)
        self.end_headers()


class Page:
    def __init__(self, address, is_demo):
        self.hbase = ReadHbase()
        self.requests = 0
        self.statuses = []
        self.may_answer = threading.Event()
        self.may_answer.set()
        operator = Operator(None, self.hbase)

        def open_poll(again):
            if again:
                return lifecycle.open_again(*operator.load(), SPEC, order(next_ms()))
            return operator.open(next_ms())

        control = SimpleNamespace(
            open=open_poll,
            close=lambda: operator.close(next_ms()),
            result=lambda _, as_counted: operator.result(as_counted=as_counted),
        )
        room = Room(SHOW, {"final": SPEC}, hbase=self.hbase, needs_opening=True, is_demo=is_demo)
        self.audience, cluster = Audience(SHOW, [address], room=room), FakeCluster()
        cluster.nodes = lambda group: [] if group == "redis" else ["collector-1"]
        poll_actions = with_poll_actions(room, self.audience, lambda _: control)
        self.room, self.director = room, Director(cluster, StateFile("a-test"), 1000, poll_actions, room)
        self.watch = Poller(Billing("a-test", SHOW, 10), FakeReadings(proof=Proof(at_ms=1)).readers())
        self.director.connect(self.watch)
        room.refresh()

    def press(self, action):
        try:
            self.director.begin(action)
        except PrimetimeError as refusal:
            return str(refusal)

        def final_lines():
            return [state.line for state in self.director.states() if state.id == action and state.state != "running"]

        return wait_for(final_lines)[0]

    def vote(self, phone):
        return self.audience.vote(phone_vote(phone), "room").status


@pytest.fixture
def page(request, monkeypatch):
    monkeypatch.setattr("primetime.shows.stage.room.HBASE_S", 0.01)
    monkeypatch.setattr(actions, "VOTES", 60)
    monkeypatch.setattr(actions, "VOTE_S", 0)
    with ThreadingHTTPServer(("127.0.0.1", 0), Collector) as server:
        server.page = Page(server.server_address, getattr(request, "param", False))
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server.page
        server.page.may_answer.set()
        server.page.director.end()
        server.page.watch.close()
        server.shutdown()


@pytest.mark.parametrize(
    ("page", "line"), [(True, "Every collector has"), (False, "provisional: faulty")], indirect=["page"]
)
def test_faulty_votes_that_could_decide_hold_the_result_except_on_a_demo(page, line):
    page.press("open")
    page.hbase.store(ballot("another app", "b", poll="finale"), received_ms=now_ms())
    assert page.press("close").startswith(line)


def test_no_vote_is_saved_outside_the_window_and_the_closing_waits_for_those_on_their_way(page):
    assert (page.vote(1), page.press("close")) == (
        409,
        "End the vote is not possible now: press O to open the vote first",
    )
    page.hbase.store(ballot("another app", "b"), received_ms=1)
    page.press("open")
    assert page.vote(2) == 204
    page.may_answer.clear()
    with ThreadPoolExecutor() as pool:
        slow = pool.submit(page.vote, 3)
        wait_for(lambda: page.requests == 2)
        line = pool.submit(page.press, "close")
        wait_for(lambda: page.audience._is_paused)
        refused = page.vote(4)
        page.may_answer.set()
    assert (slow.result(), refused, page.vote(5)) == (204, 409, 409)
    assert line.result().endswith("Counted: 2. Before the opening: 1.")


@pytest.mark.parametrize(("page", "counted"), [(True, 180), (False, 0)], indirect=["page"])
def test_invented_phones_vote_in_the_room_s_poll_of_a_demo_only(page, counted):
    page.statuses = [503, 204]
    for action in ("vote", "open", "vote", "vote"):
        page.press(action)
    assert page.press("close").endswith(f"Counted: {counted}.")


@pytest.mark.parametrize("page", [True], indirect=True)
def test_the_poll_of_a_cluster_that_has_replaced_the_demo_is_left_alone(page):
    page.press("open")
    page.director.cluster.is_replaced = True
    assert {page.press(action) for action in ("open", "burst", "vote", "close")} == {"another cluster has this name"}
    assert page.requests == 0 and page.vote(1) == 204
    assert page.director.cluster.ballots == []


@pytest.mark.parametrize("page", [True], indirect=True)
def test_each_burst_of_a_demo_has_a_round_of_its_own_and_another_winner(page):
    page.press("open")
    rounds = []
    for action in ("burst", "burst", "burst", "close", "burst"):
        page.press(action)
        rounds.append(page.room.current().round)
    assert rounds == [1, 2, 3, 3, 4]
    ballots = page.director.cluster.ballots
    assert {(ballot.show, ballot.poll, *sorted(ballot.choices)) for ballot in ballots} == {
        (SHOW, "final", *sorted(SPEC.choices))
    }
    assert all(first.choices[0] != second.choices[0] for first, second in pairwise(ballots))
    assert page.director.last_burst.opened_ms == page.room.current().opened_ms


@pytest.mark.parametrize("page", [True], indirect=True)
def test_the_room_gets_a_round_of_its_own_after_a_burst_and_no_key_voids_its_votes(page):
    page.press("burst")
    assert (page.press("open"), page.room.current().round) == ("Votes count from now on.", 2)
    assert page.director.view().screen == "poll"
    assert page.vote(1) == 204
    page.press("burst")
    assert page.press("burst").endswith("the room has voted in this round; press E to count its votes first")
    assert page.press("open").startswith("The vote is already open.")
    assert page.press("close").endswith("Counted: 1.")
    page.press("burst")
    assert (page.room.current().round, page.director.view().screen) == (3, "main")


@pytest.mark.parametrize("is_earlier_event", [False, True])
def test_nothing_is_left_uncompared_after_the_result(page, is_earlier_event):
    if is_earlier_event:
        page.director.coverage.note_event()
    page.press("open")
    page.director.coverage.note_event()
    page.press("close")
    proof = page.watch.snapshot().proof
    assert (proof.uncompared, proof.checked_ms > 0) == (False, True)
    assert page.director.cluster.did == ["ledger"] * is_earlier_event


def test_a_burst_leaves_the_poll_of_any_other_cluster_alone(page):
    page.press("burst")
    assert page.director.cluster.ballots == [None]
    assert not page.room.current().marks


def test_only_a_final_result_without_an_accepted_loss_is_complete(page, monkeypatch):
    page.press("open")
    page.vote(1)
    assert not page.room.on_screen()["is_complete"]
    page.press("close")
    wait_for(lambda: page.room.on_screen()["is_complete"])
    poll = page.room.current()
    lossy = msgspec.structs.replace(poll.result, compared=(*poll.result.compared, "a loss was accepted"))
    monkeypatch.setattr(page.room, "current", lambda: replace(poll, result=lossy))
    assert not page.room.on_screen()["is_complete"]
