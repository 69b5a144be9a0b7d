"""From what a worker sees of its instance to what it does next: a pure function."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum

HEARTBEAT_S = 60.0  # the hook's time begins anew: a fifth of what the hook gives
CALM_S = 60.0  # so long without a message before protection ends: it must not flap
TAKEN_S = 90.0  # of the two minutes that a spot market gives, so long jobs may go on


class Act(Enum):
    """One call. Each may be done twice."""

    PROTECT = "protect this instance from scaling in"
    RELEASE = "let scaling in choose this instance"
    STOP = "take no more messages: this instance ends"
    GIVE_BACK = "give messages back: the spot market takes this instance"
    HEARTBEAT = "ask the hook for more time"
    COMPLETE = "complete the hook"
    LEAVE = "end this instance: there has been nothing to do"


@dataclass(frozen=True)
class Seen:
    """The world at one moment. Times are seconds."""

    idle_s: float  # since the last message; 0 while there is one
    protected: bool | None = None  # as last told to EC2; None: not known
    going: bool = False  # its group wants it gone, or a spot market does
    going_s: float = 0.0
    taken_back: bool = False  # a spot market ends it in two minutes
    stopped: bool = False  # no more messages are taken
    silent_s: float = 0.0  # since the hook last heard of it
    spare: bool = False  # its group has more members than its minimum


def decide(seen: Seen, leave_after_s: float) -> list[Act]:
    """What to do now, in order. `leave_after_s`: without a message; 0: never."""
    if not seen.going:
        if not seen.idle_s:
            return [] if seen.protected is True else [Act.PROTECT]
        released = [] if seen.protected is False or seen.idle_s < CALM_S else [Act.RELEASE]
        leaves = leave_after_s and seen.idle_s >= leave_after_s and seen.spare
        return [*released, *([Act.LEAVE] if leaves else [])]
    stop = [] if seen.stopped else [Act.STOP]
    if seen.idle_s:
        return [*stop, Act.COMPLETE]
    if seen.taken_back and seen.going_s >= TAKEN_S:
        return [*stop, Act.GIVE_BACK]
    return [*stop, *([Act.HEARTBEAT] if seen.silent_s >= HEARTBEAT_S else [])]
