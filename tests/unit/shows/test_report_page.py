"""A show's report: its period, its alerts, its charts, and the first sentences of the page."""

import json
import re
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from markupsafe import escape

from primetime.core import notices
from primetime.core.errors import UsageError
from primetime.core.records.verdict import Verdict
from primetime.core.shows.brand import Brand
from primetime.logs.query import parse_time
from primetime.shows.polls.vote_results import Result
from primetime.shows.rehearsal.rehearsal_report import RehearsalReport
from primetime.shows.rehearsal.report_page import curve
from primetime.shows.report import time_range
from primetime.shows.report.chart import HEIGHT, LEFT, TOP, WIDTH, chart, rounded_up
from primetime.shows.report.collect import _arrivals, live, read_stored_show
from primetime.shows.report.page import page, verdict
from primetime.shows.report.prometheus import POINTS, Series, step_s
from primetime.shows.report.stored import Totals
from primetime.shows.report.summary import AlertPeriod, RehearsalSummary, ReportData, alert_periods, certificates, size
from primetime.shows.report.time_range import Window
from primetime.topology import load
from primetime.topology.ec2.cluster import Show
from primetime.topology.shows.capacity import Load
from primetime.topology.shows.schedule import Broadcast
from tests.support.rehearsal.certificates import FAILED, PASSED

AT = datetime(2026, 11, 28, 19, 35, tzinfo=UTC)
NOW = AT + timedelta(hours=20)
QUIZ = Show("quiz", AT.replace(tzinfo=None), "UTC", 5400, 1800, 1_000_000, 5.0)
TONIGHT = Broadcast(
    "quiz-20261128", AT - timedelta(minutes=30), AT, AT + timedelta(minutes=90), AT + timedelta(hours=2), QUIZ
)
WINDOW = Window(AT, AT + timedelta(minutes=10), "as asked for")


def run_at(moment: datetime) -> RehearsalReport:
    return replace(PASSED, started=moment.isoformat())


def rehearsal(certificate: RehearsalReport) -> RehearsalSummary:
    return RehearsalSummary(certificate, curve(certificate.per_second, 1.0, certificate.stored_seconds))


def test_the_period_of_a_broadcast_is_from_its_start_to_the_end_of_its_overrun() -> None:
    before = replace(TONIGHT, begins=AT - timedelta(days=7), until=AT - timedelta(days=7, hours=-2))
    found = time_range.report_window("quiz", (None, None), [before, TONIGHT], [run_at(AT - timedelta(days=3))], NOW)
    assert (found.since, found.until) == (AT - time_range.BEFORE, TONIGHT.until)


def test_the_period_covers_a_poll_after_the_overrun_but_no_straggler_of_the_next_day() -> None:
    poll, straggler = TONIGHT.until + timedelta(minutes=20), TONIGHT.until + timedelta(hours=12)
    now = straggler + timedelta(days=1)
    found = time_range.report_window("quiz", (None, None), [TONIGHT], [], now, lambda: [AT, poll, straggler])
    assert found.until == poll + time_range.AFTER


def test_without_a_broadcast_the_period_is_that_of_the_last_day_s_rehearsals() -> None:
    runs = [run_at(AT - timedelta(days=2)), run_at(AT), run_at(AT + timedelta(hours=1))]
    found = time_range.report_window("quiz", (None, None), [], runs, NOW)
    ends = AT + timedelta(hours=1, seconds=3.25) + time_range.AFTER
    assert (found.since, found.until, found.why) == (AT - time_range.BEFORE, ends, "2 rehearsals of one day")


def test_the_period_of_a_running_show_ends_now() -> None:
    assert time_range.report_window(
        "quiz", (None, None), [TONIGHT], [], AT + timedelta(minutes=5)
    ).until == AT + timedelta(minutes=5)


def test_a_requested_period_has_priority() -> None:
    asked = (AT, AT + timedelta(minutes=1))
    found = time_range.report_window("quiz", asked, [TONIGHT], [run_at(AT)], NOW)
    assert (found.since, found.until) == asked


@pytest.mark.parametrize(
    ("asked", "says"),
    [
        ((None, None), "cannot determine when quiz took place"),
        ((AT, AT), "--from must be before --until"),
        ((NOW + timedelta(hours=1), None), "both before now"),
        ((AT - timedelta(days=3), AT), "more than 2 days"),
    ],
)
def test_an_invalid_period_is_refused(asked: time_range.Window, says: str) -> None:
    with pytest.raises(UsageError, match=says):
        time_range.report_window("quiz", asked, [], [], NOW)  # type: ignore[arg-type]


def test_a_time_is_in_utc_unless_it_has_an_offset() -> None:
    assert time_range.instant("2026-11-28T19:35") == time_range.instant("2026-11-28T20:35+01:00") == AT
    with pytest.raises(UsageError, match="'half past' is not a valid time: use 2026"):
        time_range.instant("half past")


def test_each_uninterrupted_period_is_one_firing_of_an_alert() -> None:
    moments = [*range(60, 120, 5), *range(300, 605, 5)]
    labels = {"alertname": "HostDown", "severity": "page", "node": "store-1"}
    first, second = alert_periods([Series(labels, [(float(at), 1.0) for at in moments])], WINDOW, 5.0)
    assert (first.since, first.until, first.went_on) == (AT + timedelta(seconds=60), AT + timedelta(seconds=115), False)
    assert (second.since, second.went_on, second.where) == (AT + timedelta(seconds=300), True, "store-1")


def test_a_line_is_interrupted_where_data_is_missing() -> None:
    series = Series({}, [(0.0, 0.0), (5.0, 100.0), (300.0, 50.0), (600.0, 50.0)])
    (line,) = chart("updates", [("accepted", series)], WINDOW, 100.0, [300]).lines
    assert line.path == (
        f"M{LEFT:.1f} {TOP + HEIGHT:.1f} L{LEFT + WIDTH / 120:.1f} {TOP:.1f} "
        f"L{LEFT + WIDTH / 2:.1f} {TOP + HEIGHT / 2:.1f} L{LEFT + WIDTH:.1f} {TOP + HEIGHT / 2:.1f}"
    ).replace(f" L{LEFT + WIDTH / 2:.1f}", f" L{LEFT + WIDTH / 2:.1f}")
    (broken,) = chart("updates", [("accepted", series)], WINDOW, 5.0, []).lines
    assert re.findall("[ML]", broken.path) == ["M", "L", "M", "M"]


@pytest.mark.parametrize(("most", "top"), [(0, 4), (1, 1), (3, 4), (9, 10), (213_000, 400_000), (0.03, 0.04)])
def test_the_scale_is_the_next_round_number(most: float, top: float) -> None:
    assert rounded_up(most) == pytest.approx(top)


def test_a_long_report_has_a_limited_number_of_points() -> None:
    assert step_s(WINDOW, 5.0) == 5.0
    assert 86400 / step_s(Window(AT, AT + timedelta(days=1), ""), 5.0) <= POINTS


def test_only_a_show_s_own_certificates_are_in_its_report(tmp_path: Path) -> None:
    for run, show in (("A", "quiz-20261121"), ("B", "another")):
        (tmp_path / run).mkdir()
        replace(PASSED, run=run, show=show).save(tmp_path / run / "certificate.json")
    assert [each.run for _, each in certificates(tmp_path, "quiz-20261121")] == ["A"]


def test_the_page_says_first_whether_anything_is_missing() -> None:
    evening = ReportData("quiz", "demo", WINDOW, rehearsals=[rehearsal(PASSED)])
    assert verdict(evening).headline == "Not proved"  # a rehearsal covers only its own events
    evening.totals = Totals(2000, 0, 1, Verdict.failed("a segment is lost"))
    assert (verdict(evening).headline, verdict(evening).good) == ("The ledger has 1 problem", False)
    evening.totals = Totals(2000, 0, 0, Verdict.proved("1 spool"))
    assert verdict(evening).headline == "Nothing is missing"
    evening.rehearsals.append(rehearsal(FAILED))
    page_verdict = verdict(evening)
    assert (page_verdict.headline, page_verdict.good) == ("1 missing", False)
    assert FAILED.run in page_verdict.sentence


def test_without_a_rehearsal_the_report_claims_no_result() -> None:
    page_verdict = verdict(ReportData("quiz", "demo", WINDOW))
    assert page_verdict.headline == "Not proved"
    assert "bin/primetime ledger" in page_verdict.sentence


def test_an_alert_has_a_command_that_shows_its_logs() -> None:
    labels = {"alertname": "HostDown", "severity": "page", "node": "store-1"}
    [found] = alert_periods([Series(labels, [(600.0, 1.0)])], WINDOW, 5.0)
    _, node, severity, since, until = re.split(r" --", found.logs)
    assert (node, severity) == ("node store-1", "severity warning")
    began = WINDOW.since + timedelta(seconds=600)
    for asked, wanted in ((since, began - timedelta(minutes=5)), (until, began + timedelta(seconds=5))):
        assert parse_time(asked.partition(" ")[2], None, NOW) == wanted
    assert escape(found.logs) in page(ReportData("quiz", "demo", WINDOW, fired=[found]), NOW, "abc")


def test_alerts_that_paged_somebody_are_in_the_first_sentences() -> None:
    called = AlertPeriod("HostDown", "page", "store-1", AT, AT, went_on=False, runbook="docs/runbooks/HostDown.md")
    waits = replace(called, name="DiskFullSoon", severity="ticket")
    evening = ReportData("quiz", "demo", WINDOW, rehearsals=[rehearsal(PASSED)], fired=[called, waits])
    assert verdict(evening).sentence.endswith("Alerts for the on-call person fired: HostDown.")
    assert verdict(replace(evening, can_page=False)).sentence.endswith("no channel for them: HostDown.")


def test_a_command_for_logs_is_printed_once_for_all_its_alerts() -> None:
    first = AlertPeriod(
        "HostDown", "page", "store-1", AT, AT, False, "docs/runbooks/HostDown.md", "logs --node store-1"
    )
    fired = [first, replace(first, name="TargetDown"), replace(first, logs="logs --node store-2")]
    text = page(ReportData("quiz", "demo", WINDOW, fired=fired), NOW, "abc")
    assert (text.count("--node store-1"), text.count("--node store-2")) == (1, 1)
    assert "<p>HostDown, TargetDown, " in text and "primetime help runbooks/HostDown.md" in text


def test_the_page_needs_no_other_file_and_escapes_text() -> None:
    evening = ReportData("<b>quiz</b>", "demo", WINDOW, rehearsals=[rehearsal(PASSED)], unknown=["Curves: <script>"])
    size(evening, load("demo"), None)
    text = page(evening, NOW, "abc")
    assert not re.findall(r"(?:src|href)=|url\(|@import", text)
    assert "<b>quiz" not in text
    assert "<script" not in text
    assert "2026-11-28 19:35:00" in text


def test_capacity_is_that_of_the_declared_crowd_or_of_the_largest_rehearsal() -> None:
    evening = ReportData(
        "quiz", "demo", WINDOW, rehearsals=[rehearsal(PASSED), rehearsal(replace(PASSED, sent=1_000_000))]
    )
    size(evening, load("demo"), Load(5000, 5.0))
    assert evening.crowd == Load(5000, 5.0)
    evening.rehearsals[1] = rehearsal(replace(PASSED, sent=1_000_000, acked=1_000_000, accept_seconds=4.81))
    size(evening, load("demo"), None)
    assert evening.crowd == Load(1_000_000, 4.8, batch=10)
    assert evening.has == {"collectors": 1, "stores": 1}
    assert evening.needs is not None
    assert json.dumps(evening.needs.to_json())


def test_a_scaling_group_counts_with_its_maximum() -> None:
    evening = ReportData("quiz", "production", WINDOW)
    size(evening, load("production"), Load(1_000_000, 5.0))
    assert evening.has == {"collectors": 90, "stores": 3}


def test_votes_without_a_valid_token_have_a_column_of_their_own_where_there_are_any() -> None:
    evening = ReportData("quiz", "demo", WINDOW, polls=[Result("final", {"<3": 1204, "no": 7}, {})])
    text = page(evening, NOW, "abc")
    assert "without a valid token" not in text
    assert re.findall(r"<td>([^<]*)</td><td>([^<]*)</td>", text)[:3] == [
        ("&lt;3", "1,204"),
        ("no", "7"),
        ("total", "1,211"),
    ]
    evening.polls = [Result("final", {"<3": 1204}, {"no": 31})]
    cells = re.findall(r"<td>([^<]*)</td>", page(evening, NOW, "abc"))
    assert cells[:9] == ["&lt;3", "1,204", "0", "no", "0", "31", "total", "1,204", "31"]


@pytest.mark.parametrize(("faults", "is_blamed"), [({}, True), ({"unplug": 3.0}, True), ({"kill": 3.0}, False)])
def test_a_slow_burst_names_its_deliberate_fault_and_is_not_shown_as_a_loss(faults, is_blamed):
    slow = replace(PASSED, accept_seconds=7.8, planned_seconds=5.0, limit="cluster", faults=faults)
    html = page(ReportData("quiz", "demo", WINDOW, [rehearsal(slow)]), NOW, "abc")
    assert '<td class="good">0</td>' in html and ("That includes 3.0 s" in html) == bool(faults)
    assert ("too slow" in html) == ("the cluster was the limit" in slow.delay) == is_blamed


@pytest.mark.parametrize(("hours_before", "is_covered"), [(72, False), (1, True)])
def test_the_period_has_the_events_after_a_rehearsal(hours_before: int, is_covered: bool) -> None:
    rehearsed, last = AT - timedelta(hours=hours_before), AT + timedelta(hours=1)
    found = time_range.report_window("quiz", (None, None), [], [run_at(rehearsed)], NOW, lambda: [rehearsed, AT, last])
    assert (found.has(rehearsed), found.has(AT), found.has(last)) == (is_covered, True, True)


def test_missing_information_is_german_on_the_page_and_english_for_the_operator() -> None:
    evening = ReportData("quiz", "demo", WINDOW, brand=Brand(language="de"))
    size(evening, load("demo"), None)
    evening.note_unknown("no_counts", reason="Redis is down")
    assert evening.unknown[0].startswith("No crowd") and evening.unknown[1] == "Votes: Redis is down"
    shown = re.sub("<[^>]*>", "", page(evening, NOW, "r"))
    assert "kein Publikum" in shown and "Stimmen ließen sich nicht lesen" in shown
    assert not any(sentence in shown for sentence in evening.unknown)


def test_one_rehearsed_update_is_named_in_the_singular() -> None:
    evening = ReportData("quiz", "demo", WINDOW, [rehearsal(replace(PASSED, acked=1))])
    assert "The one update acknowledged in a rehearsal was found" in verdict(evening).sentence


@pytest.mark.usefixtures("no_local_hosts")
def test_without_hbase_a_warning_says_that_only_rehearsals_are_covered(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(notices, "send", (warnings := list[str]()).append)
    assert (
        _arrivals(load("demo"), lambda: read_stored_show(live(load("demo")), "quiz"), "quiz", is_rehearsed=True) == []
    )
    assert "the report covers only rehearsals" in warnings[-1]
