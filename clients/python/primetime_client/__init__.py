"""A client for primetime's collectors: keeps each event on disk until a collector has acknowledged it.

One file, Python 3.9 or later, nothing but the standard library: copy it into your program. docs/develop/clients.md
explains its rules.

    with Client(["http://collector.example:8080"], "outbox.db") as client:
        client.send({"show": "quiz-20261121", "pos_ms": 10500, "user": "u1", "type": "vote",
                     "data": {"poll": "q1", "choice": "a"}})
"""

from __future__ import annotations

import base64
import contextlib
import email.utils
import http.client
import io
import json
import random
import re
import secrets
import socket
import sqlite3
import threading
import time
import urllib.parse
import urllib.request
from collections.abc import Callable, Collection, Iterator, Sequence
from concurrent.futures import Future
from types import SimpleNamespace
from typing import Any, NamedTuple

MAX_BATCH = 100  # events in one request
MAX_BODY = 200_000  # bytes of one request; a collector takes 256 KiB
MAX_RESENDS = 3  # of an event that its token did not verify, each time with a new token
TIMEOUT_S = 5.0  # a collector answers within 2 s, if only with 503
CONNECTING = 3  # times as long for a TLS handshake: in a crowd they queue
FIRST_PAUSE_S, LAST_PAUSE_S = 0.25, 30.0
GIVEN_UP_S = 300.0  # after which a call of `token` that has not returned is made again
RENEW_S, EXPIRING_S = 120.0, 20.0  # before a token ends: the next one is fetched, and this one is no longer sent
REFUSED = (400, 413)  # it is the events' fault: sending the same again cannot help. Everything else is tried again.
POLL_STATES = ("unopened", "open", "closing", "closed", "final")
OLD_POLL_MS = 5000  # an older answer means that this collector has lost its stores
ALPHABET = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"


class Unverified(ValueError):
    """A vote is stored but does not count, because no token has verified it."""


class Parked(NamedTuple):
    """An event that collectors refuse, or a vote that they could not verify, with the reason."""

    id: str
    event: bytes
    reason: str


class _Answer(NamedTuple):
    """What a collector said; status 0 when there was no answer."""

    status: int
    said: str
    retry_after_s: float = 0.0
    timed_out: bool = False
    date: str = ""  # the header
    verified: str = ""  # the header Primetime-Verified

    @property
    def reason(self) -> str:
        return f"{self.status} {self.said}" if self.status else self.said


class _Stubborn(NamedTuple):
    """An event that failed alone: it waits behind the others."""

    tries: int
    until: float  # monotonic
    reason: str


class Client:
    """`send` returns when the event is on this disk; a thread of its own takes it from there to a collector.

    `outbox` is an SQLite file. One client at a time uses it; after a crash the next one goes on with what is in it.
    `token` fetches the viewer's token. It is called at the start, before the token ends, and when a collector does not
    accept the token.
    """

    def __init__(
        self,
        collectors: Sequence[str],
        outbox: str,
        timeout_s: float = TIMEOUT_S,
        token: Callable[[], str] | None = None,
    ) -> None:
        if not collectors:
            raise ValueError("a client needs the address of a collector, for example http://collector.example:8080")
        addresses = [collectors] if isinstance(collectors, str) else collectors
        self._lines = [_Line(f"{address.rstrip('/')}/events", timeout_s) for address in addresses]
        self._timeout_s = timeout_s
        self._token, self._pass = token, ""
        self._asked_s = 0.0  # when `token` was called
        self._asks = 0  # calls since the last good token
        self._next_ask_s = 0.0  # the earliest call for which no request waits
        self._resends: dict[str, int] = {}  # by id, of events that a token did not verify
        self._stale: str | None = None  # why those events wait for a new token
        self._uncounted: str | None = None  # why a vote of a client without `token` does not count
        self._skew_s: float | None = None  # the collector's clock minus this machine's
        self._said: list[str | Exception] | None = None  # what it has said since; None: it is not being called
        self._outbox = _Outbox(outbox)
        self._changed = threading.Condition()
        self._fresh = False  # whether `send` was called, or `token` has returned, since the last look
        self._closed = False
        self._most = MAX_BATCH  # events in the next request
        self._roof = MAX_BATCH  # above it, that grows slowly: a request of that many has timed out
        self._failures = 0
        self._failure: str | None = None  # why the last request was not acknowledged; None when it was
        self._stubborn: dict[str, _Stubborn] = {}
        self._saving: dict[str, list[Future[str]]] = {}  # by id
        self._sender = threading.Thread(target=self._run, name="primetime-client", daemon=True)
        self._sender.start()

    def send(self, event: dict[str, Any]) -> str:
        """Keep an event and have it sent; its id. The id is made here unless the event has one, and never changes.

        Raises when the event cannot be kept. Once it is, it is delivered, or `trouble` says why it is not.
        """
        event = {"id": None, **event}
        if event["id"] is None:
            event["id"] = new_id()
        self._outbox.add(event["id"], _encoded(event))
        with self._changed:
            self._fresh = True
            self._changed.notify_all()
        return str(event["id"])

    def save(self, event: dict[str, Any]) -> Future[str]:
        """Like `send`. The future gets the id when a collector has the event on disk, or ValueError if it is refused.

        If the client has a `token` and a vote stays unverified, that error is `Unverified`.
        `close` cancels the future, and the event stays in the outbox.
        """
        future: Future[str] = Future()
        with self._changed:
            self._saving.setdefault(self.send(event), []).append(future)
        return future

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
        return self._outbox.waiting()

    def parked(self) -> list[Parked]:
        """Events that were refused, each alone, and votes that stayed unverified. They stay until `take_parked`."""
        return self._outbox.parked()

    def take_parked(self) -> list[Parked]:
        """The same, and forget them: what is still wanted is mended and sent anew."""
        return self._outbox.take_parked()

    @property
    def trouble(self) -> str | None:
        """Why something that `send` took is not on a collector's disk, or does not count; None when all is well."""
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
        with self._changed:
            self._closed = True
            self._changed.notify_all()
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
            self._fresh = False
            try:
                pause_s = self._step()
            except Exception as error:  # the outbox's disk, most likely: later events must not wait for ever
                pause_s = self._pause(f"the client failed: {error!r}")
            with self._changed:
                self._changed.notify_all()
                if pause_s is None:
                    self._changed.wait_for(lambda: self._closed or self._fresh, 1)
                else:
                    self._changed.wait_for(lambda: self._closed, pause_s)

    def _step(self) -> float | None:
        """Send one batch; how long to wait before the next one, None when there was nothing to send."""
        self._outbox.tidy()
        self._renew_token()
        held = {*self._stubborn, *(self._resends if self._stale else ())}
        batch = self._outbox.oldest(self._most, MAX_BODY, held) or self._overdue()
        if not batch:
            if not self._stubborn:
                self._failure = None
            return None
        ids = [event_id for event_id, _ in batch]
        answer = self._post(batch)
        if answer.status == 204:
            return self._acknowledged(self._hold_unverified(batch, answer.verified))
        if answer.status not in REFUSED:
            return self._failed(ids, answer)
        if len(batch) > 1:
            self._most = len(batch) // 2  # one of them is bad: halve until it is alone
            return 0
        # HTML is no collector's sentence but that of something between, which may say the same of every event
        if answer.said.startswith("<") and not self._others_pass(ids[0]):
            return self._failed(ids, answer)
        if not ("than its token" in answer.said and self._resend(ids[0], answer.reason)):
            self._park(*batch[0], ValueError(answer.reason))
        return 0

    def _park(self, event_id: str, event: bytes, error: ValueError) -> None:
        self._outbox.park(Parked(event_id, event, str(error)))
        self._resolve(event_id, error)

    def _hold_unverified(self, batch: list[tuple[str, bytes]], verified: str) -> list[str]:
        """Keep or park the unverified votes of an acknowledged batch. Returns the ids of the other events."""
        digits, _, why = verified.partition(" ")
        reason, done = f"the vote is unverified and does not count (token: {why})", []
        if why and why != "stray":  # after "stray", the token is still good for other events
            self._pass = ""
        for place, (event_id, event) in enumerate(batch):
            if digits[place : place + 1] != "0" or json.loads(event).get("type") != "vote":
                done.append(event_id)
            elif not self._token:
                self._uncounted = reason
                done.append(event_id)
            elif not self._resend(event_id, reason):
                self._park(event_id, event, Unverified(reason))
        return done

    def _resend(self, event_id: str, reason: str) -> bool:
        """Let an event wait for a new token, while the others go on. False if it has had all its tries."""
        tries = self._resends.get(event_id, 0)
        if not self._token or tries >= MAX_RESENDS:
            return False
        self._resends[event_id] = tries + 1
        self._stubborn.pop(event_id, None)
        if not self._stale:
            self._next_ask_s = time.monotonic() + (_pause_s(tries + 2) if tries else 0)
        self._stale = reason
        return True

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
        self._failures, self._failure = 0, None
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
        if self._token and not self._pass:
            self._use_token(self._wait_for_token(self._token))
        answer = self._lines[0].post(b"[" + b",".join([event for _, event in batch]) + b"]", patience_s, self._pass)
        if answer.status == 401:
            self._pass = ""
        elif answer.status == 204 and (date := email.utils.parsedate_tz(answer.date)):
            self._skew_s = email.utils.mktime_tz(date) - time.time()
        return answer

    def _renew_token(self) -> None:
        """Get a token before events need it, and replace it before it ends."""
        if not self._token:
            return
        if self._said:
            answer, self._said = self._said[0], None
            if isinstance(answer, str):
                self._use_token(answer)
        if self._left_s() < EXPIRING_S:
            self._pass, self._said = "", None
        is_missing = (not self._pass or self._stale) and self._next_ask_s <= time.monotonic()
        # Each try to renew it waits for half of the rest.
        if is_missing or self._left_s() < min(RENEW_S, time.monotonic() - self._asked_s):
            self._call_token(self._token)

    def _left_s(self) -> float:
        """The time until the token ends. The monotonic clock stops while a machine sleeps."""
        ends = re.match(r"v1\.(\d+)", self._pass)
        return int(ends[1]) - time.time() - (self._skew_s or 0) if ends else float("inf")

    def _use_token(self, token: str) -> None:
        self._pass, self._stale = token, None
        if token and self._left_s() >= EXPIRING_S:
            self._asks = 0
        elif token and self._skew_s is None:  # this machine's clock may be wrong, which the first 204 will show
            self._skew_s = self._left_s() - 3 * RENEW_S

    def _call_token(self, token: Callable[[], str]) -> list[str | Exception]:
        """Call `token` in a thread, since its server may never answer. Returns the list that gets its result."""
        if self._said is None or time.monotonic() > self._asked_s + GIVEN_UP_S:
            said: list[str | Exception] = []

            def ask() -> None:
                try:
                    said.append(_checked_token(token()))
                except Exception as error:
                    said.append(error)
                with self._changed:
                    self._fresh = True
                    self._changed.notify_all()

            self._said, self._asked_s, self._asks = said, time.monotonic(), self._asks + 1
            self._next_ask_s = self._asked_s + _pause_s(self._asks) * (1 if self._stale else 10)
            threading.Thread(target=ask, name="primetime-token", daemon=True).start()
        return self._said

    def _wait_for_token(self, token: Callable[[], str]) -> str:
        answer = self._call_token(token)
        with self._changed:
            self._changed.wait_for(lambda: self._closed or bool(answer), self._timeout_s * CONNECTING)
        if not answer:
            raise TimeoutError("closed before there was a token" if self._closed else "`token` does not return")
        self._said = None
        if isinstance(answer[0], Exception):
            raise answer[0]
        return answer[0]

    def _pause(self, trouble: str, retry_after_s: float = 0) -> float:
        """How long to wait before the next request, which goes to the next collector."""
        self._failure = trouble
        self._lines.append(self._lines.pop(0))
        self._failures += 1
        return min(retry_after_s, LAST_PAUSE_S) + _pause_s(self._failures)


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

    def post(self, body: bytes, patience_s: float, token: str = "") -> _Answer:
        """An answer within a few times `patience_s`, however slowly it comes."""
        kept = self._http is not None
        try:
            return self._ask(body, patience_s, {"Authorization": f"Bearer {token}"} if token else {})
        except Exception as error:  # addresses, proxies and answers may be wrong in more ways than are listed
            self._forget()
            if kept and not self._ended and isinstance(error, (ConnectionError, http.client.BadStatusLine)):
                return self.post(body, patience_s, token)  # it was closed while nothing was sent
            timed_out = isinstance(error, (TimeoutError, socket.timeout))
            return _Answer(0, f"no answer from {self._url}: {str(error) or repr(error)}", timed_out=timed_out)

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
            return _Answer(answer.status, said, seconds, date=date, verified=verified)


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


class _Outbox:
    """Events in the order in which they were sent, on disk, which may be full or fail at any time."""

    def __init__(self, path: str) -> None:
        self._lock = threading.RLock()
        self._db = sqlite3.connect(path, check_same_thread=False, isolation_level=None)
        self._settled: set[str] = set()  # acknowledged, and not removed yet
        self._refused: dict[str, Parked] = {}  # parked, and not written yet
        self._trouble: str | None = None
        self._db.execute("pragma journal_mode = wal")
        self._db.execute("pragma synchronous = full")  # an event that `send` took survives a power cut
        self._db.execute(
            "create table if not exists events"
            " (place integer primary key, id text unique not null, event blob not null, refused text)"
        )

    def add(self, event_id: Any, event: bytes) -> None:
        with self._lock:
            self.tidy()
            # the very same again is no fault: a program may repeat what it is not sure of
            if not self._do("select 1 from events where id = ? and event = ?", (event_id, event)):
                self._do("insert into events (id, event) values (?, ?)", (event_id, event))

    def oldest(self, count: int, size: int, but: Collection[str]) -> list[tuple[str, bytes]]:
        """Up to `count` events of `size` bytes together, at least one if there is any `but` those."""
        hidden = {*but, *self._settled, *self._refused}
        rows = self._do(
            "select id, event from events where refused is null order by place limit ?", (count + len(hidden),)
        )
        chosen: list[tuple[str, bytes]] = []
        total = 0
        for event_id, event in rows:
            if event_id not in hidden:
                total += len(event) + 1
                if chosen and (total > size or len(chosen) == count):
                    break
                chosen.append((event_id, event))
        return chosen

    def read(self, event_id: str) -> bytes | None:
        rows = self._do("select event from events where id = ?", (event_id,))
        return rows[0][0] if rows else None

    def remove(self, ids: list[str]) -> None:
        self._settled.update(ids)
        self.tidy()

    def park(self, parked: Parked) -> None:
        self._refused[parked.id] = parked
        self.tidy()

    def tidy(self) -> None:
        """Write what is settled; a full disk may refuse that, and it is tried again."""
        with self._lock, contextlib.suppress(sqlite3.Error):
            while ids := list(self._settled)[:500]:
                self._do(f"delete from events where id in ({','.join('?' * len(ids))})", ids)
                self._settled.difference_update(ids)
            for parked in list(self._refused.values()):
                self._do("update events set refused = ? where id = ?", (parked.reason, parked.id))
                del self._refused[parked.id]

    def waiting(self) -> int:
        with self._lock:
            stored = int(self._do("select count(*) from events where refused is null")[0][0])
            return stored - len(self._settled) - len(self._refused)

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
            self._trouble = f"{len(parked)} events were refused, the last with {parked[-1].reason}" if parked else None
        except sqlite3.ProgrammingError:
            pass  # closed
        except sqlite3.Error as error:
            self._trouble = f"the outbox cannot be read: {error}"
        return self._trouble

    def close(self) -> None:
        with self._lock:
            self.trouble()
            self._db.close()

    def _do(self, statement: str, values: Sequence[Any] = ()) -> list[Any]:
        with self._lock:
            return self._db.execute(statement, values).fetchall()


def _checked_token(answer: object) -> str:
    """The result of `token`, or ValueError for an error page. Any single word passes, since a gateway may check it."""
    token = (answer.decode() if isinstance(answer, bytes) else str(answer or "")).strip()
    if re.search(r'[^!-~]|[<{"]', token):
        raise ValueError(f"the token is malformed: {token[:30]}")
    return token


def _encoded(event: dict[str, Any]) -> bytes:
    """The event's bytes, now and for ever. Half an emoji, which is no character, is written as JSON's escape."""
    text = json.dumps(event, separators=(",", ":"), ensure_ascii=False)
    return re.sub("[\ud800-\udfff]", lambda half: f"\\u{ord(half[0]):04x}", text).encode()


def _pause_s(failures: int) -> float:
    """Longer each time, never in step with other clients."""
    most = min(FIRST_PAUSE_S * 2 ** min(failures - 1, 16), LAST_PAUSE_S)
    return random.uniform(most / 2, most)


def new_id() -> str:
    """A ULID (github.com/ulid/spec): 48 bits of epoch milliseconds and 80 of chance."""
    now_ms = min(max(time.time_ns() // 1_000_000, 0), 2**48 - 1)  # whatever the clock says
    number = now_ms << 80 | secrets.randbits(80)
    return "".join(ALPHABET[number >> 5 * place & 31] for place in range(25, -1, -1))
