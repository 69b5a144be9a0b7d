"""The desk's page in a browser. With DESK_SCREENSHOTS=FOLDER, it also saves each state in three sizes."""

import os
from datetime import timedelta
from pathlib import Path

import pytest
from selenium.webdriver import ActionChains
from selenium.webdriver.common.by import By

from primetime.data.storage.polls import in_hbase
from primetime.shows.flow.vote_flow import Step
from primetime.topology import load
from tests.support.browser import chromium
from tests.support.desk import DeskStudio, Page
from tests.support.poll_studio import instant
from tests.support.viewers import viewer
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release  # needs browsers

SIZES = {"phone": (320, 640), "tablet": (820, 1180), "laptop": (1280, 720)}
FINAL = '{question: "Who should win <b>tonight</b>?", choices: {a: Team Berlin, b: The Hamburg Philharmonic Choir}}'
# The elements that are wider than the window, and the buttons that are too small for a finger.
MISFITS = """return [...document.querySelectorAll("body *")].filter((each) => {
  const box = each.getBoundingClientRect()
  return box.width && (box.left < 0 || box.right > innerWidth || (each.matches("button") && box.height < 44))
}).map((each) => each.outerHTML.slice(0, 80))"""
LOSE_ANSWERS = """const real = fetch
window.fetch = async (path, options) => {
  if (path !== "/orders") return real(path, options)
  await real(path, options)
  throw new TypeError("lost")
}"""


@pytest.fixture(scope="module")
def page(tmp_path_factory):
    with chromium(tmp_path_factory.mktemp("chromium") / "profile") as browser:
        yield Page(browser)


@pytest.fixture
def studio(tmp_path, server, monkeypatch):
    with DeskStudio(tmp_path, server, monkeypatch) as studio:
        studio.declare(FINAL)
        yield studio


def assert_fits(page, state):
    folder = os.environ.get("DESK_SCREENSHOTS")
    for name, (width, height) in SIZES.items():
        page.browser.emulate(width, height, "light", "reduce")
        assert page.browser.execute_script(MISFITS) == [], f"{state} on a {name}"
        if folder:
            page.browser.save_screenshot(Path(folder, f"{state}-{name}.png"))


def test_a_producer_runs_a_poll_and_each_state_fits_each_screen(studio, page):
    with studio.desk():
        page.open(studio.link("--producer", "Anna").url)
        studio.vote(early="b")
        page.shows("[data-poll=final]", "1 vote has arrived before the opening")
        page.shows("#answer", "Yes")
        assert page.text("[data-poll=final] h2") == "Who should win <b>tonight</b>?"
        assert_fits(page, "1-unopened")

        ActionChains(page.browser).double_click(page.browser.find_element(By.CSS_SELECTOR, ".main")).perform()
        page.press("#confirm-no")
        assert in_hbase.read(studio.hbase, studio.show) == {}
        with studio.ending():
            page.order("final", "open")
        studio.vote(**{viewer(number): "a" if number % 3 else "b" for number in range(30)})
        instant()
        page.shows("[data-poll=final] .total", "Live count, provisional: 30 votes")
        assert_fits(page, "2-open")

        page.order("final", "again")
        page.shows("#question[open]", "a new round leaves out 30 votes")
        assert_fits(page, "3-question")
        page.press("#question-no")
        page.shows("[data-poll=final] .order", "Nothing was changed")

        page.press("[data-poll=final] [data-action=close]")
        assert_fits(page, "4-confirmation")
        page.press("#confirm-yes")
        page.is_in_state("final", "closed")
        studio.steps = {**studio.steps, "stored": Step("no", "store-1: primetime-hbase-thrift is down")}
        page.shows("#answer", "No: call the operator")
        assert_fits(page, "5-closed")

        studio.steps = {**studio.steps, "stored": studio.steps["accepted"]}
        studio.ship()
        page.order("final", "result")
        page.shows("[data-poll=final] .result", "Team Berlin wins. Votes: 20 of 30.")
        page.press("[data-poll=final] summary")
        page.shows("[data-poll=final] .proof", studio.poll("result").data["ballots_sha256"])
        assert page.votes("final") == {"Team Berlin": 20, "The Hamburg Philharmonic Choir": 10}
        assert len(page.download("final", "votes.csv", studio.folder).read_text().splitlines()) == 32
        assert_fits(page, "6-final")
        assert page.browser.take_errors() == []
    page.shows("#contact", "The desk does not answer")
    assert page.text("#answer") == "Not known"
    assert not any(button.is_enabled() for button in page.browser.find_elements(By.CSS_SELECTOR, "main button"))
    assert_fits(page, "7-no-desk")


def test_one_press_begins_a_rehearsal_whose_count_is_no_final_result(studio, page):
    with studio.desk(show=f"quiz-{studio.start + timedelta(14):%Y%m%d}"):
        page.open(studio.link("--producer", "Anna").url)
        with studio.ending():
            page.press("[data-poll=final] .main[data-action=rehearse]")
        page.shows("[data-poll=final] .banner", "Rehearsal")
        page.order("final", "close")
        page.order("final", "result")
        page.is_in_state("final", "rehearsed")
        assert "Final" not in page.text("[data-poll=final]")
        assert_fits(page, "10-rehearsal")
        page.press("[data-poll=final] [data-action=open]")
        page.shows("#confirm[open]", "The show has not begun")
        assert page.browser.take_errors() == []


def test_after_a_lost_answer_the_page_shows_what_has_happened(studio, page):
    with studio.desk():
        studio.poll("open")
        studio.poll("close")
        page.open(studio.link("--producer", "Anna").url)
        page.is_in_state("final", "closed")
        page.browser.execute_script(LOSE_ANSWERS)
        with studio.ending():
            page.order("final", "again")
        page.is_in_state("final", "open")
        assert "Round 2" in page.text("[data-poll=final]") and "No answer" not in page.text("[data-poll=final]")


def test_a_confirmation_ends_when_another_desk_was_faster(studio, page):
    with studio.desk():
        page.open(studio.link("--producer", "Anna").url)
        page.press("[data-poll=final] [data-action=open]")
        page.shows("#confirm[open]", "Open this poll?")
        studio.poll("open")
        wait_for(lambda: not page.text("#confirm[open]"), "the dialog has closed")


def test_a_watcher_has_the_brand_s_language_and_no_button_and_loses_the_page_with_the_link(studio, page):
    studio.edit("polls:", 'brand: {title: De Grote Quiz, language: nl, colours: {background: "#101c3a"}}\npolls:')
    studio.topology = load(str(studio.folder / "studio.yml"))
    with studio.desk():
        studio.poll("open")
        studio.vote(first="a")
        instant()
        studio.poll("close", "--grace", "50m")
        page.open(studio.link("--watcher", "Ben").url)
        page.shows("#answer", "Ja")
        assert "Tellen de stemmen?" in page.text("#verdict")
        page.shows("[data-poll=final]", "Sluit zo: stemmen tellen nog")
        assert page.buttons() == []
        assert_fits(page, "8-watcher")
        studio.run("stage", "--desk", "--withdraw", "Ben")
        page.shows("#contact", "Deze link is niet of niet meer geldig")
        assert "Team Berlin" not in page.text("body")
        assert_fits(page, "9-no-link")
