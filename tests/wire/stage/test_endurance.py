"""A live page and its server leak no memory during a long burst, and the page counts every event."""

import gc
import os
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import median
from typing import Any

import pytest

from primetime.workflows.control.page_state import Poll, Proof
from tests.support.browser import chromium
from tests.support.servers.stage import NODES, FakeReadings, stage
from tests.support.stage_page import collectors, open_, text
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release  # needs Chromium, and takes its time

STEP_S, STEP = 0.25, 5_000  # 20,000 events a second
EVENTS = 1_200_000  # a busy machine takes longer, and does the same work
LOOKS = 21
GROWTH_MB = {"stage": 6.0, "page": 2.0, "browser": 30.0}  # what noise may add
FOLLOW = """
const source = new EventSource(`/snapshots?token=${arguments[0]}`)
window.total = 0
source.onmessage = (event) => (window.total = JSON.parse(event.data).counter.total)
"""


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))


@contextmanager
def load(readings: FakeReadings) -> Iterator[None]:
    """A burst without an end on two collectors, with votes, queues and proof that move."""
    ends = threading.Event()

    def run() -> None:
        while not ends.wait(STEP_S):
            readings.each = {"10.0.0.20": readings.total // 2, "10.0.0.21": readings.total // 2}
            readings.total += STEP
            readings.waiting = readings.total % 90_000
            readings.poll = Poll(
                "q1", tuple((choice, readings.total // place) for place, choice in enumerate("abcd", 2))
            )
            readings.proof = Proof(
                sent=readings.total, stored=readings.total, at_ms=time.time_ns() // 1_000_000, checked_ms=1
            )

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        ends.set()
        thread.join()


def own_mb() -> float:
    gc.collect()
    return resident_mb(os.getpid())


def resident_mb(pid: int) -> float:
    """Memory of a process that is no file's, its part of what it shares, in MiB; 0 when it has ended.

    Pages of programs count less while another browser runs on the machine, and more when that ends.
    """
    try:
        lines = Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()
    except OSError:
        return 0.0
    return sum(int(line.split()[1]) for line in lines if line.startswith(("Pss_Anon:", "Pss_Shmem:"))) / 1024


def heap_mb(browser: Any) -> float:
    """The page's own memory, after all that nobody holds is gone."""
    browser.execute_cdp_cmd("HeapProfiler.collectGarbage", {})
    return float(browser.execute_cdp_cmd("Runtime.getHeapUsage", {})["usedSize"]) / (1 << 20)


def processes(profile: Path) -> list[int]:
    """A browser's processes: all that were told its profile, and what they started."""
    found = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            words = path.read_bytes()
        except OSError:
            continue
        if f"--user-data-dir={profile}".encode() in words:
            found.append(int(path.parent.name))
    return found


def test_neither_the_stage_nor_its_page_grows_and_no_event_is_dropped(tmp_path: Path) -> None:
    readings = FakeReadings(nodes=[*collectors(2), *NODES[2:]])
    profile = tmp_path / "profile"
    with chromium(profile) as browser, stage(readings) as running:
        open_(browser, running)
        browser.execute_script(FOLLOW, running.token)
        with load(readings):
            looks = []
            for number in range(1, LOOKS + 1):
                wait_for_events(browser, EVENTS * number // LOOKS)
                looks.append(look(browser, profile))
        shown = f"{readings.total:,} since this page opened"
        wait_for(lambda: shown in text(browser, "counted"), f"the page has all of them: {shown}")
        wait_for_events(browser, readings.total)
        assert browser.execute_script("return window.total") == readings.total
    for what, most_mb in GROWTH_MB.items():
        assert grown(looks, what) < most_mb, [sizes[what] for sizes in looks]


def wait_for_events(browser: Any, total: int) -> None:
    wait_for(lambda: browser.execute_script("return window.total") >= total, f"the page has received {total:,}", 120)


def grown(looks: list[dict[str, float]], what: str) -> float:
    """MiB between the medians of the middle third and of the last one: caches have filled by then."""
    third = len(looks) // 3
    middle, last = ([each[what] for each in part] for part in (looks[third : 2 * third], looks[2 * third :]))
    return median(last) - median(middle)


def look(browser: Any, profile: Path) -> dict[str, float]:
    return {
        "stage": own_mb(),
        "page": heap_mb(browser),
        "browser": sum(resident_mb(pid) for pid in processes(profile)),
    }
