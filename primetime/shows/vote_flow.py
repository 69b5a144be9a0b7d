"""Judges whether votes are accepted, stored and counted now, from the nodes' own answers. It needs no Prometheus."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from primetime.core import metrics_text
from primetime.core.plurals import plural
from primetime.core.vote_outcomes import FAULTS, REASONS
from primetime.inventory.service_health import Health, Page
from primetime.rolespec.settings import settings_classes
from primetime.shows import poll_gains
from primetime.shows.poll_gains import PollGain
from primetime.topology import unshipped

YES = "yes"
IDLE = "idle"
LATE = "late"
PARTLY = "partly"
NO = "no"
UNKNOWN = "unknown"
WINDOW_S = 1.5  # between two readings of a collector's counters
LATE_S = 10.0
MAX_NAMED = 3

BEFORE, AFTER = (Page("collector", "metrics", "/metrics", delay_s) for delay_s in (0, WINDOW_S))
SHIPPER, SHIPPER_AFTER = (Page("shipper", "metrics", "/metrics", delay_s) for delay_s in (0, WINDOW_S))
PAGES = (BEFORE, AFTER, SHIPPER, SHIPPER_AFTER)
# The groups that each sink needs. Writes go on without HBase's master.
_NEEDED = {
    "hbase": ("zookeeper", "hdfs_journalnode", "hdfs_namenode", "hdfs_datanode", "hbase_regionserver", "hbase_thrift"),
    "redis": ("redis",),
}
_REFUSAL = re.compile(r'primetime_collector_requests_total\{route="(?:events|beacon)",code="([45]\d\d)"\}')
_REASON = re.compile(r'primetime_collector_invalid_requests_total\{reason="(\w+)"\}')


class Step(NamedTuple):
    """The state of one step of the votes' way, and its evidence."""

    state: str
    detail: str


def judge(nodes: Sequence[Health], declared: Sequence[str]) -> dict[str, Step]:
    """The steps `accepted`, `stored` and `counted`, as far as the `declared` groups have them."""
    steps = {"accepted": _judge_intake(nodes)} if "collector" in declared else {}
    has_spools = "collector" in declared or "shipper" in declared
    for name, sink in (("stored", "hbase"), ("counted", "redis")):
        if has_spools and _NEEDED[sink][-1] in declared:
            steps[name] = _judge_sink(nodes, sink)
    polls = open_polls(nodes)
    for name, reasons in (("accepted", REASONS.keys() - FAULTS.keys()), ("counted", FAULTS.keys())):
        failing = []
        for poll in polls:
            if problem := poll.problem(reasons):
                failing.append(f"{poll.name}: {REASONS[problem]}")
        if failing and name in steps:
            state, detail = steps[name]
            if state in (YES, IDLE):
                state = PARTLY if any(poll.gain for poll in polls) else NO
            steps[name] = Step(state, f"{_join_reasons(failing)}; {detail}")
    return steps


def open_polls(nodes: Sequence[Health]) -> list[PollGain]:
    pairs = ((BEFORE, AFTER), (SHIPPER, SHIPPER_AFTER))
    return poll_gains.read([(_samples(node, first), _samples(node, last)) for node in nodes for first, last in pairs])


def _judge_intake(nodes: Sequence[Health]) -> Step:
    collectors = _having(nodes, "collector")
    if not collectors:
        return Step(NO, "no collector runs")
    if outage := _find_outage(nodes, ("balancer", "collector")):
        return outage
    readings = [(_samples(node, BEFORE), _samples(node, AFTER)) for node in collectors]
    readings = [pair for pair in readings if all(pair)]
    if not readings:
        return Step(UNKNOWN, "no collector reports its metrics")
    added = Counter[str]()
    for before, after in readings:
        added += Counter({name: round(value - before.get(name, 0)) for name, value in after.items()})
    unverified = added["primetime_collector_unverified_events_total"]
    valid = added["primetime_collector_events_total"] - unverified
    refusals = _by_label(added, _REFUSAL)
    details = [f"{plural(valid, 'event')} in {WINDOW_S:g} s"]
    if unverified:
        details.append(f"{unverified:,} without a valid token")
    if refusals:
        [(code, _)] = refusals.most_common(1)
        reasons = _by_label(added, _REASON).most_common(1)
        reason = f" for a wrong {reasons[0][0]}" if reasons and code == "400" else ""
        details.append(f"{plural(refusals.total(), 'request')} refused, mostly with {code}{reason}")
    problems = _problems(nodes, "balancer") + _problems(nodes, "collector")
    lost = unverified + refusals.total()
    if lost and not valid:
        state = NO
    elif problems or lost > valid:
        state = PARTLY
    elif valid:
        state = YES
    else:
        state = IDLE
    return Step(state, f"{', '.join(details)}; {_join_reasons(problems) or plural(len(collectors), 'ready collector')}")


def _judge_sink(nodes: Sequence[Health], sink: str) -> Step:
    if outage := _find_outage(nodes, (*_NEEDED[sink], "shipper")):
        return outage
    steps = [_judge_shipper(node, sink) for node in _having(nodes, "shipper")]
    lone = [health.node.name for health in nodes if unshipped.lacks_shipper(health.node.groups)]
    steps += [Step(NO, f"{name} has a collector without a shipper") for name in lone]
    states = {step.state for step in steps}
    if states & {NO, UNKNOWN} or not steps:
        state = PARTLY if states - {NO, UNKNOWN} else NO if NO in states else UNKNOWN
        return Step(
            state, _join_reasons([step.detail for step in steps if step.state in (NO, UNKNOWN)]) or "no shipper runs"
        )
    state = next(state for state in (LATE, YES, IDLE) if state in states)
    return Step(state, _join_reasons([step.detail for step in steps if step.state == state]))


def _judge_shipper(node: Health, sink: str) -> Step:
    samples, name = _samples(node, SHIPPER), node.node.name
    lag_s, events, failing_s, last_s = (
        samples.get(f'primetime_shipper_{metric}{{sink="{sink}"}}')
        for metric in ("lag_seconds", "lag_events", "failing_seconds", "last_batch_timestamp_seconds")
    )
    if problem := node.problem_of("shipper"):
        return Step(UNKNOWN if node.absence else NO, problem)
    if lag_s is None:
        return Step(UNKNOWN, f"{name}: the shipper reports nothing")
    is_moving = samples.get("primetime_shipper_report_timestamp_seconds", 0) - (last_s or 0) <= LATE_S
    backlog = f"{name}: about {plural(round(events or 0), 'event')} waiting for up to {lag_s:.0f} s"
    if failing_s:
        return Step(NO, f"{backlog}, and writes have failed for {failing_s:.0f} s")
    if lag_s > LATE_S:
        return Step(LATE if is_moving else NO, backlog)
    return Step(YES if is_moving else IDLE, f"no event has waited for more than {LATE_S:g} s")


def _find_outage(nodes: Sequence[Health], groups: Sequence[str]) -> Step | None:
    """The first group with too few working hosts."""
    for group in groups:
        members = _having(nodes, group)
        if group == "redis" and not _having(nodes, "redis_sentinel"):
            members = members[:1]  # only the first one counts
        problems = _problems(members, group)
        needed = len(members) // 2 + 1 if settings_classes()[group].quorum else 1
        if problems and len(members) - len(problems) < needed:
            # If no host answers, the fault may be this machine's own.
            return Step(UNKNOWN if all(node.absence for node in nodes) else NO, _join_reasons(problems))
    return None


def _having(nodes: Sequence[Health], group: str) -> list[Health]:
    return [node for node in nodes if group in node.node.groups]


def _problems(nodes: Sequence[Health], group: str) -> list[str]:
    problems = (node.problem_of(group) for node in _having(nodes, group))
    return [problem for problem in problems if problem]


def _samples(node: Health, page: Page) -> dict[str, float]:
    with suppress(ValueError):  # it was cut off
        return metrics_text.read(node.pages.get(page, ""))
    return {}


def _by_label(added: Counter[str], pattern: re.Pattern[str]) -> Counter[str]:
    sums = Counter[str]()
    for name, number in added.items():
        if match := pattern.fullmatch(name):
            sums[match[1]] += number
    return sums


def _join_reasons(texts: Sequence[str]) -> str:
    distinct = list(dict.fromkeys(texts))
    more = [f"and {len(distinct) - MAX_NAMED} more"] if distinct[MAX_NAMED:] else []
    return "; ".join(distinct[:MAX_NAMED] + more)
