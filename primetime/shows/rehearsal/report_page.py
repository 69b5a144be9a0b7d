"""Renders a certificate as a single HTML file with a chart of the burst. The text is in report_page.html.j2."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from primetime.core import html
from primetime.shows.rehearsal.environment import RunEnvironment
from primetime.shows.rehearsal.rehearsal_report import RehearsalReport

WIDTH = html.BURST.inner_width
HEIGHT = html.BURST.inner_height
LEFT = html.BURST.left
TOP = html.BURST.top
MAX_BARS = 240
TICKS = 4


@dataclass(frozen=True)
class Bar:
    """A bar of the chart: updates answered in one time step."""

    x: float
    y: float
    width: float
    height: float
    title: str


@dataclass(frozen=True)
class Curve:
    """The chart: bars, grid lines as (position, label), and the points of the line of stored updates."""

    bars: list[Bar]
    rows: list[tuple[float, str]]
    columns: list[tuple[float, str]]
    marks: list[tuple[float, float]]  # (position, seconds until all updates were readable)
    stored: str
    step_s: float


def page(
    certificate: RehearsalReport,
    per_tenth: Sequence[int],
    circumstances: RunEnvironment | None,
    shipped: Sequence[tuple[float, int]] = (),
) -> str:
    """Render the page.

    `per_tenth` has the updates answered in each 100 ms; if empty, the chart uses seconds. `shipped` has pairs of
    seconds since the first byte and updates stored by then.
    """
    return html.render(
        __package__,
        "report_page.html.j2",
        certificate=certificate,
        circumstances=circumstances,
        curve=of_burst(certificate, per_tenth, shipped),
    )


def of_burst(certificate: RehearsalReport, per_tenth: Sequence[int], shipped: Sequence[tuple[float, int]]) -> Curve:
    """The chart of a certified burst, with the parameters of `page`."""
    counts, step_s = (per_tenth, 0.1) if per_tenth else (certificate.per_second, 1.0)
    return curve(counts, step_s, certificate.stored_seconds, shipped)


def curve(
    counts: Sequence[int], step_s: float, stored_s: float | None, shipped: Sequence[tuple[float, int]] = ()
) -> Curve:
    """The chart of `counts` updates per time step. A long burst uses larger steps.

    `stored_s` becomes a mark, and `shipped` a line from 0 to 100 % of all updates.
    """
    factor = -(-len(counts) // MAX_BARS) or 1
    sums = [sum(counts[start : start + factor]) for start in range(0, len(counts), factor)]
    step_s *= factor
    span_s = max(len(sums) * step_s, (stored_s or 0) * 1.02, step_s)
    top = _round_up(max(sums, default=0))
    per_s = WIDTH / span_s
    per_update = HEIGHT / top
    bars = [
        Bar(
            x=round(LEFT + place * step_s * per_s, 1),
            y=round(TOP + HEIGHT - count * per_update, 1),
            width=round(max(step_s * per_s - 1, 0.8), 1),
            height=round(count * per_update, 1),
            title=f"{count:,} from {place * step_s:.1f} s to {(place + 1) * step_s:.1f} s",
        )
        for place, count in enumerate(sums)
        if count
    ]
    rows = [(TOP + HEIGHT * (1 - tick / TICKS), f"{top * tick // TICKS:,}") for tick in range(TICKS + 1)]
    seconds = max(1, -(-int(span_s) // 12))
    columns = [(LEFT + at * per_s, f"{at} s") for at in range(0, int(span_s) + 1, seconds)]
    marks = [(LEFT + stored_s * per_s, stored_s)] if stored_s else []
    return Curve(bars, rows, columns, marks, _stored_line(shipped, sum(counts), span_s), round(step_s, 1))


def _stored_line(shipped: Sequence[tuple[float, int]], all_: int, span_s: float) -> str:
    """The points of an SVG polyline; empty without data."""
    inside = [(at, min(events, all_)) for at, events in shipped if 0 <= at <= span_s]
    if not inside or not all_:
        return ""
    points = [(0.0, 0), *inside]
    return " ".join(f"{LEFT + at / span_s * WIDTH:.1f},{TOP + HEIGHT * (1 - part / all_):.1f}" for at, part in points)


def _round_up(value: int) -> int:
    """Round up to a number like 4, 8, 12, 20 or 40, whose quarters are whole numbers."""
    scale = 1
    while True:
        for step in (4, 8, 12, 16, 20, 24, 32):
            if step * scale >= value:
                return step * scale
        scale *= 10
