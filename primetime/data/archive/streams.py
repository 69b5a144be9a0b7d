"""Sends a stored show to a stream that missed it, because it was down or did not exist yet."""

from __future__ import annotations

import random
import time
from collections.abc import Iterable
from itertools import islice

from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.plurals import plural
from primetime.core.waiting import deadline, pause
from primetime.data.storage.kinesis.writer import Stream, records

BATCH_EVENTS = 5000
TIMEOUT_S = 60.0  # how long to retry while the stream accepts nothing
PAUSE_S = 1.0  # a shard's limits are per second


def send(events: Iterable[bytes], stream: Stream, progress: Progress) -> int:
    """Put events into a stream and return their number. PrimetimeError if it accepts nothing for TIMEOUT_S."""
    number, left_over = 0, iter(events)
    while batch := list(islice(left_over, BATCH_EVENTS)):
        waiting = list(records(batch))
        until = deadline(TIMEOUT_S)
        while waiting:
            left = len(waiting)
            try:
                stream.put(waiting)
            except PrimetimeError as error:
                if time.monotonic() > until:
                    raise
                progress(f"retrying: {error}")
            if len(waiting) < left:
                until = deadline(TIMEOUT_S)
            if waiting:
                pause(random.uniform(0, PAUSE_S))
        number += len(batch)
        progress(f"{plural(number, 'event')} sent")
    return number
