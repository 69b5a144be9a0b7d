"""Tests the live page with axe-core: no serious or critical finding, in light and dark mode, at every size."""

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import selenium_axe_python
from selenium.webdriver.common.by import By

from primetime.shows.report.timeline import Mark
from primetime.shows.stage.phone_votes import Audience
from primetime.workflows.control.page_state import AppVersion, Clients, Node
from tests.support.browser import only_chromium
from tests.support.servers.collector_server import SHOW
from tests.support.servers.stage import NODES, FakeReadings, Running, stage
from tests.support.stage_page import SIZES, open_, press, sized, text
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release  # needs browsers

AXE = (Path(selenium_axe_python.__file__).parent / "axe-core" / "axe.min.js").read_text()
RUN = """
const [done] = arguments
axe.run(document, { resultTypes: ["violations"] }).then((found) => done(found.violations))
"""
GRAVE = ("serious", "critical")
SCHEMES = ("light", "dark")


@pytest.fixture
def running(readings: FakeReadings) -> Iterator[Running]:
    """With a room, something that fails, and something beside the path."""
    readings.nodes = [*NODES[:2], Node("store-1", "hbase", "10.0.0.3", ("base",), "cut"), NODES[3]]
    readings.nodes += [Node("watch-1", "other", "10.0.0.5", ("base", "monitoring"))]
    version, fault = AppVersion("1.0", ((0, 90), (5, 95)), 95, 1, 0, 2), Mark(5, 50, "fault", "store-1 is silent")
    readings.clients = Clients(600, 5, (version,), (("phone", 95),), (fault,))
    with stage(readings, audience=Audience(SHOW, [("127.0.0.1", 1)])) as found:
        yield found


def grave(browser: Any) -> list[str]:
    """What axe finds on the page as it stands, a line each."""
    browser.execute_script(AXE)
    return [
        f"{each['impact']}: {each['id']}: {node['html']}: {node['failureSummary']}"
        for each in browser.execute_async_script(RUN)
        for node in each["nodes"]
        if each["impact"] in GRAVE
    ]


def everywhere(browser: Any, look: Callable[[], None] = lambda: None) -> list[str]:
    """The same at each size, light and dark; `look` is called before each."""
    found = []
    for scheme in SCHEMES:
        for width, height in SIZES:
            sized(browser, width, height, scheme, motion="reduce")  # no colour is on its way to another
            look()
            found += [f"{width}, {scheme}: {line}" for line in grave(browser)]
    return found


def test_the_live_page(browser: Any, running: Running) -> None:
    open_(browser, running)
    wait_for(lambda: len(browser.find_elements(By.CSS_SELECTOR, ".host")) == 5, "the map")
    running.cluster.hold.set()
    press(browser, "b")
    wait_for(lambda: "sending" in text(browser, "told"), "a burst is being sent")
    assert everywhere(browser) == []
    running.cluster.hold.clear()


@pytest.mark.parametrize(
    ("opened", "says"), [("drawer", "Between shows"), ("node", "End of the log"), ("code", "/vote")]
)
@only_chromium
def test_panels_of_the_live_page(browser: Any, running: Running, opened: str, says: str) -> None:
    open_(browser, running)
    if opened == "node":
        wait_for(lambda: bool(browser.find_elements(By.CSS_SELECTOR, ".host")), "the map")
        browser.find_element(By.CSS_SELECTOR, ".host").click()
    else:
        press(browser, {"drawer": "d", "code": "q"}[opened])
    wait_for(lambda: says in text(browser, opened), "it is open")
    assert everywhere(browser) == []


def test_the_audience_s_page(browser: Any, running: Running) -> None:
    browser.get(f"http://127.0.0.1:{running.port}/vote")
    wait_for(lambda: len(browser.find_elements(By.CSS_SELECTOR, "main button")) == 4, "four choices")
    browser.find_element(By.CSS_SELECTOR, "main button").click()
    wait_for(lambda: "No collector responds" in text(browser, "said"), "it was pressed")
    assert everywhere(browser) == []


@only_chromium
def test_a_saved_session(browser: Any, saved: Path) -> None:
    browser.get(saved.as_uri())
    wait_for(lambda: "▶ recorded" in text(browser, "contact"), "it plays")
    assert everywhere(browser) == []


@only_chromium
def test_a_page_without_its_token(browser: Any, running: Running) -> None:
    browser.get("about:blank")
    browser.get(f"http://localhost:{running.port}/")
    wait_for(lambda: "open the url" in text(browser, "stop").lower(), "what to do", 10)
    assert everywhere(browser) == []
