"""The audience's curve on the live page: read from a warehouse, seldom, and drawn where there is one."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from primetime.core.errors import PrimetimeError
from primetime.shows.audience import questions
from primetime.shows.audience.rundown import Part
from primetime.shows.stage import audience_curve
from primetime.shows.stage.audience_curve import AudienceCurve
from primetime.workflows.control.page_state import Curve
from tests.support.broadcasts import deliver, event
from tests.support.browser import only_chromium
from tests.support.servers.postgres_server import PostgresServer
from tests.support.servers.stage import FakeReadings, stage
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

MINUTE_MS = 60_000
PARTS = ((0, 2 * MINUTE_MS, "Welcome"), (2 * MINUTE_MS, 5 * MINUTE_MS, "Finale"))


@pytest.fixture
def warehouse(monkeypatch: pytest.MonkeyPatch) -> Iterator[PostgresServer]:
    """A burst within a minute of the show that is on, and the show before it: more viewers in each minute."""
    monkeypatch.setattr(audience_curve, "SHARE", 1e9)
    server = PostgresServer()
    burst = [event(number, "quiz-4", f"u-{number}", "vote", MINUTE_MS) for number in range(9)]
    whole = [
        event(1000 * minute + number, "quiz-3", f"u-{number // 2}", "vote", minute * MINUTE_MS)
        for minute in range(5)
        for number in range(60 * minute + 60)  # each viewer twice
    ]
    late = event(9000, "quiz-3", "u-1", "vote", 80_000_000)  # a phone may say so
    deliver(server, [*burst, *whole, late])
    with server.connect() as postgres:
        questions.store_rundown(postgres, "quiz-3", [Part(*part) for part in PARTS])
    yield server
    server.remove()


@contextmanager
def away() -> Iterator[Any]:
    raise PrimetimeError("PostgreSQL is away")
    yield


def scans(server: PostgresServer) -> int:
    """How often the events of a show were read."""
    with server.connect() as postgres:
        row = postgres.execute("SELECT sum(seq_scan) FROM pg_stat_user_tables WHERE relname ~ '^events_'").fetchone()
    assert row
    return int(row[0])


def test_it_is_of_the_first_show_that_has_one(warehouse: PostgresServer) -> None:
    curve = AudienceCurve(lambda: warehouse.connect("reader"), ["quiz-4", "quiz-3"])
    assert curve.read() == Curve("quiz-3", (30, 60, 90, 120, 150), PARTS)


def test_events_are_read_again_when_there_are_new_ones_only(warehouse: PostgresServer) -> None:
    curve = AudienceCurve(lambda: warehouse.connect("reader"), ["quiz-3"])
    first = curve.read()
    wait_for(lambda: scans(warehouse) > 0, "PostgreSQL has counted the first reading")
    before = scans(warehouse)
    assert [curve.read() for _ in range(20)] == [first] * 20
    assert scans(warehouse) == before
    deliver(warehouse, [event(9001, "quiz-3", "new", "vote", MINUTE_MS)])
    wait_for(lambda: (curve.read() or Curve("", ())).viewers == (30, 61, 90, 120, 150), "the new viewer is there")


def test_while_postgresql_is_away_the_last_one_stays(warehouse: PostgresServer) -> None:
    ways = [lambda: warehouse.connect("reader"), away]
    curve = AudienceCurve(lambda: ways[0](), ["quiz-3"])
    last = curve.read()
    assert last
    ways.reverse()
    assert curve.read() == replace(last, trouble="PostgreSQL is away")
    ways.reverse()
    assert curve.read() == last


@only_chromium
def test_it_is_drawn_and_a_page_without_one_stays_as_it_is(
    browser, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    drawn = [Curve("quiz-3", (1, 2, 3, 4, 5), PARTS), None]

    class Reader:
        def read(self) -> Curve | None:
            return drawn[0]

    class Asked(FakeReadings):
        def readers(self) -> Any:
            return replace(super().readers(), audience=Reader())

    for fake, shown in ((Asked(), True), (FakeReadings(), False)):
        with stage(fake) as running:
            browser.get("about:blank")
            browser.get(running.url)
            wait_for(lambda: "live" in text_of(browser, "contact"), "the page is live")
            if shown:
                wait_for(lambda: text_of(browser, "crowd-says"), "the curve is there")
                assert text_of(browser, "crowd-says") == "peak: 5 in minute 4; best average: Finale"
                assert text_of(browser, "crowd-name") == "viewers per minute of quiz-3"
            assert browser.find_element("id", "crowd").is_displayed() == shown


def text_of(browser: Any, id_: str) -> str:
    return str(browser.execute_script("return document.getElementById(arguments[0]).textContent", id_))
