"""The verdicts of primetime/core/vote_verdicts.py as PromQL, for the first page and for Grafana."""

from dataclasses import dataclass, replace
from itertools import pairwise

from primetime.core import vote_verdicts as verdicts
from primetime.core.vote_verdicts import LATE, LATE_S, NO, PARTLY, UNKNOWN, YES, Cause, Comparison, Metric
from primetime.rolespec import incidents
from primetime.rolespec.settings import settings_classes

_OPEN = "primetime_collector_open_poll_votes{job='collector'}"
_READY = "primetime_collector_ready{job='collector'}"
# A collector whose shipper has stopped knows of no later opening.
UNOPENED = (
    f"max by (show, poll) (primetime_collector_unopened_poll_votes{{job='collector'}} unless on (show, poll) {_OPEN})"
)
_EXPECTED = f"group by (show) ({incidents.ON_AIR} or {_OPEN} or {UNOPENED})"
_RECENT_S = 300  # a show keeps its verdicts for so long after its last event
_WAITING_S = (3600, 6 * 3600, 86400, 7 * 86400)  # while events wait for HBase, the shows of such a time keep them too
FAULTS = f"sum by (show, poll, outcome) ({verdicts.FAULTY_VOTES.selector})"  # of each open poll so far
_STORES = {verdicts.STORED: "HBase", verdicts.COUNTED: "Redis"}


@dataclass(frozen=True)
class Finding:
    """A reason for a state. The first finding whose query has a result decides, and without any the state is idle.

    `on` is "show" if the query has a result for each show. It applies only if the finding `given` does too.
    `says` is the page's text, in which HOSTS stands for the results' hosts. `affects` finds the share of the events
    that it concerns. The page skips the query unless the cheaper one `needs` has a result.
    """

    state: str
    query: str
    on: str = ""
    says: str = ""
    given: "Finding | None" = None
    affects: str = ""
    needs: str = ""


@dataclass(frozen=True)
class Queries:
    """`shows` is PromQL with the value 1 for each show to judge."""

    shows: str
    window_s: int = verdicts.WINDOW_S

    def findings(self, step: str) -> list[Finding]:
        losses = self._losses(step)
        troubles = self._intake_troubles() if step == verdicts.ACCEPTED else self._sink_troubles(step)
        flows = f"{self._for_shows(self._sum(verdicts.SHOW_EVENTS, 'series'))} > 0"
        alert = self.alert(step)
        despite = verdicts.DESPITE_ALERT
        return [
            *sorted([*losses, *troubles], key=lambda finding: verdicts.STATES.index(finding.state)),
            *self.silences(step),
            Finding(despite[YES], f"{alert} and on (show) ({flows})", "show", needs=alert),
            Finding(despite[verdicts.IDLE], alert, "show"),
            Finding(YES, flows, "show"),
        ]

    def rank(self, step: str) -> str:
        """The place of each show's state in STATES."""
        ranks = []
        for finding in self.findings(step):
            conditions = [each for each in (finding.given, finding) if each]
            holds = "".join(f" and on ({each.on}) ({each.query})" for each in conditions)
            ranks.append(f"({verdicts.STATES.index(finding.state)} * {self.shows}{holds})")
        return " or ".join([*ranks, f"{verdicts.STATES.index(verdicts.IDLE)} * {self.shows}"])

    def alert(self, step: str) -> str:
        """The shows for which the step's alert is pending or fires."""
        alerts = f"ALERTS{{alertname='{verdicts.alert_of(step)}'"
        return f"({self.shows} and on (show) {alerts}}} or {self.shows} and on () {alerts},show=''}})"

    def share(self, step: str) -> str:
        """The share that each show loses."""
        kept = self.shows
        of_polls = ""
        for comparison in verdicts.COMPARISONS[step]:
            lost = f"sum without (reason) ({self._shares(comparison)})"
            if comparison.by == verdicts.CLUSTER:
                kept += f" * scalar(1 - clamp_max({lost}, 1) or vector(1))"
            elif comparison.by == verdicts.SHOW:
                kept += f" * (1 - {self._for_shows(lost)} or {self.shows})"
            else:
                of_polls = f" or ({lost} and on (show) {self.shows})"
        return f"max by (show) (1 - {kept}{of_polls})"

    def reasons(self, step: str) -> str:
        """The share that each show loses for each `reason`. That of requests without a show has no label `show`."""
        parts = []
        for comparison in verdicts.COMPARISONS[step]:
            shares = self._shares(comparison)
            if comparison.by == verdicts.CLUSTER:
                parts.append(shares)
            elif comparison.by == verdicts.SHOW:
                parts.append(
                    f"({shares} * on (series) group_left(show) topk by (series) (1, {_by_series(self.shows)}))"
                )
            else:
                parts.append(f"({shares} and on (show) {self.shows})")
        return f"max by (show, reason) ({' or '.join(parts)})"

    def worst_host(self, cause: Cause) -> str:
        return f"topk(1, {self._sum(cause.metric, 'node')})"

    def silences(self, step: str) -> list[Finding]:
        """The parts that do not report."""
        if step == verdicts.ACCEPTED:
            return [
                Finding(
                    UNKNOWN, _unless_new("up{job='collector'} == 0"), says="the collector on HOSTS does not report"
                ),
                Finding(UNKNOWN, "probe_success{group='balancer'} == 0", says="the balancer on HOSTS does not answer"),
            ]
        silent = silent_shippers(step)
        return [
            Finding(UNKNOWN, silent, says="the shipper on HOSTS does not report", affects=self._events_at(silent)),
            Finding(
                UNKNOWN,
                f"vector(1) unless on () ({_of_sink('lag_seconds', step)} or up{{job='shipper'}} == 0)",
                says=f"no shipper writes to {_STORES[step]}",
            ),
            Finding(UNKNOWN, _silent_services(step), says=f"no answer from HOSTS, which {_STORES[step]} needs"),
        ]

    def _losses(self, step: str) -> list[Finding]:
        loss = Finding(
            PARTLY, f"{self.share(step)} > {verdicts.TOLERATED}", "show", "SHARE fail, mostly because REASON"
        )
        if step == verdicts.COUNTED:  # it tolerates only what "accepted" has left
            refused = f"{self.share(verdicts.ACCEPTED)} <= {verdicts.TOLERATED}"
            tolerated = f"{verdicts.TOLERATED} - ({refused}) or {verdicts.TOLERATED} * {self.shows}"
            has_faults = f"{self._sum(verdicts.FAULTY_VOTES, 'show')} > 0 and {self.shows}"
            loss = replace(loss, query=f"{self.share(step)} > ({tolerated})", needs=has_faults)
        counted = f"{self._sum(verdicts.COUNTED_VOTES, 'show')} > 0"
        total = f"{self.share(step)} >= {verdicts.ALL} unless {counted}"
        findings = [loss, Finding(NO, total, "show", given=loss)]
        if step == verdicts.COUNTED:  # while a poll gets no vote, its earlier ones decide
            faulty = f"sum by (show, poll) ({verdicts.FAULTY_VOTES.selector})"
            share = f"{faulty} / ({faulty} + max by (show, poll) ({_OPEN})) > {verdicts.MOST}"
            quiet = f"({share} unless {self._sum(verdicts.VOTES, *verdicts.POLL)} > 0) and on (show) {self.shows}"
            says = "SHARE of POLL have failed so far, mostly because FAULT"
            spoilt = Finding(PARTLY, quiet, "show", says, needs=f"{faulty} > 0 and on (show) {self.shows}")
            findings += [spoilt, Finding(NO, f"{self.shows} unless {counted}", "show", given=spoilt)]
        return findings

    def _intake_troubles(self) -> list[Finding]:
        unready = Finding(PARTLY, f"{_READY} == 0", says="the collector on HOSTS is not ready")
        none = f"vector(1) unless on () ({_READY} == 1 or up{{job='collector'}} == 0)"
        return [unready, Finding(NO, none, given=unready)]

    def _sink_troubles(self, step: str) -> list[Finding]:
        store = _STORES[step]
        lag = _of_sink("lag_seconds", step)
        reported = "max by (node) (primetime_shipper_report_timestamp_seconds{job='shipper'})"
        is_moving = f"{reported} - max by (node) ({_of_sink('last_batch_timestamp_seconds', step)}) <= {LATE_S}"
        stalled = f"({lag} > {LATE_S} unless on (node) ({is_moving})) or {_of_sink('failing_seconds', step)} > 0"
        late = f"{lag} > {LATE_S} unless on (node) ({stalled})"
        lone = "up{job='collector'} unless on (node) up{job='shipper'}"
        stall = Finding(PARTLY, stalled, says=f"{store} takes no events from HOSTS", affects=self._events_at(stalled))
        return [
            stall,
            Finding(NO, f"vector(1) unless on () ({lag} unless on (node) ({stalled}))", given=stall),
            Finding(PARTLY, lone, says="the collector on HOSTS has no shipper", affects=self._events_at(lone)),
            Finding(PARTLY, f"{_of_sink('kept_segments', step)} > 0", says=f"{verdicts.KEPT} on HOSTS"),
            Finding(LATE, late, says=f"events on HOSTS wait for {store}", affects=self._events_at(late)),
        ]

    def _events_at(self, hosts: str) -> str:
        return f"sum({self._increase(verdicts.EVENTS)} and on (node) ({hosts})) / {self._sum(verdicts.EVENTS)} > 0"

    def _shares(self, comparison: Comparison) -> str:
        """The failed share by the comparison's labels and `reason`. A show's own name is in the label `series`."""
        by = ("series",) if comparison.by == verdicts.SHOW else comparison.by
        labels = ", ".join(by)
        failed = " or ".join(self._failures(cause, by) for cause in comparison.causes)
        sums = (self._requests(metric, *by) for metric in comparison.sent)
        sent = " or ".join(_labelled(each, "term", str(number)) for number, each in enumerate(sums))
        shares = f"({failed}) / on ({labels}) group_left() sum by ({labels}) ({sent}) > 0"
        if comparison.needs_live_counts:
            lag = _of_sink("lag_seconds", verdicts.COUNTED)
            shares += f" and on () max({lag}) <= {LATE_S} unless on () ({silent_shippers(verdicts.COUNTED)})"
        return f"({shares})"

    def _failures(self, cause: Cause, by: tuple[str, ...]) -> str:
        if not cause.reason:
            by_label = self._requests(cause.metric, *by, cause.label)
            renamed = f"label_replace({by_label}, 'reason', '$1', '{cause.label}', '(.*)')"
            return by_label if cause.label == "reason" else f"sum without ({cause.label}) ({renamed})"
        failed = self._requests(cause.metric, *by)
        failed += "".join(f" - ({self._sum(metric)} or vector(0))" for metric in cause.without)
        return _labelled(failed, "reason", cause.reason)

    def _requests(self, metric: Metric, *by: str) -> str:
        """Like `_sum`, but events are converted to requests."""
        if not metric.is_in_events:
            return self._sum(metric, *by)
        batch = f"{self._sum(verdicts.EVENTS)} / ({self._sum(verdicts.ACCEPTED_REQUESTS)} > 0) > 1 or vector(1)"
        return f"{self._sum(metric, *by)} / scalar({batch})"

    def _sum(self, metric: Metric, *by: str) -> str:
        increase = _by_series(self._increase(metric)) if "series" in by else self._increase(metric)
        return f"sum by ({', '.join(by)}) ({increase})"

    def _increase(self, metric: Metric) -> str:
        return f"increase({metric.selector}[{self.window_s}s])"

    def _for_shows(self, by_series: str) -> str:
        return f"max by (show) ({_by_series(self.shows)} * on (series) group_left() {by_series})"


def shows_to_judge() -> str:
    """The shows that are on air, have a poll with votes, get events, or may have some that are not stored."""
    events = verdicts.SHOW_EVENTS.selector
    active = [f"increase({events}[{_RECENT_S}s]) > 0"]
    for shorter_s, span_s in pairwise((_RECENT_S, *_WAITING_S)):  # `offset` reads one sample, `increase` all of them
        earlier = f"{events} offset {span_s}s"
        has_grown = f"({events} != {earlier} or {events} > 0 unless {earlier})"
        active.append(f"{has_grown} and on () {_highest_lag(verdicts.STORED)} > {shorter_s - verdicts.WINDOW_S}")
    series = _by_series(f"group by (show) ({' or '.join(active)})")
    return f"group by (show) ({_by_series(_EXPECTED)} or on (series) {series})"


def lag(step: str) -> str:
    """The highest lag of a step's sink. While a shipper is silent, a low one proves nothing, and there is no result."""
    highest = _highest_lag(step)
    return f"{highest} > {LATE_S} or {highest} unless on () ({silent_shippers(step)})"


def _highest_lag(step: str) -> str:
    """A spool keeps events until HBase has them. So it shows HBase's lag if its shipper is silent, but not Redis'."""
    reported = _of_sink("lag_seconds", step)
    if step != verdicts.STORED:
        return f"max({reported})"
    return f"max({reported} or on (node) primetime_collector_spool_oldest_seconds{{job='collector'}})"


def silent_shippers(step: str) -> str:
    reports = _of_sink("lag_seconds", step)
    lacks_sink = f"up{{job='shipper'}} and on () {reports} unless on (node) {reports}"
    return _unless_new(f"(up{{job='shipper'}} == 0 or {lacks_sink})")


def _silent_services(step: str) -> str:
    """The silent members of the needed groups that have too few others."""
    groups = "|".join(verdicts.NEEDED[step])
    scraped = f"label_replace(up{{job=~'{groups}'}}, 'group', '$1', 'job', '(.*)')"
    members = f"min by (group, node) ({scraped} or probe_success{{group=~'{groups}'}})"
    answering = f"avg by (group) ({members})"
    too_few = f"{answering} == 0"
    for group in verdicts.NEEDED[step]:
        if settings_classes()[group].quorum:
            too_few += f" or {answering} <= 0.5 and {_labelled('vector(1)', 'group', group)}"
    return f"{members} == 0 and on (group) ({too_few})"


def _unless_new(silent: str) -> str:
    """A new member of a scaling group answers only after it has converged, and gets no events before."""
    has_not_begun = f"max_over_time(up{{job='collector',node=~'{incidents.MEMBER}'}}[30m]) == 0"
    return f"{silent} unless on (node) {has_not_begun}"


def _of_sink(suffix: str, step: str) -> str:
    return f"primetime_shipper_{suffix}{{job='shipper',sink='{verdicts.SINKS[step]}'}}"


def _labelled(expression: str, label: str, value: str) -> str:
    return f"label_replace({expression}, '{label}', '{value}', '', '')"


def _by_series(expression: str) -> str:
    """Collectors count all broadcasts of a series under its name without the date."""
    return f"label_replace({expression}, 'series', '$1', 'show', '(.+?)(-[0-9]{{8}})?')"
