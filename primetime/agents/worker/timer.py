"""Sends scheduled messages.

Each host sends a message when it starts and at the start of each period. The message names the period, so no leader is
needed, and no host has to be up at the exact time. The job uses the name to recognize periods that are done.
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
    """Return (name of the period that contains `now`, seconds until the next one). The name is its start in UTC."""
    start = now // every_s * every_s
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(start)), start + every_s - now


def run(queue: Queue, send: Callable[[str, str], None], stop: threading.Event) -> None:
    """Send messages until `stop` is set. A failed send is retried for as long as its period lasts."""
    sent = ""
    while not stop.is_set():
        name, wait_s = period(time.time(), queue.every_s)
        if name != sent:
            try:
                send(queue.url, json.dumps({"at": name}))
                sent = name
            except (PrimetimeError, OSError) as error:
                log.error("%s: retrying: %s", queue.name, error)
                wait_s = min(wait_s, 5.0)
        stop.wait(wait_s)
