"""The certificate's page: its content, which needs no other file."""

import re
from dataclasses import replace
from xml.etree import ElementTree

import pytest

from primetime.shows.rehearsal.environment import RunEnvironment
from primetime.shows.rehearsal.report_page import HEIGHT, LEFT, MAX_BARS, TOP, WIDTH, curve, page
from tests.support.rehearsal.certificates import FAILED, PASSED

WHERE = RunEnvironment(
    "demo", "nspawn", {"cores": "2", "kernel": "6.1"}, {"nginx": "1.22.1"}, [("store-1", 2304, "base <hbase>")]
)


def drawn(text: str) -> ElementTree.Element:
    return ElementTree.fromstring(text[text.index("<svg") : text.index("</svg>") + 6])


def test_the_verdict_comes_first() -> None:
    assert "<h1>Passed: nothing is missing</h1>" in page(PASSED, [], WHERE)
    failed = page(FAILED, [], WHERE)
    assert "<h1>Failed: 1 missing</h1>" in failed
    assert "01M87KBAJHAA2PA8MW00000007" in failed
    nothing = replace(
        PASSED, acked=0, accept_seconds=None, stored_seconds=None, p50_ms=None, p99_ms=None, per_second=[]
    )
    assert "No update was acknowledged" in page(nothing, [], WHERE)


def test_it_names_machine_versions_topology_batch_and_connections() -> None:
    text = re.sub(r"<[^>]+>", " ", page(PASSED, [], WHERE))
    for detail in (
        "cores 2",
        "kernel 6.1",
        "nginx 1.22.1",
        "demo (nspawn)",
        "updates per request 10",
        "connections 64",
    ):
        assert detail in re.sub(r"\s+", " ", text), detail


def test_it_loads_nothing_and_has_light_and_dark() -> None:
    text = page(PASSED, [], WHERE)
    assert not re.search(r"(src|href)=|url\(|@import|<script", text)
    assert "prefers-color-scheme: dark" in text


def test_text_from_elsewhere_is_escaped() -> None:
    assert "base &lt;hbase&gt;" in page(PASSED, [], WHERE)


def test_a_run_without_recorded_details_has_a_page_too() -> None:
    assert "<h2>Updates</h2>" in page(PASSED, [], None)


def test_the_curve_has_a_bar_for_each_tenth_of_a_second_and_marks_when_all_was_readable() -> None:
    drawing = drawn(page(PASSED, [100, 0, 300], WHERE))
    bars = drawing.findall("rect")
    assert [bar.findtext("title") for bar in bars] == ["100 from 0.0 s to 0.1 s", "300 from 0.2 s to 0.3 s"]
    assert any(text.text == "all readable after 3.25 s" for text in drawing.findall("text"))


def test_without_tenths_the_bars_are_seconds() -> None:
    assert len(drawn(page(PASSED, [], WHERE)).findall("rect")) == 2


@pytest.mark.parametrize("steps", [0, 1, 7, 240, 241, 6000])
def test_a_curve_of_any_length_stays_in_its_frame(steps: int) -> None:
    drawing = curve([number % 97 for number in range(steps)], 0.1, None)
    assert len(drawing.bars) <= MAX_BARS
    assert all(bar.x >= LEFT and bar.x + bar.width <= LEFT + WIDTH + 0.5 for bar in drawing.bars)
    assert all(bar.height <= HEIGHT for bar in drawing.bars)
    assert sum(int(bar.title.split()[0].replace(",", "")) for bar in drawing.bars) == sum(n % 97 for n in range(steps))


def test_what_was_stored_is_a_line_from_nothing_to_all() -> None:
    drawing = drawn(page(PASSED, [1000, 1000], WHERE, [(-0.1, 0), (1.625, 500), (3.25, 2000), (9.9, 2000)]))
    (line,) = drawing.findall("polyline")
    start, middle, end = [tuple(map(float, point.split(","))) for point in line.attrib["points"].split()]
    assert start == (LEFT, TOP + HEIGHT) and end[1] == TOP and end[0] <= LEFT + WIDTH
    shares = [(between - first) / (last - first) for first, between, last in zip(start, middle, end, strict=True)]
    assert shares == pytest.approx([0.5, 0.25], abs=0.001)  # of the time, and of the updates
    first_bar, second_bar = (float(bar.attrib["x"]) for bar in drawing.findall("rect"))
    assert (end[0] - LEFT) / (second_bar - first_bar) == pytest.approx(32.5, rel=0.01)  # on the bars' axis


def test_without_a_measurement_there_is_no_line() -> None:
    assert drawn(page(PASSED, [1000, 1000], WHERE)).findall("polyline") == []


@pytest.mark.parametrize(
    ("acked", "subject"), [(1, "The acknowledged update "), (2000, "All 2,000 acknowledged updates ")]
)
def test_the_verdict_has_a_singular(acked: int, subject: str) -> None:
    certificate = replace(PASSED, acked=acked)
    assert subject in page(certificate, [], WHERE)
    assert subject.lower() in certificate.text_lines()[-1]
