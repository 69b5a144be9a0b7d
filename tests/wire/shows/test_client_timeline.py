"""What viewers felt, beside deploys, scaling and faults: in the report and on the live page, from a real Prometheus."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest

from bench.ports import free_port
from primetime.core.shows.brand import Brand
from primetime.core.texts import ENGLISH, languages
from primetime.shows.report.clients import Group, notable
from primetime.shows.report.page import page
from primetime.shows.report.prometheus import Prometheus
from primetime.shows.report.summary import ReportData, watch
from primetime.shows.report.time_range import Window
from primetime.shows.report.timeline import Mark
from primetime.shows.stage.client_timeline import ClientTimeline
from primetime.workflows.control.page_state import Curve
from tests.support.browser import only_chromium
from tests.support.monitoring.felt_evening import BEGINS, EVERY_S, RUNS, WINDOW, history
from tests.support.servers.prometheus_server import prometheus_server
from tests.support.servers.stage import FakeReadings, stage
from tests.support.stage_page import SIZES, collectors, home, open_, sized, text
from tests.support.waiting import wait_for

__all__ = ["home"]

TIMELINE = [
    (120, "deploy", "app deploy"),
    (280, "scaling", "collectors: 1 → 2"),
    (380, "fault", "store-1: a service does not answer"),
    (480, "fault", "collector-1 accepts no updates"),
    (560, "deploy", "app rollback"),
]


@pytest.fixture(scope="module")
def prometheus(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Prometheus]:
    with prometheus_server(tmp_path_factory.mktemp("prometheus"), history=history()) as found:
        yield found


def report(prometheus: Prometheus, window: Window = WINDOW, language: str = "en") -> ReportData:
    evening = ReportData("quiz", "demo", window, brand=Brand(language=language))
    watch(evening, prometheus, EVERY_S, RUNS)
    assert evening.unknown == []
    return evening


def starts(marks: list[Mark]) -> list[tuple[float, str, str]]:
    return [(mark.from_s, mark.kind, mark.text) for mark in marks]


def test_the_timeline_has_deploys_scaling_and_faults_but_not_a_host_that_starts(prometheus: Prometheus) -> None:
    marks = report(prometheus).timeline
    assert starts(marks) == TIMELINE
    assert (marks[0].to_s, 420 <= marks[2].to_s <= 425) == (150, True)


def test_a_fault_that_began_before_the_period_is_marked(prometheus: Prometheus) -> None:
    later = replace(WINDOW, since=BEGINS + timedelta(seconds=400, microseconds=600))
    first = report(prometheus, later).timeline[0]
    assert (round(first.from_s), first.text) == (0, TIMELINE[2][2])


def test_the_report_has_figures_and_lines_by_version_and_device(prometheus: Prometheus) -> None:
    evening = report(prometheus)
    old, new, tablet = evening.client_groups
    assert [group.labels for group in (old, new, tablet)] == [
        ("2.3.0", "phone"),
        ("2.4.0", "phone"),
        ("2.3.0", "tablet"),
    ]
    assert (old.reports, old.errors, new.reports, new.errors, new.slow_ms) == (4800, 0, 1800, 1800, 2425)
    lines = {chart.name: [line.name for line in chart.lines] for chart in evening.client_charts}
    assert lines == {
        "versions": ["2.3.0", "2.4.0"],
        "devices": ["phone", "tablet"],
        "troubles": ["retries", "refused", "errors"],
    }


@pytest.mark.parametrize("language", languages())
def test_each_chart_of_the_page_has_the_marks(prometheus: Prometheus, language: str) -> None:
    evening = report(prometheus, language=language)
    html = page(evening, BEGINS, "abc")
    drawn = sum(bool(chart.lines) for chart in evening.charts + evening.client_charts)
    assert [html.count(f'<rect class="{kind}"') for kind in ("deploy", "scaling", "fault")] == [
        2 * drawn,
        drawn,
        2 * drawn,
    ]
    assert evening.brand.texts("live.felt") in html
    assert "/home/ann" not in html


def test_without_client_reports_neither_page_has_their_part(prometheus: Prometheus) -> None:
    before = Window(BEGINS - timedelta(hours=2), BEGINS - timedelta(minutes=90), "")
    assert ENGLISH("live.felt") not in page(report(prometheus, before), BEGINS, "abc")
    assert ClientTimeline(prometheus, lambda: RUNS, ENGLISH, before.until.timestamp).read() is None


def test_the_version_with_most_reports_and_the_slowest_ones_are_drawn() -> None:
    found = [Group((name,), 1, slow_ms, 0, 0, 0) for name, slow_ms in zip("abcd", (1, None, 2, 3), strict=True)]
    assert [group.labels[0] for group in notable(found, 3)] == ["a", "c", "d"]


def test_the_live_page_keeps_its_last_reading_while_prometheus_is_silent(prometheus: Prometheus) -> None:
    reader = ClientTimeline(prometheus, lambda: RUNS, ENGLISH, WINDOW.until.timestamp)
    found = reader.read()
    assert found and starts(list(found.marks)) == TIMELINE
    assert [(each.name, each.errors) for each in found.versions] == [("2.3.0", 0), ("2.4.0", 1800)]
    assert found.versions[1].points[-1] == (600, 2425)
    reader._prometheus = Prometheus(f"http://127.0.0.1:{free_port()}")
    assert reader.read() == replace(found, trouble=ENGLISH("live.felt_old"))


DRAWN = """
const slow = document.querySelector("#felt path.look-1")
return [document.querySelectorAll("#felt-marks i").length, slow.getAttribute("d")]
"""
IS_CUT_OFF = """
const boxes = [...document.querySelectorAll(".host, .phones, .poll")]
return boxes.some((box) => box.scrollHeight > box.clientHeight + 1) || document.documentElement.scrollWidth > innerWidth
"""


@pytest.mark.release  # needs browsers
@pytest.mark.parametrize("language", languages())
@only_chromium
def test_the_live_page_and_its_recording_draw_the_timeline(
    browser, prometheus: Prometheus, tmp_path: Path, language: str
) -> None:
    brand = Brand(language=language)
    readings = FakeReadings(
        clients=ClientTimeline(prometheus, lambda: RUNS, brand.texts, WINDOW.until.timestamp).read()
    )
    with stage(readings, brand=brand) as running:
        readings.nodes = [*collectors(2), *readings.nodes[2:]]
        running.watch._curve = Curve("quiz", (1, 5, 9, 3, 7))
        open_(browser, running)
        wait_for(lambda: "2.4.0" in text(browser, "felt-versions"), "the versions")
        marks, line = browser.execute_script(DRAWN)
        assert (marks, line.endswith("L100.00 1.00")) == (len(TIMELINE), True)
        assert "app rollback" in text(browser, "felt-named")
        for size in SIZES:
            sized(browser, *size)
            assert not browser.execute_script(IS_CUT_OFF), size
        wait_for(lambda: "2.4.0" in running.invoke("GET", "/session.html")[1])
        (tmp_path / "saved.html").write_text(running.invoke("GET", "/session.html")[1])
        browser.get((tmp_path / "saved.html").as_uri())
        wait_for(lambda: browser.execute_script(DRAWN) == [marks, line], "the same in the recording")
