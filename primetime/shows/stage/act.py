"""The base of the live page's actions."""

import math
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Any, Protocol

from primetime.core.errors import PrimetimeError
from primetime.core.records.verdict import Outcome
from primetime.core.texts import ENGLISH, Texts
from primetime.shows.rehearsal.rehearsal_report import COLLECTOR_FAULTS
from primetime.shows.stage.coverage import Coverage
from primetime.shows.stage.cue_script import now_ms
from primetime.shows.stage.machine import KeyEffect, Refusal, State, round_step
from primetime.workflows.control.cluster_control import Ballot
from primetime.workflows.control.page_state import LastBurst, PageState
from primetime.workflows.control.session_state import PendingRepair, StateFile

RECOVERY_S = 120.0
POLL_S = 0.1
LEAD_S = 10.0  # a fault waits so long for B, since no burst can begin while a collector or the store is away
BLIND_S = 15.0  # after so long without the collectors' counts, a fault no longer waits to see its burst
BURST_BATCH = 10  # updates in one request of a burst
BURST_UPDATES = 100  # so many new updates come from a burst, not from the room's phones

ReportProgress = Callable[[str], None]


class Cluster(Protocol):
    """The interface of cluster_control.py."""

    local: bool
    cannot_break: str  # why faults are not possible; empty if they are
    no_hosts: str  # why nothing can be converged or verified; empty if it can
    no_small_disk: str  # why no disk can be filled; empty if one can
    extra: str  # the added collector, if any

    def nodes(self, group: str) -> list[str]: ...
    def require_same(self) -> None: ...
    def running_command(self) -> str: ...
    def burst(
        self, updates: int, over_s: float, batch: int, say: ReportProgress, ballot: Ballot | None = None
    ) -> dict[str, Any]: ...
    def repeats(self, certificate: dict[str, Any]) -> int: ...
    def record_faults(self, run: str, faults: dict[str, float]) -> None: ...
    def begin_poll(self, poll: str) -> None: ...
    def votes(self, poll: str) -> dict[str, int]: ...
    def verify(self, say: ReportProgress) -> dict[str, Any]: ...
    def ledger(self, say: ReportProgress) -> dict[str, Any]: ...
    def reset(self, say: ReportProgress) -> dict[str, Any]: ...
    def created_ms(self) -> dict[str, int]: ...
    def follow_reset(self) -> None: ...
    def store_has_master(self) -> bool: ...
    def kill(self, node: str) -> None: ...
    def start(self, node: str) -> None: ...
    def unplug(self, node: str) -> None: ...
    def plug(self, node: str) -> None: ...
    def accepts(self, node: str) -> bool: ...
    def accepted(self, node: str) -> int: ...
    def next_collector_name(self) -> str: ...
    def postpone_expiry(self, more_s: float) -> None: ...
    def add(self, say: ReportProgress, begin: ReportProgress) -> dict[str, Any]: ...
    def remove(self, node: str, say: ReportProgress, begin: ReportProgress) -> float: ...
    def fill(self, node: str) -> None: ...
    def refused(self, node: str) -> int | None: ...
    def empty(self, node: str) -> None: ...
    def look(self, node: str) -> dict[str, Any]: ...
    def interrupt(self) -> None: ...
    def end(self) -> None: ...


class Stopped(Exception):
    """Raised in a waiting action when another key, a reset or the end of the live page stops it."""


@dataclass(frozen=True)
class Action:
    """An action with its button. `line` describes it; `run` returns its result in one line."""

    id: str
    key: str
    name: str
    line: str
    run: Callable[[ActionContext], str]
    breaks: bool = False  # causes a fault; only on local hosts
    changes: bool = False  # adds or removes hosts; only on local hosts, and never in parallel with others
    obstacle: Callable[[Cluster], str] = lambda cluster: ""  # why it never works on this cluster


@dataclass
class Run:
    """A running action. `meeting` is the number of resets before its start."""

    action: Action
    meeting: int = 0
    has_command: bool = False  # it runs a command of primetime
    gives_way: bool = False  # it only waits, so another key may stop it
    stopped_by: str = ""  # its last line in that case
    stop: threading.Event = field(default_factory=threading.Event)
    ended: threading.Event = field(default_factory=threading.Event)

    def cancel(self, line: str) -> None:
        self.stopped_by = line
        self.stop.set()


@dataclass
class Outage:
    """A fault that an action has caused, until its recovery. Times are epoch seconds."""

    action: str
    from_s: float
    to_s: float = math.inf


class Scheduler(Protocol):
    """The part of director.py that a running action uses."""

    cluster: Cluster
    kept: StateFile
    goal: int
    snapshot: Callable[[], PageState]
    texts: Texts
    outages: list[Outage]
    coverage: Coverage
    last_burst: LastBurst | None
    total_before_sending: int | None

    def state(self) -> State: ...
    def refusal(self, action: str, why: Refusal) -> PrimetimeError: ...
    def text_key(self, name: str) -> str: ...
    def waiting_for_store(self) -> str: ...
    def report_progress(self, moment: Action, line: str) -> None: ...
    def repair(self, broken: PendingRepair) -> None: ...
    def note_burst(self, accepted: int, seconds: float) -> None: ...
    def note_verified(self, report: dict[str, Any]) -> int: ...
    def follow(self) -> None: ...
    def wait_for_counts(self) -> None: ...
    def sends(self) -> bool: ...


def _ignore(line: str) -> None:
    pass


class ActionContext:
    """Functions for running actions."""

    def __init__(self, director: Scheduler, run: Run) -> None:
        self.cluster = director.cluster
        self.goal = director.goal
        self.texts = director.texts
        self.coverage = director.coverage
        self.waiting_for_store = director.waiting_for_store
        self.note_checks = director.note_verified
        self.follow = director.follow
        self.wait_for_counts = director.wait_for_counts
        self._director = director
        self._run = run
        self._moment = run.action

    def text(self, name: str, **values: Any) -> str:
        """A text of the section `action`, in the page's language."""
        return self.texts(self._director.text_key(name), **values)

    def print(self, line: str) -> None:
        self._director.report_progress(self._moment, line)

    def print_step(self, line: str) -> None:
        """Show a line that exists only in English, such as a command's progress, if the page is in English."""
        if self.texts == ENGLISH:
            self.print(line)

    def round_step(self) -> KeyEffect:
        """This action's effect on the round, by the last readings. Raises PrimetimeError if it is refused by now."""
        step = round_step(self._director.state(), self._moment.id)
        if isinstance(step, Refusal):
            raise self._director.refusal(self._moment.id, step)
        return step

    def wait(
        self,
        claim: Callable[[], bool],
        what: str | Callable[[], str],
        deadline_s: float | None = None,
        *,
        gives_way: bool = True,
    ) -> float:
        """Wait until `claim` is true, and return the seconds. Raises PrimetimeError after the deadline.

        The page shows `what` meanwhile. If the wait `gives_way`, a key that this action would block stops it instead.
        """
        began = time.monotonic()
        limit_s = deadline_s or RECOVERY_S
        try:
            while not claim():
                line = what if isinstance(what, str) else what()
                if time.monotonic() > began + limit_s:
                    causes = {f" ({queue.sink}: {queue.failing})" for queue in self.snapshot().queues if queue.failing}
                    raise PrimetimeError(self.text("timeout", seconds=limit_s, what=line) + "".join(sorted(causes)))
                self._run.gives_way = gives_way
                self.print(line)
                self.sleep(POLL_S)
        finally:
            self._run.gives_way = False
        self.sleep(0)
        return time.monotonic() - began

    def sleep(self, seconds: float) -> None:
        if self._run.stop.wait(seconds):
            raise Stopped

    def snapshot(self) -> PageState:
        return self._director.snapshot()

    @contextmanager
    def broken(self, mend: str, node: str) -> Iterator[Callable[[], None]]:
        """Register a fault, and yield the function that repairs it. It runs once, at the latest at the end."""
        broken = (mend, node)
        self._director.kept.add(broken)
        done = threading.Event()
        outage = Outage(self._moment.id, time.time())
        self._director.outages.append(outage)

        def again() -> None:
            if not done.is_set():
                self._director.repair(broken)
                done.set()

        try:
            yield again
        finally:
            outage.to_s = time.time()
            again()

    def burst(
        self,
        over_s: float,
        ballot: Ballot | None = None,
        opened_ms: int | None = None,
        on_sending: Callable[[], None] = lambda: None,
    ) -> dict[str, Any]:
        """Send the burst whose figures the page shows, and return its certificate."""
        director = self._director
        self.wait_for_collector()
        self.note_sending()
        on_sending()
        director.last_burst = begun = LastBurst(self.goal, opened_ms)
        certificate = self._send(self.goal, over_s, BURST_BATCH, ballot)
        accepted = certificate["acked"]
        seconds = certificate["accept_seconds"]
        if accepted:
            director.note_burst(accepted, seconds)
        repeats = self.cluster.repeats(certificate)
        director.last_burst = replace(
            begun, accepted=accepted, seconds=seconds, stored=certificate["stored"], repeats=repeats
        )
        return certificate

    def compare_all(self) -> dict[str, Any]:
        """The result of `ledger --json`, which covers every event that was accepted before."""
        self.wait_for_counts()  # or a late reading would take compared events for new ones
        began_ms = now_ms()
        report = self.cluster.ledger(self.print_step)
        if report["verdict"]["outcome"] == Outcome.PROVED.value:
            self.coverage.note_comparison(0, began_ms)
        return report

    def rehearse(self, updates: int, over_s: float, batch: int, ballot: Ballot | None = None) -> dict[str, Any]:
        """Send a burst, and return its certificate, which names this page's faults during the burst."""
        self.wait_for_collector()
        self.note_sending()
        return self._send(updates, over_s, batch, ballot)

    def _send(self, updates: int, over_s: float, batch: int, ballot: Ballot | None) -> dict[str, Any]:
        is_for_audience = bool(ballot and ballot.choices)  # the steps of a rehearsal speak of events and connections
        say = _ignore if is_for_audience else self.print_step
        with self.coverage.rehearsing():
            certificate = self.cluster.burst(updates, over_s, batch, say, ballot)
        faults = self._faults_during(certificate)
        if faults:
            self.cluster.record_faults(certificate["run"], faults)
        return certificate | {"faults": faults}

    def _faults_during(self, certificate: dict[str, Any]) -> dict[str, float]:
        """Action → the seconds for which its fault has delayed a rehearsal."""
        began_s = datetime.fromisoformat(certificate["started"]).timestamp()
        faults: dict[str, float] = {}
        for outage in self._director.outages:
            delayed = "accept_seconds" if outage.action in COLLECTOR_FAULTS else "stored_seconds"
            ended_s = began_s + (certificate[delayed] or 0)
            overlap_s = round(min(outage.to_s, ended_s) - max(outage.from_s, began_s), 1)
            if overlap_s > 0:
                faults[outage.action] = faults.get(outage.action, 0) + overlap_s
        return faults

    @contextmanager
    def lasting_change(self, mend: str, node: str) -> Iterator[None]:
        """Register a change that lasts until the live page stops or another action reverts it. Reverts it on errors."""
        broken = (mend, node)
        self._director.kept.add(broken)
        try:
            yield
        except BaseException:
            self.print(self.text("add_failed", node=node))
            self._director.repair(broken)
            raise

    def wait_for_collector(self) -> None:
        """Wait for a collector, since a burst without any would fail at once. It may be down because of a fault."""
        collectors = self.cluster.nodes("collector")
        self.wait(lambda: any(map(self.cluster.accepts, collectors)), self.text("wait_collector"))

    def wait_for_recovery(self, node: str) -> None:
        """Wait until a collector accepts events again, and its shipper is back too."""

        def is_back() -> bool:
            is_silent = any(queue.silent for queue in self.snapshot().queues if queue.node == node)
            return self.cluster.accepts(node) and not is_silent

        self.wait(is_back, self.text("wait_node", node=node))

    def mark_repaired(self, mend: str, node: str) -> None:
        """Mark a fault as repaired."""
        self._director.kept.remove((mend, node))

    def note_verified(self, node: str) -> None:
        """Mark all checks of a node as passed."""
        kept = self._director.kept
        proved, at_ms = kept.proved
        kept.prove({**proved, node: ()}, at_ms)

    def note_sending(self) -> None:
        """Note the collectors' count before this action's first event, for `wait_for_votes`."""
        self.wait_for_counts()  # an old reading lacks earlier bursts
        self._director.total_before_sending = self.snapshot().counter.total

    def wait_for_votes(self) -> None:
        """Wait until votes arrive, so that a fault meets them. Without a burst or a vote, LEAD_S is the limit."""
        director = self._director
        until = time.monotonic() + LEAD_S
        if not director.sends():
            self.wait_for_counts()  # an old reading lacks earlier votes
        total_before = self.snapshot().counter.total

        def have_come() -> bool:
            counter = self.snapshot().counter
            if not director.sends():
                return counter.total > total_before or time.monotonic() >= until
            first = director.total_before_sending
            has_sent = first is not None and counter.total >= first + BURST_UPDATES
            return has_sent or counter.behind_s > BLIND_S

        def awaited() -> str:
            if director.sends():
                return self.text("wait_burst")
            return self.text("wait_votes", seconds=max(0, math.ceil(until - time.monotonic())))

        self.wait(have_come, awaited, gives_way=False)
