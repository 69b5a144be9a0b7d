"""Frees the space of deleted events, with primetime/agents/standalone/hbase/Compactions.java on a master's host."""

from __future__ import annotations

from collections.abc import Callable

from primetime.core.messages.progress import Progress
from primetime.maintenance.snapshots import fields_of

PROGRAM = "/opt/primetime/hbase/Compactions.java"
STEP_S = 60


def compact(run: Callable[..., str], before_step: Callable[[], None], progress: Progress) -> int:
    """Compact all regions, and return their number. `before_step` raises an error if no more may begin."""
    compacted = list[str]()
    while True:
        before_step()
        output = run(str(STEP_S), *compacted)
        compacted += [region for [region] in fields_of(output, "compacted")]
        remaining = fields_of(output, "left")
        if not remaining:
            return len(compacted)
        progress(f"{len(compacted)} of {len(compacted) + len(remaining)} regions")
