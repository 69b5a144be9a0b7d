"""The desk's page in a browser. With DESK_SCREENSHOTS=FOLDER, it also saves each state in each size."""

import json
import os
from collections import Counter
from datetime import UTC, datetime, timedelta
from itertools import batched
from pathlib import Path

import pytest
from selenium.webdriver import ActionChains
from selenium.webdriver.common.by import By

from primetime.core.texts import Texts
from primetime.data.storage.polls import in_hbase
from primetime.shows.flow.vote_flow import FlowStage
from primetime.topology import load
from tests.support.browser import chromium
from tests.support.desk import DeskStudio, Page
from tests.support.poll_studio import instant
from tests.support.polls import ballot
from tests.support.viewers import viewer
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release  # needs browsers

SIZES = {"phone": (320, 568), "upright": (768, 1024), "tablet": (1024, 768), "laptop": (1280, 720)}
SHORT = "Who should win <b>tonight</b>?"
LONG = (
    "Welche Stadt soll nach der Publikumsentscheidung den nächsten Bundesgesangswettbewerb ausrichten, wenn Sie auch "
    "die Veranstaltungsinfrastruktur und die Übernachtungsmöglichkeiten berücksichtigen?"
)
CITIES = (
    "Berlin,Hamburg,München,Köln,Frankfurt am Main,Stuttgart,Düsseldorf,Leipzig,Dortmund,Essen,Bremen,Dresden,Hannover,"
    "Nürnberg,Duisburg,Bochum,Wuppertal,Bielefeld,Mönchengladbach,Garmisch-Partenkirchen"
)
TWO = {"a": "Team Berlin", "b": "The Hamburg Philharmonic Choir"}
TWENTY = {f"c{number}": city for number, city in enumerate(CITIES.split(","))}
# The elements that are wider than the window, the buttons that are too small for a finger, and a dialog's buttons that
# are out of view. From a tablet on, the poll on air must be on the first screen, and its choices within their place.
MISFITS = """return [...document.querySelectorAll("body *")].filter((each) => {
  const box = each.getBoundingClientRect()
  if (!box.width || !each.checkVisibility()) return false
  const isFirstScreen = innerWidth >= 700 && each.matches("#current .poll:not(:has([open]))")
  if ((isFirstScreen || each.matches("dialog button")) && box.bottom > innerHeight) return true
  const place = each.matches(".choice") && each.closest(".counts")
  if (place && box.bottom > place.getBoundingClientRect().bottom + 1) return true
  return box.left < 0 || box.right > innerWidth || (each.matches("button") && box.height < 44)
}).map((each) => each.outerHTML.slice(0, 80))"""
LOSE_ANSWERS = """const real = fetch
window.fetch = async (path, options) => {
  if (path !== "/orders") return real(path, options)
  await real(path, options)
  throw new TypeError("lost")
}"""


@pytest.fixture(scope="module")
def browser_page(tmp_path_factory):
    with chromium(tmp_path_factory.mktemp("chromium") / "profile") as browser:
        yield Page(browser)


@pytest.fixture
def page(browser_page):
    yield browser_page
    browser_page.browser.get("about:blank")
    browser_page.browser.take_errors()


@pytest.fixture
def studio(tmp_path, server, monkeypatch):
    with DeskStudio(tmp_path, server, monkeypatch) as studio:
        declare(studio, SHORT, TWO)
        yield studio


def declare(studio, question, choices, brand=""):
    studio.declare(json.dumps({"question": question, "choices": choices}, ensure_ascii=False))
    studio.edit("semi: [a, b]", "semi: [a, b], " + ", ".join(f"extra{number}: [a, b]" for number in range(5)))
    if brand:
        studio.edit("polls:", f"brand: {brand}\npolls:")
    studio.topology = load(str(studio.folder / "studio.yml"))


def assert_fits(page, state):
    folder = os.environ.get("DESK_SCREENSHOTS")
    for name, (width, height) in SIZES.items():
        page.browser.emulate(width, height, "light", "reduce")
        page.browser.execute_script("scrollTo(0, 0)")
        if folder:
            page.browser.save_screenshot(Path(folder, f"{state}-{name}.png"))
        assert page.browser.execute_script(MISFITS) == [], f"{state} on a {name}"


def click_again(page, selector):
    """The second click of a double click, however late it comes."""
    box = page.browser.execute_script("return document.querySelector(arguments[0]).getBoundingClientRect()", selector)
    at = {"x": box["x"] + 9, "y": box["y"] + 9, "button": "left", "clickCount": 2}
    for kind in ("mousePressed", "mouseReleased"):
        page.browser.execute_cdp_cmd("Input.dispatchMouseEvent", {"type": kind, **at})


@pytest.mark.parametrize(
    ("language", "question", "choices"), [("en", SHORT, TWO), ("de", LONG, TWENTY)], ids=["2", "20"]
)
def test_a_producer_runs_a_poll_and_each_state_fits_each_screen(studio, page, language, question, choices):
    declare(studio, question, choices, f"{{language: {language}}}")
    t = Texts(language)
    case = f"{language}{len(choices)}"
    keys = list(choices)
    pattern = [key for weight, key in enumerate(keys, 1) for _ in range(weight)]
    voters = {viewer(number): pattern[number % len(pattern)] for number in range(210)}
    ranked = [(choices[key], votes) for key, votes in Counter(voters.values()).most_common()]
    with studio.desk():
        page.open(studio.link("--producer", "Anna").url)
        studio.vote(early=keys[-1])
        page.shows("#current .notice", t("desk.early", count=1))
        page.shows("#answer", t("desk.verdict_yes"))
        assert page.text("#current h2") == question
        assert_fits(page, f"{case}-01-unopened")
        with studio.ending():
            page.order("final", "open", lasts="600")
        page.shows("#current .time", "9:5")
        for batch in batched(voters.items(), 70, strict=True):
            studio.vote(**dict(batch))
        instant()
        page.shows("#current .total", "210")
        assert_fits(page, f"{case}-02-open")

        page.order("final", "again")
        page.shows("#question[open]", t("desk.ask_new_round_votes", count=210))
        assert_fits(page, f"{case}-03-question")
        page.press("#question:not(.settling) #question-no")
        page.shows("#current .order", t("desk.order_declined"))

        page.press("[data-action=close]")
        assert_fits(page, f"{case}-04-confirmation")
        page.press("#confirm-yes")
        page.is_in_state("final", "previewed")
        assert t("desk.not_yet_previewed") in page.text("#current .notice")
        assert_fits(page, f"{case}-05-previewed")

        page.order("final", "undo")
        page.is_in_state("final", "open")
        steps = studio.steps
        studio.steps = {**steps, "counted": FlowStage("no", "collector-1: primetime-shipper is down")}
        studio.lag_s = 42.0
        page.shows("#answer", t("desk.verdict_no"))
        page.shows("#current .age.bad", "4")
        assert "collector-1" not in page.browser.page_source
        assert_fits(page, f"{case}-06-alarm")

        studio.steps = steps
        studio.lag_s = 0.0
        page.order("final", "close")
        page.order("final", "finalize")
        page.shows("#current .winner", t("desk.wins", names=ranked[0][0]))
        margin = t("desk.margin", count=ranked[0][1] - ranked[1][1], votes=ranked[0][1], total=210)
        assert (page.text("#current .margin"), list(page.votes("final").items())) == (margin, ranked)
        page.shows("#answer", t("desk.verdict_yes"))
        assert_fits(page, f"{case}-07-final")

        page.order("final", "again")
        page.is_in_state("final", "open")
        studio.send([ballot(viewer(number), keys[0], poll="finale", show=studio.show) for number in range(5)])
        studio.vote(only=keys[1])
        instant()
        page.order("final", "close")
        page.shows("#current .stop", t("desk.held_doubts"))
        assert page.text("#current .winner") == ""
        studio.edit("lasts: 3h", "lasts: 14m, overrun: 1s")
        page.shows("#renewal", f"show extend {studio.show} 30m")
        assert_fits(page, f"{case}-08-held")

        page.unfold("final")
        page.shows("[data-round='1'] .winner", ranked[0][0])
        assert len(page.download("final", "votes.csv", studio.folder).read_text().splitlines()) >= 211
        assert_fits(page, f"{case}-09-earlier")
        page.press("#current summary")
        assert page.browser.take_errors() == []
    page.shows("#contact", t("desk.no_desk"))
    assert page.text("#answer") == t("desk.verdict_unknown")
    assert not any(button.is_enabled() for button in page.browser.find_elements(By.CSS_SELECTOR, ".poll button"))


def test_no_double_click_answers_a_question(studio, page):
    with studio.desk():
        page.open(studio.link("--producer", "Anna").url)
        page.is_in_state("final", "unopened")
        ActionChains(page.browser).double_click(page.browser.find_element(By.CSS_SELECTOR, ".main")).perform()
        page.shows("#confirm[open]:not(.settling)", "Open this poll?")
        for answer in ("yes", "no"):
            click_again(page, f"#confirm-{answer}")
        assert page.text("#confirm[open]") and in_hbase.read(studio.hbase, studio.show) == {}
        page.press("#confirm-yes")
        page.is_in_state("final", "open")

        page.order("final", "again")
        page.shows("#question[open]:not(.settling)", "still open")
        for answer in ("yes", "no"):
            click_again(page, f"#question-{answer}")
        assert page.text("#question[open]")
        taps = "document.querySelector('#current .main').click(); for (const id of arguments) window[id].click()"
        page.press("#question-no")
        page.browser.execute_script(taps, "confirm-yes", "confirm-no")  # a finger's taps have no count
        assert page.text("#confirm[open]")


def test_a_closing_at_a_time_has_a_countdown_and_no_option_is_left_for_the_next_poll(studio, page):
    with studio.desk():
        anna = studio.link("--producer", "Anna")
        page.open(anna.url)
        page.order("final", "open")
        closing = datetime.now(UTC).replace(microsecond=0) + timedelta(minutes=30)
        page.order("final", "timer", at=f"{closing:%H:%M:%S}")
        page.shows("#current .time", "29:")
        assert anna.poll()["closed"]["at_ms"] == closing.timestamp() * 1000
        page.order("final", "close", grace="60")
        page.is_in_state("final", "closing")
        assert_fits(page, "11-grace")
        page.order("semi", "open")
        page.shows("#current h2", "semi")
        page.shows("#polls [data-poll=final] .time", "CLOSES IN")
        page.order("semi", "close")
        page.is_in_state("semi", "previewed")
        page.order("final", "cut")
        page.is_in_state("final", "previewed")
        page.order("semi", "finalize")
        page.is_in_state("semi", "final")
        page.press("#current [data-action=finalize]")
        page.press("#confirm-yes")
        page.press("[data-next=extra0]")
        page.press("#confirm-yes")
        page.shows("#current [data-state=open] h2", "extra0")
        if folder := os.environ.get("DESK_SCREENSHOTS"):
            page.browser.execute_script("others.scrollIntoView()")
            page.browser.save_screenshot(Path(folder, "12-list.png"))


def test_one_press_begins_a_rehearsal_whose_count_is_no_final_result(studio, page):
    with studio.desk(show=f"quiz-{studio.start + timedelta(14):%Y%m%d}"):
        page.open(studio.link("--producer", "Anna").url)
        with studio.ending():
            page.press("[data-poll=final] .main[data-action=rehearse]")
        page.shows("#current .banner", "REHEARSAL")
        page.press("[data-poll=final] [data-action=close]")
        page.shows("#confirm[open]", "Close this rehearsal")
        page.press("#confirm-yes")
        page.order("final", "finalize")
        page.is_in_state("final", "rehearsed")
        assert "final result" not in page.text("#current").lower()
        assert_fits(page, "13-rehearsal")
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


def test_a_watcher_has_the_brand_s_look_and_no_button_and_loses_the_page_with_the_link(studio, page):
    declare(studio, SHORT, TWO, '{title: De Grote Quiz, language: nl, colours: {background: "#fffaf0"}}')
    with studio.desk():
        studio.poll("open")
        studio.vote(first="a")
        instant()
        studio.poll("close", "--grace", "50m")
        page.open(studio.link("--watcher", "Ben").url)
        page.shows("#answer", "Ja")
        assert "Tellen de stemmen?" in page.text("#verdict")
        page.shows("#current .state", "SLUIT ZO")
        assert page.buttons() == []
        assert_fits(page, "14-watcher")
        studio.edit("lasts: 3h", "lasts: 5m, overrun: 1s")
        page.shows("#contact", f"show extend {studio.show} 30m")
        assert_fits(page, "15-ended")
        studio.run("stage", "--desk", "--withdraw", "Ben")
        page.shows("#contact", "Deze link is niet of niet meer geldig")
        assert "Team Berlin" not in page.browser.page_source
