"""The checks of a drill. Each returns what it has measured, or raises NotAsDeclared with it."""

import math
import time
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

from primetime.core import program, waiting
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.plurals import plural
from primetime.data.storage.tables.events import with_retries
from primetime.shows.drills.cluster import READ_S, RECOVERY_S, Cluster
from primetime.shows.drills.sentences import clock
from primetime.shows.drills.traffic import Traffic
from primetime.shows.rehearsal.ids import event_id
from primetime.shows.rehearsal.read_back import StoredEvents
from primetime.shows.rehearsal.steady_phones import SteadyPhones
from primetime.shows.report.prometheus import step_s
from primetime.shows.report.time_range import Window

if TYPE_CHECKING:
    from primetime.shows.drills.live_counts import LiveCounts

STORED_S = 120.0  # as `rehearse --wait`
UNWATCHED_S = 90  # longer than the interval between two evaluations
MAX_NAMED = 5
Times = Sequence[tuple[float, float | None]]  # of events: when each was sent, and when it had come through


@dataclass
class Observations:
    """A running scenario. Times are monotonic: `zero` is its 0:00, `action` the start and end of its last action."""

    cluster: Cluster
    phones: SteadyPhones
    counts: LiveCounts | None
    progress: Progress
    zero: float
    action: tuple[float, float]
    traffic: list[Traffic] = field(default_factory=list)


def _verdict(has_passed: bool, measured: str) -> str:
    if not has_passed:
        raise NotAsDeclared(measured)
    return measured


def last_action_takes(seen: Observations, duration: float) -> str:
    took_s = seen.action[1] - seen.action[0]
    return _verdict(took_s <= duration, f"it took {took_s:.1f} s")


def accepting_resumes(seen: Observations, duration: float) -> str:
    return _resumes(seen, duration, lambda: [(each.sent_at, each.acknowledged_at) for each in seen.phones.sent[:]])


def storing_resumes(seen: Observations, duration: float) -> str:
    return _resumes(seen, duration, lambda: [(each.sent_at, each.stored_at) for each in seen.phones.sent[:]])


def counts_resume(seen: Observations, duration: float) -> str:
    def times() -> Times:
        assert seen.counts
        counted = iter(seen.counts.counted_at[:])
        return [(each.sent_at, next(counted, None)) for each in seen.phones.sent[:]]

    return _resumes(seen, duration, times)


def longest_pause(times: Times, since: float, now: float) -> tuple[float, float, bool]:
    """(seconds, start, whether it has ended) of the longest time from sending an event until it, or a later one, came
    through. So a few events that wait on a dead collector are no pause while the others flow.
    """
    longest = (0.0, since, True)
    through = math.inf
    for sent_at, done_at in reversed(times):
        through = min(through, done_at or math.inf)
        if through > since:
            began = max(sent_at, since)
            longest = max(longest, (min(through, now) - began, began, through != math.inf))
    return longest


def _resumes(seen: Observations, limit_s: float, times: Callable[[], Times]) -> str:
    """Wait until a new event has come through, or until a pause is too long."""
    asked = time.monotonic()
    while True:
        now = time.monotonic()
        events = times()
        seconds, began, has_ended = longest_pause(events, seen.zero, now)
        if seconds > limit_s or any(done_at for sent_at, done_at in events if sent_at > asked):
            measured = f"the longest pause was {seconds:.2f} s, from {clock(began - seen.zero)} on"
            return _verdict(seconds <= limit_s, measured + ("" if has_ended else ", and had not ended"))
        waiting.pause(0.2)


def alert_fires(seen: Observations, alert: str, duration: float) -> str:
    until = seen.action[0] + duration
    while True:
        is_late = time.monotonic() > until
        fired = [(at, name) for at, name in _new_alerts(seen) if name.partition(" ")[0].lower() == alert]
        if fired:
            at, name = fired[0]
            return _verdict(at <= until, f"{name} began to fire at {clock(at - seen.zero)}")
        if is_late:
            raise NotAsDeclared(f"it did not begin to fire until {clock(until - seen.zero)}")
        waiting.pause(1)


def no_alert_fires(seen: Observations) -> str:
    fired = [f"{name} began to fire at {clock(at - seen.zero)}" for at, name in _new_alerts(seen)]
    if not fired:
        _require_evaluated_rules(seen)
    return _verdict(not fired, "; ".join(fired) or f"none began until {clock(time.monotonic() - seen.zero)}")


def _require_evaluated_rules(seen: Observations) -> None:
    """A Prometheus without rules, or one that was down, has no alerts either. Watchdog shows each evaluation."""
    assert seen.cluster.prometheus
    window = _window(seen)
    silent = (
        f'absent_over_time(ALERTS{{alertname="Watchdog"}}[{UNWATCHED_S}s]) or absent(ALERTS{{alertname="Watchdog"}})'
    )
    for series in seen.cluster.prometheus.over(silent, window, step_s(window, 1)):
        hint = f"run {program.command('verify', '--role', 'monitoring')}"
        raise PrimetimeError(f"not proved: Prometheus evaluated no alerts at {clock(series.points[0][0])}", hint=hint)


def _window(seen: Observations) -> Window:
    now = datetime.now(UTC)
    return Window(now - timedelta(seconds=time.monotonic() - seen.zero), now, "the scenario")


def _new_alerts(seen: Observations) -> list[tuple[float, str]]:
    """(monotonic time, name and host) of the alerts that began to fire in this scenario, also if they have ended."""
    assert seen.cluster.prometheus
    window = _window(seen)
    step = step_s(window, 1)
    alerts = []
    for series in seen.cluster.prometheus.over('ALERTS{alertstate="firing",severity!="none"}', window, step):
        steps = {round(at / step) for at, _ in series.points}
        name = " on ".join(series.labels[label] for label in ("alertname", "node") if label in series.labels)
        alerts += [(seen.zero + number * step, name) for number in steps if number and number - 1 not in steps]
    return sorted(alerts)


def none_is_missing(seen: Observations, duration: float = STORED_S) -> str:
    """Compare the ids and digests of all acknowledged events with HBase, and repeat that for up to `duration`."""
    stored = [(StoredEvents(each.burst), each.acknowledged) for each in seen.traffic]
    total = len(seen.phones.acknowledged) + sum(len(numbers) for _, numbers in stored)
    until = time.monotonic() + duration
    with closing(seen.cluster.hbase(READ_S)) as hbase:

        def read() -> list[str]:
            missing = seen.phones.missing(hbase)
            for in_store, numbers in stored:
                if in_store.missing(numbers):
                    in_store.read(hbase)
                missing += [event_id(in_store.burst.run_bytes, number).decode() for number in in_store.missing(numbers)]
            return missing

        while True:
            is_last = time.monotonic() > until
            missing = with_retries(read, waiting.deadline(RECOVERY_S), seen.progress)
            if not missing or is_last:
                break
            seen.progress(f"waiting for HBase: {len(missing):,} of {plural(total, 'event')} not stored yet")
            waiting.pause(1)
    named = ", ".join(missing[:MAX_NAMED]) + (", ..." if missing[MAX_NAMED:] else "")
    measured = f"{len(missing):,} of {plural(total, 'acknowledged event')} missing"
    dead = sum(events.dead[number] > events.stored[number] for events, numbers in stored for number in numbers)
    measured += f": {named}" if missing else ""
    measured += f"; {plural(dead, 'valid event')} stored only as dead letters" if dead else ""
    return _verdict(total > 0 and not missing and not dead, measured)


def all_are_acknowledged(seen: Observations) -> str:
    sent = sum(each.burst.plan.updates for each in seen.traffic)
    acknowledged = sum(len(each.acknowledged) for each in seen.traffic)
    causes = "".join(f"; {each.refusal}" for each in seen.traffic if each.refusal)
    return _verdict(acknowledged == sent, f"{acknowledged:,} of {plural(sent, 'event')} acknowledged{causes}")


def requests_take(seen: Observations, percent: float, duration: float) -> str:
    """A request that was never acknowledged counts as too slow."""
    latencies = sum((each.latencies for each in seen.traffic), Counter[int]())
    sent = sum(each.requests for each in seen.traffic)
    quick = sum(requests for tenths_ms, requests in latencies.items() if tenths_ms <= duration * 10_000)
    slowest = f"; the slowest took {max(latencies) / 10:.0f} ms" if latencies else ""
    return _verdict(100 * quick >= percent * sent, f"{quick:,} of {plural(sent, 'request')} in time{slowest}")
