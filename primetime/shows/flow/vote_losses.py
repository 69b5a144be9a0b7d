"""Applies the comparisons of core/vote_verdicts.py to the growth of the collectors' and shippers' counters."""

from __future__ import annotations

import json
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple
from urllib.parse import urlencode

from primetime.core import vote_verdicts as verdicts
from primetime.core.terminal.visible import visible
from primetime.core.vote_verdicts import Cause, Comparison, Metric
from primetime.inventory.service_health import Health, Page

_LABEL = re.compile(r'(\w+)=("(?:[^"\\]|\\.)*")')
_DATE = re.compile(r"-\d{8}$")
Key = tuple[str, ...]  # the values of a comparison's labels


class Increase(NamedTuple):
    name: str
    labels: Mapping[str, str]
    amount: float


class Part(NamedTuple):
    """The share that fails for one reason, in the cluster, a show or a poll."""

    share: float
    key: Key
    reason: str
    host: str


class Loss(NamedTuple):
    """The share that the worst show loses in a step, and the largest part of it."""

    share: float
    main: Part
    state: str
    seconds: float

    def describe(self) -> str:
        key = self.main.key
        place = f"poll {visible(key[1])} of {key[0]}: " if len(key) == 2 else "".join(f"{show}: " for show in key)
        host = f", on {self.main.host}" if self.main.host else ""
        reason = verdicts.REASONS.get(self.main.reason, self.main.reason)
        return f"{place}{100 * self.share:.0f} % failed in {self.seconds:g} s, mostly because {reason}{host}"


@dataclass(frozen=True)
class Growth:
    """The increases of all counters in `seconds`."""

    increases: Sequence[Increase]
    seconds: float

    def sums(self, metric: Metric, *by: str) -> dict[Key, float]:
        sums = defaultdict[Key, float](float)
        for name, labels, amount in self.increases:
            if name == metric.name and all(re.fullmatch(text, labels.get(label, "")) for label, text in metric.labels):
                sums[tuple(labels.get(label, "") for label in by)] += amount
        return sums

    def total(self, metric: Metric) -> float:
        return sum(self.sums(metric).values())

    def find_loss(self, step: str, *, has_live_counts: bool) -> Loss | None:
        """The loss of the worst show, if it is more than is tolerated."""
        parts = self._parts(step, has_live_counts)
        earlier = self._parts(verdicts.ACCEPTED, has_live_counts) if step == verdicts.COUNTED else []
        losses = []
        for show in {"", *(part.key[0] for part in parts if part.key)}:
            share = _share_of(show, parts)
            refused = _share_of(show, earlier)
            tolerated = verdicts.TOLERATED - (refused if refused <= verdicts.TOLERATED else 0)
            if share > tolerated:
                main = max(_parts_of(show, parts))
                losses.append(Loss(share, main, self._state(share, main), self.seconds))
        return max(losses, default=None)

    def _state(self, share: float, main: Part) -> str:
        is_of_poll = len(main.key) == len(verdicts.POLL)
        has_valid_events = self.total(verdicts.EVENTS) > self.total(verdicts.UNVERIFIED_EVENTS)
        has_any_passed = self.total(verdicts.COUNTED_VOTES) or (has_valid_events and not is_of_poll)
        return verdicts.PARTLY if share < verdicts.ALL or has_any_passed else verdicts.NO

    def _parts(self, step: str, has_live_counts: bool) -> list[Part]:
        parts: list[Part] = []
        for comparison in verdicts.COMPARISONS[step]:
            if has_live_counts or not comparison.needs_live_counts:
                parts += self._compare(comparison)
        return parts

    def _compare(self, comparison: Comparison) -> Iterator[Part]:
        sent = defaultdict[Key, float](float)
        for metric in comparison.sent:
            for key, amount in self._requests(metric, *comparison.by).items():
                sent[key] += amount
        for cause in comparison.causes:
            elsewhere = sum(map(self.total, cause.without))
            for (*values, label), failed in self._failures(cause, comparison.by).items():
                key = tuple(values)
                if failed > elsewhere and sent[key]:
                    yield Part((failed - elsewhere) / sent[key], key, label, self._worst_host(cause))

    def _failures(self, cause: Cause, by: Key) -> Mapping[Key, float]:
        """The failures by the values of `by` and their reason."""
        if cause.reason:
            return {(*key, cause.reason): failed for key, failed in self._requests(cause.metric, *by).items()}
        return self._requests(cause.metric, *by, cause.label)

    def _requests(self, metric: Metric, *by: str) -> Mapping[Key, float]:
        """Like `sums`, but events are converted to requests."""
        sums = self.sums(metric, *by)
        if not metric.is_in_events:
            return sums
        requests = self.total(verdicts.ACCEPTED_REQUESTS)
        events = self.total(verdicts.EVENTS)
        batch = events / requests if 0 < requests < events else 1
        return {key: amount / batch for key, amount in sums.items()}

    def _worst_host(self, cause: Cause) -> str:
        if not cause.is_of_host:
            return ""
        by_host = self.sums(cause.metric, "node")
        [host] = max(by_host, key=by_host.__getitem__)
        return host


def _parts_of(show: str, parts: Sequence[Part]) -> list[Part]:
    """Collectors count all broadcasts of a series under its name without the date."""
    names = {(), (show,), (_DATE.sub("", show),)}
    return [part for part in parts if part.key in names or part.key[0] == show]


def _share_of(show: str, parts: Sequence[Part]) -> float:
    shares = defaultdict[Key, float](float)
    for part in _parts_of(show, parts):
        shares[part.key] += part.share
    passing = 1.0
    of_polls = []
    for key, share in shares.items():
        if len(key) == len(verdicts.POLL):
            of_polls.append(share)
        else:
            passing *= 1 - min(1, share)
    return round(max([1 - passing, *of_polls]), 9)


def between(node: str, before: Mapping[str, float], after: Mapping[str, float]) -> Iterator[Increase]:
    """The increases between two readings of a page. A counter that is new or has restarted began at 0."""
    for sample, value in after.items() if before else ():
        name, _, label_text = sample.partition("{")
        if name.endswith("_total"):
            labels = {label: json.loads(text, strict=False) for label, text in _LABEL.findall(label_text)}
            earlier = before.get(sample, 0)
            yield Increase(name, labels | {"node": node}, value - earlier if value >= earlier else value)


def _history_query() -> str:
    metrics = {verdicts.ACCEPTED_REQUESTS, verdicts.UNVERIFIED_EVENTS}
    for comparisons in verdicts.COMPARISONS.values():
        for comparison in comparisons:
            metrics.update(comparison.sent, (cause.metric for cause in comparison.causes))
    queries = []
    for name, job in sorted({(metric.name, metric.job) for metric in metrics}):
        increases = f"sum without (instance, job, lane) (increase({name}{{job='{job}'}}[{verdicts.WINDOW_S}s]))"
        only_grown = "" if name in (verdicts.EVENTS.name, verdicts.SHOW_EVENTS.name) else " > 0"
        queries.append(f"label_replace({increases}{only_grown}, 'metric', '{name}', '', '')")
    return " or ".join(queries)


HISTORY = Page("monitoring", "prometheus", f"/api/v1/query?{urlencode({'query': _history_query()})}")


def read_history(nodes: Sequence[Health]) -> Growth | None:
    """The growth that the first page judges, if Prometheus has answered with fresh samples."""
    for node in nodes:
        try:
            samples = json.loads(node.pages[HISTORY])["data"]["result"]
        except (KeyError, ValueError):
            continue
        increases = [Increase(each["metric"]["metric"], each["metric"], float(each["value"][1])) for each in samples]
        if increases:
            return Growth(increases, verdicts.WINDOW_S)
    return None
