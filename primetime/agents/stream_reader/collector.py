"""HTTP client for the collector: retries until each event is stored or permanently refused."""

from __future__ import annotations

import contextlib
import http.client
import json
import logging
import random
from collections.abc import Callable, Iterator
from threading import Event

from primetime.data.storage import receipts

log = logging.getLogger("stream")

# The collector's limits for a request.
MAX_EVENTS = 100
MAX_BYTES = 250_000

TIMEOUT_S = 30.0
# Between retries.
MIN_PAUSE_S = 0.2
MAX_PAUSE_S = 5.0

OnRefused = Callable[[bytes, str], None]


class Stopped(Exception):
    """The process is stopping with events in flight. They are sent again after the next start."""


class Collector:
    """Posts events to `host:port`. `on_refused` receives each permanently refused event and the reason.

    `authorize` returns the `Authorization` header for a show, if the collector requires tokens.
    """

    def __init__(
        self, address: str, stop: Event, on_refused: OnRefused, authorize: Callable[[str], str] | None = None
    ) -> None:
        self._address = address
        self._stop = stop
        self._on_refused = on_refused
        self._authorize = authorize
        self._connection: http.client.HTTPConnection | None = None
        self._last_error = ""

    def send(self, events: list[bytes]) -> int | None:
        """Return when every event is stored or permanently refused. Raises Stopped if `stop` is set before that.

        If some are another cluster's receipts, the result is the earliest time at which that one has received them.
        """
        unwrapped = list(self._unwrap(events))
        for batch in _batches([event for event, _ in unwrapped]):
            for _, part in self._split_by_show(batch):
                self._deliver(part)
        return min((received_ms for _, received_ms in unwrapped if received_ms), default=None)

    def _unwrap(self, lines: list[bytes]) -> Iterator[tuple[bytes, int | None]]:
        """Another cluster's flow sends receipts. Its unverified events must not get this reader's token."""
        for line in lines:
            receipt = receipts.parse(line)
            if not receipt:
                yield line, None
            elif receipt.verified:
                yield receipt.event, receipt.received_ms
            else:
                self._on_refused(line, "the event was unverified where it was received")

    def _split_by_show(self, batch: list[bytes]) -> Iterator[tuple[str, list[bytes]]]:
        """Split a batch by show if tokens are required: a token is valid for one show."""
        shows: dict[str, list[bytes]] = {}
        for event in batch:
            show = _show_of(event) if self._authorize else ""
            shows.setdefault(show, []).append(event)
        yield from shows.items()

    def _deliver(self, events: list[bytes]) -> None:
        """Post a batch. A refused batch is halved until the invalid events are isolated."""
        pending = [events]
        while pending:
            batch = pending.pop()
            status, message = self._post_with_retries(batch)
            if status == 204:
                continue
            if len(batch) > 1:
                middle = len(batch) // 2
                pending += [batch[middle:], batch[:middle]]
            elif lines := _split_lines(batch[0]):
                pending.append(lines)
            else:
                self._on_refused(batch[0], message)

    def _post_with_retries(self, batch: list[bytes]) -> tuple[int, str]:
        """Retry until the response is final (204, 400 or 413). Returns its status and text."""
        failures = 0
        while not self._stop.is_set():
            try:
                status, message = self._post(batch)
            except (OSError, http.client.HTTPException) as error:
                status = 0
                message = str(error) or type(error).__name__
                self._close()
            if status in (204, 400, 413):
                self._last_error = ""
                return status, message
            if failures and message != self._last_error:  # a single failure may be an expired idle connection
                log.warning("the collector is not accepting events, retrying: %s", message)
                self._last_error = message
            pause_s = min(MIN_PAUSE_S * 2**failures, MAX_PAUSE_S)
            failures = min(failures + 1, 10)
            self._stop.wait(random.uniform(pause_s / 2, pause_s))
        raise Stopped

    def _post(self, batch: list[bytes]) -> tuple[int, str]:
        self._connection = self._connection or http.client.HTTPConnection(self._address, timeout=TIMEOUT_S)
        headers = {"Authorization": self._authorize(_show_of(batch[0]))} if self._authorize else {}
        self._connection.request("POST", "/events", b"[" + b",".join(batch) + b"]", headers)
        response = self._connection.getresponse()
        return response.status, response.read().decode(errors="replace").strip()

    def _close(self) -> None:
        if self._connection:
            self._connection.close()
        self._connection = None


def _batches(events: list[bytes]) -> Iterator[list[bytes]]:
    batch = list[bytes]()
    size = 0
    for event in events:
        if batch and (len(batch) == MAX_EVENTS or size + len(event) > MAX_BYTES):
            yield batch
            batch = []
            size = 0
        batch.append(event)
        size += len(event) + 1
    if batch:
        yield batch


def _show_of(event: bytes) -> str:
    """Return the show of an event, or an empty text if it has none."""
    with contextlib.suppress(ValueError, TypeError, AttributeError):
        return str(json.loads(event).get("show", ""))
    return ""


def _split_lines(event: bytes) -> list[bytes]:
    """Split a record of newline-delimited JSON into its events. Empty for any other record."""
    lines = [line for line in event.splitlines() if line.strip()]
    are_objects = all(line.lstrip().startswith(b"{") for line in lines)
    return lines if len(lines) > 1 and are_objects else []
