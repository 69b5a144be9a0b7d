"""The producer's desk as its users reach it: with a link over HTTP, or in a browser."""

import http.client
import json
import re
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from types import SimpleNamespace
from urllib.parse import urlsplit

from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.common.by import By

from primetime.core.messages.progress import SILENT
from primetime.inventory.providers import state_folder
from primetime.shows.flow.firing_alerts import Alerts
from primetime.shows.flow.vote_flow import FlowStage
from primetime.shows.stage.desk import orders, readings, session
from tests.support.poll_studio import Studio
from tests.support.waiting import CLUSTER_S, TIMEOUT_S, stretch, wait_for


@dataclass(frozen=True)
class Person:
    """Someone with a link. `tls` is the SSL context of their device."""

    url: str
    tls: object = None

    def request(self, path, body=None, **headers):
        """(status, body). With a `body`, it is a POST."""
        parts = urlsplit(self.url)
        options = {"context": self.tls} if self.tls else {}
        kind = http.client.HTTPSConnection if self.tls else http.client.HTTPConnection
        given = {"Authorization": f"Bearer {parts.fragment}"} if parts.fragment else {}
        with closing(kind(parts.netloc, timeout=stretch(TIMEOUT_S), **options)) as connection:
            content = json.dumps(body) if isinstance(body, dict) else body
            connection.request("GET" if body is None else "POST", path, content, given | headers)
            response = connection.getresponse()
            return response.status, response.read()

    def state(self):
        status, body = self.request("/state")
        assert status == 200, body
        return json.loads(body)

    def poll(self, name="final"):
        polls = wait_for(lambda: self.state()["polls"], "the desk has read the polls")
        return next(poll for poll in polls if poll["name"] == name)

    def sees(self, name="final", **fields):
        """Wait until the poll has these values, and return it."""

        def matching():
            poll = self.poll(name)
            return poll if {key: poll[key] for key in fields} == fields else None

        return wait_for(matching, f"the desk shows {fields}")

    def at(self, desk):
        """The same link at a desk with another port."""
        return Person(f"{desk.url}/#{urlsplit(self.url).fragment}", self.tls)

    def send(self, action, name="final", round=1, **more):
        """Like the page, it names the closing that it has seen, where the order needs that."""
        if action in ("timer", "cut", "untime", "undo", "result", "finalize") and "closed_ms" not in more:
            closed = self.poll(name)["closed"]
            more["closed_ms"] = closed["at_ms"] if closed else 0
        return self.request("/orders", {"action": action, "poll": name, "round": round, **more})[0]

    def question(self):
        return wait_for(lambda: self.state()["questions"], "a question")[0]

    def answer(self, question, yes):
        return self.request("/answers", {"question": question["id"], "yes": yes})[0]


class DeskStudio(Studio):
    """A studio with a history and desks. It has no hosts to examine, so the test sets the `steps` of `status`.

    It also sets the shippers' `lag_s`. A closing can be undone for an hour, so no result becomes final by itself.
    """

    def __init__(self, folder, server, patch, **options):
        super().__init__(folder, server, patch, **options)
        state_folder(self.topology).mkdir(parents=True)
        self.steps = dict.fromkeys(("accepted", "stored", "counted"), FlowStage("yes", "no event has waited"))
        self.lag_s = 0.0
        self.ended_orders = []
        self.printed = []
        for module in (session, readings):
            patch.setattr(module, "live", self.inventory)
        patch.setattr(
            readings, "read_overview", lambda _: SimpleNamespace(votes=self.steps, alerts=Alerts([]), nodes=[])
        )
        patch.setattr(readings, "vote_flow", SimpleNamespace(live_lag_s=lambda _: self.lag_s))
        patch.setattr(orders, "UNDO_S", 3600)
        patch.setattr(orders, "ANSWER_S", stretch(CLUSTER_S))
        for name in ("HOSTS_S", "VOTES_S"):
            patch.setattr(readings, name, 1.0)

    @contextmanager
    def desk(self, show=None) -> Iterator[session.RunningDesk]:
        def note(line):
            self.printed.append(line)
            if re.match(r"[^:]+: poll (open |close |result (?!.*# round))", line):
                self.ended_orders.append(line)

        reporter = SimpleNamespace(print=note, progress=SILENT.progress)
        with session.serving(self.topology, show or self.show, session.Address(port=0), reporter) as desk:
            yield desk

    def link(self, option, name, tls=None):
        done = self.run("stage", "--desk", option, name)
        assert done.code == 0, done.text
        return Person(done.data["url"], tls)

    @contextmanager
    def ending(self, orders=1):
        """Wait after the block until so many orders have ended, and are in the history."""
        before = len(self.ended_orders)
        yield
        wait_for(lambda: len(self.ended_orders) == before + orders, "the orders have ended")

    def order(self, person, action, name="final", round=1, **more):
        with self.ending():
            assert person.send(action, name, round, **more) == 202

    def edit(self, old, new):
        """Change the topology's file."""
        file = self.folder / "studio.yml"
        assert old in file.read_text()
        file.with_suffix(".new").write_text(file.read_text().replace(old, new))
        file.with_suffix(".new").replace(file)


@dataclass(frozen=True)
class Page:
    """The desk in a browser."""

    browser: object
    deadline_s: float = TIMEOUT_S

    def open(self, url):
        self.browser.get("about:blank")
        self.browser.get(url)

    def text(self, selector):
        return self.browser.execute_script("return document.querySelector(arguments[0])?.innerText ?? ''", selector)

    def shows(self, selector, words):
        wait_for(lambda: words in self.text(selector), f"{selector} shows {words!r}", self.deadline_s)

    def press(self, selector):
        def is_pressed():
            try:
                for button in self.browser.find_elements(By.CSS_SELECTOR, selector):
                    if button.is_displayed() and button.is_enabled():
                        button.click()
                        return True
            except StaleElementReferenceException:
                return False

        wait_for(is_pressed, f"{selector} can be pressed", self.deadline_s)

    def order(self, poll, action, **options):
        """Press a poll's button, fill in the dialog, and confirm."""
        self.press(f"[data-poll={poll}] [data-action={action}]")
        for name, value in options.items():
            self.browser.execute_script("document.getElementsByName(arguments[0])[0].value = arguments[1]", name, value)
        self.press("#confirm-yes")

    def is_in_state(self, poll, state):
        selector = f"[data-poll={poll}][data-state={state}]"
        wait_for(lambda: self.text(selector), f"poll {poll} is {state}", self.deadline_s)

    def votes(self, poll):
        """Label → the number beside it, from the top."""
        script = "return [...document.querySelectorAll(arguments[0])].map((cell) => cell.textContent)"
        labels, figures = (
            self.browser.execute_script(script, f"[data-poll={poll}] .counts .{cell}") for cell in ("label", "votes")
        )
        return {label: int(re.sub(r"\D", "", votes)) for label, votes in zip(labels, figures, strict=True) if votes}

    def buttons(self):
        return self.browser.execute_script(
            "return [...document.querySelectorAll('.poll button')].map((b) => b.textContent)"
        )

    def unfold(self, poll):
        self.press(f"[data-poll={poll}] details:not([open]) > summary")

    def download(self, poll, file, folder, round=1):
        """The path of the file. This works only in Chromium."""
        self.browser.download_to(folder)
        self.press(f"[data-poll={poll}] [data-file='{file}'][data-round='{round}']")
        return wait_for(lambda: list(folder.glob(f"*-{poll}-{round}-{file}")), "the download", self.deadline_s)[0]
