#!/usr/bin/python3
# Managed by primetime (roles/monitoring); edits are lost
"""showtimes ADDRESS PORT FILE: serves each show's next start and the number of collectors that it needs, as metrics.

FILE has the declared shows. A show that is running, or may still overrun, counts as the next one. Overlapping shows
need the sum of their collectors while they overlap. FILE is read at each request, so a new schedule needs no restart.
"""

import json
import math
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from series import EXTENSIONS_FILE, next_stored
from telling import MetricsServer

PREFIX = "primetime_show_"
READY_BEFORE = timedelta(minutes=15)  # earlier in its lead, the collectors of a show may still be starting


def read_extensions() -> dict[str, float]:
    try:
        return dict(json.loads(Path(EXTENSIONS_FILE).read_text()))
    except (OSError, ValueError):
        return {}


def is_on(show: dict[str, Any], ends_s: dict[str, float], at: datetime) -> bool:
    """Whether a show needs ready collectors at an instant."""
    following = next_stored(show, ends_s, at)
    return following is not None and following[1] - READY_BEFORE <= at


def rendered(declared: dict[str, Any], now: datetime) -> str:
    """Return the text that Prometheus scrapes."""
    shows, lines = declared["shows"], []
    ends_s = read_extensions()
    for show in shows:
        if following := next_stored(show, ends_s, now):
            name, begins = following
            at = max(now, begins - READY_BEFORE)
            together = [other for other in shows if other is show or is_on(other, ends_s, at)]
            needed = math.ceil(sum(other.get("share", other["collectors"]) for other in together))
            needed = min(needed, show.get("fixed_collectors") or needed)
            lines.append(f'{PREFIX}begins_timestamp_seconds{{show="{name}"}} {begins.timestamp():.0f}\n')
            lines.append(f'{PREFIX}collectors{{show="{name}"}} {needed}\n')
            lead = begins.timestamp() - show["lead_s"]
            lines.append(f'{PREFIX}lead_timestamp_seconds{{show="{name}"}} {lead:.0f}\n')
    return "".join(lines)


if __name__ == "__main__":
    address, port, file = sys.argv[1], int(sys.argv[2]), Path(sys.argv[3])
    with MetricsServer((address, port), lambda: rendered(json.loads(file.read_text()), datetime.now(UTC))) as server:
        server.serve_forever()
