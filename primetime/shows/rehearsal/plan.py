"""The plan of a burst: its parameters, the bytes of each event, and the time of each request.

Everything is a deterministic function of (run, plan, number). So the generator need not store requests, and the
certificate can recompute what was sent. A change of an event's bytes needs a new BYTES_VERSION, so that older runs are
not compared with the wrong bytes.
"""

from __future__ import annotations

import json
import re
import zlib
from collections.abc import Container, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import chain, count, permutations
from typing import Any

from primetime.core.errors import UsageError
from primetime.core.event import MAX_POS_MS, SHOW
from primetime.shows.rehearsal.browsers import VIEWER, Browsers
from primetime.shows.rehearsal.ids import BLOCKS, MAX_UPDATES, PAIRS
from primetime.shows.rehearsal.race import Race

BYTES_VERSION = 3  # 2 lacks `choices`, and 1 also `viewer_tokens`
MAX_BATCH = 100  # events in one POST
MAX_USUAL_CONNECTIONS = 1024
SENDING_SHARE = 0.96  # of the burst's length, which leaves time for the last responses

_HEAD = b"POST /events HTTP/1.1\r\n%bHost: collector\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n["
# Ten consecutive events, typical after a question: five votes, three answers, a join and a share.
_KINDS = (
    b'"join","data":{"device":"%s"}}',
    b'"vote","data":{"poll":"q1","choice":"%s"}}',
    b'"vote","data":{"poll":"q1","choice":"%s"}}',
    b'"answer","data":{"question":"q1","choice":"%s"}}',
    b'"vote","data":{"poll":"q1","choice":"%s"}}',
    b'"answer","data":{"question":"q1","choice":"%s"}}',
    b'"vote","data":{"poll":"q1","choice":"%s"}}',
    b'"share","data":{"with":"%s"}}',
    b'"vote","data":{"poll":"q1","choice":"%s"}}',
    b'"answer","data":{"question":"q1","choice":"%s"}}',
)
POLL = re.compile(r"[a-z0-9][a-z0-9-]{0,31}")
_VOTE = b'"vote","data":{"poll":"%s","choice":"%s"}}'
_CHOICES = (b"a", b"b", b"c", b"a", b"b", b"a", b"d")  # 7 and 10 are coprime, so every type gets every choice


AUTO_CONNECTIONS = -1  # a number of connections that fits the rate


def usual_connections(updates: int, seconds: float, batch: int) -> int:
    """The default number of connections: 64, or more if the burst would otherwise wait for disks.

    A collector syncs its disk once for a group of requests, and each connection has one request waiting for it.
    """
    return min(MAX_USUAL_CONNECTIONS, max(64, round(updates / batch / seconds / 20)))


def undeclared_poll(declared: Container[str]) -> str:
    """A poll in which invented viewers can vote without changing a declared result: q1, or the next free one."""
    return next(f"q{number}" for number in count(1) if f"q{number}" not in declared)


def _in_template(text: str) -> bytes:
    """A text as it stands between the quotes of JSON, in a template for the operator %."""
    escaped = json.dumps(text, ensure_ascii=False)[1:-1]
    return escaped.replace("%", "%%").encode()


@dataclass(frozen=True)
class Plan:
    """Parameters of a rehearsal. Raises UsageError if they are invalid.

    `deadline_s` limits retries of a request, and the wait for any response. `stored_deadline_s` limits the wait after
    the last response until all events are readable. With `poll`, all events are votes in that poll. Otherwise they
    are a typical mix, with votes in `mix_poll`. With `choices`, viewers whom no other run has vote for these, and
    the first one wins.
    """

    show: str
    updates: int
    seconds: float
    batch: int = 10
    connections: int = AUTO_CONNECTIONS
    start_pos_ms: int = 60_000
    deadline_s: float = 60
    stored_deadline_s: float = 120
    poll: str = ""
    mix_poll: str = "q1"
    ahead_s: float = 0  # connections open so long before the burst, and stay idle
    viewer_tokens: bool = False  # each request comes from one viewer; otherwise each event has its own
    choices: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        if self.connections == AUTO_CONNECTIONS and self.batch > 0 and self.seconds > 0:
            object.__setattr__(self, "connections", usual_connections(self.updates, self.seconds, self.batch))
        if not SHOW.fullmatch(self.show):
            raise UsageError(f"{self.show!r} is not a valid name of a show", hint="write one like quiz-20261121")
        if not 1 <= self.updates <= MAX_UPDATES:
            raise UsageError(f"{self.updates} updates", hint=f"choose 1 to {MAX_UPDATES}")
        if not 1 <= self.batch <= MAX_BATCH:
            raise UsageError(f"a batch of {self.batch}", hint=f"choose 1 to {MAX_BATCH} updates")
        if self.choices and not self.poll:
            raise UsageError("choices need a poll", hint="name it with --poll")
        if self.poll and not self.choices and not POLL.fullmatch(self.poll):
            raise UsageError(f"{self.poll!r} is not a valid name of a poll", hint="write one like q2")
        if self.connections < 1:
            raise UsageError(f"{self.connections} connections", hint="choose at least 1")
        if self.seconds <= 0 or self.deadline_s <= 0 or self.stored_deadline_s <= 0:
            raise UsageError("a burst and its deadlines must be longer than 0 seconds")
        if self.start_pos_ms < 0 or self.start_pos_ms + self.duration_ms > MAX_POS_MS:
            raise UsageError(f"a burst of {self.seconds:g} s from {self.start_pos_ms} ms on exceeds the 24 h of a show")

    @property
    def duration_ms(self) -> int:
        return max(1, round(self.seconds * 1000))

    @property
    def sending_s(self) -> float:
        """The time in which requests are sent, so that the last response is still within the burst."""
        return self.seconds * SENDING_SHARE

    @property
    def requests(self) -> int:
        return -(-self.updates // self.batch)


@dataclass(frozen=True)
class Burst:
    """One run of a plan."""

    run: str
    plan: Plan

    @classmethod
    def from_fields(cls, fields: dict[str, Any]) -> Burst:
        """Restore a burst from `dataclasses.asdict`."""
        choices = tuple(fields["plan"].get("choices", ()))
        return cls(fields["run"], Plan(**fields["plan"] | {"choices": choices}))

    @cached_property
    def run_bytes(self) -> bytes:
        return self.run.encode()

    @cached_property
    def _viewer(self) -> bytes:
        """A viewer's name, to be formatted with a number."""
        return b"viewer-%b%%07d" % self.run_bytes[-8:].lower() if self.plan.choices else VIEWER

    @cached_property
    def _race(self) -> Race:
        return Race(self.run_bytes, self.plan.choices, self.plan.updates)

    @cached_property
    def _templates(self) -> tuple[bytes, ...]:
        """Templates of events, to be formatted with both parts of the id's end, the position and the viewer."""
        start = b'{"id":"%b%%b%%b","show":"%b",' % (self.run_bytes, self.plan.show.encode())
        start += b'"pos_ms":%d,"user":"' + self._viewer + b'","type":'
        if self.plan.choices:
            poll = _in_template(self.plan.poll)
            return tuple(start + _VOTE % (poll, _in_template(choice)) for choice in self._race.slots)
        if not self.plan.poll:
            kinds = [kind.replace(b'"q1"', b'"%b"' % self.plan.mix_poll.encode()) for kind in _KINDS]
            return tuple(start + kinds[number % 10] % _CHOICES[number % 7] for number in range(70))
        # Each poll has its own order of choices, so that polls have different winners.
        orders = list(permutations(b"abcd"))
        order = orders[zlib.crc32(self.plan.poll.encode()) % len(orders)]
        letters = {bytes([usual]): bytes([here]) for usual, here in zip(b"abcd", order, strict=True)}
        return tuple(start + _VOTE % (self.plan.poll.encode(), letters[choice]) for choice in _CHOICES)

    def pos_ms(self, number: int) -> int:
        """The position of event `number` in the show. Events are spread evenly over the burst."""
        return self.plan.start_pos_ms + number * self.plan.duration_ms // self.plan.updates

    def event(self, number: int) -> bytes:
        """The bytes of event `number`, about 150."""
        return self.events((number,))[0]

    def events(self, numbers: Sequence[int]) -> list[bytes]:
        """`event` of many numbers, in less time."""
        start_ms = self.plan.start_pos_ms
        duration_ms = self.plan.duration_ms
        updates = self.plan.updates
        templates = self._templates
        blocks = BLOCKS
        pairs = PAIRS
        template_count = len(templates)
        per_viewer = self.plan.batch if self.plan.viewer_tokens else 1
        kinds = self._kinds(numbers)
        return [
            templates[kind % template_count]
            % (
                blocks[number >> 10],
                pairs[number & 1023],
                start_ms + number * duration_ms // updates,
                number // per_viewer,
            )
            for kind, number in zip(kinds, numbers, strict=True)
        ]

    def _kinds(self, numbers: Sequence[int]) -> Sequence[int]:
        """For each event, a number that selects its template."""
        if self.plan.choices:
            return self._race.slots_of(numbers)
        # Votes in a poll are pseudo-random, so that the lead may change.
        return [zlib.crc32(b"%d" % number) for number in numbers] if self.plan.poll else numbers

    def numbers(self, request: int) -> range:
        """Numbers of the events in a request."""
        first = request * self.plan.batch
        return range(first, min(first + self.plan.batch, self.plan.updates))

    def http(self, request: int) -> bytes:
        """The complete request, identical for each attempt."""
        return self.http_of(range(request, request + 1))[0]

    def http_of(self, requests: range, token: str | Browsers = "") -> list[bytes]:
        """`http` of many requests, in less time, with a backend's token or from browsers with their own."""
        if (batch := self.plan.batch) == 1:
            bodies = self.events(requests)
        else:
            events = self.events(list(chain.from_iterable(map(self.numbers, requests))))
            bodies = [b",".join(events[first : first + batch]) for first in range(0, len(events), batch)]
        if isinstance(token, Browsers):
            return token.format_requests(self.plan.show, requests, bodies, self._viewer)
        authorization = f"Authorization: Bearer {token}\r\n".encode() if token else b""
        heads = {length: _HEAD % (authorization, length + 2) for length in set(map(len, bodies))}
        return [heads[len(body)] + body + b"]" for body in bodies]

    def due_s(self, request: int) -> float:
        """The time of a request in seconds after the start. Requests are spread evenly."""
        return request * self.plan.sending_s / self.plan.requests

    def released(self, elapsed_s: float) -> int:
        """The number of requests that are due after `elapsed_s`."""
        if elapsed_s < 0:
            return 0
        return min(self.plan.requests, int(elapsed_s * self.plan.requests / self.plan.sending_s) + 1)
