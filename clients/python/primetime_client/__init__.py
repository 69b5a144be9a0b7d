"""A client for primetime's collectors: keeps each event on disk until a collector has acknowledged it.

One file, Python 3.9 or later, nothing but the standard library: copy it into your program. docs/develop/clients.md
explains its rules.

    with Client(["http://collector.example:8080"], "outbox.db") as client:
        client.send({"show": "quiz-20261121", "pos_ms": 2100000, "user": "u1", "type": "vote",
                     "data": {"poll": "q1", "choice": "a"}})
"""

from __future__ import annotations

import base64
import contextlib
import email.utils
import encodings.idna  # noqa: F401  # the sender would import it, and a fork during an import blocks the child
import http.client
import io
import itertools
import json
import math
import os
import random
import re
import secrets
import socket
import sqlite3
import threading
import time
import urllib.parse
import urllib.request
import weakref
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from concurrent.futures import Future
from types import SimpleNamespace
from typing import Any, Literal, NamedTuple

MAX_BATCH = 100  # events in one request
MAX_BODY = 200_000  # bytes of one request; a collector takes 256 KiB
MAX_RESENDS = 3  # of an event that its token did not verify, each time with a new token
TIMEOUT_S = 5.0  # a collector answers within 2 s, if only with 503
CONNECTING = 3  # times as long for a TLS handshake: in a crowd they queue
FIRST_PAUSE_S, LAST_PAUSE_S = 0.25, 30.0
GIVEN_UP_S = 300.0  # after which a call of `token` that has not returned is made again
RENEW_S, EXPIRING_S = 120.0, 20.0  # before a token ends: the next one is fetched, and this one is no longer sent
ADOPT_S = 5.0  # between looks for events that other processes have left in the outbox
BUSY_S = 30.0  # the longest wait for another process that writes to the outbox
SPARED_MS = 86_400_000  # how long another client's vote waits for a client with a token
VOTES_KEPT_MS = 30 * 86_400_000  # how long the outbox knows a viewer's places
REFUSED = (400, 413)  # it is the events' fault: sending the same again cannot help. Everything else is tried again.
POLL_STATES = ("unopened", "open", "closing", "closed", "final")
OLD_POLL_MS = 5000  # an older answer means that this collector has lost its stores
FRESH_POLL_MS = 5000  # for so long, an answer shows that the poll is open
HOLDING = ("waiting", "saved", "unknown")  # the states of votes that take a place
URGENCY = ("waiting", "unknown", "late", "unverified", "refused", "saved", "early")
ALPHABET = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"


class Unverified(ValueError):
    """An event does not count, because no token has verified it."""

    waiting = False  # whether it stays in the outbox until collectors accept the token


class Parked(NamedTuple):
    """An event that collectors refuse, or a vote that they could not verify, with the reason."""

    id: str
    event: bytes
    reason: str


class Vote(NamedTuple):
    """One of a viewer's votes. docs/develop/clients.md explains each `state`."""

    id: str
    place: int
    choice: str
    state: str


class VoteStatus(NamedTuple):
    """What a program tells the viewer."""

    vote: Vote | None  # the last one, unless another place has one in trouble
    instead: str | None  # the choice of the earlier vote that counts if `vote` does not
    counted: list[str | None]  # the choice that is known to count in each place


class _Answer(NamedTuple):
    """What a collector said; status 0 when there was no answer."""

    status: int
    said: str
    retry_after_s: float = 0.0
    timed_out: bool = False
    date: str = ""  # the header
    verified: str = ""  # the header Primetime-Verified
    received_ms: int = 0  # the header Primetime-Received
    is_unsent: bool = False  # there was no connection
    is_repeat: bool = False  # the same request has just got no answer

    @property
    def is_certain(self) -> bool:
        """Whether it shows when the events were stored, or that they were not. After a 503, they may be."""
        return not self.is_repeat and (self.is_unsent or self.received_ms > 0 or 400 <= self.status < 500)

    @property
    def reason(self) -> str:
        return f"{self.status} {self.said}" if self.status else self.said


class _Stubborn(NamedTuple):
    """An event that failed alone: it waits behind the others."""

    tries: int
    until: float  # monotonic
    reason: str


class _Resend(NamedTuple):
    """An event that waits for a new token, and the error that parks it if none comes."""

    tries: int
    event: bytes
    error: ValueError


class _Vote(NamedTuple):
    """A row of the outbox's table `votes`."""

    id: str
    show: str
    poll: str
    user: str
    place: int
    choice: str
    pos_ms: int
    round: int
    opened_ms: int


class _Outcome(NamedTuple):
    """A row of the outbox's table `outcomes`. The defaults are for a vote that has none."""

    revision: int | None = None  # of the poll, when the vote was cast
    names_round: bool = True
    unanswered: int = 1  # copies that may have arrived at an unknown time
    received_ms: int | None = None  # of the first verified copy with an answer
    refusal: str | None = None


class _Record(NamedTuple):
    vote: _Vote
    outcome: _Outcome
    is_waiting: bool


class Client:
    """`send` returns when the event is on this disk; a thread of its own takes it from there to a collector.

    `outbox` is an SQLite file. Processes with the same collectors and token may share it, and send what a crashed one
    has left, after 5 to 10 s. `waiting`, `flush` and `parked` cover the whole outbox.
    The client also works after a fork, but earlier futures resolve only in the parent. If your server forks without the
    hooks of `os.register_at_fork`, create the client after the fork, or the child may raise RuntimeError.
    The client respects the proxy variables and `SSL_CERT_FILE`.
    `token` fetches the viewer's token. It is called at the start, before the token ends, and when a collector does not
    accept the token. It returns False for a guest, or None if there is no token yet. While it raises, events wait.
    """

    def __init__(
        self,
        collectors: Sequence[str],
        outbox: str,
        timeout_s: float = TIMEOUT_S,
        token: Callable[[], str | Literal[False] | None] | None = None,
    ) -> None:
        if not collectors:
            raise ValueError("a client needs the address of a collector, for example http://collector.example:8080")
        addresses = [collectors] if isinstance(collectors, str) else collectors
        self._urls = [f"{address.rstrip('/')}/events" for address in addresses]
        self._timeout_s, self._token = timeout_s, token
        self._closed = False
        self._restarting: dict[int, threading.RLock] = {}  # by process, since an inherited lock may be held
        self._start(_Outbox(outbox))

    def _start(self, outbox: _Outbox) -> None:
        """Create everything that belongs to one process."""
        self._lines = [_Line(url, self._timeout_s) for url in self._urls]
        self._pass: str | Literal[False] | None = None  # the token in use; "": not yet; False: a guest; None: unknown
        self._refusals = 0  # answers 401 since the last 204
        self._asked_s = 0.0  # when `token` was called
        self._asks = 0  # calls since the last good token
        self._next_ask_s = 0.0  # the earliest call for which no request waits
        self._resends: dict[str, _Resend] = {}  # by id, of events that a token did not verify
        self._stale: str | None = None  # why those events wait for a new token
        self._abandoned: dict[str, _Resend] = {}  # those for which the backend has none
        self._uncounted: str | None = None  # why a vote that is not parked does not count
        self._skew_s: float | None = None  # the collector's clock minus this machine's
        self._said: list[Any] | None = None  # what it has said since; None: it is not being called
        self._outbox = outbox
        self._changed = threading.Condition()
        self._fresh = False  # whether `send` was called, or `token` has returned, since the last look
        self._is_urgent = False  # whether the pause after a failure ends at once
        self._most = MAX_BATCH  # events in the next request
        self._roof = MAX_BATCH  # above it, that grows slowly: a request of that many has timed out
        self._failures = 0
        self._failure: str | None = None  # why the last request was not acknowledged; None when it was
        self._stubborn: dict[str, _Stubborn] = {}
        self._saving: dict[str, list[Future[str]]] = {}  # by id
        self._sender = threading.Thread(target=self._run, name="primetime-client", daemon=True)
        self._sender.start()
        self._pid = os.getpid()

    def _restart_after_fork(self) -> None:
        """A child inherits no thread. It starts its own at the first use, so that other children stay idle."""
        if self._pid != (pid := os.getpid()):
            with self._restarting.setdefault(pid, threading.RLock()):
                if self._pid != pid:
                    self._start(self._outbox.reopen())

    def send(self, event: dict[str, Any]) -> str:
        """Keep an event and have it sent; its id. The id is made here unless the event has one, and never changes.

        Raises when the event cannot be kept. Once it is, it is delivered, or `trouble` says why it is not.
        """
        self._restart_after_fork()
        event_id, encoded = _identified(event)
        self._outbox.add(event_id, encoded)
        self._wake()
        return event_id

    def save(self, event: dict[str, Any]) -> Future[str]:
        """Like `send`. The future gets the id when a collector has the event on disk, or ValueError if it is refused.

        That error is `Unverified` after a lasting 401, or if the client has a `token` and a vote stays unverified.
        `close` cancels the future, and the event stays in the outbox.
        """
        self._restart_after_fork()
        event_id, encoded = _identified(event)
        with self._changed:
            self._outbox.add(event_id, encoded)
            return self._watch(event_id, encoded)

    def vote(
        self, poll: Mapping[str, Any], user: str, choice: str | int, *, place: int | None = None, pos_ms: float = 0
    ) -> Future[str]:
        """Like `save`, for a vote that outranks the one which it replaces. A parked vote gives its place back.

        `poll` is the latest answer of `follow_poll`. With one vote for each viewer, its `show` and `poll` are enough.
        `place` counts from 1, and defaults to the first free one, or the only one.
        Raises ValueError if no vote is left, or if the poll has no such place or choice.
        """
        self._restart_after_fork()
        with self._changed:
            with self._outbox.voting():
                vote = _next_vote(poll, self._outbox.votes(poll, user), user, choice, place, pos_ms)
                data: dict[str, Any] = {"poll": vote.poll, "choice": vote.choice}
                if poll.get("votes_per_viewer", 1) > 1:
                    data["place"] = vote.place
                # A vote that waits must not count in a later round. A final answer may be old: follow_poll ends there.
                names_round = bool(poll.get("round")) and not poll.get("final")
                if names_round:
                    data["poll_round"] = poll["round"]
                event = {"id": vote.id, "show": vote.show, "pos_ms": vote.pos_ms, "user": user, "type": "vote"}
                encoded = _encoded({**event, "data": data})
                self._outbox.add_vote(vote, _Outcome(poll.get("revision", 0), names_round, unanswered=0), encoded)
            return self._watch(vote.id, encoded)

    def votes(self, poll: Mapping[str, Any], user: str) -> list[Vote]:
        """The viewer's votes in this outbox, oldest first. A corrected time or a new round can change any state."""
        self._restart_after_fork()
        return _judge_together(_judge_alone(poll, self._outbox.votes(poll, user)))

    def vote_status(self, poll: Mapping[str, Any], user: str) -> VoteStatus:
        """What has become of the viewer's last vote, and which choices count."""
        self._restart_after_fork()
        return _status(poll, _judge_alone(poll, self._outbox.votes(poll, user)))

    def choices(self, poll: Mapping[str, Any], user: str) -> list[str | None]:
        """The viewer's choice in each place, or None for a free one. Votes that may still count are included."""
        return _by_place(poll, self.votes(poll, user), HOLDING)

    def votes_left(self, poll: Mapping[str, Any], user: str) -> int:
        """The number of the viewer's free places."""
        return self.choices(poll, user).count(None)

    def refresh_token(self) -> None:
        """Call `token` again, because the viewer has logged in or out."""
        self._restart_after_fork()
        with self._changed:
            self._pass = self._said = None
            self._next_ask_s = self._asks = self._refusals = 0
            self._outbox.retry_spared()
            self._wake(is_urgent=True)

    def _watch(self, event_id: str, event: bytes) -> Future[str]:
        future: Future[str] = Future()
        self._saving.setdefault(event_id, []).append(future)
        self._outbox.pin(event_id, event)
        self._wake(is_urgent=self._refusals > 0)
        return future

    def _wake(self, is_urgent: bool = False) -> None:
        with self._changed:
            self._fresh = True
            self._is_urgent |= is_urgent
            self._changed.notify_all()

    def _resolve(self, event_id: str, error: ValueError | None = None) -> None:
        self._stubborn.pop(event_id, None)
        self._resends.pop(event_id, None)
        with self._changed:
            futures = self._saving.pop(event_id, [])
        for future in filter(Future.set_running_or_notify_cancel, futures):
            if error:
                future.set_exception(error)
            else:
                future.set_result(event_id)

    def waiting(self) -> int:
        """How many events no collector has acknowledged yet, parked ones not counted."""
        self._restart_after_fork()
        return self._outbox.waiting()

    def parked(self) -> list[Parked]:
        """Events that were refused, each alone, and votes that stayed unverified. They stay until `take_parked`."""
        self._restart_after_fork()
        return self._outbox.parked()

    def take_parked(self) -> list[Parked]:
        """The same, and forget them: what is still wanted is mended and sent anew."""
        self._restart_after_fork()
        return self._outbox.take_parked()

    @property
    def trouble(self) -> str | None:
        """Why something that `send` took is not on a collector's disk, or does not count; None when all is well."""
        self._restart_after_fork()
        if reason := self._failure or self._stale or self._uncounted:
            return reason
        for stubborn in list(self._stubborn.values()):
            return f"{len(self._stubborn)} of the events cannot be delivered: {stubborn.reason}"
        return self._outbox.trouble()

    @trouble.setter
    def trouble(self, seen: str | None) -> None:
        self._failure, self._uncounted = seen, None  # programs forget what they have shown

    def flush(self, timeout_s: float) -> bool:
        """Wait until nothing waits any more; False when that takes longer than `timeout_s`."""
        self._restart_after_fork()
        deadline = time.monotonic() + timeout_s
        with self._changed:
            while not self._is_empty():
                left = deadline - time.monotonic()
                if left <= 0:
                    return False
                self._changed.wait(min(left, 1))
        return True

    def _is_empty(self) -> bool:
        try:
            return not self.waiting()
        except sqlite3.Error:  # the disk fails just now
            return False

    def close(self) -> None:
        """Stop sending. What waits stays in the outbox, for the next client."""
        self._closed = True
        self._restart_after_fork()
        self._wake()
        self._sender.join(self._timeout_s)
        for line in self._lines:
            line.end()
        self._sender.join()
        self._outbox.close()
        for futures in self._saving.values():
            for future in futures:
                future.cancel()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *raised: object) -> None:
        self.close()

    def _run(self) -> None:
        while not self._closed:
            self._fresh = self._is_urgent = False
            try:
                pause_s = self._step()
            except Exception as error:  # the outbox's disk, most likely: later events must not wait for ever
                pause_s = self._pause(f"the client failed: {error!r}")
            with self._changed:
                self._changed.notify_all()
                if pause_s is None:
                    self._changed.wait_for(lambda: self._closed or self._fresh, 1)
                else:
                    self._changed.wait_for(lambda: self._closed or self._is_urgent, pause_s)

    def _step(self) -> float | None:
        """Send one batch; how long to wait before the next one, None when there was nothing to send."""
        self._outbox.tidy()
        with self._changed:
            self._renew_token()
        while self._abandoned:  # without the lock, since futures run the program's callbacks
            event_id, resend = self._abandoned.popitem()
            self._abandon(event_id, resend.event, resend.error)
        with self._changed:  # not in the middle of a `save`
            self._outbox.adopt()
            held = {*self._stubborn, *(self._resends if self._stale else ())}
            batch = self._outbox.oldest(self._most, MAX_BODY, held) or self._overdue()
        if not batch:
            if not self._stubborn:
                self._failure = None
            return None
        ids = [event_id for event_id, _ in batch]
        answer = self._post(batch)
        if answer.status == 204:
            return self._acknowledged(self._hold_unverified(batch, answer))
        if answer.status == 401:
            return self._unauthorized(answer)
        if answer.status not in REFUSED:
            return self._failed(ids, answer)
        if len(batch) > 1:
            self._most = len(batch) // 2  # one of them is bad: halve until it is alone
            return 0
        # HTML is no collector's sentence but that of something between, which may say the same of every event
        if answer.said.startswith("<") and not self._others_pass(ids[0]):
            return self._failed(ids, answer)
        settle = self._resend if "than its token" in answer.said else self._park
        settle(*batch[0], ValueError(answer.reason))
        return 0

    def _unauthorized(self, answer: _Answer) -> float:
        """A lasting 401 ends each `save`. Its event still waits for a token, unless it is a guest's."""
        self._refusals += 1
        if self._refusals > MAX_RESENDS or self._pass is False:
            for event_id in list(self._saving):
                error = Unverified(answer.reason)
                if self._pass is False and (event := self._outbox.read(event_id)):
                    self._park(event_id, event, error)
                else:
                    error.waiting = True
                    self._resolve(event_id, error)
        if self._pass is not False:
            self._pass = None
        return self._pause(answer.reason, answer.retry_after_s)

    def _park(self, event_id: str, event: bytes, error: ValueError) -> None:
        self._outbox.note_refusal(event_id, event, "unverified" if isinstance(error, Unverified) else "refused")
        self._outbox.park(Parked(event_id, event, str(error)))
        self._resolve(event_id, error)

    def _hold_unverified(self, batch: list[tuple[str, bytes]], answer: _Answer) -> list[str]:
        """Keep or park the unverified votes of an acknowledged batch. Returns the ids of the other events."""
        digits, _, why = answer.verified.partition(" ")
        verified = []
        reason, done = f"the vote is unverified and does not count (token: {why})", []
        if self._pass and why not in ("", "stray"):  # after "stray", the token is still good for other events
            self._pass = None
        for place, (event_id, event) in enumerate(batch):
            if digits[place : place + 1] != "0" or json.loads(event).get("type") != "vote":
                done.append(event_id)
                verified.append((event_id, event))
            elif self._token:
                self._resend(event_id, event, Unverified(reason))
            else:
                self._uncounted = reason
                if self._outbox.spare(event_id):
                    self._stubborn.pop(event_id, None)
                else:
                    done.append(event_id)
                    self._outbox.note_refusal(event_id, event, "unverified")
        latest_ms = time.time_ns() // 1_000_000 + round(1000 * (self._skew_s or 0)) + 1000  # by the header Date
        self._outbox.note_receipt(verified, answer.received_ms or latest_ms)
        return done

    def _resend(self, event_id: str, event: bytes, error: ValueError) -> None:
        """Let an event wait for a new token, while the others go on. Park it if it has had all its tries."""
        tries = self._resends[event_id].tries if event_id in self._resends else 0
        if not self._token or self._pass is False or tries >= MAX_RESENDS:
            self._abandon(event_id, event, error)
            return
        self._resends[event_id] = _Resend(tries + 1, event, error)
        self._stubborn.pop(event_id, None)
        if not self._stale:
            self._next_ask_s = time.monotonic() + (_pause_s(tries + 2) if tries else 0)
        self._stale = str(error)

    def _abandon(self, event_id: str, event: bytes, error: ValueError) -> None:
        """Park an event that this client cannot verify, or leave it to the client that it came from."""
        if self._outbox.spare(event_id):
            self._uncounted = str(error)
            self._resolve(event_id, error)
        else:
            self._park(event_id, event, error)

    def _overdue(self) -> list[tuple[str, bytes]]:
        """An event that failed alone, to be sent alone again."""
        for event_id, stubborn in list(self._stubborn.items()):
            if stubborn.until <= time.monotonic():
                if event := self._outbox.read(event_id):
                    return [(event_id, event)]
                del self._stubborn[event_id]
        return []

    def _acknowledged(self, ids: list[str]) -> float:
        self._outbox.remove(ids)
        for event_id in ids:
            self._resolve(event_id)
        # after a split, grow again; slowly where a time-out has shown how much this connection carries
        doubled, one_more = min(self._roof, self._most * 2), min(MAX_BATCH, self._most + 1)
        self._most = doubled if self._most < self._roof else one_more
        self._roof = max(self._roof, self._most)
        self._failures, self._refusals, self._failure = 0, 0, None
        return 0

    def _failed(self, ids: list[str], answer: _Answer) -> float:
        """Not acknowledged, and perhaps stored: the same bytes are sent again.

        After a time-out they are fewer, since the uplink may be slow, and after a 429, which is about their number. So
        they are when it goes on, until the one event is alone that something between does not like.
        """
        if len(ids) > 1:
            too_many = answer.timed_out or answer.status == 429
            if too_many or self._failures > 2:
                self._most = len(ids) // 2
            if too_many:
                self._roof = self._most
            return self._pause(answer.reason, answer.retry_after_s)
        others_pass = self._others_pass(ids[0])
        before = self._stubborn.pop(ids[0], None)  # to its end
        tries = before.tries + 1 if before else 1
        if others_pass:
            self._stubborn[ids[0]] = _Stubborn(tries, time.monotonic() + _pause_s(tries), answer.reason)
            return 0
        self._stubborn[ids[0]] = _Stubborn(tries, 0, answer.reason)
        return self._pause(answer.reason, answer.retry_after_s)

    def _others_pass(self, event_id: str) -> bool:
        """Whether an event fails again while others are acknowledged."""
        return event_id in self._stubborn and not self._failures

    def _post(self, batch: list[tuple[str, bytes]]) -> _Answer:
        alone = self._stubborn.get(batch[0][0]) if len(batch) == 1 else None
        patience_s = self._timeout_s * min(8, 2 ** (alone.tries if alone else 0))
        if self._token and (self._pass is None or (self._pass == "" and self._next_ask_s <= time.monotonic())):
            self._wait_for_token(self._token)
        body = b"[" + b",".join([event for _, event in batch]) + b"]"
        self._outbox.note_copies(batch, 1)
        answer = self._lines[0].post(body, patience_s, self._pass or "")
        if answer.is_certain:
            self._outbox.note_copies(batch, -1)
        if answer.status == 204 and (date := email.utils.parsedate_tz(answer.date)):
            self._skew_s = email.utils.mktime_tz(date) - time.time()
        return answer

    def _renew_token(self) -> None:
        """Get a token before events need it, and replace it before it ends."""
        if not self._token:
            return
        if self._said:
            answer, self._said = self._said[0], None
            if not isinstance(answer, Exception):
                self._use_token(answer)
        if self._left_s() < EXPIRING_S:
            self._pass = self._said = None
        is_missing = (self._pass is None or self._stale) and self._next_ask_s <= time.monotonic()
        # Each try to renew it waits for half of the rest.
        if is_missing or self._left_s() < min(RENEW_S, time.monotonic() - self._asked_s):
            self._call_token(self._token)

    def _left_s(self) -> float:
        """The time until the token ends. The monotonic clock stops while a machine sleeps."""
        ends = re.match(r"v1\.(\d+)", self._pass or "")
        return int(ends[1]) - time.time() - (self._skew_s or 0) if ends else float("inf")

    def _use_token(self, token: str | Literal[False]) -> None:
        before, self._pass = self._pass, token
        if token and before == "":
            self._outbox.retry_spared()
        if self._stale and (token != "" or before == ""):  # after the first "not yet", events wait for one more call
            self._stale = None
            if not token:
                self._abandoned.update(self._resends)
        if token and self._left_s() >= EXPIRING_S:
            self._asks = 0
        elif token and self._skew_s is None:  # this machine's clock may be wrong, which the first 204 will show
            self._skew_s = self._left_s() - 3 * RENEW_S

    def _call_token(self, token: Callable[[], object]) -> list[Any]:
        """Call `token` in a thread, since its server may never answer. Returns the list that gets its result."""
        if self._said is None or time.monotonic() > self._asked_s + GIVEN_UP_S:
            said: list[Any] = []

            def ask() -> None:
                try:
                    said.append(_fetch_token(token))
                except Exception as error:
                    said.append(error)
                self._wake()

            self._said, self._asked_s, self._asks = said, time.monotonic(), self._asks + 1
            self._next_ask_s = self._asked_s + _pause_s(self._asks) * (1 if self._stale else 10)
            threading.Thread(target=ask, name="primetime-token", daemon=True).start()
        return self._said

    def _wait_for_token(self, token: Callable[[], object]) -> None:
        with self._changed:
            answer = self._call_token(token)
            self._changed.wait_for(lambda: self._closed or bool(answer), self._timeout_s * CONNECTING)
            if not answer:
                raise TimeoutError("closed before there was a token" if self._closed else "`token` does not return")
            if answer is not self._said:  # it is from before `refresh_token`
                self._wait_for_token(token)
                return
            self._said = None
            if isinstance(answer[0], Exception):
                raise answer[0]
            self._use_token(answer[0])

    def _pause(self, trouble: str, retry_after_s: float = 0) -> float:
        """How long to wait before the next request, which goes to the next collector."""
        self._failure = trouble
        self._lines.append(self._lines.pop(0))
        self._failures += 1
        return min(retry_after_s, LAST_PAUSE_S) + _pause_s(self._failures)


def _judge_alone(poll: Mapping[str, Any], records: list[_Record]) -> list[Vote]:
    """Each vote with the state that it would have without later ones. The browser client has the same rules."""
    current = [record for record in records if not _is_from_before_reset(poll, record)]
    return [Vote(each.vote.id, each.vote.place, each.vote.choice, _state_of(poll, each)) for each in current]


def _judge_together(alone: list[Vote]) -> list[Vote]:
    later: dict[int, set[str]] = {}  # place → the states of its later votes
    votes = []
    for vote in reversed(alone):
        states = later.setdefault(vote.place, set())
        votes.append(vote._replace(state=_state_beside(vote.state, states)))
        states.add(vote.state)
    return votes[::-1]


def _status(poll: Mapping[str, Any], alone: list[Vote]) -> VoteStatus:
    last_in_place = {vote.place: vote for vote in alone}
    latest_first = sorted(last_in_place.values(), reverse=True)
    vote = min(latest_first, key=lambda each: URGENCY.index(each.state), default=None)
    instead = None
    if vote and vote.state != "saved":
        earlier = [each for each in alone if each.place == vote.place and each.id < vote.id]
        rivals = [each for each in earlier if each.state in ("saved", "unknown")]
        instead = rivals[-1].choice if rivals and rivals[-1].state == "saved" else None
    return VoteStatus(vote, instead, _by_place(poll, _judge_together(alone), ["saved"]))


def _is_from_before_reset(poll: Mapping[str, Any], record: _Record) -> bool:
    """Only a new revision can move an opening to a later time, or take it away. Otherwise the poll is a new one."""
    seen_ms = record.vote.opened_ms
    revision = record.outcome.revision
    if not seen_ms or revision is None or poll.get("revision", math.inf) > revision:
        return False
    return bool((poll.get("opened_ms") or math.inf) > seen_ms)


def _state_of(poll: Mapping[str, Any], record: _Record) -> str:
    """A vote's state on its own. A copy that got no answer may have arrived at any earlier time."""
    vote, outcome, is_waiting = record
    opened_ms = poll.get("opened_ms") or 0
    is_late = (outcome.received_ms or 0) >= (poll.get("closed_ms") or math.inf)
    is_cast_before_opening = vote.opened_ms < opened_ms
    if outcome.names_round and vote.round < poll.get("first_round", poll.get("round", 1)):
        return "late" if is_late else "early"
    if outcome.received_ms:
        if outcome.received_ms < opened_ms:
            return "early"
        if is_late:
            return "unknown" if outcome.unanswered else "late"
        if outcome.unanswered and is_cast_before_opening and poll.get("round", 1) > 1:
            return "unknown"  # it belongs to the round of its first copy
        may_have_closed = outcome.received_ms > poll.get("now_ms", math.inf) + FRESH_POLL_MS
        return "waiting" if may_have_closed and not poll.get("final") else "saved"
    if outcome.refusal:
        return "unknown" if outcome.refusal == "unverified" and outcome.unanswered else outcome.refusal
    if is_waiting:
        return "unknown" if outcome.unanswered and poll.get("state") in ("closed", "final") else "waiting"
    return "early" if is_cast_before_opening else "unknown"  # the event is gone, and no answer was noted


def _state_beside(state: str, later: set[str]) -> str:
    """A vote's state, given those of the later votes in its place."""
    if state in HOLDING and "saved" in later:
        return "replaced"
    return "unknown" if state == "saved" and "unknown" in later else state


def _by_place(poll: Mapping[str, Any], votes: list[Vote], states: Collection[str]) -> list[str | None]:
    """For each place, the choice of its last vote in one of these states."""
    latest = {vote.place: vote.choice for vote in votes if vote.state in states}
    return [latest.get(index + 1) for index in range(poll.get("votes_per_viewer", 1))]


def _next_vote(
    poll: Mapping[str, Any], records: list[_Record], user: str, choice: object, place: int | None, pos_ms: float
) -> _Vote:
    taken = _by_place(poll, _judge_alone(poll, records), HOLDING)
    offered = [each["choice"] for each in poll.get("choices", ())]
    accepted = [record.vote for record in records if not record.outcome.refusal]
    round_ = poll.get("round", 1)
    if not user or not isinstance(user, str):
        raise ValueError("a vote needs the viewer's name, as a string")
    if choice is None or (offered and str(choice) not in offered):
        raise ValueError(f"the poll {poll['poll']} has no choice {choice}")
    if place is None:
        if len(taken) > 1 and None not in taken:
            raise ValueError(f"all {len(taken)} votes are used: pass the place of the one to change")
        # Another correction of the opening can let an early vote count again. So the place used last is taken last.
        used = {vote.place: vote.id for vote in accepted if vote.round == round_ and vote.opened_ms}
        free = [number for number, held in enumerate(taken, 1) if held is None]
        place = min(free or [1], key=lambda number: used.get(number, ""))
    elif type(place) is not int or not 1 <= place <= len(taken):
        raise ValueError(f"the place must be a number from 1 to {len(taken)}, not {place!r}")
    replaced = [vote for vote in accepted if vote.place == place]
    event_id = _id_after(records[-1].vote.id) if records else new_id()
    pos_ms = max([round(pos_ms), *(vote.pos_ms for vote in replaced)])
    opened_ms = 0 if poll.get("state") == "unopened" else poll.get("opened_ms") or 0
    return _Vote(event_id, poll["show"], str(poll["poll"]), user, place, str(choice), pos_ms, round_, opened_ms)


def follow_poll(
    collectors: Sequence[str],
    show: str,
    poll: str,
    *,
    token: str = "",
    every_s: float = 2.0,
    all_rounds: bool = False,
    on_trouble: Callable[[str], object] = lambda reason: None,
) -> Iterator[dict[str, Any]]:
    """Yield the answers of GET /polls/SHOW/POLL until the result is final, or with `all_rounds` for ever.

    The state goes back only with a new `revision`. `token` is a read token, for secret counts. A failed request goes
    to `on_trouble`, and is repeated.
    """
    path = f"/polls/{show}/{urllib.parse.quote(poll, safe='')}"
    urls = [address.rstrip("/") + path for address in ([collectors] if isinstance(collectors, str) else collectors)]
    failures, reached = 0, (0, 0)
    while True:
        request = urllib.request.Request(urls[0], headers={"Authorization": f"Bearer {token}"} if token else {})
        try:
            with urllib.request.urlopen(request, timeout=TIMEOUT_S) as response:
                answer = json.load(response)
            state, failures = POLL_STATES.index(answer["state"]), 0
        except (OSError, ValueError, KeyError, TypeError, http.client.HTTPException) as error:
            is_unopened = getattr(error, "code", 0) == 404  # a list of choices is 404 until it opens
            answer, failures = None, 0 if is_unopened else failures + 1
            on_trouble(f"{urls[0]}: {error}")
        else:
            if (progress := (answer.get("revision", 0), state)) >= reached:
                reached = progress
                yield answer
                if answer["final"] and not all_rounds:
                    return
        if not answer or answer["age_ms"] > OLD_POLL_MS:
            urls.append(urls.pop(0))
        time.sleep(max(every_s * random.uniform(0.75, 1.25), _pause_s(failures) if failures else 0))


class _Line:
    """A kept connection to one collector, by the proxies that the environment names."""

    def __init__(self, url: str, timeout_s: float) -> None:
        self._url, self._timeout_s = url, timeout_s
        self._http: http.client.HTTPConnection | None = None
        self._ended = False
        self._has_sent = False  # whether the present request may have left

    def post(self, body: bytes, patience_s: float, token: str = "") -> _Answer:
        """An answer within a few times `patience_s`, however slowly it comes."""
        kept = self._http is not None
        self._has_sent = False
        try:
            return self._ask(body, patience_s, {"Authorization": f"Bearer {token}"} if token else {})
        except Exception as error:  # addresses, proxies and answers may be wrong in more ways than are listed
            self._forget()
            if kept and not self._ended and isinstance(error, (ConnectionError, http.client.BadStatusLine)):
                # Most likely, it was closed while nothing was sent.
                return self.post(body, patience_s, token)._replace(is_repeat=True)
            timed_out = isinstance(error, (TimeoutError, socket.timeout))
            said = f"no answer from {self._url}: {str(error) or repr(error)}"
            return _Answer(0, said, timed_out=timed_out, is_unsent=not self._has_sent)

    def end(self) -> None:
        """End what is under way in another thread."""
        self._ended = True
        with contextlib.suppress(AttributeError, OSError):  # it may end at this moment
            self._http.sock.shutdown(socket.SHUT_RDWR)  # type: ignore[union-attr]

    def _forget(self) -> None:
        if self._http:
            self._http.close()
        self._http = None

    def _ask(self, body: bytes, patience_s: float, headers: dict[str, str]) -> _Answer:
        if self._http is None:
            self._http, self._target, self._headers = _connection(self._url, self._timeout_s)
            self._http.response_class = _Timely
            self._http.connect()
        assert self._http.sock
        self._http.sock.settimeout(patience_s)
        self._has_sent = True
        self._http.request("POST", self._target, body, {**self._headers, **headers})
        with self._http.getresponse() as answer:
            said = answer.read(1000).decode(errors="replace").strip()
            after = answer.headers.get("Retry-After", "")
            where = answer.headers.get("Location")
            if not answer.isclosed() or answer.will_close:
                self._forget()
            seconds = float(after) if re.fullmatch("[0-9]{1,9}", after) else 0.0
            said += f" (it leads to {where})" if where else ""
            date, verified = (answer.headers.get(name, "") for name in ("Date", "Primetime-Verified"))
            received = answer.headers.get("Primetime-Received", "")
            received_ms = int(received) if re.fullmatch("[0-9]{1,15}", received) else 0
            return _Answer(answer.status, said, seconds, date=date, verified=verified, received_ms=received_ms)


def _connection(url: str, timeout_s: float) -> tuple[http.client.HTTPConnection, str, dict[str, str]]:
    """A connection that is not open yet, what to ask on it for, and with which headers."""
    parts = urllib.parse.urlsplit(url)
    secure = parts.scheme == "https"
    host, path = parts.netloc.rpartition("@")[2], parts.path
    headers = {"Content-Type": "application/json"}
    proxy = "" if urllib.request.proxy_bypass(host) else urllib.request.getproxies().get(parts.scheme, "")
    through = urllib.parse.urlsplit(proxy if "://" in proxy else f"//{proxy}")
    entry = through.netloc.rpartition("@")[2] or host
    made: http.client.HTTPConnection
    if secure:
        made = http.client.HTTPSConnection(entry, timeout=timeout_s * CONNECTING)
    else:
        made = http.client.HTTPConnection(entry, timeout=timeout_s)
    if not proxy:
        return made, path, headers
    login = {}
    if through.username:
        words = f"{urllib.parse.unquote(through.username)}:{urllib.parse.unquote(through.password or '')}"
        login = {"Proxy-Authorization": f"Basic {base64.b64encode(words.encode()).decode()}"}
    if secure:
        made.set_tunnel(host, headers=login)
        return made, path, headers
    return made, url, {**headers, **login}


class _Timely(http.client.HTTPResponse):
    """An answer that has to be there within the socket's time-out as a whole, not byte for byte."""

    def __init__(self, sock: Any, *more: Any, **named: Any) -> None:
        answer = io.BufferedReader(_Reader(sock))
        super().__init__(SimpleNamespace(makefile=lambda mode: answer), *more, **named)  # type: ignore[arg-type]


class _Reader(io.RawIOBase):
    def __init__(self, sock: Any) -> None:
        self._sock, self._raw = sock, sock.makefile("rb", buffering=0)
        self._until = time.monotonic() + sock.gettimeout()

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int | None:
        left = self._until - time.monotonic()
        if left <= 0:
            raise TimeoutError("timed out")
        self._sock.settimeout(left)
        return self._raw.readinto(buffer)  # type: ignore[no-any-return]

    def close(self) -> None:
        self._raw.close()
        super().close()


class _Database:
    """An SQLite connection that is closed during a fork: a child that inherits one believes that it has its locks."""

    def __init__(self, path: str) -> None:
        self.lock, self.is_closed = threading.RLock(), False
        self.path = path
        self._db: sqlite3.Connection | None = None
        with _forking:
            self.path = self.do("pragma database_list")[0][2]  # absolute; empty if it is in memory
            _databases.add(self)

    def do(self, statement: str, values: Sequence[Any] = ()) -> list[Any]:
        with self.lock:
            if self.is_closed:
                raise sqlite3.ProgrammingError("the client is closed")
            self._db = self._db or self._connect()
            return self._db.execute(statement, values).fetchall()

    def _connect(self) -> sqlite3.Connection:
        deadline = time.monotonic() + BUSY_S
        while True:
            db = sqlite3.connect(self.path, timeout=BUSY_S, check_same_thread=False, isolation_level=None)
            try:
                db.execute("pragma journal_mode = wal")  # does not wait for a process that does the same
                db.execute("pragma synchronous = full")  # an event that `send` took survives a power cut
                return db
            except sqlite3.Error as error:
                db.close()
                if "locked" not in str(error) or time.monotonic() > deadline:
                    raise
                time.sleep(_pause_s(1))

    def disconnect(self) -> None:
        if self._db:
            self._db.close()
        self._db = None


_databases: weakref.WeakSet[_Database] = weakref.WeakSet()
_forking = threading.RLock()
_paused: list[_Database] = []


def _before_fork() -> None:
    _forking.acquire()
    for database in list(_databases):
        database.lock.acquire()
        _paused.append(database)
        if database.path:
            database.disconnect()


def _after_fork() -> None:
    while _paused:
        _paused.pop().lock.release()
    _forking.release()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_parent=_after_fork, after_in_child=_after_fork)

_VOTES_TABLE = (
    f"create table if not exists votes ({', '.join(_Vote._fields)}, primary key (id)) without rowid",
    "create index if not exists votes_by_user on votes (user, show, poll)",
    f"create table if not exists outcomes (id, {', '.join(_Outcome._fields)}, primary key (id)) without rowid",
    "drop trigger if exists free_place",  # with which earlier versions forget a parked vote
)


class _Outbox:
    """Events in the order in which they were sent, on disk, which may be full or fail at any time.

    Each process sends its own events, and adopts those that stay in the file. An event that two send is stored once.
    """

    def __init__(self, path: str) -> None:
        self._db = _Database(path)
        self._lock, self._do = self._db.lock, self._db.do
        self._queue: dict[str, bytes | None] = {}  # the ids to send, with the event if it is pinned
        self._adopted: set[str] = set()
        self._spared: set[str] = set()  # adopted, and left to a client that has a token
        self._seen: set[str] | None = None  # in the file at the last look
        self._next_look_s = 0.0
        self._settled: set[str] = set()  # acknowledged, and not removed yet
        self._refused: dict[str, Parked] = {}  # parked, and not written yet
        self._notes: list[tuple[list[str], str, Sequence[Any]]] = []  # changes of outcomes that are not written yet
        self._trouble: str | None = None
        self._do(
            "create table if not exists events"
            " (place integer primary key, id text unique not null, event blob not null, refused text)"
        )

    def reopen(self) -> _Outbox:
        """The outbox for a child process. A server in C may have forked without calling `_before_fork`."""
        if not self._lock.acquire(timeout=1):
            raise RuntimeError("this process was forked while the outbox was in use: create the client after the fork")
        self._db.disconnect()
        self._lock.release()
        outbox = _Outbox(self._db.path)
        outbox._seen = set()  # the parent still sends its events
        if self._db.is_closed:
            outbox.close()
        return outbox

    def add(self, event_id: str, event: bytes) -> None:
        with self._lock:
            self.tidy()
            # the very same again is no fault: a program may repeat what it is not sure of
            if not self._do("select 1 from events where id = ? and event = ?", (event_id, event)):
                self._do("insert into events (id, event) values (?, ?)", (event_id, event))
            self._queue.setdefault(event_id)

    def pin(self, event_id: str, event: bytes) -> None:
        """Send this event even if another process settles it first, since a future needs the answer."""
        with self._lock:
            self._queue[event_id] = event
            self._adopted.discard(event_id)

    def adopt(self) -> None:
        """Queue the events that were in the file at the start, or at two looks in a row."""
        if self._seen is not None and (time.monotonic() < self._next_look_s or len(self._queue) > 10 * MAX_BATCH):
            return
        with self._lock:
            waiting = self._waiting_ids()
            left = [each for each in waiting if each not in self._queue and (self._seen is None or each in self._seen)]
            self._adopted.update(left)
            self._queue = {**dict.fromkeys(left), **self._queue}
            self._seen, self._next_look_s = set(waiting), time.monotonic() + ADOPT_S

    def spare(self, event_id: str) -> bool:
        """Leave an event in the file for another client. False if it is this client's own, or too old."""
        with self._lock:
            if event_id not in self._adopted or event_id < _id_before(SPARED_MS):
                return False
            self._spared.add(event_id)
            self._dequeue([event_id])
            return True

    def retry_spared(self) -> None:
        with self._lock:
            self._adopted.update(self._spared - self._queue.keys())
            self._queue = {**dict.fromkeys(sorted(self._spared)), **self._queue}
            self._spared.clear()

    def oldest(self, count: int, size: int, but: Collection[str]) -> list[tuple[str, bytes]]:
        """Up to `count` events of `size` bytes together, at least one if there is any `but` those."""
        with self._lock:
            while ids := list(itertools.islice((each for each in self._queue if each not in but), count)):
                if events := self._read(ids):
                    totals = itertools.accumulate(len(event) + 1 for _, event in events)
                    return events[: max(1, sum(total <= size for total in totals))]
            return []

    def read(self, event_id: str) -> bytes | None:
        return dict(self._read([event_id])).get(event_id)

    def _read(self, ids: list[str]) -> list[tuple[str, bytes]]:
        with self._lock:
            marks = ",".join("?" * len(ids))
            found = dict(self._do(f"select id, event from events where refused is null and id in ({marks})", ids))
            found.update((each, event) for each in ids if (event := self._queue.get(each)))
            self._dequeue([each for each in ids if each not in found])  # another process has settled them
            return [(each, found[each]) for each in ids if each in found]

    def _dequeue(self, ids: list[str]) -> None:
        for event_id in ids:
            self._queue.pop(event_id, None)
            self._adopted.discard(event_id)

    @contextlib.contextmanager
    def voting(self) -> Iterator[None]:
        """A transaction, so that two processes never take the same place."""
        with self._lock:
            self._do("begin immediate")
            try:
                for statement in _VOTES_TABLE:
                    self._do(statement)
                yield
                self._do("commit")
            except BaseException:
                with contextlib.suppress(sqlite3.Error):  # a full disk has rolled it back already
                    self._do("rollback")
                raise

    def _has_votes(self) -> bool:
        """Whether `vote` was ever called. If an earlier version did that, a table is still missing."""
        tables = self._do("select 1 from sqlite_master where name in ('votes', 'outcomes')")
        for statement in _VOTES_TABLE if len(tables) == 1 else ():
            self._do(statement)
        return bool(tables)

    def votes(self, poll: Mapping[str, Any], user: str) -> list[_Record]:
        """A viewer's votes in a poll, oldest first."""
        query = (
            "select votes.*, outcomes.*, events.id is not null and events.refused is null from votes"
            " left join outcomes on outcomes.id = votes.id left join events on events.id = votes.id"
            " where user = ? and show = ? and poll = ? order by votes.id"
        )
        with self._lock:
            rows = self._do(query, (user, poll["show"], str(poll["poll"]))) if self._has_votes() else []
        records = []
        for *columns, is_waiting in rows:
            vote = _Vote(*columns[: len(_Vote._fields)])
            noted_id, *noted = columns[len(_Vote._fields) :]
            records.append(_Record(vote, _Outcome(*noted) if noted_id else _Outcome(), bool(is_waiting)))
        return records

    def add_vote(self, vote: _Vote, outcome: _Outcome, event: bytes) -> None:
        for table, row in (("votes", vote), ("outcomes", (vote.id, *outcome))):
            # A few at a time, or the first vote of a show would wait until all those of an old one are deleted.
            expired = f"select id from {table} where id < ? limit 100"
            self._do(f"delete from {table} where id in ({expired})", (_id_before(VOTES_KEPT_MS),))
            self._do(f"insert into {table} values ({','.join('?' * len(row))})", row)
        self._do("insert into events (id, event) values (?, ?)", (vote.id, event))

    def note_copies(self, batch: list[tuple[str, bytes]], copies: int) -> None:
        """Count a copy as unanswered before it leaves, since the process may end before the answer."""
        self._note(batch, "unanswered = unanswered + ?", [copies])

    def note_receipt(self, batch: list[tuple[str, bytes]], received_ms: int) -> None:
        self._note(batch, "received_ms = min(?, coalesce(received_ms, ?))", [received_ms, received_ms])

    def note_refusal(self, event_id: str, event: bytes, refusal: str) -> None:
        self._note([(event_id, event)], "refusal = ?", [refusal])

    def _note(self, batch: list[tuple[str, bytes]], change: str, values: Sequence[Any]) -> None:
        ids = [event_id for event_id, event in batch if b'"type":"vote"' in event]
        if ids:
            with self._lock:
                self._notes.append((ids, change, values))
                self.tidy()

    def _write_note(self, ids: list[str], change: str, values: Sequence[Any]) -> None:
        if not self._has_votes():
            return
        selected = f"where id in ({','.join('?' * len(ids))})"
        defaults = ",".join("?" * len(_Outcome._fields))
        self._do(f"insert or ignore into outcomes select id, {defaults} from votes {selected}", [*_Outcome(), *ids])
        self._do(f"update outcomes set {change} {selected}", [*values, *ids])

    def remove(self, ids: list[str]) -> None:
        with self._lock:
            self._dequeue(ids)
            self._settled.update(ids)
            self.tidy()

    def park(self, parked: Parked) -> None:
        with self._lock:
            self._dequeue([parked.id])
            self._refused[parked.id] = parked
            self.tidy()

    def tidy(self) -> None:
        """Write what is settled; a full disk may refuse that, and it is tried again."""
        with self._lock, contextlib.suppress(sqlite3.Error):
            while self._notes:
                self._write_note(*self._notes[0])
                del self._notes[0]
            while ids := list(self._settled)[:500]:
                self._do(f"delete from events where id in ({','.join('?' * len(ids))})", ids)
                self._settled.difference_update(ids)
            for parked in list(self._refused.values()):
                self._do("update events set refused = ? where id = ?", (parked.reason, parked.id))
                del self._refused[parked.id]

    def waiting(self) -> int:
        with self._lock:
            if self._settled or self._refused or self._spared:
                return len(self._waiting_ids())
            return int(self._do("select count(*) from events where refused is null")[0][0])

    def _waiting_ids(self) -> list[str]:
        hidden = {*self._settled, *self._refused, *self._spared}
        rows = self._do("select id from events where refused is null order by place")
        return [event_id for (event_id,) in rows if event_id not in hidden]

    def parked(self) -> list[Parked]:
        with self._lock:
            rows = self._do("select id, event, refused from events where refused is not null order by place")
            return [*(Parked(*row) for row in rows), *self._refused.values()]

    def take_parked(self) -> list[Parked]:
        with self._lock:
            parked = self.parked()
            self._refused.clear()
            self.remove([each.id for each in parked])
            return parked

    def trouble(self) -> str | None:
        """What is wrong here; after `close`, what was then."""
        try:
            parked = self.parked()
            refused = "events were refused, the last" if len(parked) > 1 else "event was refused"
            self._trouble = f"{len(parked)} {refused} with {parked[-1].reason}" if parked else None
        except sqlite3.ProgrammingError:
            pass  # closed
        except sqlite3.Error as error:
            self._trouble = f"the outbox cannot be read: {error}"
        return self._trouble

    def close(self) -> None:
        with self._lock:
            self.trouble()
            self._db.is_closed = True
            self._db.disconnect()


def _fetch_token(fetch: Callable[[], object]) -> str | Literal[False]:
    """The result of `token`, or ValueError for an error page. Any single word passes, since a gateway may check it."""
    try:
        answer = fetch()
    except Exception as error:
        if re.search(r"\b401\b", str(error)):  # the backend is not down
            return ""
        raise
    if answer is False:
        return False
    token = (answer.decode() if isinstance(answer, bytes) else str(answer or "")).strip()
    if re.search(r'[^!-~]|[<{"]', token):
        raise ValueError(f"the token is malformed: {token[:30]}")
    return token


def _identified(event: dict[str, Any]) -> tuple[str, bytes]:
    event = {"id": None, **event}
    if event["id"] is None:
        event["id"] = new_id()
    return str(event["id"]), _encoded(event)


def _encoded(event: dict[str, Any]) -> bytes:
    """The event's bytes, now and for ever. Half an emoji, which is no character, is written as JSON's escape."""
    text = json.dumps(event, separators=(",", ":"), ensure_ascii=False)
    return re.sub("[\ud800-\udfff]", lambda half: f"\\u{ord(half[0]):04x}", text).encode()


def _pause_s(failures: int) -> float:
    """Longer each time, never in step with other clients."""
    most = min(FIRST_PAUSE_S * 2 ** min(failures - 1, 16), LAST_PAUSE_S)
    return random.uniform(most / 2, most)


_last_id = ""
_numbering: dict[int, threading.RLock] = {}  # by process, since an inherited lock may be held


def new_id() -> str:
    """A ULID (github.com/ulid/spec) that is higher than the last one, even if the clock stands still or goes back."""
    global _last_id
    with _numbering.setdefault(os.getpid(), threading.RLock()):
        _last_id = _id_after(_last_id)
        return _last_id


def _id_after(last: str) -> str:
    """48 bits of epoch milliseconds and 80 of chance. The step from `last` is random, since forks share that id."""
    now_ms = min(max(time.time_ns() // 1_000_000, 0), 2**48 - 2)  # whatever the clock says
    if (fresh := _base32(now_ms << 80 | secrets.randbits(80))) > last:
        return fresh
    number = sum(ALPHABET.index(digit) << 5 * place for place, digit in enumerate(reversed(last)))
    return _base32(number + 1 + secrets.randbits(64))


def _id_before(age_ms: int) -> str:
    return _base32(max(time.time_ns() // 1_000_000 - age_ms, 0) << 80)


def _base32(number: int) -> str:
    return "".join(ALPHABET[number >> 5 * place & 31] for place in range(25, -1, -1))
