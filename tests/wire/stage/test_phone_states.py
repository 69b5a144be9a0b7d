"""The live page's phone says which vote counts, on a small screen. Screenshots go to STAGE_SCREENSHOTS."""

import json
from string import ascii_lowercase

import pytest

from primetime.core.poll_spec import PollSpec
from primetime.shows.polls import lifecycle
from primetime.shows.stage.phone_votes import Audience
from primetime.shows.stage.room import Room
from tests.support.hbase.memory_hbase import ReadHbase
from tests.support.poll_studio import instant
from tests.support.polls import Operator, order
from tests.support.second_screen import assert_fits
from tests.support.servers.collector_server import SHOW, collector
from tests.support.servers.stage import stage
from tests.support.stage_page import sized, text
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release  # needs browsers

# Only Chromium can be taken offline by its driver.
CUT = """
const [way] = arguments
window.realFetch ??= fetch
window.fetch = way === "up" ? realFetch : () => Promise.reject(new TypeError("Failed to fetch"))
Object.defineProperty(navigator, "onLine", { value: way !== "offline", configurable: true })
if (way === "up") dispatchEvent(new Event("online"))
"""


@pytest.mark.parametrize("choices", [2, 20])
def test_a_phone_names_the_vote_that_counts_through_cuts_rounds_and_a_reset(browser, choices):
    spec = PollSpec(
        {letter: f"Team {letter.upper()}" for letter in ascii_lowercase[:choices]}, "Who should win?", "live"
    )
    hbase = ReadHbase()
    operator, room = Operator(None, hbase, spec), Room(SHOW, {"final": spec}, hbase=hbase, needs_opening=True)

    def shows(name, sentence):
        room.refresh()
        wait_for(lambda: text(browser, "said") == sentence, sentence)
        assert_fits(browser, "said", f"live-{choices}-{name}")

    def tap(index):
        wait_for(lambda: browser.find_elements("css selector", "main button:enabled"), "the choices")[index].click()

    def change_behind_a_cut(way):
        tap(0)
        shows("saved", "✓ Your vote for Team A is saved.")
        browser.execute_script(CUT, way)
        tap(1)
        retry = "Not saved yet: your vote for Team B. No response. Trying again."
        shows("waiting", f"{retry} Without it, your earlier vote for Team A counts.")

    def close_and_reconnect():
        operator.close(instant())
        room.refresh()
        browser.execute_script(CUT, "up")

    with (
        collector() as server,
        stage(audience=Audience(SHOW, [("127.0.0.1", server.settings.port)], room=room)) as page,
    ):
        sized(browser, 320, 568, motion="reduce")
        operator.open(instant())
        browser.get(f"http://127.0.0.1:{page.port}/vote")
        shows("open", "Choose an answer. Your last choice counts.")
        change_behind_a_cut("offline")
        close_and_reconnect()
        late = "✕ Your vote for Team B came too late. Your earlier vote for Team A counts."
        shows("late", late)
        for event in server.stored():
            hbase.store(event, received_ms=operator.load()[1].opened_ms)
        operator.result()
        browser.refresh()
        wait_for(lambda: text(browser, "state") == "Final result", "the result")
        shows("final", late)
        assert text(browser, "choices").startswith("Team AWinner · Your vote100 %Team B0 %")

        lifecycle.open_again(*operator.load(), spec, order(instant()))
        shows("new-round", "Voting has started over. Please vote again.")
        change_behind_a_cut("silent")
        close_and_reconnect()
        unknown = "Your vote for Team B was not confirmed in time, and may not count."
        shows("unknown", f"{unknown} Without it, your earlier vote for Team A counts.")

        operator.close(instant() + 3_600_000, is_stated=True)
        room.refresh()
        change_behind_a_cut("offline")
        for table in hbase.tables.values():
            table.clear()
        operator.open(instant())
        room.start_over()
        browser.execute_script(CUT, "up")
        shows("after-reset", "Choose an answer. Your last choice counts.")
        wait_for(lambda: not browser.execute_script("return Object.keys(localStorage).join().match(/primetime:/)"))
        assert [json.loads(event)["data"]["choice"] for event in server.stored()] == ["a"] * 3
        browser.get("about:blank")
