"""Data for a show's report, from records of rehearsals, the monitoring host, and the topology.

Unavailable data is described in `unknown`, never replaced by a number.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from pathlib import Path
from string import Template

from primetime.core.errors import PrimetimeError
from primetime.core.records.run_log import Run
from primetime.core.shows.brand import Brand
from primetime.core.texts import ENGLISH
from primetime.logs.query import command_line
from primetime.rolespec import alerts
from primetime.rolespec.dependencies import label
from primetime.shows.polls.vote_results import Result
from primetime.shows.rehearsal.record import Record
from primetime.shows.rehearsal.rehearsal_report import RehearsalReport
from primetime.shows.rehearsal.report_page import Curve, of_burst
from primetime.shows.report import clients
from primetime.shows.report.chart import Chart, chart
from primetime.shows.report.prometheus import Prometheus, Series, step_s
from primetime.shows.report.stored import Totals
from primetime.shows.report.time_range import Window, start_of
from primetime.shows.report.timeline import Mark, find_marks
from primetime.topology import Topology
from primetime.topology.shows.capacity import Capacity, Load, capacity

BEFORE = timedelta(minutes=5)  # an alert fires with a delay, so its cause was logged earlier
ROUNDS = 4  # scrapes per rate window, because some may be missing
MAX_LINES = 6  # of app versions in a chart, which has this many styles


@dataclass(frozen=True)
class Panel:
    """One drawing. In its PromQL, `$span` is the window of a rate, `$step` the distance between two points of the
    drawing, and `$scrape` the distance between two samples. A line is named by a label, or by `name`."""

    name: str  # its title is the text report.chart_NAME
    expressions: tuple[tuple[str, str], ...]  # (name, or {label}; expression)


# A burst lasts only one or two scrapes, so each point shows the fastest scrape in its step.
FASTEST = "max_over_time(sum(irate({}[$span]))[$step:$scrape])"
PANELS = (
    Panel(
        "updates",
        (
            ("accepted", FASTEST.format("primetime_collector_events_total")),
            ("stored in HBase", FASTEST.format("primetime_shipper_events_total{sink='hbase'}")),
            ("counted in Redis", FASTEST.format("primetime_shipper_events_total{sink='redis'}")),
        ),
    ),
    Panel(
        "lag",
        (("{sink}", "max by (sink) (primetime_shipper_lag_seconds)"),),
    ),
    Panel(
        "spools",
        (("{node}", "sum by (node) (primetime_collector_spool_bytes) / 1e6"),),
    ),
    Panel(
        "refusals",
        (("{code}", "sum by (code) (rate(primetime_collector_requests_total{route='events',code!='204'}[$span]))"),),
    ),
    Panel(
        "commits",
        (
            (
                "median",
                "1000 * histogram_quantile(0.5, sum by (le) (rate(primetime_collector_commit_seconds_bucket[$span])))",
            ),
            (
                "99th percentile",
                "1000 * histogram_quantile(0.99, sum by (le) (rate(primetime_collector_commit_seconds_bucket[$span])))",
            ),
        ),
    ),
    Panel(
        "cpus",
        (("{node}", "sum by (node) (rate(node_cpu_seconds_total{job='base_exporter',mode!='idle'}[$span]))"),),
    ),
)
FIRING = "count_over_time(ALERTS{alertstate='firing',severity!='none'}[$step])"


@dataclass(frozen=True)
class AlertPeriod:
    """One alert that fired in one place, with its start and end (the end of the window if it was still firing)."""

    name: str
    severity: str
    where: str
    since: datetime
    until: datetime
    went_on: bool
    runbook: str
    logs: str = ""  # the command that shows the logs of that place and time


@dataclass(frozen=True)
class RehearsalSummary:
    certificate: RehearsalReport
    curve: Curve


@dataclass
class ReportData:
    """All data of a report. `fired`: None without monitoring. `has`: the number of hosts, to compare with the need."""

    show: str
    topology: str
    window: Window
    rehearsals: list[RehearsalSummary] = field(default_factory=list)
    charts: list[Chart] = field(default_factory=list)
    fired: list[AlertPeriod] | None = None
    timeline: list[Mark] = field(default_factory=list)
    client_groups: list[clients.Group] = field(default_factory=list)  # by version and device
    client_charts: list[Chart] = field(default_factory=list)
    polls: list[Result] = field(default_factory=list)
    crowd: Load | None = None
    needs: Capacity | None = None
    has: dict[str, int] = field(default_factory=dict)
    unknown: list[str] = field(default_factory=list)
    totals: Totals | None = None
    uncounted: int = 0  # stored events that the tallies of `polls` lack
    can_page: bool = True  # whether alerts have a channel
    brand: Brand = field(default_factory=Brand)
    translated: dict[str, str] = field(default_factory=dict)  # sentence of `unknown` → the one in the page's language

    def note_unknown(self, name: str, **values: object) -> None:
        """Add a text of the section `report`. The operator gets it in English, with its cause."""
        english = ENGLISH(f"report.{name}", **values)
        self.unknown.append(english)
        self.translated[english] = self.brand.texts(f"report.{name}", **values)


def certificates(folder: Path, show: str) -> Iterator[tuple[Path, RehearsalReport]]:
    """Certificates of a show's rehearsals with the folders of their records, oldest first."""
    for path in sorted(folder.glob("*/certificate.json")):
        certificate = RehearsalReport.load(path)
        if certificate.show == show:
            yield path.parent, certificate


def summarise_rehearsal(folder: Path, certificate: RehearsalReport) -> RehearsalSummary:
    """A certificate with the curve of its burst."""
    record = Record.load(folder)
    return RehearsalSummary(certificate, of_burst(certificate, record.per_tenth, record.shipped))


def watch(evening: ReportData, prometheus: Prometheus, scrape_s: float, runs: Sequence[Run] = ()) -> None:
    """Add data from the monitoring host: drawings, alerts and the timeline, which also has the commands in `runs`."""
    window = evening.window
    step = step_s(window, scrape_s)
    marks = [(start_of(each.certificate) - window.since).total_seconds() for each in evening.rehearsals]
    times = {"span": f"{max(ROUNDS * scrape_s, step):g}s", "step": f"{step:g}s", "scrape": f"{scrape_s:g}s"}
    try:
        for panel in PANELS:
            found = [
                (_name(name, series), series)
                for name, expression in panel.expressions
                for series in prometheus.over(Template(expression).substitute(times), window, step)
            ]
            evening.charts.append(chart(panel.name, found, window, step, marks))
        evening.fired = alert_periods(prometheus.over(Template(FIRING).substitute(times), window, step), window, step)
        evening.timeline = find_marks(prometheus, runs, window, step, evening.brand.texts)
        _add_clients(evening, prometheus, step, marks)
    except PrimetimeError as error:
        evening.note_unknown("no_curves", reason=error)


def _add_clients(evening: ReportData, prometheus: Prometheus, step: float, marks: Sequence[float]) -> None:
    window = evening.window
    evening.client_groups = clients.groups(prometheus, window, "version", "device")
    if not evening.client_groups:
        return
    versions = [group.labels[0] for group in clients.notable(clients.groups(prometheus, window, "version"), MAX_LINES)]
    by_version, by_device = (clients.delays(prometheus, window, step, label) for label in ("version", "device"))
    texts = evening.brand.texts
    lines = {
        "versions": [(name, by_version[name]) for name in versions if name in by_version],
        "devices": [(texts(f"device.{name}"), series) for name, series in by_device.items()],
        "troubles": [(texts(f"live.{name}"), series) for name, series in clients.troubles(prometheus, window, step)],
    }
    evening.client_charts = [chart(name, found, window, step, marks) for name, found in lines.items()]


def _name(name: str, series: Series) -> str:
    return series.labels.get(name[1:-1], "?") if name.startswith("{") else name


def alert_periods(found: Sequence[Series], window: Window, step: float) -> list[AlertPeriod]:
    """Periods during which alerts fired without interruption, in order."""
    runbooks = {alert.name: alert.runbook for every in alerts.alerts_by_role().values() for alert in every}
    stretches = []
    for series in found:
        name = series.labels.get("alertname", "?")
        where = " ".join(series.labels[label] for label in ("node", "job", "mountpoint") if label in series.labels)
        for first, last in _stretches([at for at, _ in series.points], step):
            went_on = last > window.seconds - 2 * step
            since, until = (window.since + timedelta(seconds=at) for at in (first, last))
            node = series.labels.get("node", "")
            stretches.append(
                AlertPeriod(
                    name=name,
                    severity=series.labels.get("severity", ""),
                    where=where,
                    since=since,
                    until=until,
                    went_on=went_on,
                    runbook=runbooks.get(name, ""),
                    logs=command_line(since - BEFORE, until + timedelta(seconds=step), node),
                )
            )
    return sorted(stretches, key=lambda each: (each.since, each.name))


def _stretches(moments: Sequence[float], step: float) -> Iterator[tuple[float, float]]:
    first = last = None
    for at in moments:
        if first is None or last is None:
            first = at
        elif at - last > 2 * step:
            yield first, last
            first = at
        last = at
    if first is not None and last is not None:
        yield first, last


def size(evening: ReportData, topology: Topology, crowd: Load | None) -> None:
    """Add what a crowd needs and what the topology has. Without a crowd, that of the largest rehearsal is used."""
    crowd = crowd or _largest(evening.rehearsals)
    if crowd is None:
        evening.note_unknown("no_crowd")
        return
    evening.crowd = crowd
    evening.needs = capacity(crowd, topology.sizing.figures())
    evening.has = {
        "collectors": _members(topology, "collector"),
        "stores": _members(topology, "hbase_regionserver"),
    }


def _members(topology: Topology, group: str) -> int:
    """Number of hosts in an inventory group; for scaling groups the maximum."""
    if not topology.instance_groups:
        return len(topology.in_group(group))
    return sum(each.most or each.count or 0 for each in topology.instance_groups if label(group) in each.roles)


def _largest(rehearsals: Sequence[RehearsalSummary]) -> Load | None:
    every = [each.certificate for each in rehearsals if each.certificate.acked and each.certificate.accept_seconds]
    if not every:
        return None
    most = max(every, key=lambda each: each.acked)
    assert most.accept_seconds is not None
    return Load(updates=most.sent, seconds=max(round(most.accept_seconds, 1), 0.1), batch=most.batch)
