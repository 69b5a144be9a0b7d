"""Finds the events that one collector may have received. HBase does not store the collector of an event."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence

from primetime.core.errors import PrimetimeError
from primetime.core.event import DIGEST_LENGTH, ID_LENGTH
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.hbase.encoding import Period
from primetime.data.storage.polls.records import Poll
from primetime.data.storage.tables import digests, ledger
from primetime.shows.ledger.shipped import ShippingCheck
from primetime.shows.polls.count.completeness import read_summaries

ReadSpool = Callable[[str, Sequence[Period]], Iterable[bytes]]  # the digests of these times in a collector's spool


def find_digests(
    hbase: Hbase, poll: Poll, shipped: ShippingCheck, read_spool: ReadSpool, node: str, periods: Sequence[Period]
) -> set[bytes] | None:
    """The digests of all events that the collector has received in the periods, and of some more. None if unknown.

    The spool is read first, because a segment leaves it only after its events are listed in HBase.
    """
    if node not in shipped.spools:
        return None
    try:
        found = set(read_spool(node, periods))
    except PrimetimeError:
        return None
    rows = ledger.stored_counts(hbase)
    if not any(poll.show in row.stored_by_show for row in rows.values()):  # only the table `arrivals` has its votes
        return found
    summaries = read_summaries(hbase, poll, rows)
    if summaries is None:
        return None
    others = [spools for other, spools in shipped.spools.items() if other != node]
    elsewhere = set[str]().union(*others)
    lists = {}
    for origin, summary in summaries.items():
        overlaps = any(summary.first_ms < end and start <= summary.last_ms for start, end in periods)
        if overlaps and origin[:ID_LENGTH] not in elsewhere:
            lists[origin] = summary.first_ms
    for joined in digests.read_lists(hbase, poll.show, lists):
        found.update(joined[at : at + DIGEST_LENGTH] for at in range(0, len(joined), DIGEST_LENGTH))
    return found
