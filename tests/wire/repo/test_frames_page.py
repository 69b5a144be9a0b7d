"""The film's page in a browser: a visitor takes part, and the page is accessible."""

from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from selenium_axe_python import Axe

from bench.ports import free_port
from tests.support.servers import frames
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release  # a browser is not on every machine


@dataclass(frozen=True)
class Page:
    browser: Any
    folder: Path

    def text(self, id: str) -> str:
        return str(self.browser.find_element("id", id).text)

    def click(self, id: str) -> None:
        self.browser.find_element("id", id).click()


@pytest.fixture(scope="module")
def page(shared_browser: Any, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Page]:
    folder = tmp_path_factory.mktemp("film")
    with ExitStack() as stack:
        cloud = stack.enter_context(frames.cloud(folder))
        cloud.declare()
        web, jobs = free_port(), free_port()
        environment = {**cloud.environment, "WEB_URL": f"http://127.0.0.1:{web}"}
        assert frames.run(environment, "numbers").endswith("24 frames offered\n")
        stack.callback(frames.served(environment, "web", web).kill)
        stack.callback(frames.served(environment, "jobs", jobs).kill)
        config = folder / "jobs.toml"
        stack.callback(frames.worker(environment, config, jobs, 30, "resize", "judge", "collect").kill)
        frames.wait_until_up(web)
        shared_browser.emulate(1280, 1000, "light", "no-preference")
        shared_browser.get(environment["WEB_URL"])
        yield Page(shared_browser, folder)


def test_a_visitor_becomes_a_frame(page: Page) -> None:
    page.click("take")
    wait_for(lambda: page.text("number") != "", "a pose")
    picture = page.folder / "me.jpg"
    picture.write_bytes(frames.picture(0))
    page.browser.find_element("id", "file").send_keys(str(picture))
    wait_for(lambda: "You are frame" in page.text("said"), "the word that it is theirs")
    wait_for(lambda: page.text("count") == "1", "the frame among those that are approved")
    assert len(page.browser.find_elements("css selector", "#recent li")) == 1
    assert page.browser.take_errors() == []


def test_the_page_is_accessible(page: Page) -> None:
    axe = Axe(page.browser)
    axe.inject()
    assert [each["id"] for each in axe.run()["violations"]] == []
