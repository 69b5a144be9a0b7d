"""Tells an agent to stop when it gets a signal."""

from __future__ import annotations

import _thread
import signal
from threading import Event


def stop_at_sigterm() -> Event:
    """Return an event that SIGTERM and SIGINT set.

    A handler runs between two steps of the main thread, which may hold the event's lock in `wait`. So another thread
    sets the event, and is started without `threading`, which has locks too.
    """
    stop = Event()
    for signal_ in (signal.SIGTERM, signal.SIGINT):
        signal.signal(signal_, lambda *_: _thread.start_new_thread(stop.set, ()))
    return stop
