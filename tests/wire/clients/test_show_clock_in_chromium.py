"""ShowClock in Chromium, which hears a marked file through a simulated room, with a real collector."""

import json
import shutil
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest
from selenium.webdriver.common.by import By

from primetime.core.paths import REPO
from tests.support.microphone import listener
from tests.support.servers.collector_server import collector
from tests.support.sound import SHOW, marked, music
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release  # needs Chromium

START_MS = 600_000
CUES_MS = {f"q{number}": START_MS + 4000 * number for number in range(2, 7)}
# The viewer votes once before listening. By the schedule the show is then 40 s further than on this viewer's stream.
PAGE = """<!doctype html><meta charset="utf-8"><title>quiz</title><button>Listen</button>
<script type="module">
  import { PrimetimeClient } from "./primetime-client.js"
  import { ShowClock } from "./primetime-signal.js"
  window.start = (collector, show, expectedMs, cues) => {
    const client = new PrimetimeClient([collector])
    const clock = new ShowClock([{ show, startsAt: Date.now() - expectedMs }])
    let cancels = [], round = 0
    window.vote = (poll, choice) => client.send(clock.stamp({ user: "u1", type: "vote", data: { poll, choice } }))
    vote("winner", "early")
    clock.addEventListener("change", () => {
      if (clock.state !== "locked") return
      if (!round++) vote("winner", "late")
      for (const cancel of cancels) cancel()
      const coming = Object.entries(cues).filter(([, posMs]) => posMs > clock.now().pos_ms)
      cancels = coming.map(([poll, posMs]) => clock.at(show, posMs, () => {
        note(poll)
        vote(poll, "a")
      }))
    })
    document.querySelector("button").onclick = () => clock.listen()
  }
</script>
"""


@pytest.fixture
def origin(tmp_path: Path) -> Iterator[str]:
    folder = shutil.copytree(REPO / "clients" / "javascript", tmp_path / "site")
    (folder / "index.html").write_text(PAGE)
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=folder)) as pages:
        Thread(target=pages.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{pages.server_port}"
        pages.shutdown()


def test_a_question_opens_at_its_cue_and_its_vote_is_stored_with_that_position(origin: str, tmp_path: Path) -> None:
    with collector(origins=(origin,)) as server, listener(tmp_path, marked(music(26), START_MS), START_MS) as phone:

        def votes(poll: str) -> list[tuple[str, int, str]]:
            events = [event for event in map(json.loads, set(server.stored())) if event["data"]["poll"] == poll]
            return [
                (event["show"], event["pos_ms"], event["data"]["choice"])
                for event in sorted(events, key=lambda event: event["id"])
            ]

        phone.browser.get(origin)
        address = f"http://127.0.0.1:{server.settings.port}"
        phone.browser.execute_script("start(...arguments)", address, SHOW, START_MS + 40_000, CUES_MS)
        phone.browser.find_element(By.TAG_NAME, "button").click()
        phone.wait_for_vote_at_cue(CUES_MS, lambda poll: [pos_ms for _, pos_ms, _ in votes(poll)])

        wait_for(lambda: len(votes("winner")) == 2, "both votes of the other poll are stored")
        (_, early_ms, _), late = votes("winner")
        assert early_ms >= START_MS + 40_000 and late == (SHOW, early_ms + 1, "late")
