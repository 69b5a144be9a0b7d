"""Votes from phones in the room, which are sent to the collectors as normal events.

The page sends them with the browser client, so requests and answers are those of a collector. All input is validated,
since anyone in the network can send it.
"""

import http.client
import itertools
import re
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

import orjson

from primetime.core import http_client
from primetime.core.event import MAX_POS_MS, ULID
from primetime.core.poll_spec import PollSpec, place_of
from primetime.core.waiting import stretch
from primetime.shows.stage import clip
from primetime.shows.stage.room import Room, Voters

POLL, CHOICES = "room", ("a", "b", "c", "d")  # rehearsals never use this poll, so each phone is visible
START_MS = 3_600_000  # position of the room's votes, after those of any rehearsal
LETTERS = {POLL: PollSpec({choice: choice.upper() for choice in CHOICES})}
MAX_BYTES = 60_000  # of the browser client's largest request
MAX_BATCH = 100
PHONE_PER_S, ADDRESS_PER_S, ALL_PER_S = 5.0, 100.0, 200.0  # a whole room may be behind one address
RESPONSE_TIMEOUT_S = 4.0
_USER = re.compile(r"phone-[0-9a-z]{8,32}")
_FORGET = 10_000


@dataclass(frozen=True)
class VoteResponse:
    """The response to a phone: an HTTP status, and a message unless the vote was acknowledged (204).

    `received_ms` is the collector's time, or that of a refusal after which the phone must not send the vote again.
    """

    status: int
    sentence: str = ""
    received_ms: int = field(default=0, compare=False)


class PhoneVote(NamedTuple):
    """A valid vote. `opened_ms` is the opening that its phone has seen, if the phone says so."""

    event: bytes
    user: str
    poll: str
    opened_ms: object


TOO_MANY = VoteResponse(429, "Too many votes: try again in a second")
NOT_OPEN = VoteResponse(409, "Voting is not open")


class Allowance:
    """A rate limit of `per_s` for each name, with bursts of up to five seconds' worth."""

    def __init__(self, per_s: float, clock: Callable[[], float] = time.monotonic) -> None:
        self._per_s = per_s
        self._most = 5 * per_s
        self._clock = clock
        self._left: dict[str, tuple[float, float]] = {}  # name → (time, remaining)

    def take(self, name: str) -> bool:
        now = self._clock()
        if len(self._left) > _FORGET:
            self._left.clear()
        before, remaining = self._left.get(name, (now, self._most))
        remaining = min(self._most, remaining + (now - before) * self._per_s)
        self._left[name] = (now, remaining - 1 if remaining >= 1 else remaining)
        return remaining >= 1


class Audience:
    """The voters in the room. Votes go to `collectors` in turn."""

    def __init__(
        self,
        show: str,
        collectors: Sequence[tuple[str, int]],
        clock: Callable[[], float] = time.time,
        headers: Callable[[], dict[str, str]] = dict,
        room: Room | None = None,
    ) -> None:
        self._room = room or Room(show, LETTERS)
        self._show = show
        self.collectors = list(collectors)
        self._clock = clock
        self._headers = headers
        self.note_saved: Callable[[], None] = lambda: None
        self._turn = itertools.count()
        self._phones, self._addresses, self._all = map(Allowance, (PHONE_PER_S, ADDRESS_PER_S, ALL_PER_S))
        self._changed = threading.Condition()
        self._in_flight = 0
        self._is_paused = False
        self._received_ms = 0  # of the last vote

    def poll(self) -> dict[str, Any]:
        """The poll, and the position of its votes, `pos_ms`. That never changes, so their ids decide the order."""
        answer = self._room.answer(has_token=False)
        now_ms = max(self._now_ms(), self._received_ms)  # the collectors' clocks may be ahead
        return {**answer, "pos_ms": START_MS, "now_ms": now_ms, "since_ms": self._room.since_ms}

    def vote(self, body: bytes, who: str) -> VoteResponse:
        """Process a batch of votes in one poll from the address `who`. The phone splits a batch that is refused."""
        votes = parse_votes(body, self._show, self._room.specs_in_force())
        if len({vote.poll for vote in votes}) != 1:
            return VoteResponse(400, "Invalid vote")
        for vote in votes:
            if not (self._phones.take(vote.user) and self._addresses.take(who) and self._all.take("")):
                return TOO_MANY
        if not self._is_paused and not all(map(self._is_in_time, votes)):
            return replace(NOT_OPEN, received_ms=self._now_ms())
        return self.submit(votes[0].poll, [vote.event for vote in votes], is_real=True)

    def _is_in_time(self, vote: PhoneVote) -> bool:
        """A vote that has waited through a new round or a reset must not count afterwards."""
        return self._room.takes_votes(vote.poll) and vote.opened_ms in (None, self._room.opened_ms(vote.poll))

    def _now_ms(self) -> int:
        return int(self._clock() * 1000)

    def submit(self, poll: str, events: Sequence[bytes], *, is_real: bool = False) -> VoteResponse:
        """Send votes to a collector, unless they would be saved without counting."""
        with self._changed:
            if self._is_paused or not self._room.takes_votes(poll):
                return NOT_OPEN
            self._in_flight += 1
        try:
            current = self._room.current()
            response = self._send(b",".join(events))
            if is_real and response.status == 204 and poll == current.name:
                self._room.note_voters(current, Voters.PHONES)
            return response
        finally:
            with self._changed:
                self._in_flight -= 1
                self._changed.notify_all()

    @contextmanager
    def paused(self) -> Iterator[None]:
        """Refuse votes during the block, which begins when those on their way have an answer."""
        with self._changed:
            self._is_paused = True
            self._changed.wait_for(lambda: not self._in_flight)
        try:
            yield
        finally:
            self._is_paused = False

    def _send(self, events: bytes) -> VoteResponse:
        first = next(self._turn)
        collectors = self.collectors
        for attempt in range(len(collectors)):
            host, port = collectors[(first + attempt) % len(collectors)]
            connection = http_client.Connection(host, port, timeout=stretch(RESPONSE_TIMEOUT_S))
            try:
                status, sentence = connection.post_events(b"[%b]" % events, self._headers())
                if status != 204:
                    return VoteResponse(status, sentence)
                self.note_saved()
                self._received_ms = received_ms = connection.received_ms or self._now_ms()
                return VoteResponse(status, sentence, received_ms)
            except OSError, http.client.HTTPException:
                continue
            finally:
                connection.close()
        return VoteResponse(503, "No collector responds: your phone will try again")


def parse_votes(body: bytes, show: str, specs: Mapping[str, PollSpec] = LETTERS) -> list[PhoneVote]:
    """The votes of a phone's request. Empty if any of them is invalid."""
    try:
        batch = orjson.loads(body) if len(body) <= MAX_BYTES else None
    except orjson.JSONDecodeError:
        return []
    if not isinstance(batch, list) or len(batch) > MAX_BATCH:
        return []
    votes = [vote for fields in batch if (vote := _parse_vote(fields, show, specs))]
    return votes if len(votes) == len(batch) else []


def _parse_vote(fields: object, show: str, specs: Mapping[str, PollSpec]) -> PhoneVote | None:
    """Its event has only the fields that were checked, and the same bytes each time."""
    if not isinstance(fields, dict) or not isinstance(fields.get("data"), dict):
        return None
    id_, user, pos_ms = (fields.get(name) for name in ("id", "user", "pos_ms"))
    poll, choice, stated_place = (fields["data"].get(name) for name in ("poll", "choice", "place"))
    fits = isinstance(id_, str) and ULID.fullmatch(id_) and isinstance(user, str) and _USER.fullmatch(user)
    placed = type(pos_ms) is int and START_MS <= pos_ms <= MAX_POS_MS
    declared = {name: tuple(spec.choices) for name, spec in specs.items()}
    offered = dict.fromkeys((POLL, *clip.POLLS), CHOICES) | declared
    if not (fits and placed and isinstance(poll, str) and choice in offered.get(poll, ())):
        return None
    place = place_of(stated_place, specs[poll].votes_per_viewer if poll in specs else 1)
    if not place:
        return None
    event = vote_event(str(id_), show, fields["pos_ms"], str(user), poll, str(choice), place)
    return PhoneVote(event, str(user), poll, fields.get("opened_ms"))


def vote_event(id_: str, show: str, pos_ms: int, user: str, poll: str, choice: str, place: int = 1) -> bytes:
    vote = {"id": id_, "show": show, "pos_ms": pos_ms, "user": user, "type": "vote"}
    data: dict[str, str | int] = {"poll": poll, "choice": choice}
    if place > 1:
        data["place"] = place
    return orjson.dumps({**vote, "data": data})
