"""The live page's actions that open and close the room's poll, and let invented phones vote in it."""

from __future__ import annotations

import random
import secrets
from collections.abc import Callable
from dataclasses import replace
from functools import partial

from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.event import ulid
from primetime.core.texts import ENGLISH
from primetime.stage import actions
from primetime.stage.act import RECOVERY_S, Action, ActionContext, Cluster
from primetime.stage.cue_script import now_ms
from primetime.stage.phone_votes import NOT_OPEN, START_MS, Audience, vote_event
from primetime.stage.room import Room
from primetime.storage.polls.records import Tally
from primetime.workflows.polls import PollControl

LOOK_S = 5.0  # between two chances to end with the live page
BATCH = 20  # invented votes in one request


def with_poll_actions(room: Room, audience: Audience, control: Callable[[str], PollControl]) -> tuple[Action, ...]:
    """All actions of the page. `control` takes the name of a poll."""

    def open_poll(act: ActionContext) -> str:
        poll = room.upcoming()
        if not poll:
            raise PrimetimeError(act.text("all_closed"))
        act.cluster.require_same()
        control(poll.name).open()
        act.wait(lambda: room.takes_votes(poll.name), "waiting for the opening")
        return act.text("opened")

    def close_poll(act: ActionContext) -> str:
        current = room.current()
        if current.state(now_ms()) == "unopened":
            raise PrimetimeError(act.text("not_opened"))
        act.cluster.require_same()
        with audience.paused():  # until the room knows of the closing, so that no saved vote is late
            poll = control(current.name)
            poll.close()
            act.wait(lambda: not room.takes_votes(current.name), "waiting for the closing")
        act.print(act.text("closed"))
        for _ in range(round(RECOVERY_S / LOOK_S)):
            standing = poll.result(LOOK_S)
            if standing.is_final:
                return _final_line(act, standing.tally)
            if standing.verdict.is_failed:
                break
            act.sleep(0)
        raise NotAsDeclared(f"{act.texts('poll.provisional')}: {standing.verdict.reasons[0]}")

    def vote(act: ActionContext) -> str:
        return _invent_votes(act, room, audience) if room.takes_invented_votes() else actions.vote(act)

    return (
        *(replace(action, run=vote) if action.id == "vote" else action for action in actions.ACTIONS),
        Action("open", "o", ENGLISH("action.open"), "count the room's votes from now on", open_poll, obstacle=_remote),
        Action("close", "e", ENGLISH("action.close"), "close the vote, and count it", close_poll, obstacle=_remote),
    )


def _final_line(act: ActionContext, tally: Tally) -> str:
    uncounted = [
        f"{act.texts(f'notary.{kind}')}: {act.texts.format('{}', n)}." for kind, n in tally.uncounted.items() if n
    ]
    return " ".join([act.text("final", count=sum(tally.votes.values())), *uncounted])


def _invent_votes(act: ActionContext, room: Room, audience: Audience) -> str:
    """New phones vote with each call, and repeat a vote until it is saved. The line reveals no secret count."""
    act.cluster.require_same()
    poll = room.current()
    choices = list(poll.spec.choices)
    popularity = [1 / rank for rank in random.sample(range(2, len(choices) + 2), len(choices))]

    def invent(choice: str) -> bytes:
        event_id = ulid(now_ms(), secrets.randbits(80))
        return vote_event(event_id, room.show, START_MS, f"invented-{event_id.lower()}", poll.name, choice)

    def is_saved(events: list[bytes]) -> bool:
        response = audience.submit(poll.name, events)
        if response == NOT_OPEN:
            raise PrimetimeError(act.texts("poll.closed"))
        return response.status == 204

    for saved in range(0, actions.VOTES, BATCH):
        act.print(act.text("invented", count=saved))
        events = [invent(choice) for choice in random.choices(choices, popularity, k=BATCH)]
        waited_s = act.wait(partial(is_saved, events), "waiting for a collector")
        act.sleep(max(0.0, actions.VOTE_S * BATCH / actions.VOTES - waited_s))
    return act.text("invented", count=actions.VOTES)


def _remote(cluster: Cluster) -> str:
    """A stray key must not open or close a poll in production."""
    return "" if cluster.local else "only on local hosts"
