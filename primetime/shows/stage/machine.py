"""The state machine of the live page: the effect of each key in each state. It reads and changes nothing.

director.py builds the state from the cluster's records and the running actions, and carries out the decisions. The
page only draws them.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum, StrEnum, auto
from typing import NamedTuple


class Phase(StrEnum):
    """The latest round of the room's poll."""

    UNKNOWN = auto()  # no store has answered yet
    IDLE = auto()  # never opened
    ROOM = auto()  # open, without a burst
    BURST = auto()  # open, with a burst
    COUNTING = auto()  # closed, without a final result
    RESULT = auto()


class Screen(StrEnum):
    MAIN = auto()
    POLL = auto()  # the room's poll on the whole screen


class KeyEffect(Enum):
    """The effect of a key on the round."""

    READ = auto()  # wait for a store, and decide then
    KEEP = auto()
    OPEN = auto()
    AGAIN = auto()  # begin the poll's next round, which has none of the earlier votes
    NEXT_POLL = auto()
    CLOSE = auto()


class Refusal(NamedTuple):
    """The name of a text in the section `action`, and the running action that it names."""

    text: str
    action: str = ""


@dataclass(frozen=True)
class State:
    phase: Phase = Phase.IDLE
    is_demo: bool = False  # B and V vote in the room's poll
    has_room_votes: bool = False  # real phones have voted in the round, and it has not been counted
    has_next_poll: bool = False
    has_added_collector: bool = False
    working: frozenset[str] = field(default_factory=frozenset)
    waiting: frozenset[str] = field(default_factory=frozenset)  # running actions that give way to another key


_NOT_OPENED = Refusal("not_opened")
ROUND_KEYS = ("open", "burst", "vote", "close")
_STEPS: Mapping[Phase, tuple[KeyEffect | Refusal, ...]] = {  # in the order of ROUND_KEYS
    Phase.UNKNOWN: (KeyEffect.READ, KeyEffect.READ, KeyEffect.READ, KeyEffect.READ),
    Phase.IDLE: (KeyEffect.OPEN, KeyEffect.OPEN, KeyEffect.OPEN, _NOT_OPENED),
    Phase.ROOM: (KeyEffect.KEEP, KeyEffect.KEEP, KeyEffect.KEEP, KeyEffect.CLOSE),
    Phase.BURST: (KeyEffect.AGAIN, KeyEffect.AGAIN, KeyEffect.KEEP, KeyEffect.CLOSE),
    Phase.COUNTING: (KeyEffect.NEXT_POLL, KeyEffect.AGAIN, KeyEffect.AGAIN, KeyEffect.KEEP),
    Phase.RESULT: (KeyEffect.NEXT_POLL, KeyEffect.AGAIN, KeyEffect.AGAIN, KeyEffect.KEEP),
}

# Two actions that need the same thing cannot run together.
ROUND, COMMAND, FAULT = "the round", "the cluster's lock", "the hosts"
FAULTS = frozenset({"kill", "unplug", "fill"})
_EVERYTHING = frozenset({ROUND, COMMAND, FAULT})
_NEEDS = {
    **dict.fromkeys(("open", "close"), frozenset({ROUND})),
    **dict.fromkeys(("burst", "vote", "count"), frozenset({COMMAND})),
    **dict.fromkeys(FAULTS, frozenset({FAULT})),
    **dict.fromkeys(("add", "remove", "reset"), _EVERYTHING),
    "verify": frozenset({COMMAND, FAULT}),
}
_NEEDS_ON_DEMO = _NEEDS | {"burst": frozenset({ROUND, COMMAND}), "vote": frozenset({ROUND})}


def needs(state: State, action: str) -> frozenset[str]:
    return (_NEEDS_ON_DEMO if state.is_demo else _NEEDS)[action]


def decide(state: State, action: str) -> KeyEffect | Refusal:
    """The effect of a key. If it acts, the actions `in_the_way` are stopped first."""
    if action in state.working | state.waiting:
        return Refusal("is_running")
    for other in in_the_way(state, action):
        if not _gives_way(state, other, action):
            return Refusal("other_fault") if {action, other} <= FAULTS else Refusal("other_action", other)
    if action == "add" and state.has_added_collector:
        return Refusal("is_added")
    if action == "remove" and not state.has_added_collector:
        return Refusal("is_not_added")
    return round_step(state, action)


def in_the_way(state: State, action: str) -> list[str]:
    """The running actions that cannot go on beside this one."""
    running = sorted(state.working | state.waiting)
    return [other for other in running if needs(state, other) & needs(state, action)]


def _gives_way(state: State, running: str, action: str) -> bool:
    """A reset undoes all work. Nothing may meet a host that is half created or removed."""
    if needs(state, running) == _EVERYTHING:
        return False
    return action == "reset" or running in state.waiting


def uses_round(state: State, action: str) -> bool:
    return action in ROUND_KEYS and ROUND in needs(state, action)


def round_step(state: State, action: str) -> KeyEffect | Refusal:
    """The effect of a key on the round. No key leaves a round behind in which the room's votes are not counted."""
    if not uses_round(state, action):
        return KeyEffect.KEEP
    step = _STEPS[state.phase][ROUND_KEYS.index(action)]
    if step in (KeyEffect.AGAIN, KeyEffect.NEXT_POLL) and state.has_room_votes:
        is_still_open = state.phase is Phase.BURST
        return KeyEffect.KEEP if action == "open" and is_still_open else Refusal("room_has_voted")
    if step is KeyEffect.NEXT_POLL and not state.has_next_poll:
        return KeyEffect.AGAIN if state.is_demo else Refusal("all_closed")
    return step


def screen_after_key(state: State, screen: Screen, action: str) -> Screen:
    """O and E show the poll. Other keys keep the room's QR code in view, but leave a result, except C."""
    if action in ("open", "close"):
        return Screen.POLL
    is_over = state.phase in (Phase.COUNTING, Phase.RESULT)
    return Screen.MAIN if is_over and action != "count" else screen


def screen_after_change(state: State, screen: Screen) -> Screen:
    """The screen after the round has opened, closed or ended, by whichever hand. B and V keep theirs."""
    if state.phase is Phase.IDLE:
        return Screen.MAIN
    is_simulated = state.is_demo and {"burst", "vote"} & (state.working | state.waiting)
    return screen if is_simulated else Screen.POLL


def phase_of(poll_state: str, *, has_burst: bool) -> Phase:
    """The phase for a result of `Poll.state`."""
    if poll_state == "open":
        return Phase.BURST if has_burst else Phase.ROOM
    return {"unopened": Phase.IDLE, "final": Phase.RESULT}.get(poll_state, Phase.COUNTING)
