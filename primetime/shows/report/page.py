"""Renders a show's report as a single HTML file. Its texts are in core/texts/."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from primetime.core import html, program
from primetime.core.records.verdict import Verdict
from primetime.core.texts import ENGLISH, Texts
from primetime.shows.report import chart
from primetime.shows.report.summary import ReportData

ROOM = html.Drawing(chart.WIDTH, chart.HEIGHT, chart.LEFT, chart.TOP)


@dataclass(frozen=True)
class Summary:
    """The top of the report. `good`: nothing is known to be wrong, which is less than a proof."""

    headline: str
    sentence: str
    good: bool
    proof: Verdict


def page(evening: ReportData, written: datetime, revision: str) -> str:
    """The page. All times are in UTC."""
    return html.render(
        __package__,
        "page.html.j2",
        {"moment": lambda at: f"{at:%Y-%m-%d %H:%M:%S}", "clock": lambda at: f"{at:%H:%M:%S}"},
        evening=evening,
        verdict=verdict(evening, evening.brand.texts),
        t=evening.brand.texts,
        logo=evening.brand.logo_url_or_warn(),
        room=ROOM,
        bands=chart.bands(evening.timeline, evening.window),
        moment_at=lambda seconds: evening.window.since + timedelta(seconds=seconds),
        written=written,
        revision=revision,
    )


def verdict(evening: ReportData, texts: Texts = ENGLISH) -> Summary:
    """The overall result. Only the ledger can prove it: rehearsals cover their own events, and curves prove nothing."""
    summary = _of_failed_rehearsals(evening, texts) or _of_ledger(evening, texts)
    sentences = [summary.sentence]
    runs = [rehearsal.certificate for rehearsal in evening.rehearsals]
    if runs and summary.good:
        acked = sum(run.acked for run in runs)
        sentences.append(texts("report.one_found" if acked == 1 else "report.all_found", acked=acked, count=len(runs)))
    if evening.uncounted:
        sentences.append(texts("report.uncounted", count=evening.uncounted))
    urgent = sorted({alert.name for alert in evening.fired or () if alert.severity == "page"})
    if urgent:
        sentences.append(texts("report.paged" if evening.can_page else "report.not_paged", alerts=", ".join(urgent)))
    is_good = summary.good and (summary.proof.is_proved or not urgent)
    return replace(summary, sentence=" ".join(sentences), good=is_good)


def _of_failed_rehearsals(evening: ReportData, texts: Texts) -> Summary | None:
    runs = [rehearsal.certificate for rehearsal in evening.rehearsals]
    failed = [run for run in runs if not run.passed]
    missing = sum(run.missing for run in runs)
    if not failed or (evening.totals and evening.totals.problems):  # a real loss comes first
        return None
    some_failed = texts("report.rehearsals_failed", failed=len(failed), count=len(runs))
    headline = texts("report.missing", count=missing) if missing else some_failed
    sentence = texts("report.failed_runs", runs=", ".join(run.run for run in failed))
    return Summary(headline, sentence, False, Verdict.combine(run.verdict for run in failed))


def _of_ledger(evening: ReportData, texts: Texts) -> Summary:
    totals, command = evening.totals, program.command("ledger")
    if totals and totals.problems:
        sentence = texts("report.ledger_problem", command=command)
        return Summary(texts("report.ledger_problems", count=totals.problems), sentence, False, totals.ledger)
    if totals and totals.waiting:
        sentence = texts("report.waiting", count=totals.stored, waiting=totals.waiting)
        return Summary(texts("report.still_waiting"), sentence, True, Verdict.not_proved("events wait in spools"))
    if not (totals and totals.stored and totals.ledger.is_proved):
        reasons = (totals.ledger.reasons or ["HBase has no event of this show"]) if totals else ["no ledger was read"]
        sentence = texts("report.no_proof", command=command)
        return Summary(texts("report.not_proved"), sentence, True, Verdict.not_proved(*reasons))
    sentence = texts("report.ledger_complete", count=totals.stored)
    if evening.uncounted:
        proof = Verdict.not_proved("Redis is behind HBase", compared=totals.ledger.compared)
        return Summary(texts("report.not_all_counted"), sentence, True, proof)
    return Summary(texts("report.nothing_missing"), sentence, True, totals.ledger)
