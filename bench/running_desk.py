"""Times a producer's orders at a running desk, with the requests of its page."""

import http.client
import json
import re
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlsplit

from bench.outage_timing import Timing
from bench.revisions import Side
from primetime.core.waiting import wait_until

PRODUCER = "Bench"
PAGE_S = 0.05  # HURRIED_MS of desk.js
LIMIT_S = 60
STATES = {"open": ("open",), "close": ("counting", "previewed", "final")}  # of a poll, by the action that leads there


class Result(NamedTuple):
    """The seconds from Close until the page has the counted votes, and until they are final, with those votes."""

    shown_s: float
    final_s: float
    shown: dict[str, int]
    final: dict[str, int]


class Desk:
    """`log` is the output of the desk's command, which gets a line when an order has ended."""

    def __init__(self, link: str, show: str, log: Path) -> None:
        self._link = urlsplit(link)
        self._show = show
        self._log = log

    def time_order(self, action: str, poll: str) -> Timing:
        """Its answer is the poll's new state on the page. It ends when the history has it."""
        _wait(lambda: self._read_state(poll), f"the desk does not list {poll}")
        began = time.monotonic()
        self._request("/orders", {"action": action, "poll": poll, "round": 1})
        _wait(lambda: self._read_state(poll) in STATES[action], f"{action} of {poll} has no effect", PAGE_S)
        answer_s = time.monotonic() - began
        line = f"{PRODUCER}: poll {action} {self._show} {poll} "
        _wait(lambda: line in self._log.read_text(), f"{action} of {poll} has not ended")
        seconds = time.monotonic() - began
        if action == "close":  # its count must not slow down the next order
            _wait(lambda: self._read_state(poll) == "final", f"{poll} has no result", PAGE_S)
        return Timing(seconds, True, "", answer_s)

    def time_result(self, poll: str) -> Result:
        """Close a poll, and follow the page's state until its result is final."""
        began = time.monotonic()
        self._request("/orders", {"action": "close", "poll": poll, "round": 1})
        _wait(lambda: self._read_poll(poll)["outcome"], f"{poll} has no leader", PAGE_S)
        shown_s = time.monotonic() - began
        shown = self._read_poll(poll)
        _wait(lambda: self._read_state(poll) == "final", f"{poll} has no result", PAGE_S)
        return Result(shown_s, time.monotonic() - began, _votes_of(shown), _votes_of(self._read_poll(poll)))

    def _read_state(self, name: str) -> str:
        return str(self._read_poll(name).get("state", ""))

    def _read_poll(self, name: str) -> dict[str, Any]:
        polls = json.loads(self._request("/state"))["polls"] or ()
        return next((poll for poll in polls if poll["name"] == name), {})

    def _request(self, path: str, body: dict[str, Any] | None = None) -> bytes:
        headers = {"Authorization": f"Bearer {self._link.fragment}"}
        with closing(http.client.HTTPConnection(self._link.netloc, timeout=LIMIT_S)) as connection:
            connection.request("POST" if body else "GET", path, json.dumps(body) if body else None, headers)
            return connection.getresponse().read()


@contextmanager
def serving(side: Side, show: str) -> Iterator[Desk]:
    """Run the desk of a show during the block."""
    line = [str(side.launcher), "stage", "--desk", show, "--port", "0", "-t", str(side.file)]
    with (
        tempfile.NamedTemporaryFile() as output,
        subprocess.Popen(line, stdin=subprocess.DEVNULL, stdout=output, stderr=output) as process,
    ):
        log = Path(output.name)
        try:
            wait_until(lambda: "press Ctrl-C" in log.read_text(), LIMIT_S, log.read_text)
            printed = side.command("stage", "--desk", show, "--producer", PRODUCER)[2]
            [link] = re.findall(r"http://\S+", printed)
            yield Desk(link, show, log)
        finally:
            process.send_signal(signal.SIGTERM)


def _votes_of(poll: dict[str, Any]) -> dict[str, int]:
    return {choice["label"]: choice["votes"] for choice in poll["choices"] if choice["votes"]}


def _wait(claim: Callable[[], object], problem: str, every_s: float = 0.01) -> None:
    wait_until(claim, LIMIT_S, lambda: problem, every_s)
