"""Records of polls: openings, closings, final results and read tokens.

A record is never changed, so the copies in HBase and Redis are merged by their union. Of plain openings and closings
the earliest counts, so they need only one store. Corrections, new rounds and results are decisions: HBase gives each
a revision, and the highest one counts.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import takewhile
from typing import Any, NamedTuple

import msgspec

from primetime.core.poll_spec import AFTER_CLOSE, LIVE, PollSpec
from primetime.data.storage.polls.tally import FaultyVotes, Tally

NEVER_MS = 1 << 62
LATEST_POLLS = 100

# Kinds of records.
OPENED = "opened"
CLOSED = "closed"
ENDED = "ended"  # a closing that was given without HBase, for any later round that only HBase had
RESULT = "result"
REHEARSED = "rehearsed"  # the result of a rehearsal, which no earlier version must take for a final one
TOKEN = "token"
REVOKED = "revoked"
REVISION = "revision"

AUTHENTICATING = frozenset({"marked", "required"})  # values of `collector_tokens`

Records = dict[str, str]  # `show:poll:name` → JSON


class Window(NamedTuple):
    """The times of receipt and the choices of valid votes. `closed_ms` is the first millisecond that is too late.

    A vote that names a round before `first_round` does not count. `previous_ms` is when the round before has ended,
    and 0 in the first one.
    """

    opened_ms: int
    closed_ms: int
    choices: frozenset[str]
    votes_per_viewer: int = 1
    first_round: int = 1
    previous_ms: int = 0

    def includes(self, received_ms: int) -> bool:
        return self.opened_ms <= received_ms < self.closed_ms

    def is_earlier_round(self, poll_round: object) -> bool:
        """Whether a vote with this `data.poll_round` was cast in an earlier round. The field is optional."""
        return type(poll_round) is int and 0 < poll_round < self.first_round


Windows = Mapping[tuple[str, str], Window]  # by show and poll


class Mark(msgspec.Struct, frozen=True):
    """An opening or a closing. `clocks`: collector → ms that its clock was ahead, for those that were off."""

    at_ms: int
    spec: PollSpec
    by: str = ""
    clocks: dict[str, int] = {}
    given_ms: int = 0  # the time of the command
    revision: int = 0  # of a decision
    unread: tuple[str, ...] = ()  # the stores that did not answer
    tokens: tuple[str, ...] = ()  # `collector_tokens` of the collectors that answered; "" for one of version 0.4.0
    grace: bool = False  # whether the time from `given_ms` to `at_ms` is a grace period
    rehearsal: bool = False
    ends_ms: int = 0  # when a rehearsal gives way to the next round, if its show has a time
    keeps_votes: bool = False  # the opener has said that votes from before the broadcast count
    final_from_ms: int = 0  # of a closing that desks are to count: until then, it can be undone

    @property
    def is_certain(self) -> bool:
        """Whether Redis cannot have a mark that overrides this one."""
        return self.revision > 0 or "Redis" not in self.unread


Marks = tuple[tuple[str, Mark], ...]  # (OPENED or CLOSED, mark). Each overrides the earlier ones of its kind


class Correction(NamedTuple):
    """A stated time. `mark` is OPENED or CLOSED, and `from_ms` is None if there was none."""

    mark: str
    from_ms: int | None
    to_ms: int
    by: str
    given_ms: int


class FinalResult(msgspec.Struct, frozen=True):
    """The recorded result of a round.

    `compared` is the evidence that no vote was missing, followed by the losses that were accepted. `doubts` is a
    sentence about the votes that were in doubt. If they could decide, an operator has had it recorded as counted.
    """

    opened: Mark
    closed: Mark
    tally: Tally
    at_ms: int
    ballots_sha256: str
    compared: tuple[str, ...]
    clocks: dict[str, int]
    marks: Marks = ()
    unverified_voters: dict[str, int] | None = None  # by choice; results up to version 0.5.0 lack it
    faulty: FaultyVotes | None = None  # results up to version 0.6.0 lack it
    doubts: str | None = None  # results up to version 0.12.0 lack these two
    doubts_could_decide: bool | None = None

    @property
    def reservations(self) -> tuple[str, ...]:
        return self.compared[1:]


@dataclass
class Poll:
    """A round of a poll in one broadcast. An opening at time 0 states that it was closed without being opened."""

    show: str
    name: str
    spec: PollSpec
    opened: Mark | None = None
    closed: Mark | None = None
    result: FinalResult | None = None
    marks: Marks = ()
    round: int = 1
    earlier: tuple[Poll, ...] = ()  # rounds

    @property
    def rounds(self) -> tuple[Poll, ...]:
        return (*self.earlier, self)

    @property
    def revision(self) -> int:
        """Grows with each decision and each round. The round after a rehearsal may begin without a decision."""
        decided = max((mark.revision for each in self.rounds for _, mark in each.marks), default=0)
        return decided + sum(earlier.is_rehearsal for earlier in self.earlier)

    @property
    def is_rehearsal(self) -> bool:
        return any(mark.rehearsal for _, mark in self.marks)

    @property
    def is_final(self) -> bool:
        return self.result is not None and not self.is_rehearsal

    @property
    def keeps_votes(self) -> bool:
        return any(mark.keeps_votes for _, mark in self.marks)

    def following(self, spec: PollSpec) -> Poll:
        """The next round, without any mark."""
        return Poll(self.show, self.name, spec, round=self.round + 1, earlier=self.rounds)

    def current(self, now_ms: int, spec: PollSpec | None = None) -> Poll:
        """This round, or the next one if this is a rehearsal whose show has gone on air."""
        has_ended = any(0 < mark.ends_ms <= now_ms for _, mark in self.marks)
        return self.following(spec or self.spec) if has_ended else self

    @property
    def corrections(self) -> Iterator[Correction]:
        """The stated times. A rehearsal has none, because its end is always set in advance."""
        times: dict[str, int] = {}
        for kind, mark in () if self.is_rehearsal else self.marks:
            if mark.revision and (kind in times or mark.at_ms != mark.given_ms):
                yield Correction(kind, times.get(kind) or None, mark.at_ms, mark.by, mark.given_ms)
            times[kind] = mark.at_ms

    @property
    def is_authenticated(self) -> bool | None:
        """Whether votes needed a token each time that the poll was opened or closed. None if that is unknown."""
        modes: set[str] = set()  # "" stands for an unknown mode
        for _, mark in self.marks:
            if mark.at_ms:
                modes.update(mark.tokens or ("",))
        if modes - AUTHENTICATING - {""}:
            return False
        if not modes or "" in modes:
            return None
        return True

    def record(self, name: str, value: object) -> Records:
        name_in_round = f"{self.round}.{name}" if self.round > 1 else name
        return record(self.show, self.name, name_in_round, value)

    @property
    def opened_ms(self) -> int | None:
        if not self.opened:
            return None
        return self.opened.at_ms or None

    @property
    def closed_ms(self) -> int | None:
        return self.closed.at_ms if self.closed else None

    @property
    def window(self) -> Window:
        spec = self.spec
        opened_ms = self.opened_ms or 0
        times = opened_ms, self.closed_ms or NEVER_MS
        ends_ms = [min(earlier.closed_ms or opened_ms, opened_ms) for earlier in self.earlier]
        rounds = self._first_round(), max(ends_ms, default=0)
        return Window(*times, frozenset(spec.choices), spec.votes_per_viewer, *rounds)

    def _first_round(self) -> int:
        """An opening that is set into the time of earlier rounds takes over the votes that phones cast there."""
        taken_over = list(takewhile(self._reaches_into, reversed(self.earlier)))
        return taken_over[-1].round if taken_over else self.round

    def _reaches_into(self, earlier: Poll) -> bool:
        closed = earlier.closed
        if not (self.opened_ms and closed):
            return False
        was_still_shown = self.opened_ms < closed.given_ms  # phones see a round until its closing is given
        if earlier.is_rehearsal:  # only the opening that has closed it has asked about its votes
            was_still_shown = was_still_shown and self.opened_ms == closed.at_ms
        return was_still_shown or self.opened_ms < closed.at_ms

    def state(self, now_ms: int) -> str:
        if self.result:
            return "final" if self.is_final else "closed"
        if self.closed and now_ms >= self.closed.at_ms:
            return "closed"
        if self.closed and (self.closed.grace or not self.closed.revision):  # a stated closing has no grace period
            return "closing"
        return "open" if self.opened and now_ms >= self.opened.at_ms else "unopened"

    def answer(self, now_ms: int, live_votes: Mapping[str, int] | None, *, has_token: bool) -> dict[str, Any]:
        """Return the poll as phones and graphics read it."""
        current = self.current(now_ms)
        if current is not self:
            return current.answer(now_ms, None, has_token=has_token)
        state = self.state(now_ms)
        is_spec_shown = has_token or self.spec.preview or state != "unopened"
        spec = self.spec if is_spec_shown else PollSpec({})
        is_over = state in ("closed", "final")
        are_votes_shown = has_token or spec.counts == LIVE or (spec.counts == AFTER_CLOSE and is_over)
        votes = self.result.tally.votes if self.result else live_votes
        return {
            "show": self.show,
            "poll": self.name,
            "question": spec.question,
            "choices": [{"choice": choice, "label": label} for choice, label in spec.choices.items()],
            "votes_per_viewer": spec.votes_per_viewer,
            "state": state,
            "final": self.is_final,
            "rehearsal": self.is_rehearsal,
            "opened_ms": self.opened_ms,
            "closed_ms": self.closed_ms,
            "round": self.round,
            "first_round": self._first_round(),
            "revision": self.revision,
            "votes": votes if are_votes_shown else None,
        }


def record(show: str, poll: str, name: str, value: object) -> Records:
    return {f"{show}:{poll}:{name}": msgspec.json.encode(value).decode()}


def split_key(key: str) -> tuple[str, str, str]:
    """Return (show, poll, name). Only the poll may contain a colon."""
    show, _, rest = key.partition(":")
    poll, _, name = rest.rpartition(":")
    return show, poll, name


def is_plain_mark(key: str) -> bool:
    """Whether a record is an opening or a closing without a revision. Only these can be given while HBase is down."""
    _, _, name = split_key(key)
    round_and_kind, *numbers = name.split("-")
    _, _, kind = round_and_kind.rpartition(".")
    return kind in (OPENED, CLOSED, ENDED) and len(numbers) == 1


def parse_polls(records: Records) -> dict[tuple[str, str], Poll]:
    """Return the latest round of each poll with an opening, a closing or a result. Other records are skipped."""
    rounds: dict[tuple[str, str, int], list[tuple[str, str]]] = {}
    endings: dict[tuple[str, str], list[tuple[int, Mark]]] = {}
    for key, text in sorted(records.items()):
        show, poll, name = split_key(key)
        round_and_kind, _, _ = name.partition("-")
        round_text, _, kind = round_and_kind.rpartition(".")
        if kind == ENDED:
            endings.setdefault((show, poll), []).append((int(round_text or 1), msgspec.json.decode(text, type=Mark)))
        if kind in (OPENED, CLOSED, RESULT, REHEARSED) and (not round_text or round_text.isdecimal()):
            rounds.setdefault((show, poll, int(round_text or 1)), []).append((kind, text))
    polls: dict[tuple[str, str], Poll] = {}
    for (show, poll, number), texts in sorted(rounds.items()):
        of_earlier_rounds = [mark for known, mark in endings.get((show, poll), ()) if known < number]
        marks, result = _parse_round(texts, of_earlier_rounds)
        earlier = polls[show, poll].rounds if (show, poll) in polls else ()
        last_marks = dict(marks)  # by kind
        opened = last_marks.get(OPENED)
        closed = last_marks.get(CLOSED)
        spec = (opened or last_marks[CLOSED]).spec
        polls[show, poll] = Poll(show, poll, spec, opened, closed, result, marks, number, earlier)
    return polls


def _parse_round(texts: list[tuple[str, str]], endings: list[Mark]) -> tuple[Marks, FinalResult | None]:
    result_text = dict(texts).get(RESULT) or dict(texts).get(REHEARSED)
    if result_text:
        result = msgspec.json.decode(result_text, type=FinalResult)
        return result.marks or ((OPENED, result.opened), (CLOSED, result.closed)), result
    marks = [(kind, msgspec.json.decode(text, type=Mark)) for kind, text in texts]
    marks += [closing for ending in endings if (closing := _as_closing(ending, marks))]
    marks.sort(key=_rank)
    return tuple(marks), None


def _rank(kind_and_mark: tuple[str, Mark]) -> tuple[int, int]:
    """The highest revision and the earliest time go last."""
    _, mark = kind_and_mark
    return mark.revision, -mark.at_ms


def _as_closing(ending: Mark, marks: list[tuple[str, Mark]]) -> tuple[str, Mark] | None:
    """The closing that an order would have given to a round with these marks, if it was open then."""
    before = [(kind, mark) for kind, mark in marks if mark.given_ms <= ending.given_ms]
    by_rank = dict(sorted(before, key=_rank))
    opened, closed = by_rank.get(OPENED), by_rank.get(CLOSED)
    if not opened or opened.at_ms >= ending.at_ms or (closed and closed.at_ms <= ending.at_ms):
        return None
    return CLOSED, msgspec.structs.replace(ending, revision=closed.revision if closed else 0)


def latest_polls(polls: Mapping[tuple[str, str], Poll]) -> list[Poll]:
    """Return the polls that shippers publish and repair, besides those of current shows."""
    by_age = sorted(polls.values(), key=lambda poll: poll.closed_ms or poll.opened_ms or 0)
    return by_age[-LATEST_POLLS:]


def parse_windows(records: Records) -> Windows:
    return {key: poll.window for key, poll in parse_polls(records).items()}


def parse_tokens(records: Records) -> dict[str, str]:
    """Return SHA-256 → show for the read tokens that are not revoked."""
    shows = {}
    revoked = set()
    for key in records:
        show, _, name = split_key(key)
        kind, _, digest = name.partition("-")
        if kind == TOKEN:
            shows[digest] = show
        elif kind == REVOKED:
            revoked.add(digest)
    return {digest: show for digest, show in shows.items() if digest not in revoked}
