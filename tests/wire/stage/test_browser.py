"""The live page in three engines: numbers change, keys work, the layout is right, nothing is loaded remotely."""

import json
import os
import re
import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest
from selenium.webdriver import ActionChains
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys

from primetime.core.poll_spec import PollSpec
from primetime.shows.stage import actions
from primetime.shows.stage.cost import capacity, price_of
from primetime.shows.stage.phone_votes import Audience
from primetime.shows.stage.poller import Billing
from primetime.shows.stage.room import Room
from primetime.topology import load
from primetime.workflows.control.page_state import Node, Poll, Proof
from tests.support.browser import chromium, only_chromium
from tests.support.servers.collector_server import SHOW, collector
from tests.support.servers.stage import NODES, FakeReadings, Running, stage
from tests.support.stage_page import NOW_MS, SIZES, collectors, open_, press, sized, text
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.release, only_chromium]

OVERFLOWING = """
const words = ["header *", ".hero p:not(#counted)", ".proof dd", ".proof dt", "#buttons button", ".phones b",
  ".host .state", "#choices span"].join()
return [...document.querySelectorAll(words)]
  .filter((each) => each.offsetParent && getComputedStyle(each).display !== "inline")
  .filter((each) => each.scrollWidth > each.clientWidth + 1)
  .map((each) => `${each.className || each.tagName}: ${each.textContent}`)
"""
OUTSIDE = """
return [...document.querySelectorAll("body *")].filter((each) => each.offsetParent && !each.closest("dialog"))
  .map((each) => [each.id || each.className || each.tagName, each.getBoundingClientRect()])
  .filter(([, box]) => box.width && (box.right > innerWidth + 1 || box.left < -1))
  .map(([name]) => name)
"""
OVERLAPPING = """
const apart = "header, .hero, .map, .poll, .proof, .moments, #buttons button, .host, .phones"
const boxes = [...document.querySelectorAll(apart)].map((each) => [each, each.getBoundingClientRect()])
return boxes.flatMap(([a, one], place) => boxes.slice(place + 1)
  .filter(([b]) => !a.contains(b) && !b.contains(a))
  .filter(([, two]) => one.left < two.right - 1 && two.left < one.right - 1)
  .filter(([, two]) => one.top < two.bottom - 1 && two.top < one.bottom - 1)
  .map(([b]) => `${a.className || a.textContent} over ${b.className || b.textContent}`))
"""
CUT_OFF = """
return [...document.querySelectorAll(".map, .poll, .hero, .proof, .moments")]
  .filter((each) => each.scrollHeight > each.clientHeight + 1).map((each) => each.className)
"""
CUT_LINES = """
return [...document.querySelectorAll("#told, #told p")]
  .filter((each) => each.scrollWidth > each.clientWidth + 1 || each.scrollHeight > each.clientHeight + 1)
  .map((each) => each.textContent)
"""
# What a slow machine with two collectors makes of each.
LONGEST = {
    "burst": "100,000 updates sent in 5 s. 100,000 accepted in 12.3 s, all stored after 113.6 s. 0 missing.",
    "vote": "2,000 phones voted within 19.6 s, each counted once: A leads with 1,858. 2,000 missing.",
    "add": "collector-2: created in 12.2 s, converged in 149.2 s, verified in 19.3 s. "
    "It accepted 1,990 of 2,000 updates. 2,000 accepted in 11.9 s, all stored after 12.8 s. 0 missing.",
    "remove": "collector-2 was drained in 10.9 s and removed. 0 missing. 12 problems, the first: "
    "01M8MWQDEF2P6P9KSXQKGNF1Y5-w00-0000000011",
    "kill": "collector-1 was down for 3 s and accepted updates 11.8 s after its restart. "
    "Press C to check that nothing is missing.",
    "unplug": "store-1 was unplugged for 8 s, and 100,415 updates waited on disk. "
    "All were stored 117.9 s after it was connected again.",
    "fill": "The disk of collector-1 was full: phones got 503 for 18 s, and retried. "
    "It accepted updates 12.4 s after the disk was freed.",
    "count": "Compared 1,304,000 acknowledged ids of 20 rehearsals with the store. 0 missing.",
    "verify": "610 checks run, 110 failed.",
    "reset": "Restored the seeded state in 118.6 s: 20,013 updates, sha256 b53e54629afc… "
    "Also found, sent meanwhile: 100,000 events of other shows, 12 Redis keys.",
}
FOCUSED = """
const { dataset, id } = document.activeElement
return dataset.node || dataset.moment || id
"""


@pytest.fixture
def running(readings: FakeReadings) -> Iterator[Running]:
    with stage(readings) as found:
        yield found


def test_the_number_moves_and_the_token_does_not_stay_in_the_address(browser: Any, running: Running) -> None:
    open_(browser, running)
    assert running.token not in browser.current_url
    wait_for(lambda: running.watch.validators > 4, "it is read")
    running.readings.total = 61_234
    wait_for(lambda: text(browser, "last") == "61,234", "the number is there")
    assert text(browser, "goal") == "of 100,000"
    assert text(browser, "scale") == "· 10% of a million"
    assert "61,234 since this page opened · counted by a test" in text(browser, "counted")


def test_it_connects_only_to_its_server(browser: Any, running: Running) -> None:
    open_(browser, running)
    asked = browser.execute_script("return performance.getEntriesByType('resource').map((each) => each.name)")
    assert asked
    assert [each for each in asked if not each.startswith(f"http://127.0.0.1:{running.port}/")] == []


def test_a_key_starts_a_moment_and_its_line_is_shown(browser: Any, running: Running) -> None:
    open_(browser, running)
    press(browser, "b")
    wait_for(lambda: "0 missing." in text(browser, "told"), "the burst's line")
    assert running.cluster.did == ["burst 100000"]


def test_a_refusal_is_shown(browser: Any, running: Running) -> None:
    running.cluster.busy = "`converge` (pid 7)"
    open_(browser, running)
    press(browser, "k")
    wait_for(lambda: "`converge` (pid 7) is running" in text(browser, "told"), "why not")


def test_choices_that_are_words_are_read_whole_and_as_they_were_declared(browser: Any, running: Running) -> None:
    words = ("O'Brien", "Team Berlin", "Tom & Jerry", "<3")
    running.readings.poll = Poll("Finale \u00b7 Who wins?", tuple((word, 10) for word in words))
    open_(browser, running)
    wait_for(lambda: "Finale \u00b7 Who wins? 40 votes" in text(browser, "poll-name"), "its name and its votes")
    for width, height in SIZES:
        sized(browser, width, height)
        assert [each.text for each in browser.find_elements(By.CSS_SELECTOR, "#choices .choice")] == list(words)
        assert [each for each in browser.execute_script(OVERFLOWING) if "choice" in each] == []


def test_the_page_opens_with_the_declared_poll_and_says_what_else_is_stored(browser: Any, running: Running) -> None:
    specs = {"final": PollSpec({"a": "Berlin", "b": "Hamburg"}, question="Who wins?")}
    running.readings.poll = Poll("q1", (("a", 9),), show="last-week")
    with stage(running.readings, polls=specs, room=Room("quiz", specs, needs_opening=True)) as declared:
        with declared.watch.looking():
            wait_for(lambda: declared.watch.snapshot().poll, "the seeded poll is read")
            open_(browser, declared)
        assert "Who wins?" in text(browser, "poll-name")
        assert "with repeats and earlier shows" in text(browser, "ledger")


def test_a_long_error_does_not_cover_the_price(browser: Any, running: Running) -> None:
    demo = load("demo")
    running.watch.billing = Billing("demo", "quiz", 10, price=price_of(demo), capacity=capacity(demo))
    running.readings.proof = replace(
        running.readings.proof, trouble="HBase's gateway at 10.154.234.174:9090: no answer " * 4
    )
    open_(browser, running)
    wait_for(lambda: "error: HBase" in text(browser, "age") and text(browser, "price"), "both are there")
    for width, height in SIZES:
        sized(browser, width, height)
        age, price = (browser.find_element(By.ID, each).rect for each in ("age", "price"))
        assert age["x"] + age["width"] <= price["x"] or age["y"] + age["height"] <= price["y"]


def test_votes_without_a_valid_token_are_told_beside_the_others(browser: Any, running: Running) -> None:
    running.readings.poll = Poll("final", (("yes", 1204),), unverified=31)
    open_(browser, running)
    wait_for(lambda: "1,204 votes, and 31 without a valid token" in text(browser, "poll-name"), "both numbers")
    for width, height in SIZES:
        sized(browser, width, height)
        name = browser.find_element(By.ID, "poll-name")
        assert int(name.get_property("scrollWidth")) <= int(name.get_property("clientWidth"))


def test_of_many_choices_the_largest_are_shown_and_the_others_together(browser: Any, running: Running) -> None:
    running.readings.poll = Poll("final", tuple((f"choice {number}", 10 + number) for number in range(10)))
    open_(browser, running)
    wait_for(lambda: "6 others" in text(browser, "choices"), "the others")
    shown = [each.text for each in browser.find_elements(By.CSS_SELECTOR, "#choices .choice")]
    assert shown == ["choice 6", "choice 7", "choice 8", "choice 9", "6 others"]


def test_the_lines_of_a_fault_and_a_burst_are_both_shown_completely(browser: Any, running: Running) -> None:
    open_(browser, running)
    running.cluster.hold.set()
    press(browser, "u")
    wait_for(lambda: "is unplugged" in text(browser, "told"), "the fault's line")
    press(browser, "b")
    wait_for(lambda: "sending" in text(browser, "told"), "the burst's line")
    assert "is unplugged" in text(browser, "told")
    assert browser.execute_script(CUT_LINES) == []
    running.cluster.hold.clear()
    wait_for(lambda: "0 missing." in text(browser, "told"), "the burst's end")
    assert "is unplugged" in text(browser, "told")
    assert browser.execute_script(CUT_LINES) == []


@pytest.mark.parametrize("moment", actions.ACTIONS, ids=lambda moment: moment.id)
def test_a_moment_s_longest_line_is_read_whole(browser: Any, running: Running, moment: actions.Action) -> None:
    line = LONGEST[moment.id]
    running.director._set(moment, "done", line, 1)
    open_(browser, running)
    wait_for(lambda: line in text(browser, "told"), "its line")
    for width, height in SIZES:
        sized(browser, width, height)
        assert browser.execute_script(CUT_LINES) == []


@pytest.mark.parametrize("size", SIZES[::2])
def test_no_double_click_answers_the_question_of_a_reset(browser: Any, running: Running, size: tuple[int, int]) -> None:
    open_(browser, running, *size)
    press(browser, "d")
    button, answer = (browser.find_element(By.ID, name) for name in ("reset", "reset-yes"))
    button.click()
    press(browser, "d", "d")
    wait_for(lambda: not answer.is_displayed(), "the closed panel has withdrawn its question")
    ActionChains(browser).double_click(button).double_click().send_keys(Keys.ENTER, Keys.ENTER).perform()
    wait_for(answer.is_displayed, "the question")
    assert running.cluster.did == []
    answer.click()
    wait_for(lambda: "Restored the seeded state in" in text(browser, "reset-says"), "its line")
    assert running.cluster.did == ["reset"]


def test_the_page_shows_the_cost_per_hour_and_the_time_of_removal(browser: Any, running: Running) -> None:
    demo = load("demo")
    running.watch.billing = Billing("demo", "quiz", 10, price=price_of(demo), capacity=capacity(demo))
    running.watch._expiry = Ends(time.time() + 7_000)
    open_(browser, running)
    wait_for(lambda: text(browser, "expiry").startswith("deleted in 1:56:"), "the clock")
    assert re.fullmatch(r"instances on EC2: \$\d+\.\d\d to \$\d+\.\d\d per hour", text(browser, "price"))
    press(browser, "d")
    row = "return document.querySelector('#capacity tbody tr')?.innerText ?? ''"
    group = ["collector", "1", "2", "to", "90", "c6i.large"]
    wait_for(lambda: browser.execute_script(row).split()[:6] == group, "a group")
    browser.find_element(By.ID, "stay").click()
    wait_for(lambda: running.cluster.did == ["stay 3600"], "an hour more")


@dataclass
class Ends:
    """A topology that removes itself."""

    at_s: float

    def at_ms(self) -> int:
        return int(self.at_s * 1000)


def test_everything_is_reached_by_tab_and_a_machine_opens_by_enter(browser: Any, running: Running) -> None:
    open_(browser, running)
    wait_for(lambda: len(browser.find_elements(By.CSS_SELECTOR, ".host")) == 4, "the map")
    browser.execute_script("document.activeElement.blur()")
    reached = []
    for _ in range(13):
        press(browser, Keys.TAB)
        reached.append(browser.execute_script(FOCUSED))
    assert {"collector-1", "store-1", "redis-1", "burst", "kill", "unplug", "open-drawer"} <= set(reached)
    browser.execute_script("document.querySelector('[data-node=\"store-1\"]').focus()")
    press(browser, Keys.ENTER)
    wait_for(lambda: "a line" in text(browser, "node-body"), "the end of its log")
    press(browser, Keys.ESCAPE)
    assert not browser.execute_script("return document.getElementById('node').open")
    assert running.cluster.did == []
    press(browser, "d", "b")
    wait_for(lambda: running.cluster.did == ["burst 100000"], "a key works in a panel too")
    assert not browser.execute_script("return document.getElementById('drawer').open")


@pytest.mark.parametrize("scheme", ["light", "dark"])
@pytest.mark.parametrize("shared", [False, True], ids=["alone", "shared"])
def test_the_layout_holds_at_every_size(
    browser: Any, readings: FakeReadings, shared: bool, scheme: str, tmp_path: Path
) -> None:
    """Screenshots go to STAGE_SCREENSHOTS, to be looked at."""
    with stage(readings, audience=Audience(SHOW, [("127.0.0.1", 1)]) if shared else None) as running:
        holds(browser, running, Path(os.environ.get("STAGE_SCREENSHOTS", tmp_path)), f"{scheme}-{shared}", scheme)


def holds(browser: Any, running: Running, folder: Path, name: str, scheme: str) -> None:
    open_(browser, running)
    running.readings.total, running.readings.waiting = 1_000_000, 31_234
    running.readings.nodes = [*NODES[:2], Node("store-1", "hbase", "10.0.0.3", ("base",), "cut"), *NODES[3:]]
    running.cluster.hold.set()
    press(browser, "b")
    wait_for(lambda: text(browser, "last") == "1,000,000", "a million")
    measured(browser, folder, name, scheme)
    running.cluster.hold.clear()


def measured(browser: Any, folder: Path, name: str, scheme: str) -> None:
    """At every size nothing is cut off, nothing lies over anything else, and a large screen needs no scrolling."""
    for width, height in SIZES:
        sized(browser, width, height, scheme)
        browser.execute_async_script("requestAnimationFrame(() => requestAnimationFrame(arguments[0]))")
        browser.save_screenshot(str(folder / f"stage-{name}-{width}.png"))
        assert browser.execute_script(OVERFLOWING) == []
        assert browser.execute_script(OUTSIDE) == []
        assert browser.execute_script(OVERLAPPING) == []
        assert browser.execute_script(CUT_OFF) == []
        if width > 760:
            assert browser.execute_script("return document.documentElement.scrollHeight") <= height


FLOWS = """
return [...document.querySelectorAll("#flows path[data-from]")]
  .map(({ dataset }) => `${dataset.from} > ${dataset.place} ${dataset.to}`)
"""
WIDTHS = """
return Object.fromEntries([...document.querySelectorAll("#flows path[data-place=collector]")]
  .map((each) => [each.dataset.to, Number(each.getAttribute("stroke-width"))]))
"""
MARKS = "return [...document.querySelectorAll('.host')].map((each) => each.querySelector('.state').textContent)"


def test_the_map_draws_the_path_and_a_balancer_only_where_there_is_one(browser: Any, running: Running) -> None:
    open_(browser, running)
    shipped = ["collector-1 > shipper collector-1", "collector-1 > hbase store-1", "collector-1 > redis redis-1"]
    wait_for(lambda: browser.execute_script(FLOWS) == ["phones > collector collector-1", *shipped], "the path")
    running.readings.nodes = [Node("balancer-1", "balancer", "10.0.0.9", ("base", "balancer")), *NODES]
    through = ["phones > balancer balancer-1", "balancer-1 > collector collector-1"]
    wait_for(lambda: browser.execute_script(FLOWS) == [*through, *shipped], "the path through the balancer")


def test_a_flow_is_as_wide_as_it_is_fast_and_a_shipper_fills_with_what_waits(browser: Any, running: Running) -> None:
    running.readings.nodes = [*collectors(2), *NODES[2:]]
    running.readings.each = {"10.0.0.20": 0, "10.0.0.21": 0}
    open_(browser, running)
    wait_for(lambda: len(browser.execute_script(WIDTHS)) == 2, "two collectors")
    running.readings.each = {"10.0.0.20": 26_000, "10.0.0.21": 1_000}
    running.readings.waiting = 25_000
    fill = "return document.querySelector('[data-node=\"collector-1\"][data-kind=shipper] .queue')?.style.width"
    wait_for(lambda: browser.execute_script(fill) == "25%", "a quarter of the goal waits")

    def one_is_wider() -> bool:
        first, second = running.readings.each.values()  # a rate lasts only a second
        running.readings.each = {"10.0.0.20": first + 800, "10.0.0.21": second + 50}
        widths = browser.execute_script(WIDTHS)
        return bool(widths["collector-1"] > widths["collector-2"] > 2.0)

    wait_for(one_is_wider, "the faster flow is the wider one")


def test_a_store_is_out_of_reach_only_when_no_shipper_reaches_it(browser: Any, running: Running) -> None:
    running.readings.nodes = [*collectors(2), *NODES[2:]]
    running.readings.failing = "no route"
    open_(browser, running)
    read_load = "return document.querySelector('[data-kind=hbase] .load')?.textContent"
    wait_for(lambda: browser.execute_script(read_load) == "unreachable", "nobody reaches it")
    running.readings.silent = "collector-2"
    running.readings.failing = ""
    wait_for(lambda: browser.execute_script(read_load) == "0/s stored", "one of them reaches it")
    second = "return document.querySelector('[data-node=\"collector-2\"][data-kind=shipper] .load')?.textContent"
    wait_for(lambda: browser.execute_script(second) == "no response", "the other one is silent")
    running.readings.nodes, running.readings.silent = list(NODES), "collector-1"
    alone = "return document.querySelector('[data-node=\"collector-1\"][data-kind=shipper] .load')?.textContent"
    wait_for(lambda: browser.execute_script(alone) == "no response", "a collector that is silent")
    assert browser.execute_script(read_load) == "0/s stored"


def test_a_collector_that_takes_nothing_says_so_and_one_that_does_not_run_keeps_no_promise(
    browser: Any, running: Running
) -> None:
    running.director.kept.prove({node.name: () for node in NODES}, NOW_MS)
    running.readings.each, running.readings.refusing = {"10.0.0.2": 0}, ["10.0.0.2"]
    open_(browser, running)
    read_collector = "return document.querySelector('[data-kind=collector]')?.innerText ?? ''"
    wait_for(lambda: "refuses with 503\n✓ checks passed" in browser.execute_script(read_collector), "it takes nothing")
    running.readings.nodes = [Node("collector-1", "collector", "10.0.0.2", ("base", "collector"), "down"), *NODES[1:]]
    wait_for(lambda: "not running" in browser.execute_script(read_collector), "it does not run")
    assert "passed" not in browser.execute_script(read_collector)
    assert "checked" not in browser.execute_script(read_collector)
    assert browser.execute_script(MARKS)[0] == "✕ down"


def test_each_node_bears_its_verify_result(browser: Any, running: Running) -> None:
    running.cluster.report["failed"] = [{"node": "collector-1", "role": "shipper", "promise": "is running"}]
    open_(browser, running)
    press(browser, "p")
    wait_for(lambda: browser.execute_script(MARKS) == ["● up ✓", "● up ✕1", "● up ✓", "● up ✓"], "marks of all")


def test_a_host_that_no_update_passes_stands_beside_the_path_and_opens(browser: Any, running: Running) -> None:
    running.readings.nodes = [*NODES, Node("monitoring-1", "other", "10.0.0.5", ("base", "monitoring"))]
    open_(browser, running)
    wait_for(lambda: len(browser.find_elements(By.CSS_SELECTOR, "[data-kind=other]")) == 1, "it is there")
    browser.find_element(By.CSS_SELECTOR, "[data-kind=other]").click()
    wait_for(lambda: "a line" in text(browser, "node-body"), "the end of its log")


@pytest.mark.parametrize("shared", [False, True], ids=["alone", "shared"])
def test_the_layout_holds_with_a_balancer_three_collectors_and_monitoring(
    browser: Any, readings: FakeReadings, shared: bool, tmp_path: Path
) -> None:
    audience = Audience(SHOW, [("127.0.0.1", 1)]) if shared else None
    beside = Node("monitoring-1", "other", "10.0.0.5", ("base", "monitoring"))
    readings.nodes = [Node("balancer-1", "balancer", "10.0.0.9", ("base",)), *collectors(3), *NODES[2:], beside]
    with stage(readings, audience=audience) as running:
        open_(browser, running)
        wait_for(lambda: len(browser.find_elements(By.CSS_SELECTOR, ".host")) == len(readings.nodes), "all of them")
        measured(browser, Path(os.environ.get("STAGE_SCREENSHOTS", tmp_path)), f"wide-{shared}", "light")


def test_the_page_follows_preferences_for_dark_mode_and_reduced_motion(browser: Any, running: Running) -> None:
    open_(browser, running)
    paper = "return getComputedStyle(document.body).backgroundColor"
    light = browser.execute_script(paper)
    press(browser, "t")
    assert browser.execute_script(paper) != light
    sized(browser, 1280, 720, motion="reduce")
    running.readings.total = 50_000
    wait_for(
        lambda: browser.execute_script("return document.querySelectorAll('path.pulse.moving').length > 0"), "a flow"
    )
    assert browser.execute_script("return document.getAnimations().length") == 0


def test_nothing_missing_needs_a_store_that_answers_and_no_doubt(browser: Any, running: Running) -> None:
    open_(browser, running)
    for damage, mark in (
        ({"trouble": "no HBase"}, "not proved"),
        ({}, "✓"),
        ({"doubts": ("new table",)}, "not proved"),
    ):
        running.readings.proof = Proof(sent=10, stored=10, at_ms=1, checked_ms=1, **damage)
        wait_for(lambda mark=mark: mark in text(browser, "mark"), mark)
        assert (text(browser, "missing") == "0") == (not damage)


def test_no_tick_while_a_collector_is_away_or_events_are_not_compared(browser: Any, running: Running) -> None:
    def shows(*figures: str) -> None:
        wait_for(lambda: tuple(text(browser, each) for each in ("waiting", "missing", "mark")) == figures, figures[-1])

    open_(browser, running)
    shows("0", "0", "✓ nothing missing")
    running.readings.nodes = [replace(node, state="down") for node in NODES[:2]] + NODES[2:]
    shows("?", "?", "unknown: a collector is away")
    assert browser.find_element(By.CSS_SELECTOR, ".phones .rate").text == "unknown"
    running.readings.nodes, running.readings.waiting = list(NODES), 2_800
    shows("2,800", "?", "not known yet")
    running.readings.total, running.readings.waiting = 2_800, 0
    shows("0", "?", "unknown until you press C")
    press(browser, "c")
    shows("0", "0", "✓ nothing missing")


def test_an_address_that_no_phone_can_open_has_no_code_but_a_command(browser: Any, readings: FakeReadings) -> None:
    commands = {"share": "docker run -e PRIMETIME_PUBLIC=http://ADDRESS:8300", "delete": "down", "expire": "demo"}
    room = Room(SHOW, {"final": PollSpec({"a": "Berlin"})})
    with stage(readings, audience=Audience(SHOW, [], room=room), commands=commands, room=room) as running:
        open_(browser, running)
        assert not browser.find_element(By.ID, "scan").is_displayed()
        press(browser, "q")
        screen = wait_for(lambda: browser.find_element(By.ID, "code").text, "the poll's screen")
        assert commands["share"] in screen and "ADDRESS is this laptop" in screen and "127.0.0.1" not in screen
        assert not browser.find_element(By.ID, "large-code").is_displayed()


def test_a_state_is_never_shown_by_colour_alone(browser: Any, running: Running) -> None:
    running.readings.nodes = [
        Node("store-1", "hbase", "10.0.0.3", ("base",), "cut"),
        Node("redis-1", "redis", "", (), "down"),
    ]
    running.readings.proof = Proof(sent=10, stored=9, missing=1, at_ms=1, checked_ms=1)
    open_(browser, running)
    wait_for(lambda: "✕" in text(browser, "mark"), "the verdict")
    states = browser.execute_script(
        "return [...document.querySelectorAll('.host .state')].map((each) => each.textContent)"
    )
    assert states == ["✕ cut", "✕ down"]


def test_two_browsers_at_once_and_a_stage_that_is_started_again(
    browser: Any, readings: FakeReadings, tmp_path: Path
) -> None:
    with chromium(tmp_path / "second") as other:
        with stage(readings) as first:
            open_(browser, first)
            open_(other, first)
            readings.total = 1_111
            for each in (browser, other):
                wait_for(lambda each=each: text(each, "last") == "1,111", "both move")
        wait_for(lambda: "disconnected" in text(browser, "contact"), "it says that it has lost the stage", 15)
        readings.total = 0
        with stage(readings, port=first.port) as again:
            assert again.token == first.token
            wait_for(lambda: again.watch.validators > 4, "somebody looks again")
            readings.total = 2_222
            for each in (browser, other):
                wait_for(
                    lambda each=each: text(each, "last") == "2,222" and "live" in text(each, "contact"), "both go on"
                )


def test_without_its_token_the_page_shows_what_to_do(browser: Any, running: Running) -> None:
    for address in (f"http://127.0.0.1:{running.port}/#guessed", f"http://localhost:{running.port}/"):
        browser.get("about:blank")
        browser.get(address)
        wait_for(lambda: "open the url" in text(browser, "stop").lower(), "what to do", 10)


def test_a_phone_s_vote_is_on_a_collector_s_disk(browser: Any) -> None:
    with collector() as server, stage(audience=Audience(SHOW, [("127.0.0.1", server.settings.port)])) as running:
        sized(browser, 390, 844)
        browser.get(f"http://127.0.0.1:{running.port}/vote")
        wait_for(lambda: len(browser.find_elements(By.CSS_SELECTOR, "main button")) == 4, "four choices")
        for place in (0, 2):
            browser.find_elements(By.CSS_SELECTOR, "main button")[place].click()
            wait_for(
                lambda place=place: f"✓ Your vote for {'ABCD'[place]} is saved" in text(browser, "said"),
                "it is on disk",
            )
        if folder := os.environ.get("STAGE_SCREENSHOTS"):
            browser.save_screenshot(str(Path(folder) / "vote-390.png"))
        votes = [json.loads(event) for event in server.stored()]
        assert [vote["data"]["choice"] for vote in votes] == ["a", "c"]
        assert len({vote["user"] for vote in votes}) == 1
        assert (votes[0]["pos_ms"], votes[0]["id"]) < (votes[1]["pos_ms"], votes[1]["id"])
        sized(browser, 1280, 720)
        open_(browser, running)
        wait_for(
            lambda: browser.execute_script("return document.getElementById('scan-code').naturalWidth > 0"), "the code"
        )
        press(browser, "q")
        wait_for(lambda: browser.execute_script("return document.getElementById('code').open"), "the poll's screen")
        if folder:
            browser.save_screenshot(str(Path(folder) / "code-1280.png"))


def test_the_script_s_countdown_is_shown(browser: Any, running: Running) -> None:
    open_(browser, running)
    press(browser, "s")
    wait_for(lambda: "Everybody votes [B]" in text(browser, "next-name"), "what comes next")
    assert text(browser, "next-in") in ("0:59", "1:00")
    press(browser, "s")
    wait_for(lambda: text(browser, "next-name") == "S starts the script", "nothing comes next")


def test_a_saved_session_plays_without_a_server(browser: Any, saved: Path) -> None:
    sized(browser, 1280, 720)
    browser.get(saved.as_uri())
    wait_for(lambda: "▶ recorded" in text(browser, "contact"), "it says what it is")
    wait_for(lambda: text(browser, "last") == "78,888", "it plays to its end")
    wait_for(lambda: text(browser, "play").endswith("Play"), "it stands at its end")
    assert browser.execute_script("return performance.getEntriesByType('resource').map((each) => each.name)") == []
    browser.execute_script(
        "const it = document.getElementById('place'); it.value = 0; it.dispatchEvent(new Event('input'))"
    )
    wait_for(lambda: text(browser, "last") != "78,888", "it goes back")
    press(browser, "b")
    wait_for(lambda: "This is a recording." in text(browser, "told"), "nothing can be asked of it")
    for width, height in SIZES:
        sized(browser, width, height)
        browser.execute_async_script("requestAnimationFrame(() => requestAnimationFrame(arguments[0]))")
        if folder := os.environ.get("STAGE_SCREENSHOTS"):
            browser.save_screenshot(str(Path(folder) / f"recorded-{width}.png"))
        assert browser.execute_script(CUT_OFF) == []
        if width > 760:
            assert browser.execute_script("return document.querySelector('h1').getClientRects().length") == 1
        assert browser.execute_script(OVERFLOWING) == []
        assert browser.execute_script(OUTSIDE) == []
        assert browser.execute_script(OVERLAPPING) == []


def test_a_saved_session_is_played_on_the_live_page_which_is_then_live_again(
    browser: Any, running: Running, saved: Path
) -> None:
    open_(browser, running)
    press(browser, "d")
    browser.find_element(By.ID, "replay").send_keys(str(saved))
    wait_for(lambda: "▶ recorded" in text(browser, "contact"), "it says what it is")
    running.readings.total = 99_999
    browser.find_element(By.ID, "leave").click()
    wait_for(lambda: "live" in text(browser, "contact"), "it is live")
    wait_for(lambda: "99,999 since this page opened" in text(browser, "counted"), "the live number")
