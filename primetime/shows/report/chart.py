"""Draws lines over time as SVG.

Not a plotting library, because those add fonts, scripts or bitmaps, while a report is a single file in the same style
as a rehearsal certificate.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta

from primetime.shows.report.prometheus import Series
from primetime.shows.report.time_range import Window
from primetime.shows.report.timeline import Mark

WIDTH = 860
HEIGHT = 180
LEFT = 64
TOP = 14
ROWS = 4
COLUMNS = 8
LABEL_WIDTH = 16
GAP = 3.0  # a line is interrupted after this many steps without a value
SPANS_S = (10, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 14400, 28800)  # possible distances between time labels


@dataclass(frozen=True)
class Line:
    """One series: its name, SVG path, largest value, and the number of its style (dashes in addition to colours)."""

    name: str
    path: str
    most: str
    look: int


@dataclass(frozen=True)
class Chart:
    """`rows` and `columns`: (position, label); `marks`: positions of rehearsals. Without data, there are no lines."""

    name: str
    lines: list[Line]
    rows: list[tuple[float, str]]
    columns: list[tuple[float, str]]
    marks: list[float]


@dataclass(frozen=True)
class Band:
    """A mark of the timeline in a drawing. `label` is its number in the timeline's table, or empty."""

    x: float
    width: float
    kind: str
    label: str


def chart(
    name: str, series: Sequence[tuple[str, Series]], window: Window, step_s: float, marks_s: Sequence[float]
) -> Chart:
    """A drawing of named series. `marks_s`: starts of rehearsals in seconds since the beginning of the window."""
    most = max((value for _, each in series for _, value in each.points), default=0.0)
    top = rounded_up(most)
    lines = []
    for look, (label, curve) in enumerate(series):
        if curve.points:
            path = _path(curve, window.seconds, top, step_s)
            peak = max(value for _, value in curve.points)
            lines.append(Line(label, path, _text(peak), look))
    rows = [(TOP + HEIGHT * (1 - row / ROWS), _text(top * row / ROWS)) for row in range(ROWS + 1)]
    places = [round(LEFT + at / window.seconds * WIDTH, 1) for at in marks_s]
    return Chart(name, lines, rows, _columns(window), places)


def bands(marks: Sequence[Mark], window: Window) -> list[Band]:
    """The places of a timeline's marks in a drawing. A mark that is too close to a labelled one has no label."""
    found, labelled = [], -math.inf
    for number, mark in enumerate(marks, 1):
        x, width = LEFT + mark.from_s / window.seconds * WIDTH, (mark.to_s - mark.from_s) / window.seconds * WIDTH
        has_room = x >= labelled + LABEL_WIDTH
        labelled = x if has_room else labelled
        found.append(Band(round(x, 1), round(max(width, 1.5), 1), mark.kind, str(number) if has_room else ""))
    return found


def rounded_up(most: float) -> float:
    """The next value of 1, 2, 4 or 8 times a power of ten, which is divisible by four rows; 4 for 0."""
    if most <= 0:
        return 4.0
    scale = 10.0 ** math.floor(math.log10(most))
    return next((step * scale for step in (1, 2, 4, 8) if step * scale >= most), 10 * scale)


def _path(series: Series, span_s: float, top: float, step_s: float) -> str:
    words, last = [], -math.inf
    for at, value in series.points:
        command = "L" if at - last <= GAP * step_s else "M"
        words.append(f"{command}{LEFT + at / span_s * WIDTH:.1f} {TOP + HEIGHT * (1 - value / top):.1f}")
        last = at
    return " ".join(words)


def _columns(window: Window) -> list[tuple[float, str]]:
    every = next((span for span in SPANS_S if window.seconds / span <= COLUMNS), 86400)
    first = math.ceil(window.since.timestamp() / every) * every - window.since.timestamp()
    shown = "%H:%M:%S" if every < 60 else "%H:%M"
    found, at = [], first
    while at <= window.seconds:
        found.append((round(LEFT + at / window.seconds * WIDTH, 1), f"{window.since + timedelta(seconds=at):{shown}}"))
        at += every
    return found


def _text(value: float) -> str:
    for unit, scale in (("M", 1e6), ("k", 1e3)):
        if value >= 10 * scale or (scale == 1e6 and value >= scale):
            return f"{value / scale:,.1f}".removesuffix(".0") + f" {unit}"
    return f"{value:,.0f}" if value >= 100 or value == int(value) else f"{value:.3g}"
