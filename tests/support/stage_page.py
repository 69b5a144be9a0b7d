"""Opens the live page in a browser, and reads it."""

import time
from pathlib import Path
from typing import Any

import pytest
from selenium.webdriver import ActionChains

from primetime.shows.stage import act, poller
from primetime.workflows.control.page_state import Node, Poll, Proof
from tests.support.servers.stage import FakeReadings, Running
from tests.support.waiting import wait_for

NOW_MS = time.time_ns() // 1_000_000
SIZES = ((1280, 720), (1920, 1080), (390, 844))


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.setattr(poller, "BOOKS_S", 0.2)
    monkeypatch.setattr(act, "LEAD_S", 0)


@pytest.fixture
def readings() -> FakeReadings:
    return FakeReadings(
        poll=Poll("q1", (("a", 40_123), ("b", 28_571), ("c", 14_286), ("d", 14_285))),
        proof=Proof(sent=1_000_000, stored=1_000_000, at_ms=NOW_MS, checked_ms=NOW_MS),
    )


def sized(browser: Any, width: int, height: int, scheme: str = "light", motion: str = "no-preference") -> None:
    browser.emulate(width, height, scheme, motion)


def open_(browser: Any, running: Running, width: int = 1280, height: int = 720) -> None:
    sized(browser, width, height)
    browser.get("about:blank")
    browser.get(running.url)
    wait_for(lambda: "live" in text(browser, "contact"), "the page is live")


def text(browser: Any, id_: str) -> str:
    return str(browser.execute_script("return document.getElementById(arguments[0])?.textContent ?? ''", id_))


def press(browser: Any, *keys: str) -> None:
    ActionChains(browser).send_keys(*keys).perform()


def collectors(count: int) -> list[Node]:
    """So many, each with its shipper; the addresses are 10.0.0.20 and following."""
    return [
        Node(f"collector-{number + 1}", kind, f"10.0.0.{20 + number}", ("base", "collector", "shipper"))
        for number in range(count)
        for kind in ("collector", "shipper")
    ]


@pytest.fixture
def saved(browser: Any, engine: str, running: Running, tmp_path: Path) -> Path:
    """A session in which 1,111 came, and then 77,777, as the page saves it."""
    open_(browser, running)
    for total, word in ((1_111, "1,111"), (78_888, "78,888")):
        running.readings.total = total
        wait_for(lambda word=word: text(browser, "last") == word, word)
        wait_for(lambda word=word: recorded(running, word), f"{word} is recorded")
    if engine == "webkit":  # MiniBrowser asks for a file name, which WebDriver cannot answer
        (tmp_path / "quiz-1.html").write_text(running.invoke("GET", "/session.html")[1])
    else:
        browser.download_to(tmp_path)
        press(browser, "w")
    return wait_for(lambda: [path for path in tmp_path.glob("quiz-*.html") if path.stat().st_size], "the saved page")[0]


def recorded(running: Running, word: str) -> bool:
    return f'"last":{word.replace(",", "")}' in running.invoke("GET", "/session.html")[1]
