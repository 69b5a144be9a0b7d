"""The key `brand`: its values, its refusals, and its effect on each page."""

import base64
import itertools
import re
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from primetime.core import notices
from primetime.core.errors import UsageError
from primetime.core.paths import REPO
from primetime.core.shows.brand import MAX_LOGO_BYTES, MIN_CONTRAST, Brand, Colours, contrast
from primetime.shows.report.page import page
from primetime.shows.report.summary import ReportData
from primetime.shows.report.time_range import Window
from primetime.shows.stage import cost, pages, poller, recording
from primetime.topology import load, parse
from tests.support.docs.documented import texts

NOW = datetime(2026, 11, 28, tzinfo=UTC)


def brand(text: str, topology: str = "demo", folder: Path = REPO / "inventories") -> Brand:
    declared = (REPO / "inventories" / f"{topology}.yml").read_text()
    return parse(f"{declared}{text}\n", str(folder / "t.yml")).brand


@pytest.mark.parametrize("topology", ["demo", "production"])
def test_the_documented_brand_is_valid(topology: str) -> None:
    [text] = [text for text in texts("docs/start/live-page.md", "yaml") if text.startswith("brand:")]
    found = brand(text, topology)
    assert (found.title, found.language, found.logo) == ("De Grote Quiz", "nl", str(REPO / "inventories/logo.svg"))
    assert brand("", topology) == Brand()


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("red", "brand is 'red'"),
        ("{colors: {}}", "did you mean colours?"),
        ("{title: ''}", "write 1 to 40 characters"),
        ("{title: [a]}", "write 1 to 40 characters"),
        ("{logo: logo.pdf}", "ends in .svg"),
        ("{language: fr}", "write one of de, en, nl"),
        ("{language: [nl]}", "write one of de, en, nl"),
        ("{colours: blue}", "colours of brand is 'blue'"),
        ("{colours: {acent: '#000000'}}", "did you mean accent?"),
        ("{colours: {accent: 'red; } *'}}", 'write "#rrggbb"'),
        ("\n  colours:\n    accent: #a4123f", 'write "#rrggbb", in quotes'),
        ("{colours: {accent: '#ffcc00'}}", "#ffcc00 is hard to read on #f7f6f2, with a contrast of 1.3 to 1"),
        ("{colours: {background: '#ffffff', text: '#777777'}}", "a contrast of 4.4 to 1"),
    ],
)
def test_a_mistake_is_refused_with_its_line(text: str, says: str) -> None:
    with pytest.raises(UsageError, match=rf"t\.yml:\d+:\d+: .*{re.escape(says)}"):
        brand(f"brand: {text}")


def test_contrast_has_the_values_of_wcag() -> None:
    assert contrast("#000000", "#ffffff") == pytest.approx(21)
    assert contrast("#ffffff", "#767676") == pytest.approx(4.54, abs=0.01)


def test_every_derived_colour_of_text_is_readable_on_any_background() -> None:
    steps = range(0, 256, 51)
    for red, green, blue in itertools.product(steps, repeat=3):
        background = f"#{red:02x}{green:02x}{blue:02x}"
        found = dict(re.findall(r"--([\w-]+): (#\w+)", Colours.of(background).css()))
        assert (
            min(contrast(found[name], background) for name in ("ink", "soft", "accent", "bad", "good")) >= MIN_CONTRAST
        )


def test_each_page_has_the_title_the_logo_the_colours_and_the_language(tmp_path: Path) -> None:
    (tmp_path / "a.png").write_bytes(b"picture")
    own = brand("brand: {title: <Q> & A, logo: a.png, colours: {accent: '#a4123f'}, language: de}", folder=tmp_path)
    report = page(ReportData("quiz", "demo", Window(NOW, NOW + timedelta(hours=1), ""), brand=own), NOW, "abc")
    style = pages.content(pages.BRAND_CSS, own)
    for text, german in (
        (pages.content("stage.html", own) + style, ">in allen Anstürmen und Proben gesendet<"),
        (pages.content("vote.html", own) + style, "Ihre letzte Wahl"),
        (recording.html(recording.Recording(), own).decode(), ">in allen Anstürmen und Proben gesendet<"),
        (report, ">Nicht nachgewiesen<"),
    ):
        assert "&lt;Q&gt; &amp; A" in text and "<Q>" not in text
        assert f'src="data:image/png;base64,{base64.b64encode(b"picture").decode()}"' in text
        assert "--accent: #a4123f" in text and '<html lang="de">' in text and german in text


def test_a_missing_or_large_logo_is_named(tmp_path: Path) -> None:
    own = Brand(logo=str(tmp_path / "a.svg"))
    with pytest.raises(UsageError, match=r"a\.svg cannot be read: No such file"):
        own.logo_url()
    Path(own.logo).write_bytes(bytes(MAX_LOGO_BYTES + 1))
    with pytest.raises(UsageError, match="is too large"):
        own.logo_url()


def test_a_bad_logo_does_not_stop_a_report(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(notices, "send", (warnings := list[str]()).append)
    evening = ReportData("quiz", "demo", Window(NOW, NOW, ""), brand=Brand(logo=str(tmp_path / "a.svg")))
    assert "<img" not in page(evening, NOW, "r")
    assert "a.svg cannot be read" in warnings[0]


def test_the_panel_has_prices_and_load_in_the_language() -> None:
    german = Brand(language="de")
    shown = str(cost.bill(replace(load("demo"), brand=german)) | poller.health(german.texts))
    assert "pro Stunde" in shown and not re.search(r"\b(per|for|on|load|free)\b", shown)
