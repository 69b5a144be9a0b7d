"""Reads records of the table `arrivals` as `events` will have them. They may be of any show, or even invalid."""

from __future__ import annotations

import sys
from array import array
from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import compress, islice

from primetime.core.event import DIGEST_LENGTH
from primetime.core.native import loops
from primetime.data.storage.classify import Rejected, decode_row_fields, select
from primetime.data.storage.tables.arrivals import Arrival
from primetime.data.storage.tables.batch import CHUNK_EVENTS
from primetime.shows.polls.count.usual_votes import UNVERIFIED_MASK, Events

Cell = tuple[bytes, bytes, int]  # the event, its digest, received_ms


def join_records(records: Sequence[Arrival]) -> Events:
    masks = array("Q")
    times_ms = array("Q")
    for record in records:
        masks += loops.zeros(record.events - record.unverified)
        masks += array("Q", [UNVERIFIED_MASK]) * record.unverified
        times_ms += array("Q", [record.received_ms]) * record.events
    return Events(b"".join([record.lines for record in records]), masks, times_ms, are_masks=True)


def group_by_show(events: Events, are_wanted: bytearray) -> Iterator[tuple[str, list[Cell]]]:
    """Yield some of the wanted events at a time, without those that a shipper would not store."""
    if 1 not in are_wanted:
        return
    all_lines = events.lines.split(b"\n")[:-1]
    wanted = compress(zip(all_lines, events.digests, events.times_ms, strict=True), are_wanted)
    while chunk := list(islice(wanted, CHUNK_EVENTS)):
        lines = [line for line, _, _ in chunk]
        own_digests = array("Q", loops.Texts(lines).digests())
        by_show = defaultdict[str, list[Cell]](list)
        for (line, mask, at_ms), own, show in zip(chunk, own_digests, _read_shows(lines), strict=True):
            if show:
                by_show[show].append((line, (own ^ mask).to_bytes(DIGEST_LENGTH, sys.byteorder), at_ms))
        yield from by_show.items()


def _read_shows(lines: list[bytes]) -> list[str]:
    """The show of each event. It is empty for an invalid one."""
    if valid := decode_row_fields(lines):
        return [event.show for event in valid.events]
    return ["" if isinstance(fields, Rejected) else fields["show"] for fields in map(select, lines)]
