"""Sends the events of a seeded show to the collectors, and repeats each batch until it is acknowledged."""

from __future__ import annotations

import http.client
import itertools
import threading
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from types import MappingProxyType

from primetime.core import http_client, program, waiting
from primetime.core.errors import PrimetimeError
from primetime.core.plurals import plural

BATCH = 100  # events in one request
AT_ONCE = 8
RESPONSE_TIMEOUT_S = 5.0
RETRY_S = 0.2


class Sender:
    """Sends batches over one persistent connection. After a failure, it uses the next collector."""

    def __init__(
        self,
        collectors: Sequence[tuple[str, int]],
        first: int,
        should_give_up: Callable[[], bool],
        headers: Mapping[str, str],
    ) -> None:
        self._should_give_up = should_give_up
        self._headers = headers
        self._collectors = itertools.cycle([*collectors[first:], *collectors[:first]])
        self._connection: http_client.Connection | None = None

    def send(self, body: bytes) -> None:
        """Send a batch until it is acknowledged. Raises PrimetimeError when `should_give_up`."""
        while (complaint := self._attempt(body)) is not None:
            self.close()
            if self._should_give_up():
                raise PrimetimeError(
                    f"collectors did not accept the seeded show: {complaint}", hint=f"check {program.command('status')}"
                )
            waiting.pause(RETRY_S)

    def _attempt(self, body: bytes) -> str | None:
        """None if the batch was acknowledged, otherwise the error."""
        try:
            if self._connection is None:
                self._connection = http_client.Connection(
                    *next(self._collectors), timeout=waiting.stretch(RESPONSE_TIMEOUT_S)
                )
            status, text = self._connection.post_events(body, self._headers)
        except (OSError, http.client.HTTPException) as error:
            return str(error) or type(error).__name__
        return None if status == 204 else f"{status} {text}"

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()
        self._connection = None


def send(
    events: Sequence[bytes],
    collectors: Sequence[tuple[str, int]],
    progress: Callable[[str], None],
    should_give_up: Callable[[], bool],
    headers: Mapping[str, str] = MappingProxyType({}),
) -> None:
    """Send all events. Refused batches are repeated, since a converge may be changing the collectors.

    Raises PrimetimeError if a batch is still refused when `should_give_up`.
    """
    bodies = [b"[" + b",".join(events[start : start + BATCH]) + b"]" for start in range(0, len(events), BATCH)]
    this_thread = threading.local()
    senders: list[Sender] = []
    progress(f"sending {plural(len(events), 'event')}")

    def one(body: bytes) -> None:
        if not hasattr(this_thread, "sender"):
            this_thread.sender = Sender(collectors, len(senders) % len(collectors), should_give_up, headers)
            senders.append(this_thread.sender)
        this_thread.sender.send(body)

    try:
        with ThreadPoolExecutor(max_workers=AT_ONCE) as pool:
            list(pool.map(one, bodies))
    finally:
        for sender in senders:
            sender.close()
