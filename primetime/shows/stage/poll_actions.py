"""The live page's actions that open and close the room's poll, and let simulated phones vote in it."""

import random
import secrets
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial

from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.event import ulid
from primetime.core.texts import ENGLISH
from primetime.data.storage.polls.records import Poll
from primetime.shows.polls.actions.orders import PollControl
from primetime.shows.polls.results import Standing
from primetime.shows.polls.stores import NoStore
from primetime.shows.stage import actions, scale_actions
from primetime.shows.stage.act import Action, ActionContext, Cluster
from primetime.shows.stage.cue_script import now_ms
from primetime.shows.stage.machine import KeyEffect
from primetime.shows.stage.phone_votes import NOT_OPEN, START_MS, Audience, vote_event
from primetime.shows.stage.report_summary import require_passed, summary
from primetime.shows.stage.room import Room, Voters
from primetime.workflows.control.cluster_control import Ballot

LOOK_S = 3.0  # of one attempt at the result
BATCH = 20  # invented votes in one request


def with_poll_actions(room: Room, audience: Audience, control: Callable[[str], PollControl]) -> tuple[Action, ...]:
    """All actions of the page. `control` takes the name of a poll. On a demo, B and V vote in the room's poll."""
    polls = _PollActions(room, audience, control)
    on_demo = {"burst": polls.burst, "vote": polls.invent_votes} if room.is_demo else {}
    own = {"reset": polls.reset, **on_demo}
    usual = [replace(action, run=own.get(action.id, action.run)) for action in actions.ACTIONS]
    return (
        *usual,
        Action("open", "o", ENGLISH("action.open"), "count the room's votes from now on", polls.open, obstacle=_remote),
        Action("close", "e", ENGLISH("action.close"), "close the vote, and count it", polls.close, obstacle=_remote),
    )


class _PollActions:
    def __init__(self, room: Room, audience: Audience, control: Callable[[str], PollControl]) -> None:
        self._room = room
        self._audience = audience
        self._control = control
        self._last_winner = ""  # of a burst

    def open(self, act: ActionContext) -> str:
        step = self._take_step(act)
        room = self._room.on_screen()
        if step is KeyEffect.KEEP:
            return act.texts("poll.open") if room["has_gap"] else act.text("still_open", count=room["total"])
        return act.text("opened")

    def reset(self, act: ActionContext) -> str:
        with self._audience.paused():  # until the room knows that its round is gone
            try:
                return scale_actions.reset(act)
            finally:
                act.follow()

    def _take_step(self, act: ActionContext) -> KeyEffect:
        """Change the round as the state machine says for a fresh reading. Returns that step."""
        act.cluster.require_same()
        self._room.refresh()
        act.wait(lambda: self._has_stores_for(act.round_step()), act.waiting_for_store)
        if act.round_step() is KeyEffect.KEEP:
            return KeyEffect.KEEP
        with self._audience.paused():  # so that no vote is saved between the decision and its effect
            step = act.round_step()
            self._change_round(step)
            self._room.refresh()
        act.follow()
        return step

    def _has_stores_for(self, step: KeyEffect) -> bool:
        """A round can close in Redis alone, but only HBase knows which one is next."""
        return step in (KeyEffect.KEEP, KeyEffect.CLOSE) or (step is not KeyEffect.READ and self._room.store_answers())

    def _change_round(self, step: KeyEffect) -> None:
        poll = self._room.current()
        if step is KeyEffect.NEXT_POLL:
            poll = self._room.next_poll() or poll
        if step is KeyEffect.CLOSE:
            self._room.note_written(self._control(poll.name).close())
        elif step is not KeyEffect.KEEP:
            self._room.note_written(self._control(poll.name).open(again=step is KeyEffect.AGAIN))

    def close(self, act: ActionContext) -> str:
        self._take_step(act)
        poll = self._room.current()
        act.print(act.text("closed"))
        act.wait_for_counts()  # or a late reading would take the round's last votes for later events
        standing = self._count(act, poll)
        self._room.note_counted(poll)
        self._room.refresh()
        if not (standing.is_final and standing.verdict.is_proved):
            reason = standing.verdict.reasons[0]
            raise NotAsDeclared(reason if standing.is_final else f"{act.texts('poll.provisional')}: {reason}")
        act.follow()
        proof = act.snapshot().proof
        if proof.uncompared or proof.doubts or proof.comparing:  # the result proves only the time of its round
            act.print(act.text("comparing_rest"))
            with suppress(PrimetimeError):  # *missing* then stays unknown
                act.compare_all()
        return self._final_line(act, standing)

    def _count(self, act: ActionContext, poll: Poll) -> Standing:
        """Wait for a result that is final, or that more waiting cannot make final."""
        standing: Standing | None = None

        def is_decided() -> bool:
            nonlocal standing
            standing = None
            if self._room.store_answers():
                with suppress(NoStore):
                    standing = self._control(poll.name).result(LOOK_S, as_counted=self._room.is_demo)
            return standing is not None and (standing.is_final or standing.is_held or standing.verdict.is_failed)

        def awaited() -> str:
            if standing is None:
                return act.waiting_for_store()
            cause = f" ({standing.verdict.reasons[0]})" if act.texts == ENGLISH else ""
            return act.text("closed") + cause

        act.wait(is_decided, awaited)
        assert standing
        return standing

    def _final_line(self, act: ActionContext, standing: Standing) -> str:
        uncounted = standing.tally.uncounted
        if self._room.is_demo and standing.poll.round > 1:
            del uncounted["early"]  # these are the votes of earlier bursts
        sentences = [act.text("final", count=sum(standing.tally.votes.values()))]
        for kind, count in uncounted.items():
            if count:
                label = act.texts(f"notary.{kind}")
                sentences.append(act.texts.format("{}: {}.", label, count))
        return " ".join(sentences)

    def burst(self, act: ActionContext) -> str:
        """Each burst has a round of its own. An opening frees the ballots of the last one in the demo's small Redis."""
        act.print(act.text("opening"))
        step = self._take_step(act)
        poll = self._room.current()
        earlier_votes = self._room.on_screen()["total"] if step is KeyEffect.KEEP else 0
        phones = act.text("phones", count=act.goal)
        act.print(act.text("voting", phones=phones))
        ballot = Ballot(poll.name, self._next_ranking(poll), poll.show)
        note_burst = partial(self._room.note_voters, poll, Voters.BURST)
        certificate = act.burst(actions.BURST_S, ballot, poll.opened_ms, note_burst)
        line = require_passed(certificate, f"{act.text('have_voted', phones=phones)} {summary(certificate, act.texts)}")
        if act.cluster.nodes("redis"):
            votes = earlier_votes + certificate["acked"]
            actions.wait_for_tally(act, lambda: self._room.on_screen()["total"], votes)
        return line

    def _next_ranking(self, poll: Poll) -> tuple[str, ...]:
        """The choices in a random order, with another winner than last time."""
        ranking = random.sample(list(poll.spec.choices), len(poll.spec.choices))
        if ranking[0] == self._last_winner:
            ranking.reverse()
        self._last_winner = ranking[0]
        return tuple(ranking)

    def invent_votes(self, act: ActionContext) -> str:
        """New phones vote with each call, and repeat a vote until it is saved. The line reveals no secret count."""
        self._take_step(act)
        poll = self._room.current()
        choices = list(poll.spec.choices)
        ranks = random.sample(range(2, len(choices) + 2), len(choices))
        popularity = [1 / rank for rank in ranks]

        def invent(choice: str) -> bytes:
            event_id = ulid(now_ms(), secrets.randbits(80))
            return vote_event(event_id, poll.show, START_MS, f"invented-{event_id.lower()}", poll.name, choice)

        def is_saved(events: list[bytes]) -> bool:
            response = self._audience.submit(poll.name, events)
            if response == NOT_OPEN:
                raise PrimetimeError(act.texts("poll.closed"))
            return response.status == 204

        act.note_sending()
        batch_s = actions.VOTE_S * BATCH / actions.VOTES
        for saved in range(0, actions.VOTES, BATCH):
            act.print(act.text("invented", count=saved))
            events = [invent(choice) for choice in random.choices(choices, popularity, k=BATCH)]
            waited_s = act.wait(partial(is_saved, events), act.text("wait_collector"))
            act.sleep(max(0.0, batch_s - waited_s))
        return act.text("invented", count=actions.VOTES)


def _remote(cluster: Cluster) -> str:
    """A stray key must not open or close a poll in production."""
    return "" if cluster.local else "only on local hosts"
