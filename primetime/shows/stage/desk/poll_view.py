"""One poll as the page draws it. Its state is the same for every link, because it comes from the cluster's records."""

from dataclasses import dataclass
from typing import Any

from primetime.data.storage.polls.records import Mark, Poll
from primetime.data.storage.polls.tally import Tally
from primetime.shows.polls import count_notes, doubts
from primetime.shows.polls.count_notes import CountNote
from primetime.topology.shows.schedule import Broadcast

OVERDUE_MS = 20_000  # after the time at which a result could have been final
LONGEST_TIMER_MS = 3_600_000  # a later closing has no countdown
LONGEST_OPEN_MS = 23 * 3_600_000  # `--at` takes less than a day

_STATES = {count_notes.REQUESTED: "counting", count_notes.PREVIEWED: "previewed", count_notes.HELD: "held"}
# The usual next step comes first. An open poll can have been opened by mistake, so it can begin again too.
_ACTIONS = {
    "unopened": ("open",),
    "open": ("close", "timer"),
    "closing": ("cut", "untime"),
    "closed": ("result", "undo"),
    "counting": ("undo",),
    "previewed": ("finalize", "undo"),
    "held": ("result", "undo"),
    "final": (),
    "rehearsed": (),
}


@dataclass(frozen=True)
class Round:
    """A round at one instant, with the note about its count and its live counts."""

    poll: Poll
    now_ms: int
    broadcast: Broadcast | None
    note: CountNote | None = None
    live: dict[str, int] | None = None

    @property
    def state(self) -> str:
        if self.poll.result:
            return "final" if self.poll.is_final else "rehearsed"
        state = self.poll.state(self.now_ms)
        return _STATES[self.note.state] if state == "closed" and self.note else state

    @property
    def votes(self) -> dict[str, int] | None:
        if self.poll.result:
            return self.poll.result.tally.votes
        return self.note.votes if self.note and self.note.votes else self.live

    @property
    def has_timer(self) -> bool:
        closed_ms = self.poll.window.closed_ms
        last_ms = min(self.now_ms + LONGEST_TIMER_MS, open_end_ms(self.poll, self.broadcast, self.now_ms) - 1)
        return self.state in ("open", "closing") and closed_ms <= last_ms

    @property
    def is_overdue(self) -> bool:
        if not (self.note and self.note.is_pending):
            return False
        return self.now_ms > self.note.final_from_ms + OVERDUE_MS

    @property
    def actions(self) -> list[str]:
        """Before the broadcast, a rehearsal comes first. During it there is none. An untimed show has both."""
        poll = self.poll
        is_ahead = self.broadcast is not None and self.now_ms < self.broadcast.begins.timestamp() * 1000
        rehearse = ["rehearse"] if is_ahead or not self.broadcast else []
        if not poll.marks:
            return [*rehearse, "open"] if is_ahead else ["open", *rehearse]
        actions = list(_ACTIONS[self.state])
        if self.state == "open" and self.has_timer:
            actions.append("untime")
        if self.state == "unopened":
            return actions
        if not poll.is_rehearsal:
            return [*actions, "again"]
        return [*actions, *rehearse, "open"] if self.state in ("closed", "held", "rehearsed") else [*actions, "open"]

    def to_json(self) -> dict[str, Any]:
        poll = self.poll
        votes = self.votes
        note = self.note
        choices = [{"label": label, "votes": votes and votes[choice]} for choice, label in poll.spec.choices.items()]
        return {
            "name": poll.name,
            "question": poll.spec.question,
            "round": poll.round,
            "state": self.state,
            "is_rehearsal": poll.is_rehearsal,
            "is_from_before": bool(doubts.off_air_until(poll, self.broadcast)) and not poll.result,
            "choices": choices,
            "total": votes and sum(votes.values()),
            "opened": _mark(poll.opened),
            "closed": _mark(poll.closed),
            "has_timer": self.has_timer,
            "final_from_ms": note and note.final_from_ms,
            "is_overdue": self.is_overdue,
            "cause": note and note.cause,
            "outcome": _outcome(poll, votes) if votes and (poll.result or self.state == "previewed") else None,
            "result": _result(poll),
        }


def open_end_ms(poll: Poll, broadcast: Broadcast | None, now_ms: int) -> int:
    """The closing of a round that is to stay open. No closing can be deleted, so it moves to the end of the show."""
    ends_ms = [now_ms + LONGEST_OPEN_MS]
    ends_ms += [mark.ends_ms for _, mark in poll.marks if mark.ends_ms]
    if broadcast:
        ends_ms.append(round(broadcast.until.timestamp() * 1000))
    return min(ends_ms)


def _mark(mark: Mark | None) -> dict[str, Any] | None:
    return {"at_ms": mark.at_ms, "by": mark.by} if mark and mark.at_ms else None


def _outcome(poll: Poll, votes: dict[str, int]) -> dict[str, Any]:
    first, second = sorted([*votes.values(), 0], reverse=True)[:2]
    leaders = [poll.spec.choices[choice] for choice in Tally(votes).leaders]
    return {"leaders": leaders, "votes": first, "margin": first - second}


def _result(poll: Poll) -> dict[str, Any] | None:
    result = poll.result
    if not result:
        return None
    return {
        "is_proved": not result.reservations,
        "uncounted": {kind: number for kind, number in result.tally.uncounted.items() if number},
        "is_authenticated": poll.is_authenticated,
        "clocks": result.clocks if result.doubts is None else {},
        "has_doubts": bool(result.doubts),
        "doubts_could_decide": result.doubts_could_decide,
        "ballots_sha256": result.ballots_sha256,
    }
