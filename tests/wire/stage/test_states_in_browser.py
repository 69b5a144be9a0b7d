"""Each state of the live page and the phone's page, on a small phone, a tablet and a projector.

Screenshots go to the folder STAGE_SCREENSHOTS.
"""

import json
import os
from dataclasses import replace
from pathlib import Path

import pytest
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys

from primetime.core.shows.brand import Brand, Colours
from tests.support.stage_meeting import GOAL, meeting_in
from tests.support.stage_page import open_, press, sized, text
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release  # needs browsers

SIZES = ((320, 568), (820, 1180), (1280, 720))
RELEASED = Path(__file__).parent / "recording-0.11.0.json"
LOGO = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 30 9"><rect width="30" height="9" fill="#f5c518"/></svg>'
BRAND = Brand("De Grote Zaterdagavondquiz", "", Colours.of("#14123a", accent="#f5c518"), "nl")
# Whether nothing lies over the top or the bottom of these elements.
UNCOVERED = """
return [...document.querySelectorAll(arguments[0])].map((each) => {
  const { left, right, top, bottom } = each.getBoundingClientRect()
  return [top + 2, bottom - 2].every((y) => each.contains(document.elementFromPoint((left + right) / 2, y)))
})
"""
BROKEN_WORDS = """
const node = document.querySelector("h1 span").firstChild, range = new Range()
return [...node.data.matchAll(/\\S+/g)].filter(({ 0: word, index }) => {
  range.setStart(node, index)
  range.setEnd(node, index + word.length)
  return range.getClientRects().length > 1
}).map(([word]) => word)
"""
WIDTHS = "return [document.documentElement, document.getElementById('code') ?? document.body].map((e) => e.scrollWidth)"


def look(browser, name):
    """Nothing is too wide, at any size."""
    for width, height in SIZES:
        sized(browser, width, height, motion="reduce")
        browser.execute_async_script("requestAnimationFrame(() => requestAnimationFrame(arguments[0]))")
        if folder := os.environ.get("STAGE_SCREENSHOTS"):
            browser.save_screenshot(f"{folder}/state-{name}-{width}.png")
        assert max(browser.execute_script(WIDTHS)) <= width, name
    assert browser.take_errors() == []


def shows_poll(browser):
    return browser.execute_script("return document.getElementById('code').open")


def play_file(browser, path):
    press(browser, "d")
    browser.find_element(By.ID, "replay").send_keys(str(path))
    wait_for(lambda: "recorded" in text(browser, "contact"), "the recording")


def seek(browser, share):
    script = "const it = document.getElementById('place'); it.value = it.max * arguments[0];"
    browser.execute_script(f"{script} it.dispatchEvent(new Event('input'))", share)


@pytest.fixture
def meeting(tmp_path_factory, monkeypatch):
    with meeting_in(tmp_path_factory.mktemp("redis"), monkeypatch) as found:
        yield found


def test_a_meeting_from_its_first_key_to_its_replay(browser, meeting, tmp_path):
    def take(key, words, is_poll_shown):
        press(browser, key)
        wait_for(lambda: words in text(browser, "told") and shows_poll(browser) == is_poll_shown, f"{key}: {words}")

    open_(browser, meeting.page)
    wait_for(lambda: text(browser, "places"), "the map")
    look(browser, "idle")
    take("b", "0 missing.", False)
    look(browser, "burst")
    take("o", "Votes count from now on.", True)
    assert browser.find_element(By.ID, "large-code").is_displayed()
    assert text(browser, "board-state") == "Voting is open · 0 votes"
    assert meeting.vote_by_phone("b") == 204
    look(browser, "room")
    meeting.lose_store()
    take("e", "waiting for the store on store-1", True)
    look(browser, "counting")
    meeting.return_store()
    wait_for(lambda: text(browser, "board-winner") == "The magician wins.", "the result")
    meeting.settle()
    look(browser, "result")
    saved = tmp_path / "saved.html"
    saved.write_text(meeting.page.invoke("GET", "/session.html")[1])
    assert "10.0.0." not in saved.read_text() and "gateway at store-1" in saved.read_text()

    take("b", f"{GOAL} phones voted", False)
    take("u", "store-1 was unplugged", False)
    take("q", "", True)
    take(Keys.ESCAPE, "", False)
    take("e", "Counted", True)
    meeting.reset()
    wait_for(lambda: not shows_poll(browser) and text(browser, "missing") == "0", "the page starts from zero")
    assert (text(browser, "last"), text(browser, "told")) == ("0", "Press B, and everybody votes.")

    browser.get(saved.as_uri())
    wait_for(lambda: "recorded" in text(browser, "contact"), "the recording")
    seek(browser, 1)
    wait_for(lambda: shows_poll(browser) and text(browser, "board-winner") == "The magician wins.", "its result")
    look(browser, "replay")
    assert browser.execute_script(UNCOVERED, "#play, #place") == [True, True]
    seek(browser, 0)
    assert not shows_poll(browser)


def test_a_recording_of_the_last_release_plays_up_to_its_result(browser, meeting, tmp_path):
    changes = json.dumps(json.loads(RELEASED.read_text()))
    (tmp_path / "old.html").write_text(f'<script type="application/json" id="recorded">{changes}</script>')
    open_(browser, meeting.page)
    play_file(browser, tmp_path / "old.html")
    seek(browser, 1)
    wait_for(lambda: shows_poll(browser) and text(browser, "board-winner") == "Ben wins.", "its result")
    assert "Who wins?" in text(browser, "poll-name")
    assert browser.execute_script(UNCOVERED, "#play, #place, #leave") == [True] * 3
    browser.find_element(By.ID, "leave").click()
    wait_for(lambda: "live" in text(browser, "contact") and not shows_poll(browser), "the live page")
    assert browser.take_errors() == []


def test_a_small_phone_shows_the_title_and_four_answers_whole(browser, tmp_path_factory, monkeypatch):
    def check(name):
        look(browser, f"phone-{name}")
        sized(browser, *SIZES[0])
        assert browser.execute_script(BROKEN_WORDS) == []
        assert browser.execute_script(UNCOVERED, "main button, #said") == [True] * 5

    folder = tmp_path_factory.mktemp("redis")
    (folder / "logo.svg").write_text(LOGO)
    with meeting_in(folder, monkeypatch, brand=replace(BRAND, logo=str(folder / "logo.svg"))) as meeting:
        meeting.press("open")
        browser.get(f"http://127.0.0.1:{meeting.page.port}/vote")
        answers = wait_for(lambda: browser.find_elements(By.CSS_SELECTOR, "main button:enabled"), "the answers")
        check("open")
        answers[3].click()
        wait_for(lambda: "✓" in text(browser, "said"), "the saved vote")
        check("voted")
        meeting.press("close")
        wait_for(lambda: browser.find_elements(By.CSS_SELECTOR, ".winner"), "the result")
        check("result")
        browser.get("about:blank")
