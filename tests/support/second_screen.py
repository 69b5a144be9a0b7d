"""A viewer's phone with the page of examples/second-screen."""

import os
import runpy
import shutil
from dataclasses import dataclass
from typing import Any

from bench.ports import free_port
from primetime.core.paths import REPO
from tests.support.microphone import DEADLINE_S
from tests.support.shipping import SHOW
from tests.support.waiting import TIMEOUT_S, wait_for

_VISIBLE_TEXT = "const found = document.getElementById(arguments[0]); return found?.offsetParent ? found.innerText : ''"
_FITS = """
const { top, bottom } = document.getElementById(arguments[0]).getBoundingClientRect()
return top >= 0 && bottom <= innerHeight + 1 && document.documentElement.scrollWidth <= innerWidth
"""


def load_app(folder, patch, collector_url=""):
    """The names of the app's module. Its warehouse is down."""
    app = shutil.copytree(REPO / "examples/second-screen", folder / "app")
    shutil.copytree(REPO / "clients/javascript", app / "static", dirs_exist_ok=True)
    patch.syspath_prepend(REPO / "clients/python")
    variables = {"SHOW": SHOW, "COLLECTOR_URL": collector_url, "WAREHOUSE_URL": f"http://127.0.0.1:{free_port()}"}
    variables |= {"TOKEN_KEY": "first", "AUDIENCE_TOKEN": "a", "LOGIN_KEY": "l", "SESSION_KEY": "s"}
    with patch.context() as environment:
        for name, text in (variables | {"HOME": str(folder)}).items():
            environment.setenv(name, text)
        return runpy.run_path(str(app / "screen.py"))


def assert_fits(browser: Any, element: str, screenshot: str) -> None:
    """The element is in view, and the page is no wider than the screen."""
    wait_for(lambda: not browser.execute_script("return document.getAnimations().length"), "the bars")
    if folder := os.environ.get("STAGE_SCREENSHOTS"):
        browser.save_screenshot(f"{folder}/{screenshot}.png")
    assert browser.execute_script(_FITS, element)


@dataclass(frozen=True)
class Phone:
    browser: Any
    url: str

    def text(self, element: str) -> str:
        return " ".join(self.browser.execute_script(_VISIBLE_TEXT, element).split())

    def wait_for_text(self, element: str, part: str, within_s: float = TIMEOUT_S) -> None:
        try:
            wait_for(lambda: part in self.text(element), f"#{element} says {part}", within_s)
        except AssertionError as error:
            error.add_note(f"{self.browser.find_element('tag name', 'body').text}\n{self.browser.take_errors()}")
            raise

    def tap(self, label: str) -> None:
        def find() -> Any:
            buttons = self.browser.find_elements("tag name", "button")
            return next((each for each in buttons if each.text.startswith(label) and each.is_enabled()), None)

        wait_for(find, f"the button {label}").click()

    def log_in(self, name: str, code: str) -> None:
        self.browser.get(self.url)
        self.browser.find_element("name", "name").send_keys(name)
        self.browser.find_element("name", "code").send_keys(code)
        self.tap("Log in")
        wait_for(lambda: self.text("hearing") or self.text("refusal"), "the answer to the login")

    def log_out(self) -> None:
        self.tap("Log out")
        self.wait_for_text("login", "Log in")

    def listen_until_asked(self, question: str) -> None:
        assert self.text("position") == self.text("quiz") == ""
        self.tap("Listen to the show")
        self.wait_for_text("question", question, DEADLINE_S)

    def vote(self, label: str) -> None:
        self.tap(label)
        self.wait_for_text("status", f"Your vote for {label} is saved")

    def save_screenshot(self, name: str) -> None:
        if folder := os.environ.get("STAGE_SCREENSHOTS"):
            self.browser.save_screenshot(f"{folder}/second-screen-{name}.png")
