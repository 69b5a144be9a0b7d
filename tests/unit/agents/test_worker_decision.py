"""The next action of a worker for its EC2 instance."""

from __future__ import annotations

import pytest

from primetime.agents.worker.decision import Act, Seen, decide

CASES = {
    "who works is protected": (Seen(0, protected=None), [Act.PROTECT]),
    "once": (Seen(0, protected=True), []),
    "a pause of a few seconds changes nothing": (Seen(5, protected=True), []),
    "after a minute without a message scaling in may choose it": (Seen(61, protected=True), [Act.RELEASE]),
    "after ten minutes it ends itself": (Seen(601, protected=False, spare=True), [Act.LEAVE]),
    "never below the minimum": (Seen(601, protected=False), []),
    "who has to go takes no more": (Seen(0, going=True, silent_s=0), [Act.STOP]),
    "and asks for time while it works": (Seen(0, going=True, stopped=True, silent_s=61), [Act.HEARTBEAT]),
    "and goes when it is done": (Seen(0.1, going=True, stopped=True), [Act.COMPLETE]),
    "an idle one goes at once": (Seen(100, going=True), [Act.STOP, Act.COMPLETE]),
    "a spot's jobs may go on for a while": (Seen(0, going=True, stopped=True, taken_back=True, going_s=60), []),
    "then others get them": (Seen(0, going=True, stopped=True, taken_back=True, going_s=91), [Act.GIVE_BACK]),
}


@pytest.mark.parametrize(("seen", "acts"), CASES.values(), ids=CASES)
def test_each_state_has_its_action(seen: Seen, acts: list[Act]) -> None:
    assert decide(seen, leave_after_s=600) == acts


def test_a_worker_stays_without_a_reason_to_terminate() -> None:
    assert decide(Seen(1e6, protected=False, spare=True), leave_after_s=0) == []
