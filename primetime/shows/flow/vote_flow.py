"""Judges whether votes are accepted, stored and counted now, from the nodes' own answers.

It needs no Prometheus. If one answers, the share of failed votes is that of the first page, which has more of them.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from primetime.core import vote_verdicts as verdicts
from primetime.core.parsing import metrics_text
from primetime.core.plurals import plural
from primetime.core.vote_outcomes import REASONS
from primetime.core.vote_verdicts import ACCEPTED, COUNTED, IDLE, LATE, LATE_S, NO, PARTLY, UNKNOWN, YES
from primetime.core.waiting import pause
from primetime.inventory.model import MISSING, STOPPED
from primetime.inventory.service_health import Health, Page
from primetime.rolespec.settings import settings_classes
from primetime.shows.flow import poll_gains, vote_losses
from primetime.shows.flow.poll_gains import WINDOW_S, PollGain, Reading, UnopenedPoll
from primetime.shows.flow.vote_losses import Growth, Loss
from primetime.topology import unshipped

MAX_NAMED = 3

BEFORE = Page("collector", "metrics", "/metrics?earlier")
AFTER = Page("collector", "metrics", "/metrics")
SHIPPER_BEFORE = Page("shipper", "metrics", "/metrics?earlier")
SHIPPER = Page("shipper", "metrics", "/metrics")
READINGS = (BEFORE, AFTER, SHIPPER_BEFORE, SHIPPER)
_EARLIER = {AFTER: BEFORE, SHIPPER: SHIPPER_BEFORE}
PAGES = (*READINGS, vote_losses.HISTORY)


class FlowStage(NamedTuple):
    """The state of one step of the votes' way, and its evidence."""

    state: str
    detail: str


def with_two_readings(examine: Callable[[], Health]) -> Health:
    """Examine a node. A service that has just started has no earlier page, so its node is examined twice."""
    first = examine()
    present = {page: text for page, text in first.pages.items() if page in _EARLIER}
    if all(poll_gains.are_apart((_samples(first, _EARLIER[page]), _samples(first, page))) for page in present):
        return first
    pause(WINDOW_S)
    second = examine()
    pages = {page: text for page, text in second.pages.items() if page not in _EARLIER.values()}
    return replace(second, pages=pages | {_EARLIER[page]: text for page, text in present.items()})


def judge(nodes: Sequence[Health], declared: Sequence[str]) -> dict[str, FlowStage]:
    """The steps `accepted`, `stored` and `counted`, as far as the `declared` groups have them."""
    now = _read_growth(nodes)
    history = vote_losses.read_history(nodes)
    steps = {ACCEPTED: _judge_intake(nodes, now)} if "collector" in declared else {}
    has_spools = "collector" in declared or "shipper" in declared
    for name, needed in verdicts.NEEDED.items():
        if has_spools and needed[-1] in declared:
            steps[name] = _judge_sink(nodes, name, history or now)
    has_live_counts = COUNTED in steps and steps[COUNTED].state in (YES, IDLE)
    for name, step in steps.items():
        loss = _find_loss(name, now, history, has_live_counts)
        if loss:
            steps[name] = _worst(FlowStage(loss.state, loss.describe()), step)
    if COUNTED in steps and (spoilt := _judge_quiet_polls(nodes, history or now)):
        steps[COUNTED] = _worst(spoilt, steps[COUNTED])
    gaps = poll_gains.describe_gaps([_samples(node, AFTER) for node in nodes])
    if COUNTED in steps and gaps:
        steps[COUNTED] = _worst(FlowStage(LATE, _join_reasons(gaps)), steps[COUNTED])
    return steps


def open_polls(nodes: Sequence[Health]) -> list[PollGain]:
    return poll_gains.read([reading for node in nodes for reading in _readings(node)])


def polls_on_air(nodes: Sequence[Health]) -> list[PollGain]:
    """Needs only the page AFTER."""
    return poll_gains.read_on_air([_samples(node, AFTER) for node in nodes])


def unopened_polls(nodes: Sequence[Health]) -> list[UnopenedPoll]:
    return poll_gains.read_unopened([_samples(node, AFTER) for node in nodes])


def live_lag_s(nodes: Sequence[Health]) -> float | None:
    """The age of the oldest event that Redis has yet to count. None unless every shipper reports it."""
    metric = f'primetime_shipper_lag_seconds{{sink="{verdicts.SINKS[COUNTED]}"}}'
    shippers = [_samples(node, SHIPPER) for node in _having(nodes, "shipper")]
    if not all(metric in samples for samples in shippers):
        return None
    return max((samples[metric] for samples in shippers), default=None)


def _read_growth(nodes: Sequence[Health]) -> Growth:
    increases: list[vote_losses.Increase] = []
    for node in nodes:
        for before, after in _readings(node):
            increases += vote_losses.between(node.node.name, before, after)
    collectors = [(_samples(node, BEFORE), _samples(node, AFTER)) for node in nodes]
    seconds = [poll_gains.seconds_between(reading) for reading in collectors if all(reading)]
    return Growth(increases, max(seconds, default=WINDOW_S))


def _find_loss(name: str, now: Growth, history: Growth | None, has_live_counts: bool) -> Loss | None:
    """A few votes give no exact share. But if most of them fail, Prometheus may not have seen that yet."""
    present = now.find_loss(name, has_live_counts=has_live_counts)
    if not history:
        return present
    recent = history.find_loss(name, has_live_counts=has_live_counts)
    return recent or (present if present and present.share > verdicts.MOST else None)


def _judge_quiet_polls(nodes: Sequence[Health], growth: Growth) -> FlowStage | None:
    """While a poll gets no vote, its earlier ones decide."""
    arrived = growth.sums(verdicts.VOTES, *verdicts.POLL)
    details = []
    for poll in open_polls(nodes):
        faulty = sum(poll.faulty.values())
        if poll.votes is not None and faulty > poll.votes and not arrived.get((poll.show, poll.poll)):
            share = faulty / (faulty + poll.votes)
            reason = REASONS[max(poll.faulty, key=poll.faulty.__getitem__)]
            details.append(f"{poll.name}: {100 * share:.0f} % failed so far, mostly because {reason}")
    if not details:
        return None
    return FlowStage(PARTLY if growth.total(verdicts.COUNTED_VOTES) else NO, _join_reasons(details))


def _worst(*steps: FlowStage) -> FlowStage:
    state = min((step.state for step in steps), key=verdicts.STATES.index)
    return FlowStage(state, "; ".join(dict.fromkeys(step.detail for step in steps)))


def _judge_intake(nodes: Sequence[Health], now: Growth) -> FlowStage:
    collectors = _having(nodes, "collector")
    if not collectors:
        return FlowStage(NO, "no collector runs")
    if outage := _find_outage(nodes, ("balancer", "collector")):
        return outage
    unread = [node for node in collectors if not (_samples(node, BEFORE) and _samples(node, AFTER))]
    if unread == collectors:
        return FlowStage(UNKNOWN, "no collector reports its metrics")
    unverified = round(now.total(verdicts.UNVERIFIED_EVENTS))
    valid = round(now.total(verdicts.EVENTS)) - unverified
    refused = round(now.total(verdicts.REFUSED_REQUESTS))
    details = [f"{plural(valid, 'event')} in {now.seconds:g} s"]
    if unverified:
        details.append(f"{unverified:,} without a valid token")
    if refused:
        details.append(f"{plural(refused, 'request')} refused")
    problems = _problems(nodes, "balancer") + _problems(nodes, "collector")
    problems += [
        f"{node.node.name}: the collector reports nothing" for node in unread if not node.problem_of("collector")
    ]
    if _failed(nodes, "balancer") or _failed(nodes, "collector"):
        state = PARTLY
    elif problems:
        state = UNKNOWN
    else:
        state = YES if valid else IDLE
    return FlowStage(
        state, f"{', '.join(details)}; {_join_reasons(problems) or plural(len(collectors), 'ready collector')}"
    )


def _judge_sink(nodes: Sequence[Health], name: str, growth: Growth) -> FlowStage:
    outage = _find_outage(nodes, (*verdicts.NEEDED[name], "shipper"))
    if outage and outage.state == NO:
        return outage
    steps = {health.node.name: _judge_shipper(health, verdicts.SINKS[name]) for health in _having(nodes, "shipper")}
    for node in (health.node for health in nodes):
        if unshipped.lacks_shipper(node.groups):
            steps[node.name] = FlowStage(NO, f"{node.name} has a collector without a shipper")
    step = _join_shippers(steps, growth)
    if outage and step.state in (YES, IDLE):
        return outage
    return _worst(outage, step) if outage else step


def _join_shippers(steps: dict[str, FlowStage], growth: Growth) -> FlowStage:
    """One step from that of each host. It names the share of the events that arrive at the troubled ones."""
    if not steps:
        return FlowStage(UNKNOWN, "no shipper runs")
    states = {step.state for step in steps.values()}
    state = min(states, key=verdicts.STATES.index)
    if state in (YES, IDLE):
        return next(step for step in steps.values() if step.state == state)
    if state == NO and states - {NO, UNKNOWN}:
        state = PARTLY
    troubled = {name: step for name, step in steps.items() if step.state not in (YES, IDLE)}
    detail = _join_reasons([step.detail for step in troubled.values()])
    events = growth.sums(verdicts.EVENTS, "node")
    affected = sum(events.get((name,), 0) for name in troubled)
    if affected:
        detail += f"; that concerns {100 * affected / sum(events.values()):.0f} % of the events"
    return FlowStage(state, detail)


def _judge_shipper(node: Health, sink: str) -> FlowStage:
    samples, name = _samples(node, SHIPPER), node.node.name
    lag_s, events, failing_s, last_s = (
        samples.get(f'primetime_shipper_{metric}{{sink="{sink}"}}')
        for metric in ("lag_seconds", "lag_events", "failing_seconds", "last_batch_timestamp_seconds")
    )
    if problem := node.problem_of("shipper"):
        return FlowStage(UNKNOWN if _is_silent(node) else NO, problem)
    if lag_s is None:
        return FlowStage(UNKNOWN, f"{name}: the shipper reports nothing")
    is_moving = samples.get("primetime_shipper_report_timestamp_seconds", 0) - (last_s or 0) <= LATE_S
    backlog = f"{name}: about {plural(round(events or 0), 'event')} waiting for up to {lag_s:.0f} s"
    if failing_s:
        return FlowStage(NO, f"{backlog}, and writes have failed for {failing_s:.0f} s")
    if lag_s > LATE_S:
        return FlowStage(LATE if is_moving else NO, backlog)
    if samples.get(f'primetime_shipper_kept_segments{{sink="{sink}"}}'):
        return FlowStage(PARTLY, f"{name}: {verdicts.KEPT}")
    return FlowStage(YES if is_moving else IDLE, f"no event has waited for more than {LATE_S:g} s")


def _find_outage(nodes: Sequence[Health], groups: Sequence[str]) -> FlowStage | None:
    """The first group with too few working hosts, or else the first of which too few answer."""
    unknown = None
    for group in groups:
        members = _having(nodes, group)
        if group == "redis" and not _having(nodes, "redis_sentinel"):
            members = members[:1]  # only the first one counts
        problems = _problems(members, group)
        needed = len(members) // 2 + 1 if settings_classes()[group].quorum else 1
        if problems and len(members) - len(_failed(members, group)) < needed:
            return FlowStage(NO, _join_reasons(problems))
        if problems and len(members) - len(problems) < needed:
            unknown = unknown or FlowStage(UNKNOWN, _join_reasons(problems))
    return unknown


def _is_silent(node: Health) -> bool:
    """Whether the host could not be asked. Only its provider can say that it does not run."""
    return node.absence not in ("", STOPPED, MISSING)


def _failed(nodes: Sequence[Health], group: str) -> list[Health]:
    return [node for node in _having(nodes, group) if node.problem_of(group) and not _is_silent(node)]


def _having(nodes: Sequence[Health], group: str) -> list[Health]:
    return [node for node in nodes if group in node.node.groups]


def _problems(nodes: Sequence[Health], group: str) -> list[str]:
    problems = (node.problem_of(group) for node in _having(nodes, group))
    return [problem for problem in problems if problem]


def _samples(node: Health, page: Page) -> dict[str, float]:
    with suppress(ValueError):  # it was cut off
        return metrics_text.read(node.pages.get(page, ""))
    return {}


def _readings(node: Health) -> list[Reading]:
    return [(_samples(node, earlier), _samples(node, present)) for present, earlier in _EARLIER.items()]


def _join_reasons(texts: Sequence[str]) -> str:
    distinct = list(dict.fromkeys(texts))
    more = [f"and {len(distinct) - MAX_NAMED} more"] if distinct[MAX_NAMED:] else []
    return "; ".join(distinct[:MAX_NAMED] + more)
