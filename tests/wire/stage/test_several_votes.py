"""The phone's page keeps a viewer's votes in their places and in order. Screenshots go to STAGE_SCREENSHOTS."""

import json
import os
import time
from contextlib import contextmanager

import pytest

from primetime.core.poll_spec import PollSpec
from primetime.shows.stage.phone_votes import Audience
from primetime.shows.stage.room import Room
from tests.support.hbase.memory_hbase import ReadHbase
from tests.support.polls import Operator
from tests.support.servers.collector_server import SHOW, collector
from tests.support.servers.stage import stage
from tests.support.stage_page import sized, text
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release  # needs browsers

TEAMS = {"a": "Team Berlin", "b": "Team Hamburg", "c": "Team Munich"}
ROWS = """
return [...document.querySelectorAll("main button")].map((row) => [row.textContent, getComputedStyle(row).boxShadow])
"""


@contextmanager
def open_poll(browser, votes_per_viewer):
    """Yields the operator, the audience, and a function that returns the stored votes by rank."""
    spec, hbase = PollSpec(TEAMS, "Who should win tonight?", "secret", votes_per_viewer=votes_per_viewer), ReadHbase()
    operator, room = Operator(None, hbase, spec), Room(SHOW, {"final": spec}, hbase=hbase, needs_opening=True)
    operator.open()

    def ranked():
        votes = sorted(map(json.loads, set(server.stored())), key=lambda vote: (vote["pos_ms"], vote["id"]))
        return [(vote["data"].get("place", 1), vote["data"]["choice"]) for vote in votes]

    with collector() as server:
        audience = Audience(SHOW, [("127.0.0.1", server.settings.port)], room=room)
        with stage(audience=audience) as running:
            sized(browser, 390, 664)
            browser.get(f"http://127.0.0.1:{running.port}/vote")
            yield operator, audience, ranked
            browser.get("about:blank")
            browser.take_errors()


def tap(browser, index, words="is saved"):
    wait_for(lambda: browser.find_elements("css selector", "main button:enabled"), "the choices")[index].click()
    wait_for(lambda: words in text(browser, "said"), words)


def reopen(browser):
    """Like a new tab, after the code was scanned again."""
    browser.execute_script("sessionStorage.clear()")
    browser.refresh()


def screenshot(browser, name):
    if folder := os.environ.get("STAGE_SCREENSHOTS"):
        browser.save_screenshot(f"{folder}/phone-{name}.png")


def finish(browser, operator):
    operator.close(int(time.time() * 1000))
    operator.result()
    wait_for(lambda: text(browser, "state") == "Final result", "the result")


def test_the_votes_left_survive_a_reload_an_outage_and_a_move(browser):
    with open_poll(browser, 5) as (operator, audience, ranked):
        tap(browser, 0)
        collectors, audience.collectors = audience.collectors, []
        for index in (0, 2):
            tap(browser, index, "Not saved yet")
        reopen(browser)
        audience.collectors = collectors
        wait_for(lambda: "is saved" in text(browser, "said"), "all three votes")
        assert text(browser, "note") == "2 of 5 votes left"
        screenshot(browser, "votes-left")
        other = browser.execute_script("return location.href").replace("127.0.0.1", "localhost")  # as for HTTPS
        browser.execute_script("document.dispatchEvent(new CustomEvent('move', { detail: arguments[0] }))", other)
        wait_for(lambda: browser.execute_script("return location.href") == other, "the other origin")
        for index in (0, 1):
            tap(browser, index)
        assert not browser.find_elements("css selector", "main button:enabled")
        assert sorted(ranked()) == list(enumerate("aacab", 1))
        screenshot(browser, "no-votes-left")
        finish(browser, operator)
        assert browser.execute_script(ROWS)[0] == ["Team Berlin3 of your votes", "none"]
        screenshot(browser, "secret-result-several")


def test_a_changed_vote_outranks_and_does_not_look_like_the_secret_winner(browser):
    with open_poll(browser, 1) as (operator, _, ranked):
        tap(browser, 0)
        reopen(browser)
        browser.execute_script("const earlier = Date.now() - 3600000; Date.now = () => earlier")
        for index in (1, 2):
            tap(browser, index)
        assert ranked() == [(1, choice) for choice in "abc"]
        finish(browser, operator)
        assert browser.execute_script(ROWS)[2] == ["Team MunichYour vote", "none"]
        assert text(browser, "note") == "The show announces the result."
        screenshot(browser, "secret-result")
