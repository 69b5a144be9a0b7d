"""Keys, votes, outages, resets and restarts in any order. MEETINGS=300 draws more sequences."""

import json
import os
import random
import re

import pytest

from primetime.core.errors import PrimetimeError
from tests.support.browser import only_chromium
from tests.support.stage_meeting import GOAL, VOTES, meeting_in
from tests.support.stage_page import press, sized, text
from tests.support.waiting import wait_for

KEYS = {"b": "burst", "v": "vote", "o": "open", "e": "close", "k": "kill", "u": "unplug", "x": "fill"}
KEYS |= {"a": "add", "r": "remove", "c": "count", "p": "verify"}
WEIGHTS = dict.fromkeys(KEYS, 1) | {"b": 5, "e": 4, "o": 4, "v": 2, "u": 2, "q": 1, "phone": 7, "rest": 8}
WEIGHTS |= {"outage": 1, "reset": 1, "reset in a terminal": 1, "restart": 2}
STEPS = 40


@pytest.fixture
def meeting(tmp_path_factory, monkeypatch):
    with meeting_in(tmp_path_factory.mktemp("redis"), monkeypatch) as found:
        yield found


class Presenter:
    """Takes the steps of a sequence through HTTP, and checks the page whenever it is at rest."""

    def __init__(self, meeting):
        self.meeting = meeting

    def play(self, seed):
        chance = random.Random(seed)
        for step in chance.choices(list(WEIGHTS), list(WEIGHTS.values()), k=STEPS):
            print(step)
            self.take(step, chance)
        self.rest()
        if self.meeting.rounds():
            assert "Counted" in self.meeting.press("close")
            self.rest()
            self.check_nothing_is_missing()

    def take(self, step, chance):
        meeting = self.meeting
        if step in KEYS or step == "reset":
            self.press(step)
        elif step == "q":
            self.turn_screen()
        elif step == "phone":
            assert meeting.vote_by_phone(chance.choice("abcd")) in (204, 409, 503)
        elif step == "outage":
            meeting.lose_store()
        elif step == "restart":
            meeting.restart()
        else:
            self.rest()
        if step == "reset in a terminal":
            self.reset_in_terminal()

    def press(self, key):
        """The key starts its action, or is refused with a reason."""
        action = KEYS.get(key, key)
        began_ms = self.meeting.button(action).began_ms
        status, answer = self.meeting.page.invoke("POST", f"/moments/{action}")
        if status == 409:
            assert re.fullmatch(r".+ is not possible now: \S.+", json.loads(answer)["refused"])
        else:
            button = self.meeting.button(action)
            assert (status, button.began_ms > began_ms, bool(button.line)) == (202, True, True)

    def turn_screen(self):
        assert self.meeting.page.invoke("POST", "/screen")[0] == 204

    def reset_in_terminal(self):
        self.meeting.reset()
        saved = self.meeting.page.invoke("GET", "/session.html")[1]
        changes = json.loads(re.search('id="recorded">(.*?)</script>', saved)[1])
        assert not any(change.get("room", {}).get("total") or change.get("last_burst") for change in changes)
        now = self.meeting.page.snapshot()
        assert (now["phase"], now["screen"]) == ("idle", "main")
        assert {button["state"] for button in now["moments"]} == {"ready"}
        self.check_nothing_is_missing()

    def rest(self):
        meeting = self.meeting
        meeting.return_store()
        meeting.settle()
        for button in meeting.page.director.states():
            # An opening fails if the store does in that very moment.
            assert button.state != "failed" or re.search("is not possible now|needs HBase", button.line), button.line
        self.check_votes()
        wait_for(lambda: self.figures() == self.expected_figures(), "the figures agree with the cluster")

    def check_votes(self):
        """Each vote of the room is in the latest round, or in a final result that equals an independent tally."""
        meeting = self.meeting
        rounds = meeting.rounds()
        for at_ms, voter, _ in meeting.accepted:
            if voter.startswith("phone-"):
                [poll] = [poll for poll in rounds if poll.window.includes(at_ms)]
                assert poll.result or poll is rounds[-1], f"round {poll.round} was left with {voter}'s vote"
        for poll in rounds:
            if poll.result:
                assert poll.result.tally.votes == dict.fromkeys("abcd", 0) | meeting.tally(poll)

    def figures(self):
        now = self.meeting.page.snapshot()
        room = now["room"]
        votes = {choice: count for choice, count in (room["votes"] or {}).items() if count}
        return now["phase"], room["total"], votes, now["proof"]["waiting"], now["proof"]["stored"]

    def expected_figures(self):
        meeting = self.meeting
        if not meeting.rounds():
            return "idle", 0, {}, 0, len(meeting.accepted)
        poll = meeting.rounds()[-1]
        voters = [voter for at_ms, voter, _ in meeting.accepted if poll.window.includes(at_ms)]
        has_burst = any(voter.startswith("viewer-") for voter in voters)
        phase = "result" if poll.result else "counting" if poll.closed else "burst" if has_burst else "room"
        return phase, len(voters), meeting.tally(poll), 0, len(meeting.accepted)

    def check_nothing_is_missing(self):
        proof = self.meeting.page.snapshot()["proof"]
        assert (proof["checked_ms"] > 0, proof["uncompared"]) == (True, False)


class PresenterInBrowser(Presenter):
    """Presses real keys, and also checks what the page shows."""

    def __init__(self, meeting, browser):
        super().__init__(meeting)
        self.browser = browser
        sized(browser, 1280, 720, motion="reduce")
        browser.get(meeting.page.url)

    def press(self, key):
        if key not in KEYS:
            return super().press(key)
        director = self.meeting.page.director
        begin = director.begin
        answers = []

        def note_answer(action):
            try:
                begin(action)
            except PrimetimeError as refusal:
                answers.append((action, str(refusal)))
                raise
            answers.append((action, ""))

        director.begin = note_answer
        press(self.browser, key)
        [(action, refusal)] = wait_for(lambda: answers, f"{key} reaches the server")
        del director.begin
        assert action == KEYS[key]
        if refusal:
            wait_for(lambda: refusal == text(self.browser, "told") == text(self.browser, "board-line"), refusal)

    def rest(self):
        super().rest()
        now = self.meeting.page.snapshot()
        shown = "return [document.getElementById('code').open, document.getElementById('last').textContent]"
        expected = [now["screen"] == "poll", f"{now['room']['total']:,}"]
        wait_for(lambda: self.browser.execute_script(shown) == expected, "the page draws the state")

    def check_nothing_is_missing(self):
        wait_for(lambda: (text(self.browser, "missing"), text(self.browser, "mark")) == ("0", "✓ nothing missing"))


@pytest.mark.parametrize("seed", range(int(os.environ.get("MEETINGS", 5))))
def test_no_key_is_dropped_no_vote_is_lost_and_the_figures_agree(meeting, seed):
    Presenter(meeting).play(seed)


@pytest.mark.release  # needs browsers
@pytest.mark.parametrize("seed", [100])
@only_chromium
def test_the_same_in_a_browser(browser, meeting, seed):
    PresenterInBrowser(meeting, browser).play(seed)


def test_a_new_page_knows_the_burst_and_the_room_s_votes_of_an_open_round(meeting):
    meeting.press("vote")
    meeting.restart()
    meeting.press("burst")
    assert sum(meeting.tally(meeting.rounds()[-1]).values()) == VOTES + GOAL
    meeting.restart()
    meeting.press("burst")
    assert [sum(meeting.tally(poll).values()) for poll in meeting.rounds()] == [VOTES + GOAL, GOAL]
    assert meeting.vote_by_phone() == 204
    meeting.restart()
    assert meeting.press("burst").endswith("press E to count its votes first")


def test_the_end_of_a_vote_names_a_store_that_is_down_and_blocks_no_key(meeting):
    meeting.press("burst")
    meeting.lose_store()
    meeting.page.invoke("POST", "/moments/close")
    wait_for(lambda: meeting.button("close").line == "waiting for the store on store-1, which does not answer")
    assert meeting.vote_by_phone() == 409
    assert "was down" in meeting.press("kill") and "checks run" in meeting.press("verify")
    assert meeting.button("close").state == "running"
    meeting.return_store()
    meeting.settle()
    assert meeting.button("close").line.endswith(f"Counted: {GOAL}.")


def test_no_vote_is_saved_during_a_reset(meeting):
    def reset(say):
        meeting.reset()
        statuses.append(meeting.vote_by_phone())
        return {"seeded": None, "beside": {}}

    statuses = []
    meeting.press("open")
    meeting.cluster.reset = reset
    assert (meeting.press("reset")[:8], statuses, meeting.vote_by_phone()) == ("Restored", [409], 409)


def test_the_screen_follows_a_poll_that_a_terminal_opens(meeting):
    meeting.page.director.follow()
    meeting.control().open()
    wait_for(lambda: meeting.page.snapshot()["screen"] == "poll", "the poll's screen")
    assert meeting.page.invoke("POST", "/screen?main")[0] == 204
    assert (meeting.page.snapshot()["phase"], meeting.page.snapshot()["screen"]) == ("room", "main")
