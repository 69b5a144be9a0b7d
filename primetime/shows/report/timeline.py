"""Finds the deploys, scaling and faults of a period, from the logs of commands and the monitoring host.

Those logs are this machine's, so a deploy from another machine is not marked.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import datetime
from itertools import groupby, pairwise

from primetime.core.records.run_log import Run
from primetime.core.texts import Texts
from primetime.shows.report.prometheus import Prometheus, Series
from primetime.shows.report.time_range import Window

DEPLOY, SCALING, FAULT = "deploy", "scaling", "fault"
COMMANDS = {**dict.fromkeys(("up", "converge", "app", "roll", "patch"), DEPLOY), "scale": SCALING}
HOSTS = 'count by (job) (up{job=~"collector|app_web|app_worker"})'
# name of a text → a metric that is 0 during that fault. The prober's `up` says nothing about its targets.
FAULTS = {"silent": 'up{job!="probe"}', "not_ready": "primetime_collector_ready"}


@dataclass(frozen=True)
class Mark:
    """A change or a fault. Its times are seconds since the beginning of the window."""

    from_s: float
    to_s: float
    kind: str
    text: str


def find_marks(prometheus: Prometheus, runs: Iterable[Run], window: Window, step_s: float, texts: Texts) -> list[Mark]:
    """All marks of a window, in order. PrimetimeError if Prometheus does not answer."""
    found = list(_commands(runs, window))
    for series in prometheus.over(HOSTS, window, step_s):
        found += [
            Mark(at, at, SCALING, texts(f"timeline.{series.labels['job']}", before=int(before), after=int(after)))
            for (_, before), (at, after) in pairwise(series.points)
            if after != before
        ]
    for name, metric in FAULTS.items():
        # a step may have several scrapes of a service, or none
        lowest = f"min by (node) (min_over_time({metric}[{step_s:g}s]) or {metric})"
        for series in prometheus.over(lowest, window, step_s):
            text = texts(f"timeline.{name}", node=series.labels.get("node", "?"))
            found += [Mark(first, last, FAULT, text) for first, last in _outages(series)]
    return sorted(found, key=lambda mark: (mark.from_s, mark.text))


def _commands(runs: Iterable[Run], window: Window) -> Iterator[Mark]:
    """Only the command's name is shown, since its arguments may have paths of this machine."""
    for run in runs:
        from_s = (datetime.fromisoformat(run.began) - window.since).total_seconds()
        to_s = from_s + (run.seconds or 0)
        if run.verb in COMMANDS and to_s >= 0 and from_s <= window.seconds:
            action = " rollback" if "rollback" in run.command.split() else " deploy"
            name = run.verb + (action if run.verb == "app" else "")
            yield Mark(max(0.0, from_s), min(to_s, window.seconds), COMMANDS[run.verb], name)


def _outages(series: Series) -> Iterator[tuple[float, float]]:
    """The first and last time of each run of zeros. A host that is new in the window starts with zeros: no fault."""
    began_s = series.points[0][0] if series.points else 0.0
    for value, group in groupby(series.points, lambda point: point[1]):
        times = [at for at, _ in group]
        is_new = times[0] == began_s and began_s >= 1  # times are rounded to milliseconds
        if value == 0 and not is_new:
            yield times[0], times[-1]
