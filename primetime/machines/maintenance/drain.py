"""Drains a collector before it is removed: it accepts no new events, and its acknowledged events are stored.

On EC2 the guard does this by itself (primetime/agents/guard).
"""

from __future__ import annotations

import time
from collections.abc import Callable

from primetime.converge.removal.drains import DRAINING
from primetime.core.plurals import plural
from primetime.core.waiting import pause

POLL_S = 0.25

Run = Callable[[str], str]  # a shell script on the host → its output


def drain(run: Run, spool: str, deadline_s: float, say: Callable[[str], None]) -> str:
    """Drain the collector until its spool is empty. Return why it is not empty in time, or an empty string."""
    run(f"touch {DRAINING}")
    until = time.monotonic() + deadline_s
    while left := segments(run, spool):
        if time.monotonic() > until:
            return (
                f"{plural(left, 'segment of its spool is', 'segments of its spool are')} still not stored after "
                f"{deadline_s:.0f} s"
            )
        say(
            f"it accepts no new events; {plural(left, 'segment of its spool is', 'segments of its spool are')} "
            "still to be stored"
        )
        pause(POLL_S)
    return ""


def segments(run: Run, spool: str) -> int:
    """Number of segments in the spool, including open ones."""
    return int(run(f"ls {spool} | grep -c -e '[.]open$' -e '[.]sealed$' || true"))
