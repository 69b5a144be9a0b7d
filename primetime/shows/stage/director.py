"""Holds the state of the live page, and runs each action that machine.py allows in its own thread.

Each fault is recorded before it is caused, and repaired when its action ends, even after an error or Ctrl-C. After
kill -9, the next live page repairs it.
"""

import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import replace
from typing import Any

from primetime.core import error_text
from primetime.core.errors import PrimetimeError
from primetime.core.texts import ENGLISH, catalogue
from primetime.data.storage.polls.records import Poll
from primetime.shows.stage import machine
from primetime.shows.stage.act import POLL_S, Action, ActionContext, Cluster, Outage, Run, Stopped
from primetime.shows.stage.actions import ACTIONS
from primetime.shows.stage.coverage import Coverage
from primetime.shows.stage.cue_script import now_ms
from primetime.shows.stage.machine import COMMAND, Phase, Refusal, Screen, State
from primetime.shows.stage.poller import Poller
from primetime.shows.stage.room import Room, Voters
from primetime.workflows.control.page_state import ActionState, LastBurst, PageState, View
from primetime.workflows.control.session_state import PendingRepair, Reset, StateFile

SENDING = ("burst", "vote")
NEED_STORE = ("burst", "vote", "count", "open", "close")
ON_POLL_SCREEN = ("open", "burst", "vote", "kill", "count", "close")  # as buttons; every key works there


class Director:
    """`snapshot` returns the present snapshot; `looking` keeps it up to date while an action runs."""

    def __init__(
        self,
        cluster: Cluster,
        kept: StateFile,
        goal: int,
        moments: Sequence[Action] = ACTIONS,
        room: Room | None = None,
    ) -> None:
        self.cluster = cluster
        self.kept = kept
        self.goal = goal
        self.room = room
        self.coverage = Coverage()
        self.last_burst: LastBurst | None = None
        self.total_before_sending: int | None = None  # the collectors' count, once the running B or V sends
        self.snapshot: Callable[[], PageState] = _no_snapshot
        self.looking: Callable[[], AbstractContextManager[None]] = nullcontext
        self.texts = ENGLISH
        self.outages: list[Outage] = []
        self._watch: Poller | None = None
        self._moments = {moment.id: moment for moment in moments}
        self._states = {moment.id: _ready(moment) for moment in moments}
        self._runs: dict[str, Run] = {}
        self._screen = Screen.MAIN
        self._seen_round: tuple[str, int | None, str] | None = None  # its poll, opening and state
        self._reset = kept.last_reset()
        self._meeting = 0  # the number of resets
        self._is_ending = False
        self._lock = threading.RLock()
        self._following = threading.Lock()

    def connect(self, watch: Poller) -> None:
        """Take readings from a poller, and give it the state for its snapshots."""
        self._watch = watch
        self.snapshot = watch.snapshot
        self.looking = watch.looking
        self.texts = watch.billing.brand.texts
        watch.coverage = self.coverage
        watch.view = self.view
        watch.follow = self.follow

    def text_key(self, name: str) -> str:
        """The key of an action's text. A demo's bursts are votes, so some of its texts differ."""
        own = f"demo.{name}"
        is_demo = self.room and self.room.is_demo
        return own if is_demo and own in catalogue(ENGLISH.language) else f"action.{name}"

    def state(self, poll: Poll | None = None) -> State:
        """The state by the last readings, or for this reading of the room's poll."""
        with self._lock:
            is_store_away = self._is_store_away()
            waiting = {
                action
                for action, run in self._runs.items()
                if run.gives_way or run.stop.is_set() or (is_store_away and action in NEED_STORE)
            }
            working = self._runs.keys() - waiting
        state = State(
            has_added_collector=bool(self.cluster.extra), working=frozenset(working), waiting=frozenset(waiting)
        )
        if not self.room:
            return state
        poll = poll or self.room.current()
        voters = self.room.voters(poll)
        phase = machine.phase_of(poll.state(now_ms()), has_burst=self.room.is_demo and Voters.BURST in voters)
        return replace(
            state,
            phase=phase if self.room.is_known else Phase.UNKNOWN,
            is_demo=self.room.is_demo,
            has_room_votes=Voters.PHONES in voters,
            has_next_poll=bool(self.room.next_poll()),
        )

    def _is_store_away(self) -> bool:
        """Whether the store does not answer, although no fault of this page explains that."""
        has_trouble = self._watch and self._watch.proof.trouble and self.cluster.nodes("hbase_regionserver")
        return bool(has_trouble) and "unplug" not in self._runs

    def view(self) -> View:
        """The state as the page draws it."""
        meeting = self._meeting  # first, so that nothing of the last meeting is taken for this one
        poll = self.room.current() if self.room else None
        with self._lock:
            state = self.state(poll)
            moments = tuple(self._button(state, moment) for moment in self._moments.values())
        room = self.room.on_screen(poll) if self.room else None
        return View(moments, state.phase, self._screen, room, self.last_burst, meeting)

    def states(self) -> Sequence[ActionState]:
        """The states of all buttons, with the reason why each is disabled."""
        return self.view().moments

    def _button(self, state: State, moment: Action) -> ActionState:
        button = self._states[moment.id]
        line = button.line
        if button.state == "ready" and self.texts != ENGLISH:  # an English tooltip
            line = ""
        elif moment.id in state.waiting and not self._runs[moment.id].gives_way and self._is_store_away():
            line = self.waiting_for_store()
        return replace(
            button,
            name=self.name_of(moment.id),
            line=line,
            refused=self._why_not(state, moment),
            hidden=bool(self._obstacle(moment)),
            is_on_poll_screen=moment.id in ON_POLL_SCREEN and (state.is_demo or moment.id not in SENDING),
        )

    def name_of(self, action: str) -> str:
        return self.texts.get(self.text_key(action), self._moments[action].name)

    def waiting_for_store(self) -> str:
        return self.texts("action.wait_store", node=", ".join(self.cluster.nodes("hbase_regionserver")))

    def broke_ms(self) -> int:
        """The time of the last fault, or 0."""
        with self._lock:
            return max((self._states[each.id].began_ms for each in self._moments.values() if each.breaks), default=0)

    def _why_not(self, state: State, moment: Action) -> str:
        """Why an action cannot start now; empty if it can."""
        if reason := self._obstacle(moment):
            return self.texts("action.obstacle", reason=reason)
        decision = machine.decide(state, moment.id)
        return self._words(decision) if isinstance(decision, Refusal) else ""

    def _words(self, refusal: Refusal) -> str:
        name = self.name_of(refusal.action) if refusal.action else ""
        return self.texts(f"action.{refusal.text}", name=name, node=self.cluster.extra)

    def refusal(self, action: str, why: Refusal | str) -> PrimetimeError:
        words = why if isinstance(why, str) else self._words(why)
        return PrimetimeError(self.texts("action.not_possible", name=self.name_of(action), why=words))

    def _obstacle(self, moment: Action) -> str:
        """Why an action never works on this cluster; empty if it can."""
        if (moment.breaks or moment.changes) and not self.cluster.local:
            return "only on local hosts"
        return (moment.breaks and self.cluster.cannot_break) or moment.obstacle(self.cluster)

    def begin(self, action: str) -> None:
        """Start an action, and stop those that wait in its way. Raises PrimetimeError with the reason if it cannot."""
        if action not in self._moments:
            raise PrimetimeError(f"unknown action {action}", hint=f"choose from {', '.join(self._moments)}")
        moment = self._moments[action]
        self.follow()
        if self.room and isinstance(machine.round_step(self.state(), action), Refusal):
            self.room.refresh()  # a terminal may have changed the poll since the last reading
        command = self._foreign_command()
        with self._lock:
            state = self.state()
            if why := self._why_not(state, moment):
                raise self.refusal(action, why)
            if command:
                raise self.refusal(action, self.texts("action.other_command", command=command))
            if self._is_ending:
                raise self.refusal(action, self.texts("action.is_stopping"))
            self._start(moment, state)

    def _foreign_command(self) -> str:
        state = self.state()
        has_own = any(COMMAND in machine.needs(state, action) for action in state.working | state.waiting)
        return "" if has_own else self.cluster.running_command()

    def _start(self, moment: Action, state: State) -> None:
        earlier = [self._runs[action] for action in machine.in_the_way(state, moment.id)]
        for other in earlier:
            other.cancel(self.texts("action.stopped", name=self.name_of(moment.id)))
        run = Run(moment, self._meeting, has_command=COMMAND in machine.needs(state, moment.id))
        self._runs[moment.id] = run
        self._screen = machine.screen_after_key(state, self._screen, moment.id)
        if moment.id in SENDING:
            self.total_before_sending = None
        first_line = moment.line if self.texts == ENGLISH else self.texts("action.working")
        self._set(moment, "running", first_line, now_ms())
        threading.Thread(target=self._run, args=(run, earlier), name=moment.id, daemon=True).start()

    def _run(self, run: Run, earlier: Sequence[Run]) -> None:
        moment = run.action
        try:
            with self.looking():
                self._outlast(run, earlier)
                state = "done"
                line = moment.run(ActionContext(self, run))
        except Exception as error:  # shown at the button
            was_stopped = isinstance(error, Stopped) or (run.has_command and run.stop.is_set())
            state = "stopped" if was_stopped else "failed"
            line = run.stopped_by if was_stopped else error_text.describe(error)
        try:
            self.follow()
        finally:
            with self._lock:
                self._set(moment, state, line, now_ms())
                if run.meeting != self._meeting and moment.id != "reset":
                    self._states[moment.id] = _ready(moment)
                del self._runs[moment.id]
            run.ended.set()

    def _outlast(self, run: Run, earlier: Sequence[Run]) -> None:
        """Wait until the stopped actions have ended, and repaired their faults."""
        for other in earlier:
            self.report_progress(run.action, self.texts("action.wait_action", name=self.name_of(other.action.id)))
            while not other.ended.wait(POLL_S):
                run.gives_way = run.action.id != "reset"
                if other.has_command:
                    self.cluster.interrupt()
        run.gives_way = False
        if run.stop.is_set():
            raise Stopped

    def show_screen(self, screen: Screen | None = None) -> None:
        """Show this screen, or else the other one."""
        with self._lock:
            other = Screen.POLL if self._screen is Screen.MAIN else Screen.MAIN
            self._screen = screen or other

    def follow(self) -> None:
        """Take in a reset and changes of the round, whether a key or a terminal has made them."""
        with self._following:
            reset = self.kept.last_reset()
            if reset and reset != self._reset:
                self._reset = reset
                self._start_over(reset)
            if self.room and self.room.is_known:
                self._follow_round(self.room)

    def _follow_round(self, room: Room) -> None:
        with self._lock:
            poll = room.current()
            seen = poll.name, poll.opened_ms, poll.state(now_ms())
            if seen == self._seen_round:
                return
            if self._seen_round:
                self._screen = machine.screen_after_change(self.state(poll), self._screen)
            elif not poll.result and _may_have_votes(room.on_screen(poll)):  # from before this page
                self.coverage.note_event()
            if poll.result and not poll.result.reservations:
                self.coverage.note_comparison(poll.window.opened_ms, poll.result.at_ms)
            self._seen_round = seen

    def _start_over(self, reset: Reset) -> None:
        """Forget all of the meeting before a reset."""
        with suppress(PrimetimeError):  # after a failed reset, the map shows what is down
            self.cluster.follow_reset()
            for broken in list(self.kept.broken):
                if broken[0] == "remove":
                    self.kept.remove(broken)
        if self.room:
            self.room.start_over()
        if self._watch:
            self._watch.start_over()
        self._keep_passed_checks()
        self.coverage.start_over(reset.at_ms if reset.is_proved else 0)
        with self._lock:
            for action, moment in self._moments.items():
                if action not in self._runs:
                    self._states[action] = _ready(moment)
                elif action != "reset":
                    self._runs[action].cancel("")
            self.last_burst = None
            self._screen = Screen.MAIN
            self._meeting += 1

    def _keep_passed_checks(self) -> None:
        """A reset repairs hosts, and spoils none. So only failed checks are outdated, and those of replaced hosts."""
        failed_checks, at_ms = self.kept.proved
        passed: dict[str, tuple[str, ...]] = {}
        with suppress(PrimetimeError):
            old_hosts = [node for node, created_ms in self.cluster.created_ms().items() if created_ms <= at_ms]
            passed = {node: () for node in old_hosts if failed_checks.get(node) == ()}
        self.kept.prove(passed, at_ms if passed else 0)

    def report_progress(self, moment: Action, line: str) -> None:
        """Update the progress of a running action."""
        with self._lock:
            if self._states[moment.id].state == "running":
                self._set(moment, "running", line, self._states[moment.id].since_ms)

    def wait_for_counts(self) -> None:
        if self._watch:
            self._watch.wait_for_counts()

    def note_burst(self, accepted: int, seconds: float) -> None:
        if self._watch:
            self._watch.note_burst(accepted, seconds)

    def note_verified(self, report: dict[str, Any]) -> int:
        """Record the result of `verify --json` by node, and return the number of failed checks."""
        failed_checks: dict[str, list[str]] = {node: [] for node in self.cluster.nodes("base")}
        for broken in [*report["failed"], *report.get("following", ())]:
            failed_checks.setdefault(broken["node"], []).append(f"{broken['role']}: {broken['promise']}")
        self.kept.prove({node: tuple(checks) for node, checks in failed_checks.items()}, now_ms())
        return sum(map(len, failed_checks.values()))

    def sends(self) -> bool:
        """Whether a burst or vote is running."""
        return any(action in self._runs for action in SENDING)

    def repair(self, broken: PendingRepair) -> None:
        """Repair a fault of this live page or a killed one."""
        verb, node = broken
        cluster = self.cluster
        verbs = {"start": cluster.start, "plug": cluster.plug, "empty": cluster.empty, "remove": self._remove}
        verbs[verb](node)
        self.kept.remove(broken)

    def _remove(self, node: str) -> None:
        self.cluster.remove(node, lambda line: None, lambda step: None)

    def repair_all(self) -> list[PendingRepair]:
        """Repair all faults of a killed live page, and return them."""
        pending = list(self.kept.broken)
        for broken in reversed(pending):  # the removal of a collector converges the others, so they must work
            self.repair(broken)
        return pending

    def end(self, timeout_s: float = 60) -> None:
        """End all actions and repair their faults. Raises PrimetimeError if a repair fails."""
        with self._lock:
            self._is_ending = True
            runs = list(self._runs.values())
        for run in runs:
            run.cancel(self.texts("action.is_stopping"))
        self.cluster.end()
        until = time.monotonic() + timeout_s
        for run in runs:
            run.ended.wait(max(0.0, until - time.monotonic()))
        self.repair_all()

    def _set(self, moment: Action, state: str, line: str, since_ms: int) -> None:
        began_ms = since_ms if state == "running" else self._states[moment.id].began_ms
        self._states[moment.id] = ActionState(moment.id, moment.key, moment.name, state, line, since_ms, began_ms)


def _may_have_votes(on_screen: Mapping[str, Any]) -> bool:
    return bool(on_screen["total"] or on_screen["has_gap"])


def _ready(moment: Action) -> ActionState:
    return ActionState(moment.id, moment.key, moment.name, "ready", moment.line)


def _no_snapshot() -> PageState:
    raise PrimetimeError("the live page has not started")
