"""Events that may not have been counted by Redis yet. Whether they have is known only after reading HBase."""

from __future__ import annotations

from array import array
from bisect import bisect_left
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from primetime.data.storage.spool.segment_stream import QUARTER_MS
from primetime.shows.ledger.disk_partitions import DiskPartitions


class PendingEvents:
    """Identities of events behind Redis' positions, and the quarter-hour of their first delivery: 12 bytes each."""

    def __init__(self, events: Iterable[tuple[bytes, int]]) -> None:
        identities = array("Q")
        quarters = array("I")
        for digest, received_ms in events:
            identities.append(int.from_bytes(digest))
            quarters.append(received_ms // QUARTER_MS)
        order = sorted(range(len(identities)), key=identities.__getitem__)  # stable, so the first delivery stays first
        self._identities = array("Q", (identities[index] for index in order))
        self._quarters = array("I", (quarters[index] for index in order))

    def quarter(self, digest: bytes) -> int | None:
        """The number of the quarter-hour in which the event was first received, or None if it is not pending."""
        identity = int.from_bytes(digest)
        index = bisect_left(self._identities, identity)
        is_pending = index < len(self._identities) and self._identities[index] == identity
        return self._quarters[index] if is_pending else None

    def __contains__(self, digest: object) -> bool:
        return isinstance(digest, bytes) and self.quarter(digest) is not None


class Event(NamedTuple):
    show: str
    digest: bytes
    event: bytes


class UndecidedEvents:
    """Events that are kept on disk until all positions are known."""

    def __init__(self, parts: DiskPartitions) -> None:
        self._parts = parts

    def keep(self, show: str, digest: bytes, event: bytes) -> None:
        self._parts.keep(digest, b"%s %s %s" % (show.encode(), digest.hex().encode(), event))

    def __iter__(self) -> Iterator[list[Event]]:
        for lines in self._parts:
            fields = (line.split(b" ", 2) for line in lines)
            yield [Event(show.decode(), bytes.fromhex(digest.decode()), event) for show, digest, event in fields]
