"""No page shows `undefined` or `NaN`, logs an error or has overlapping text: for each demo topology and language.

Screenshots go to the folder STAGE_SCREENSHOTS.
"""

import json
import os
import re
import time
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from string import ascii_letters
from typing import Any

import pytest
from selenium.webdriver.common.by import By

from primetime.core.paths import REPO
from primetime.core.poll_spec import PollSpec
from primetime.core.shows.brand import Brand, Colours
from primetime.data.storage.counts.basis import Reading
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.polls.records import Poll
from primetime.shows.polls.exports import notary
from primetime.shows.polls.vote_results import Result
from primetime.shows.rehearsal.report_page import curve
from primetime.shows.report.chart import chart
from primetime.shows.report.page import page
from primetime.shows.report.prometheus import Series
from primetime.shows.report.summary import RehearsalSummary, ReportData, size
from primetime.shows.report.time_range import Window
from primetime.shows.stage.cost import price_of
from primetime.shows.stage.phone_votes import Audience
from primetime.shows.stage.room import Room
from primetime.topology import Topology, load, parse
from primetime.workflows.control.cluster_readers import map_areas
from primetime.workflows.control.page_state import Curve, LastBurst, Node
from tests.support.browser import only_chromium
from tests.support.hbase.memory_hbase import ReadHbase
from tests.support.polls import Operator, ballot
from tests.support.rehearsal.certificates import PASSED
from tests.support.servers.collector_server import collector
from tests.support.servers.stage import FakeReadings, stage
from tests.support.servers.static_files import served
from tests.support.shipping import RECEIVED_MS, SHOW
from tests.support.stage_page import NOW_MS, SIZES, open_, press, sized, text
from tests.support.viewers import viewer
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release  # needs browsers

LOGO = (
    '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 9 9"><circle cx="4.5" cy="4.5" r="4" fill="#f5c518"/></svg>'
)
BRANDS = {
    "en": Brand(),
    "nl": Brand("De Grote Zaterdagavondquiz", "logo.svg", Colours.of("#14123a", accent="#f5c518"), "nl"),
    "de": Brand("Das große Quiz am Samstagabend", "logo.svg", Colours.of("#ffffff", accent="#a4123f"), "de"),
}
# Pairs of visible texts that overlap. A line's box is taller than its letters, so only its middle counts.
OVERLAPS = """
const page = document.querySelector("dialog[open]") ?? document.body
const boxes = [], walker = document.createTreeWalker(page, NodeFilter.SHOW_TEXT), range = new Range()
while (walker.nextNode()) {
  const node = walker.currentNode, parent = node.parentElement
  if (!node.data.trim() || !parent.checkVisibility()) continue
  if (getComputedStyle(parent).position === "sticky") continue // the page scrolls behind it
  range.selectNodeContents(node)
  for (const { left, right, top, bottom, height } of range.getClientRects()) {
    const box = { node, left, right, top: top + height / 4, bottom: bottom - height / 4 }
    for (let each = parent; each; each = each.parentElement) {
      if (getComputedStyle(each).overflowX === "visible") continue
      const clip = each.getBoundingClientRect()
      Object.assign(box, { right: Math.min(box.right, clip.right), bottom: Math.min(box.bottom, clip.bottom) })
    }
    boxes.push(box)
  }
}
const common = (a, b, from, to) => Math.min(a[to], b[to]) - Math.max(a[from], b[from])
return boxes.flatMap((a, place) => boxes.slice(place + 1)
  .filter((b) => a.node !== b.node && common(a, b, "left", "right") > 1 && common(a, b, "top", "bottom") > 1)
  .map((b) => `${a.node.data} / ${b.node.data}`))
"""
CUT = """
return [...document.querySelectorAll(".host .load")].filter((each) => each.checkVisibility())
  .filter((each) => each.getBoundingClientRect().bottom > each.parentElement.getBoundingClientRect().bottom + 1)
  .map((each) => `${each.textContent} is cut off`)
"""
# Texts that reach beyond a box that hides its overflow, with or without an ellipsis.
CLIPPED = """
const page = document.querySelector("dialog[open]") ?? document.body
const cut = [], walker = document.createTreeWalker(page, NodeFilter.SHOW_TEXT), range = new Range()
while (walker.nextNode()) {
  const node = walker.currentNode
  if (!node.data.trim() || !node.parentElement.checkVisibility()) continue
  range.selectNodeContents(node)
  for (let box = node.parentElement; box; box = box.parentElement) {
    const style = getComputedStyle(box), clip = box.getBoundingClientRect()
    const end = clip.right - (style.textOverflow === "ellipsis" ? parseFloat(style.paddingRight) : 0)
    const isOutside = ({ right, top, bottom, height }) =>
      right > end + 0.1 || top + height / 4 < clip.top || bottom - height / 4 > clip.bottom
    if (style.overflowX === "hidden" && [...range.getClientRects()].some(isOutside)) cut.push(`${node.data} is cut`)
  }
}
return cut
"""
TEAMS = ("Team Berlin-Brandenburg", "Team Nordrhein-Westfalen", "Team <b>München</b>")
POLLS = {
    "teams": PollSpec(dict(zip("abc", TEAMS, strict=True)), "Wer gewinnt heute das große Finale?", "after_close"),
    "limits": PollSpec(
        {choice: f"{choice} long answer " * 4 + "12345678" for choice in "abcdefghij"}, "Which one " * 20
    ),
    "twenty": PollSpec(
        {chr(97 + n): f"{n + 1}. Zoé Lefèvre: L'été à Besançon" for n in range(20)}, "Wer gewinnt?", "live"
    ),
    "forty": PollSpec(
        {choice: f"{choice} long answer " * 4 + "12345678" for choice in ascii_letters[:40]}, "Which one " * 20, "live"
    ),
}
FONT_PX = "return parseFloat(getComputedStyle(document.querySelector(arguments[0])).fontSize)"
IN_VIEW = """
const { top, bottom } = document.querySelector(arguments[0]).getBoundingClientRect()
return top >= 0 && bottom <= innerHeight + 1
"""
FLOWS = "return [...document.querySelectorAll('#flows path[data-place]')].map((each) => each.dataset.place)"


@dataclass
class Readings(FakeReadings):
    """Each shipper has these sinks, and updates wait for the last one."""

    sinks: tuple[str, ...] = ()

    def spools(self) -> dict[str, dict[str, Any] | None]:
        self.at_ms += 1000
        sink = {"lag_events": 0, "lag_seconds": 0.0, "events": 20 * self.at_ms, "last_error": None, "failing_s": 0.0}
        sinks = {name: {**sink, "lag_events": 33_510 * (name == self.sinks[-1])} for name in self.sinks}
        return {node.name: {"at_ms": self.at_ms, "sinks": sinks} for node in self.nodes if node.kind == "shipper"}


def brand_of(language: str, folder: Path) -> Brand:
    (folder / "logo.svg").write_text(LOGO)
    brand = BRANDS[language]
    return replace(brand, logo=brand.logo and str(folder / brand.logo))


def topology_of(name: str) -> Topology:
    """With its optional groups, if the name ends with a plus."""
    path = REPO / "inventories" / f"{name.rstrip('+')}.yml"
    return parse(path.read_text().replace(", optional: true", ""), str(path)) if name.endswith("+") else load(name)


def faults(browser: Any, screenshot: str = "") -> list[str]:
    """The faults of the open page, at every size."""
    found = []
    for width, height in SIZES:
        sized(browser, width, height, motion="reduce")
        browser.execute_async_script("requestAnimationFrame(() => requestAnimationFrame(arguments[0]))")
        if screenshot and (folder := os.environ.get("STAGE_SCREENSHOTS")):
            browser.save_screenshot(f"{folder}/{screenshot}-{width}.png")
        found += [
            f"{width}: {fault}" for script in (OVERLAPS, CUT, CLIPPED) for fault in browser.execute_script(script)
        ]
        if browser.execute_script("return document.documentElement.scrollWidth") > width:
            found.append(f"{width}: too wide")
    found += re.findall(
        r".{0,30}(?:undefined|NaN|\[object ).{0,30}", browser.execute_script("return document.body.outerHTML")
    )
    return found + browser.take_errors()


def leave(browser: Any) -> None:
    """Close the page before its server stops, which would be logged."""
    browser.get("about:blank")
    browser.take_errors()


def test_each_kind_of_fault_is_found(browser: Any, tmp_path: Path) -> None:
    both, script = "<p style='position: fixed; top: 0; margin: 0'>", "<script>onresize = () => broken()</script>"
    (tmp_path / "bad.html").write_text(f"<body>{both}3 for undefined</p>{both}other</p>{script}")
    with served(tmp_path) as origin:
        browser.get(f"{origin}/bad.html")
    found = "\n".join(faults(browser))
    assert (
        "1280: 3 for undefined / other" in found
        and ">3 for undefined<" in found
        and re.search("ReferenceError.*broken", found)
    )


@pytest.mark.parametrize(
    ("name", "sinks", "language"),
    [
        ("demo", ("hbase", "redis"), "en"),
        ("demo+", ("hbase", "redis", "warehouse"), "nl"),
        ("demo+", ("hbase", "redis", "warehouse", "kinesis-live"), "en"),
        ("ha", ("hbase", "redis"), "de"),
        ("frames", (), "en"),
    ],
)
@only_chromium
def test_the_live_page_draws_every_sink_without_faults(
    browser: Any, readings: FakeReadings, name: str, sinks: tuple[str, ...], language: str, tmp_path: Path
) -> None:
    topology = replace(topology_of(name), brand=brand_of(language, tmp_path))
    nodes = [Node(node.name, kind, "", node.groups) for node in topology.nodes for kind in map_areas(node.groups)]
    own_readings = Readings("accepted", poll=readings.poll, proof=readings.proof, nodes=nodes, sinks=sinks)
    leave(browser)
    with stage(own_readings, brand=topology.brand) as running:
        running.watch.billing = replace(running.watch.billing, price=price_of(topology))
        if "warehouse" in sinks:
            running.watch._curve = Curve("quiz-20261114", (900, 2593, 400, 700), ((0, 120_000, "The first question"),))
        open_(browser, running)
        wait_for(lambda: {*sinks} <= {*browser.execute_script(FLOWS)} and text(browser, "places"), "all sinks")
        press(browser, "b")
        wait_for(lambda: topology.brand.texts("action.missing", count=0) in text(browser, "told"), "the burst's result")
        assert re.search(r"100[.,]000", text(browser, "best"))  # as in the result, although no reading saw it
        wait_for(lambda: re.fullmatch(r"100[.,]000", text(browser, "last")), "the result as the headline")
        assert faults(browser, f"live-{name}-{language}") == []
        leave(browser)


def test_cut_text_is_found(browser, tmp_path):
    (tmp_path / "cut.html").write_text("<p style='width: 2em; overflow: hidden; text-overflow: ellipsis'>Warehouse")
    browser.get((tmp_path / "cut.html").as_uri())
    assert "1280: Warehouse is cut" in faults(browser)


@pytest.mark.parametrize("name", POLLS)
def test_a_customer_s_poll_is_whole_from_the_code_to_the_notary(browser, readings, name, tmp_path):
    spec, brand, hbase = POLLS[name], brand_of("de", tmp_path), ReadHbase()
    operator, room = Operator(None, hbase, spec), Room(SHOW, {"final": spec}, hbase=hbase, needs_opening=True)
    for number, choice in enumerate("abbbbcc" * 6):
        hbase.store(ballot(viewer(number), choice))
    leave(browser)
    with stage(readings, audience=Audience(SHOW, [], room=room), brand=brand, room=room) as running:
        open_(browser, running)
        wait_for(lambda: spec.question in text(browser, "poll-name"), "the question beside the code")
        problems = faults(browser, f"poll-{name}-panel")
        operator.open(RECEIVED_MS)
        wait_for(lambda: "läuft" in browser.find_element(By.ID, "board-state").text, "the whole screen")
        problems += faults(browser, f"poll-{name}-open")
        sized(browser, 1920, 1080)
        wait_for(
            lambda: browser.execute_script(FONT_PX, "#board .choice") >= 18 and not browser.execute_script(CLIPPED)
        )
        assert spec.counts != "secret" or "%" not in text(browser, "board-choices")
        operator.close()
        result = operator.result()
        wait_for(lambda: "Endergebnis · 42 Stimmen" in text(browser, "board-state"), "the result")
        assert text(browser, "board-choices").startswith(f"{spec.choices['b']}24")
        problems += faults(browser, f"poll-{name}-final")
        browser.get(f"http://127.0.0.1:{running.port}/vote")
        wait_for(lambda: text(browser, "state") == "Endergebnis", "the result on the phone")
        assert ("57 %" in text(browser, "choices")) == (spec.counts != "secret")
        assert text(browser, "listen") == brand.texts("vote.listen")
        problems += faults(browser, f"poll-{name}-phone")
        leave(browser)
    pieces = in_hbase.read_ballots(hbase, SHOW, result.poll.result.ballots_sha256)
    browser.get(notary.write(result, pieces, brand, tmp_path / "notary").as_uri())
    assert problems + faults(browser, f"poll-{name}-notary") == []


@pytest.mark.parametrize(("name", "language", "has_curve"), [("teams", "de", False), ("twenty", "nl", True)])
@only_chromium
def test_a_demo_s_vote_fits_the_main_screen(browser, readings, name, language, has_curve, tmp_path):
    spec, brand, hbase = replace(POLLS[name], counts="live"), brand_of(language, tmp_path), ReadHbase()
    room = Room(SHOW, {"final": spec}, hbase=hbase, needs_opening=True, is_demo=True)
    room._live = {("final", 1): Reading({"a": 352_000, "b": 410_000, "c": 240_000})}
    Operator(None, hbase, spec).open(RECEIVED_MS)
    wait_for(room.takes_invented_votes, "the opening")
    readings.counted = "accepted"
    leave(browser)
    audience = Audience(SHOW, [], room=room)
    with stage(readings, audience=audience, brand=brand, room=room, price=price_of(load("demo"))) as running:
        running.director.last_burst = LastBurst(1_000_000, RECEIVED_MS, 1_000_000, 21.5, 1_000_000, 40)
        if has_curve:
            running.watch._curve = Curve("quiz-20261114", (900, 2593, 400, 700), ((0, 120_000, "The first question"),))
        open_(browser, running)
        wait_for(lambda: text(browser, "last") == "1.002.000" and "HBase" in text(browser, "places"), "the count")
        assert "21,5" in text(browser, "hero-2")
        assert faults(browser, f"demo-{language}") == []
        room._live = {("final", 1): Reading({}, "loss")}
        wait_for(lambda: text(browser, "last") == "?", "no count during a gap")
        gap = brand.texts("live.count_gap")
        assert gap in text(browser, "poll-name") and gap in text(browser, "board-state")
        assert "%" not in text(browser, "choices") + text(browser, "board-choices")
        assert faults(browser, f"demo-{language}-gap") == []
        leave(browser)


def test_a_dutch_page_has_dutch_prices_and_details_and_the_time_of_a_long_action(browser, readings, tmp_path):
    leave(browser)
    groups = ({"name": "edge", "least": 2, "most": 8, "size": "c7g.large", "hour": 0.107},)
    readings.poll = replace(readings.poll, choices=(), has_gap=True)
    with stage(readings, brand=brand_of("nl", tmp_path), capacity=groups) as running:
        open_(browser, running)
        assert "0,107" in text(browser, "capacity")
        wait_for(lambda: "even geen live telling" in text(browser, "poll-name"), "the gap")
        director = running.director
        director._set(director._moments["add"], "running", "collector-2 wordt gecontroleerd", NOW_MS - 60_000)
        elapsed = "return getComputedStyle(document.querySelector('#told p'), '::after').content"
        wait_for(lambda: re.fullmatch(r'" \d+:\d\d"', browser.execute_script(elapsed)), "its time")
        assert faults(browser, "long-action-nl") == []
        browser.find_element(By.CSS_SELECTOR, ".host").click()
        wait_for(lambda: "draait" in text(browser, "node-body"), "the details")
        assert "Deze host" in text(browser, "node-body")
        leave(browser)


ON_TOP = "return document.elementFromPoint(innerWidth / 2, innerHeight / 2).closest('dialog')?.id"
FRAMED = """
return [...document.querySelectorAll("main button")].map((row) => getComputedStyle(row).boxShadow !== "none")
"""


def test_the_finale_fills_the_full_screen_and_a_phone_marks_the_winner(browser, engine, readings, tmp_path):
    spec, hbase, folder = POLLS["teams"], ReadHbase(), os.environ.get("STAGE_SCREENSHOTS", tmp_path)
    operator, room = Operator(None, hbase, spec), Room(SHOW, {"final": spec}, hbase=hbase, needs_opening=True)
    for number, choice in enumerate("aabbbbc" * 6):
        hbase.store(ballot(viewer(number), choice))
    operator.open(RECEIVED_MS)
    audience, brand = Audience(SHOW, [], room=room), replace(brand_of("nl", tmp_path), language="de")
    with collector() as server, stage(readings, audience=audience, brand=brand, room=room) as running:
        audience.collectors = [("127.0.0.1", server.settings.port)]
        browser.get(f"http://127.0.0.1:{running.port}/vote")
        wait_for(lambda: browser.find_elements(By.CSS_SELECTOR, "main button:enabled"))[2].click()
        wait_for(lambda: "gespeichert." in text(browser, "said"), "the saved vote")

        open_(browser, running)
        press(browser, "q", "f")
        wait_for(lambda: browser.execute_script("return Boolean(document.fullscreenElement)"), "the full screen")
        operator.close(int(time.time() * 1000))
        operator.result()
        wait_for(lambda: "Endergebnis" in text(browser, "board-state"), "the result")
        browser.save_screenshot(f"{folder}/finale-{engine}.png")
        assert browser.execute_script(ON_TOP) == "code"
        press(browser, "f")
        wait_for(lambda: browser.execute_script("return !document.fullscreenElement"), "the window")

        browser.get(f"http://127.0.0.1:{running.port}/vote")
        sized(browser, 390, 664)
        wait_for(lambda: text(browser, "state") == "Endergebnis", "the result on the phone")
        notes = [note.text for note in browser.find_elements(By.CSS_SELECTOR, "main small")]
        assert (notes, browser.execute_script(FRAMED)) == (["", "Gewonnen", "Ihre Stimme"], [False, True, False])
        rows = sorted(browser.find_elements(By.CSS_SELECTOR, "main button"), key=lambda row: row.rect["y"])
        assert "Gewonnen" in rows[0].text
        wait_for(lambda: not browser.execute_script("return document.getAnimations().length"), "the bars")
        browser.save_screenshot(f"{folder}/phone-result-{engine}.png")
        leave(browser)


def test_a_new_link_works_in_the_old_tab(browser):
    with stage() as running:
        browser.get(f"http://127.0.0.1:{running.port}/#of-the-last-start")
        wait_for(lambda: "open the url" in text(browser, "stop").lower(), "the advice")
        browser.get(running.url)
        wait_for(lambda: "live" in text(browser, "contact") and not text(browser, "stop").strip(), "the live page")
        leave(browser)


@pytest.mark.parametrize("language", ["nl", "de"], ids=["dark", "light"])
@only_chromium
def test_the_key_t_swaps_the_colours_of_a_brand(browser, language, tmp_path):
    colours = "const { color, backgroundColor } = getComputedStyle(document.body); return [color, backgroundColor]"
    with stage(brand=brand_of(language, tmp_path)) as running:
        open_(browser, running)
        for _ in range(2):
            before = browser.execute_script(colours)
            press(browser, "t")
            assert browser.execute_script(colours) == before[::-1]
        leave(browser)


def test_a_phone_always_shows_whether_its_vote_is_saved(browser):
    spec, hbase = POLLS["twenty"], ReadHbase()
    operator = Operator(None, hbase, spec)
    audience = Audience(SHOW, [], room=Room(SHOW, {"final": spec}, hbase=hbase, needs_opening=True))

    def shows(words, saved):
        wait_for(lambda: words in text(browser, "said"), words)
        assert browser.execute_script(IN_VIEW, "#said") and text(browser, "choices").count("✓") == saved
        if folder := os.environ.get("STAGE_SCREENSHOTS"):
            browser.save_screenshot(f"{folder}/phone-{words.split()[-1]}.png")

    with collector() as server, stage(audience=audience) as running:
        sized(browser, 390, 844)
        browser.get(f"http://127.0.0.1:{running.port}/vote")
        shows("opens soon", 0)
        assert not browser.find_elements(By.CSS_SELECTOR, "main button:enabled")
        operator.open()
        wait_for(lambda: browser.find_elements(By.CSS_SELECTOR, "main button:enabled"))[2].click()
        shows("Not saved yet", 0)
        browser.refresh()
        audience.collectors = [("127.0.0.1", server.settings.port)]
        shows("is saved", 1)
        assert len(set(server.stored())) == 1
        operator.close()  # at a time before the vote
        shows("may not count", 0)  # a request that ended with 503 may have been stored
        leave(browser)


def test_processes_have_no_dead_buttons_and_a_german_page_no_english_cause(browser, readings, tmp_path):
    readings.counted = "no metrics from any collector"
    with stage(readings, brand=brand_of("de", tmp_path)) as running:
        running.cluster.no_hosts = "needs hosts"
        open_(browser, running)
        wait_for(lambda: "HBase" in text(browser, "places"))
        assert [key.text for key in browser.find_elements(By.CSS_SELECTOR, "#buttons kbd")] == [*"BVKUC"]
        assert "geprüft" not in text(browser, "places") and "keine aktuellen Zahlen" in text(browser, "since")
        press(browser, "q", "c")
        wait_for(lambda: "0 fehlen" in text(browser, "board-line"), "C on the poll's screen")
        leave(browser)


@pytest.mark.parametrize(
    ("name", "part", "size"), [("overlay", "main", (1920, 1080)), ("index", "#status", (390, 844))]
)
def test_the_example_shows_forty_choices_and_takes_votes_during_the_grace(browser, tmp_path, name, part, size):
    spec = POLLS["forty"]
    answer = Poll(SHOW, "room", spec).answer(0, dict.fromkeys(spec.choices, 1), has_token=True)
    (tmp_path / "polls" / SHOW).mkdir(parents=True)
    (tmp_path / "polls" / SHOW / "room").write_text(json.dumps(answer | {"state": "closing"}))
    for folder in ("examples", "clients"):
        (tmp_path / folder).symlink_to(REPO / folder)
    with served(tmp_path) as origin:
        sized(browser, *size)
        browser.get(f"{origin}/examples/quiz/{name}.html")
        wait_for(lambda: browser.find_elements(By.CSS_SELECTOR, "button:enabled"))[0].click()
        browser.save_screenshot(f"{os.environ.get('STAGE_SCREENSHOTS', tmp_path)}/quiz-{name}.png")
        assert browser.execute_script(IN_VIEW, part) and browser.execute_script(FONT_PX, "button") >= 18
        leave(browser)


@pytest.mark.parametrize("language", BRANDS)
def test_the_voting_page_has_no_faults(browser: Any, language: str, tmp_path: Path) -> None:
    brand = brand_of(language, tmp_path)
    with stage(audience=Audience("quiz", [("127.0.0.1", 1)]), brand=brand) as running:
        leave(browser)
        browser.get(f"http://127.0.0.1:{running.port}/vote")
        wait_for(lambda: browser.find_elements(By.CSS_SELECTOR, "main button"), "the choices")
        assert text(browser, "said") == brand.texts("vote.choose")
        assert faults(browser, f"vote-{language}") == []


@pytest.mark.parametrize("language", BRANDS)
def test_the_report_has_no_faults(browser: Any, engine: str, language: str, tmp_path: Path) -> None:
    now = datetime(2026, 11, 28, 19, 35, tzinfo=UTC)
    window, shipped = (
        Window(now, now + timedelta(minutes=10), "as requested"),
        [(at / 2, at * 6000) for at in range(14)],
    )
    data = ReportData("quiz", "demo", window, brand=brand_of(language, tmp_path))
    data.rehearsals = [RehearsalSummary(PASSED, curve([1500] * 48, 0.1, 6.2, shipped))]
    data.polls = [Result("final", {"O'Brien": 1204, "Team Berlin": 733}, {"O'Brien": 31}), Result("q1", {"a": 7}, {})]
    data.charts = [chart("updates", [("accepted", Series({}, [(0.0, 0.0), (5.0, 1234.5)]))], window, 5.0, [1.0])]
    size(data, load("demo"), None)
    (tmp_path / "report.html").write_text(page(data, now, "abc"))
    leave(browser)
    browser.get((tmp_path / "report.html").as_uri())
    assert faults(browser) == []
    sized(browser, 390, 844)
    heights = browser.execute_script("return [...document.querySelectorAll('tr')].map((row) => row.offsetHeight)")
    assert max(heights) < 120, "a column has only a few letters in each line"
    if folder := os.environ.get("STAGE_SCREENSHOTS"):
        sized(browser, 1100, 1900)
        browser.save_screenshot(f"{folder}/report-{language}.png")
    if engine != "chromium":  # only Chromium can show a page as it is printed
        return
    browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {"media": "print"})
    red = browser.execute_script("return parseInt(getComputedStyle(document.body).color.slice(4))")
    sized(browser, 1280, 720)
    assert red < 128, "the text is light on white paper"
