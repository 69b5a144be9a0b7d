"""Closes the segments of dead writers in a spool."""

import time

from primetime.agents.shipper.orphan_segments import OrphanCloser
from primetime.data.storage.spool.directory import SegmentId
from tests.support.waiting import stretch


def close_orphans(warden: OrphanCloser, wanted: int) -> list[SegmentId]:
    """Close dead segments until there are `wanted`, and return them."""
    closed: list[SegmentId] = []
    until = time.monotonic() + stretch(20)
    while len(closed) < wanted:
        closed += warden.close_dead()
        assert time.monotonic() < until
        time.sleep(0.02)
    return closed
