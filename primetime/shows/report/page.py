"""Renders a show's report as a single HTML file. Its texts are in core/texts/."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from primetime.core import html, program
from primetime.core.texts import ENGLISH, Texts
from primetime.shows.report import chart
from primetime.shows.report.summary import ReportData

ROOM = html.Drawing(chart.WIDTH, chart.HEIGHT, chart.LEFT, chart.TOP)


@dataclass(frozen=True)
class Verdict:
    """The headline of the report."""

    headline: str
    sentence: str
    good: bool


def page(evening: ReportData, written: datetime, revision: str) -> str:
    """The page. All times are in UTC."""
    return html.render(
        __package__,
        "page.html.j2",
        {"moment": lambda at: f"{at:%Y-%m-%d %H:%M:%S}", "clock": lambda at: f"{at:%H:%M:%S}"},
        evening=evening,
        verdict=verdict(evening, evening.brand.texts),
        t=evening.brand.texts,
        logo=evening.brand.logo_url(),
        room=ROOM,
        bands=chart.bands(evening.timeline, evening.window),
        moment_at=lambda seconds: evening.window.since + timedelta(seconds=seconds),
        written=written,
        revision=revision,
    )


def verdict(evening: ReportData, texts: Texts = ENGLISH) -> Verdict:
    """The overall result, from the rehearsals or else from the ledger. Curves prove nothing."""
    found = _of_rehearsals(evening, texts) if evening.rehearsals else _of_ledger(evening, texts)
    pages = sorted({each.name for each in evening.fired or () if each.severity == "page"})
    paged = f" {texts('report.paged', alerts=', '.join(pages))}" if pages else ""
    if found:
        return replace(found, sentence=found.sentence + paged)
    sentence = texts("report.no_proof", command=program.command("ledger"))
    return Verdict(texts("report.not_proved"), sentence + paged, good=not pages)


def _of_rehearsals(evening: ReportData, texts: Texts) -> Verdict:
    every = [each.certificate for each in evening.rehearsals]
    if failed := [each.run for each in every if not each.passed]:
        missing = sum(each.missing for each in every)
        some_failed = texts("report.rehearsals_failed", failed=len(failed), count=len(every))
        headline = texts("report.missing", count=missing) if missing else some_failed
        return Verdict(headline, texts("report.failed_runs", runs=", ".join(failed)), good=False)
    sentence = texts("report.all_found", acked=sum(each.acked for each in every), count=len(every))
    return Verdict(texts("report.nothing_missing"), sentence, good=True)


def _of_ledger(evening: ReportData, texts: Texts) -> Verdict | None:
    totals = evening.totals
    if totals and totals.problems:
        sentence = texts("report.ledger_problem", command=program.command("ledger"))
        return Verdict(texts("report.ledger_problems", count=totals.problems), sentence, good=False)
    if totals and totals.waiting:
        sentence = texts("report.waiting", count=totals.stored, waiting=totals.waiting)
        return Verdict(texts("report.still_waiting"), sentence, good=True)
    if totals and totals.stored:
        return Verdict(texts("report.nothing_missing"), texts("report.ledger_complete", count=totals.stored), good=True)
    return None
