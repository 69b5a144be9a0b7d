"""A collector as the reader of a stream sees it: it has the events, or refuses some for good, or is asked again."""

from __future__ import annotations

import contextlib
import http.client
import json
import logging
import random
from collections.abc import Callable, Iterator
from threading import Event

log = logging.getLogger("stream")

MOST_EVENTS, MOST_BYTES = 100, 250_000  # of a request: the contract's limits
TIMEOUT_S = 30.0
PAUSE_S = (0.2, 5.0)  # between tries: from, to

Refused = Callable[[bytes, str], None]


class Stopped(Exception):
    """Told to end while events were on their way: they are sent again after the next start."""


class Collector:
    """Takes events at `host:port`. `refused` gets what it will never take, with its sentence.

    `authorize` gives the `Authorization` of a request for a show, where collectors ask for tokens.
    """

    def __init__(
        self, address: str, stop: Event, refused: Refused, authorize: Callable[[str], str] | None = None
    ) -> None:
        self._address, self._stop, self._refused, self._authorize = address, stop, refused, authorize
        self._connection: http.client.HTTPConnection | None = None
        self._told = ""

    def take(self, events: list[bytes]) -> None:
        """Return once it has all of them, or has refused them for good. Stopped when there is no time for that."""
        for batch in _batches(events):
            for _, part in self._by_show(batch):
                self._give(part)

    def _by_show(self, batch: list[bytes]) -> Iterator[tuple[str, list[bytes]]]:
        """A token is for one show."""
        shows: dict[str, list[bytes]] = {}
        for event in batch:
            shows.setdefault(_show(event) if self._authorize else "", []).append(event)
        yield from shows.items()

    def _give(self, events: list[bytes]) -> None:
        """One request after the other. What is refused as a whole is halved until the culprit stands alone."""
        waiting = [events]
        while waiting:
            batch = waiting.pop()
            status, sentence = self._ask(batch)
            if status == 204:
                continue
            if len(batch) > 1:
                middle = len(batch) // 2
                waiting += [batch[middle:], batch[:middle]]
            elif lines := _lines(batch[0]):
                waiting.append(lines)
            else:
                self._refused(batch[0], sentence)

    def _ask(self, batch: list[bytes]) -> tuple[int, str]:
        """The answer that says something of the events: 204, 400 or 413. Whatever else comes is asked again."""
        failures = 0
        while not self._stop.is_set():
            try:
                status, sentence = self._post(batch)
            except (OSError, http.client.HTTPException) as error:
                status, sentence = 0, str(error) or type(error).__name__
                self._close()
            if status in (204, 400, 413):
                self._told = ""
                return status, sentence
            if failures and sentence != self._told:  # once may be a connection that had stood idle for too long
                log.warning("the collector takes nothing now (%s): trying again", sentence)
                self._told = sentence
            most = min(PAUSE_S[0] * 2**failures, PAUSE_S[1])
            failures = min(failures + 1, 10)
            self._stop.wait(random.uniform(most / 2, most))
        raise Stopped

    def _post(self, batch: list[bytes]) -> tuple[int, str]:
        self._connection = self._connection or http.client.HTTPConnection(self._address, timeout=TIMEOUT_S)
        headers = {"Authorization": self._authorize(_show(batch[0]))} if self._authorize else {}
        self._connection.request("POST", "/events", b"[" + b",".join(batch) + b"]", headers)
        answer = self._connection.getresponse()
        return answer.status, answer.read().decode(errors="replace").strip()

    def _close(self) -> None:
        if self._connection:
            self._connection.close()
        self._connection = None


def _batches(events: list[bytes]) -> Iterator[list[bytes]]:
    batch, size = list[bytes](), 0
    for event in events:
        if batch and (len(batch) == MOST_EVENTS or size + len(event) > MOST_BYTES):
            yield batch
            batch, size = [], 0
        batch.append(event)
        size += len(event) + 1
    if batch:
        yield batch


def _show(event: bytes) -> str:
    """The show that an event names; empty when it names none."""
    with contextlib.suppress(ValueError, TypeError, AttributeError):
        return str(json.loads(event).get("show", ""))
    return ""


def _lines(event: bytes) -> list[bytes]:
    """The events of a record that has several, one a line, as many who write to streams have it; else none."""
    lines = [line for line in event.splitlines() if line.strip()]
    return lines if len(lines) > 1 and all(line.lstrip()[:1] == b"{" for line in lines) else []
