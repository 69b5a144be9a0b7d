"""The guard's control loop: observe, decide, act. A failed step is retried at the next poll."""

from __future__ import annotations

import contextlib
import json
import logging
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from threading import Event

from primetime.agents.guard import live_polls
from primetime.agents.guard.decision import CONNECTION_TAIL_S, LATE_AFTER_S, Action, InstanceState, decide
from primetime.agents.guard.member import Member
from primetime.agents.guard.show_freeze import Quiet
from primetime.agents.guard.target_health import TargetHealth
from primetime.core.errors import PrimetimeError
from primetime.data.storage.spool.adoption import Adoption, AdoptionChannel
from primetime.data.storage.spool.directory import Spool
from primetime.drivers.aws.ebs_volumes import Volumes
from primetime.drivers.aws.errors import NotFound
from primetime.drivers.aws.tags import NAME, OWNER

log = logging.getLogger("guard")

POLL_INTERVAL_S = 2.0
HOOK_RETRY_S = 15.0  # all guards of a show leave at once, and share the account's rate of calls
LOGGED_S = 3.0  # the log forwarder touches its file every second or two while it has no backlog


@dataclass(frozen=True)
class HostPaths:
    """The files and directories that the guard uses on this host."""

    spool: Path
    draining: Path  # the collector drains while this file exists
    status: Path  # the shipper's status file
    adoption_channel: AdoptionChannel  # requests to this host to adopt spools
    logged: Path | None = None  # touched while all of this host's logs are delivered
    metrics: Path | None = None  # for the host's exporter


class Stopwatch:
    """Measures how long a condition has been continuously true."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._started: float | None = None

    @property
    def is_running(self) -> bool:
        """The condition's value at the last update."""
        return self._started is not None

    def update(self, condition: bool) -> float:
        """Record the condition's value, and return the seconds for which it has been true (0 if it is false)."""
        if not condition:
            self._started = None
            return 0.0
        if self._started is None:
            self._started = self._clock()
        return self._clock() - self._started


class Agent:
    """The guard of one instance."""

    def __init__(
        self,
        paths: HostPaths,
        member: Member,
        volumes: Callable[[], Volumes],
        clock: Callable[[], float] = time.monotonic,
        connection_tail_s: float = CONNECTION_TAIL_S,
    ) -> None:
        self._connection_tail_s = connection_tail_s
        self._paths = paths
        self._member = member
        self._volumes = volumes
        self._clock = clock
        self._adoption: Adoption | None = None
        self._freeze: Quiet | None = None
        self._health = TargetHealth(paths.metrics, member.is_healthy_target, clock) if paths.metrics else None
        self._protected: bool | None = None
        self._no_backlog = Stopwatch(clock)
        self._on_time = Stopwatch(clock)
        self._terminating = Stopwatch(clock)
        self._draining = Stopwatch(clock)
        self._deregistered = Stopwatch(clock)
        self._first_seen: dict[str, float] = {}  # unshipped segment → when it was first seen
        self._heartbeat_s = float("-inf")  # time of the last heartbeat
        self._complete_at_s = float("-inf")  # time of the next attempt
        self._has_group = self._is_marked = self.done = False
        self._last_errors: dict[str, str] = {}
        self._last_logged: Action | None = None

    def run(self, stop: Event) -> None:
        while not stop.is_set():
            self.step()
            stop.wait(POLL_INTERVAL_S)

    def step(self) -> list[Action]:
        """Observe once, carry out the resulting actions, and return them."""
        done: list[Action] = []
        with self._logging_errors("instance"):
            for action in decide(self.observe()):
                self._do(action)
                done.append(action)
        if self._adoption:
            with self._logging_errors("adoption"):
                self._adoption.step(self._terminating.is_running)
        if self._freeze:
            with self._logging_errors("freeze"):
                self._freeze.step()
        if self._health:
            with self._logging_errors("target health"):
                self._health.step(self._has_group and not self._terminating.is_running)
        return done

    @contextlib.contextmanager
    def _logging_errors(self, task: str) -> Iterator[None]:
        """Suppress errors of `task`. Log each error once, unless it recurs after a success."""
        message = ""
        try:
            yield
        except (PrimetimeError, OSError) as error:
            message = str(error)
        if message and message != self._last_errors.get(task):
            log.error("retrying: %s", message)
        self._last_errors[task] = message

    def observe(self) -> InstanceState:
        """Return the current state of the instance."""
        if not self._has_group:
            self._load_group()
        segments = self._segments()
        is_undrained = Spool(self._paths.spool).is_undrained()
        unshipped = segments - self._unshippable()
        is_adopting = self._adoption is not None and self._adoption.is_busy()
        has_backlog = bool(unshipped) or is_adopting
        is_late = self._is_late(unshipped) or is_adopting
        is_terminating = self._member.is_terminating()
        is_draining = self._paths.draining.exists()
        terminating_s = self._terminating.update(is_terminating)
        # Nothing registers it again, and all guards of a show share the account's rate of calls.
        has_left_balancer = is_draining or self._deregistered.is_running
        is_registered = is_terminating and not has_left_balancer and self._is_registered()
        return InstanceState(
            has_backlog=has_backlog,
            is_late=is_late,
            has_live_poll=live_polls.is_any_on_air(self._paths.spool, time.time()),
            is_empty=not segments and not is_undrained,
            is_undrained=is_undrained,
            no_backlog_s=self._no_backlog.update(not has_backlog),
            on_time_s=self._on_time.update(not is_late),
            is_protected=self._protected,
            is_terminating=is_terminating,
            is_terminated_by_group=is_terminating and self._member.is_terminated_by_group(),
            terminating_s=terminating_s,
            is_registered=is_registered,
            deregistered_s=self._deregistered.update(is_terminating and not is_registered),
            connection_tail_s=self._connection_tail_s if is_terminating and self._has_balancer() else 0.0,
            is_interrupted=is_terminating and self._member.is_interrupted(),
            is_draining=is_draining,
            draining_s=self._draining.update(is_draining),
            has_flushed_logs=not is_terminating or self._has_flushed_logs(),
            since_heartbeat_s=self._clock() - self._heartbeat_s,
        )

    def _load_group(self) -> None:
        """Load the instance's Auto Scaling group, once it is in one."""
        member = self._member.find_membership()
        if member is None:
            return
        tags = self._member.tags()
        if {OWNER, NAME} <= tags.keys():
            self._adoption = Adoption(
                member.id, member.zone, tags, self._volumes, self._paths.adoption_channel, self._clock
            )
        metrics = self._paths.metrics.with_name("freeze.prom") if self._paths.metrics else None
        self._freeze = self._member.show_freeze(self._clock, metrics)
        self._has_group = True
        self._protected = member.protected

    def _is_registered(self) -> bool:
        """Return whether a load balancer still targets the instance. Assumes so if the call fails."""
        try:
            return self._member.is_balanced()
        except PrimetimeError as error:
            log.error("retrying: %s", error)
            return True

    def _has_balancer(self) -> bool:
        """Return whether the group has a load balancer. Assumes so if the call fails."""
        try:
            return self._member.has_balancer()
        except PrimetimeError:
            return True

    def _segments(self) -> set[str]:
        """Return the segments in this instance's own spool."""
        if not self._paths.spool.is_dir():
            return set()
        return {str(segment) for segment in Spool(self._paths.spool).scan()}

    def _has_flushed_logs(self) -> bool:
        """Return whether all logs are delivered. True also on a host that forwards no logs."""
        try:
            return not self._paths.logged or time.time() < self._paths.logged.stat().st_mtime + LOGGED_S
        except FileNotFoundError:
            return True

    def _is_late(self, segments: set[str]) -> bool:
        """Return whether a segment has waited LATE_AFTER_S. Under traffic, some younger segment always exists."""
        now = self._clock()
        self._first_seen = {segment: self._first_seen.get(segment, now) for segment in segments}
        return any(now - since >= LATE_AFTER_S for since in self._first_seen.values())

    def _unshippable(self) -> set[str]:
        """Return the segments that the shipper reports as unshippable."""
        try:
            status = json.loads(self._paths.status.read_text())
            return set(status["sinks"]["hbase"]["kept"])
        except (OSError, ValueError, KeyError, TypeError):
            return set()  # no usable status

    def _do(self, action: Action) -> None:
        if action in (Action.PROTECT, Action.RELEASE):
            self._member.protect(action is Action.PROTECT)
            self._protected = action is Action.PROTECT
        elif action is Action.LEAVE:
            self._member.leave()
        elif action is Action.DRAIN:
            self._paths.draining.touch()
        elif action is Action.HEARTBEAT:
            with contextlib.suppress(NotFound):  # the lifecycle action has not started
                self._member.heartbeat()
            self._heartbeat_s = self._clock()
        elif action is Action.MARK:
            self._mark()
        else:
            self._complete()
        if action not in (self._last_logged, Action.HEARTBEAT):
            log.info("%s", action.value)
            self._last_logged = action

    def _complete(self) -> None:
        if not self.done and self._clock() >= self._complete_at_s:
            try:
                self._member.complete()
                self.done = True
            except NotFound:  # the lifecycle action has not started
                self._complete_at_s = self._clock() + HOOK_RETRY_S

    def _mark(self) -> None:
        """Tag the volume as shipped. A failure must not delay termination: another guard inspects untagged volumes."""
        try:
            if self._adoption and not (self.done or self._is_marked):
                self._adoption.mark_own()
                self._is_marked = True
        except PrimetimeError as error:
            log.error("cannot tag the spool volume as shipped, so another guard will inspect it: %s", error)
