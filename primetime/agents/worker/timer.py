"""Messages that come by the clock.

Each host sends one at its start and whenever a period begins, and it names the period: no host leads, and none has to
be there at the full hour. Whoever does the jobs sees from the name which periods are done.
"""

from __future__ import annotations

import json
import logging
import threading
import time
from collections.abc import Callable

from primetime.agents.worker.config import Queue
from primetime.core.errors import PrimetimeError

log = logging.getLogger("worker")


def period(now: float, every_s: int) -> tuple[str, float]:
    """(name of the period that a time is in: its beginning in UTC, seconds until the next one)."""
    began = now // every_s * every_s
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(began)), began + every_s - now


def run(queue: Queue, send: Callable[[str, str], None], stop: threading.Event) -> None:
    """Send until `stop`; what could not be sent is tried again while its period lasts."""
    sent = ""
    while not stop.is_set():
        name, wait_s = period(time.time(), queue.every_s)
        if name != sent:
            try:
                send(queue.url, json.dumps({"at": name}))
                sent = name
            except (PrimetimeError, OSError) as error:
                log.error("%s: trying again: %s", queue.name, error)
                wait_s = min(wait_s, 5.0)
        stop.wait(wait_s)
