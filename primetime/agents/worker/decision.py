"""The worker's decision: a pure function from the instance's state to the next actions."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum

HEARTBEAT_S = 60.0  # a fifth of the lifecycle hook's timeout, which each heartbeat resets
RELEASE_AFTER_S = 60.0  # idle time before protection ends, so that it does not flap
SPOT_GRACE_S = 90.0  # how much of a spot interruption's two minutes jobs may use


class Action(Enum):
    """An idempotent step. The value is its log message."""

    PROTECT = "protect the instance from scale-in"
    RELEASE = "remove the scale-in protection"
    STOP = "stop receiving messages: the instance is terminating"
    GIVE_BACK = "return messages to their queues: spot interruption"
    HEARTBEAT = "send a heartbeat to the lifecycle hook"
    COMPLETE = "complete the lifecycle hook"
    LEAVE = "terminate the idle instance"


@dataclass(frozen=True)
class InstanceState:
    """Observed state of this EC2 instance. Durations are in seconds."""

    idle_s: float  # since the last message; 0 while one is in flight
    is_protected: bool | None = None  # from scale-in, as last set; None if unknown
    is_terminating: bool = False  # by its Auto Scaling group or by a spot interruption
    terminating_s: float = 0.0
    is_interrupted: bool = False  # a spot interruption ends it in two minutes
    is_stopped: bool = False  # the consumer receives no more messages
    since_heartbeat_s: float = 0.0
    is_spare: bool = False  # the group's desired capacity is above its minimum


def decide(state: InstanceState, leave_after_s: float) -> list[Action]:
    """Return the next actions, in order. A spare instance terminates after `leave_after_s` idle seconds (0: never)."""
    if not state.is_terminating:
        if not state.idle_s:
            return [] if state.is_protected is True else [Action.PROTECT]
        actions = []
        if state.is_protected is not False and state.idle_s >= RELEASE_AFTER_S:
            actions.append(Action.RELEASE)
        if leave_after_s and state.idle_s >= leave_after_s and state.is_spare:
            actions.append(Action.LEAVE)
        return actions
    actions = [] if state.is_stopped else [Action.STOP]
    if state.idle_s:
        actions.append(Action.COMPLETE)
    elif state.is_interrupted and state.terminating_s >= SPOT_GRACE_S:
        actions.append(Action.GIVE_BACK)
    elif state.since_heartbeat_s >= HEARTBEAT_S:
        actions.append(Action.HEARTBEAT)
    return actions
