"""Compares the table `events` with what was stored in it, show by show.

A comparison reads all keys of a show. So it is made on request, when the table was replaced, or when a show is empty.
"""

from __future__ import annotations

from array import array
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import groupby
from operator import itemgetter
from zlib import crc32

from primetime.core.event import DIGEST_LENGTH, ID_LENGTH, SALTS, rows_of_show, without_copies
from primetime.core.messages.progress import Progress
from primetime.core.native import loops
from primetime.core.plurals import plural
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.hbase.thrift_gateway import NoSuchTable
from primetime.data.storage.tables import digests, erasures, evidence, forgotten
from primetime.data.storage.tables.ledger import DONE, is_merged
from primetime.data.storage.tables.slices import read_slices
from primetime.shows.ledger.segment_status import GONE_FROM_HBASE, UNCERTAIN_LOSS, Account, Discrepancy

PROBED_SHOWS = 5  # the latest ones; looking at every show would take longer with each week
PARTITIONED_BYTES = 1024 * 1024  # of digests at a time
_NO_TABLE = "dropped"  # in place of the identity of a table that does not exist


@dataclass(frozen=True)
class Comparison:
    """The events of a show that were stored, but that HBase no longer returns.

    `missing` has their digests, and `short` counts further ones that are known only by number. `doubtful` events have
    no digest, and are either absent or were repeats.
    """

    show: str
    events: int
    missing: bytes = b""
    short: int = 0
    doubtful: int = 0
    stored: int = 0  # the ledger's count, if it was needed
    copies: int = 0  # of `events`, those that also came with a valid token; only in a check of one show
    seconds: tuple[int, ...] = ()  # the epoch seconds with receipts, in order; likewise

    @property
    def problem(self) -> Discrepancy | None:
        gone = len(self.missing) // DIGEST_LENGTH + self.short
        if gone:
            reason = (
                f"{plural(gone, 'stored event is', 'stored events are')} no longer in HBase, which has "
                f"{self.events:,}: run `restore`, or without protect_data `snapshot restore`, or give them up with "
                "`ledger accept`"
            )
            return Discrepancy(GONE_FROM_HBASE, self.show, reason, events=gone)
        if self.doubtful:
            reason = (
                f"HBase has {plural(self.doubtful, 'event')} fewer than the ledger. They may be repeats, but neither "
                "digests nor Redis show it: `ledger accept` settles this"
            )
            return Discrepancy(UNCERTAIN_LOSS, self.show, reason, events=self.doubtful)
        return None


class StoredEvents:
    """Compares shows with their digests and the ledger. `totals`: Redis' counts by show, read before `accounts`."""

    def __init__(self, hbase: Hbase, accounts: Sequence[Account], totals: Mapping[str, int]) -> None:
        self._hbase = hbase
        self._totals = totals
        self.erased = erasures.Erasures()
        self.notes = digests.read_notes(hbase)
        self._table = _NO_TABLE
        with evidence.if_table_exists(hbase, forgotten.TABLE):  # version 0.1.0 has none
            self.erased = erasures.read(hbase)
        with suppress(NoSuchTable):
            self._table = hbase.identity()
        self._waiting = sum(account.waiting for account in accounts)
        self._stored = defaultdict[str, Counter[str]](Counter)  # show → table → events
        self._finished = Counter[str]()  # only finished segments have digests
        self._order: dict[str, int] = {}  # show → the index of its last segment
        merged_first = sorted(accounts, key=lambda account: not is_merged(account.segment))
        for index, account in enumerate(merged_first):
            for show, events in account.row.stored_by_show.items():
                self._stored[show][account.row.table] += events
                if account.row.state == DONE:
                    self._finished[show] += events
                self._order[show] = index

    @property
    def has_table(self) -> bool:
        return self._table != _NO_TABLE

    def counted_only_by_redis(self) -> int:
        """A lower bound of the events that Redis has counted, and that are neither stored nor waiting."""
        shows = {*self._totals, *self.notes} - self.erased.shows.keys()
        not_stored = sum(max(0, self._redis_total(show) - self._stored[show].total()) for show in shows)
        return max(0, not_stored - self._waiting)

    def check(self, only: str, every_id: bool, progress: Progress) -> list[Comparison]:
        """Compare the shows that need it: all, or `only` this one."""
        shows = [only] if only else sorted({*self._stored, *self.notes})
        undeleted = [show for show in shows if show in self._order and show not in self.erased.shows]
        latest = sorted(undeleted, key=self._order.__getitem__)[-PROBED_SHOWS:]
        comparisons = []
        for show in shows:
            is_unchecked = self.notes[show].compared != self._tables_checksum(show)
            is_due = every_id or is_unchecked
            if is_due or (show in latest and not any(self._keys(show))):
                progress(f"comparing the events of {show}")
                comparison = self.compare(show, with_details=bool(only))
                if is_due or not comparison.doubtful:
                    comparisons.append(comparison)
                    self.remember(comparison)
        return comparisons

    def remember(self, comparison: Comparison) -> None:
        """Record a result, so that later checks skip a complete show, and read a show with a loss again."""
        show = comparison.show
        value = -1 if comparison.problem else self._tables_checksum(show)
        if value != self.notes[show].compared and not comparison.doubtful:
            with evidence.if_table_exists(self._hbase):
                digests.write_notes(self._hbase, show, {"compared": value})

    def _tables_checksum(self, show: str) -> int:
        """A checksum of the tables that have had the show's events. 0 if there was only the present one."""
        earlier = sorted({*self._stored[show], *self.notes[show].tables} - {"", self._table})
        if not earlier:
            return 0
        counts = [(table, self._stored[show][table]) for table in earlier]
        return 1 + crc32(repr((self._table, counts)).encode())

    def compare(self, show: str, *, with_details: bool = False) -> Comparison:
        def read(client: Hbase, salt: int) -> Iterator[tuple[bytes, int, set[int]]]:
            cells = client.scan("events", *rows_of_show(salt, show), keys_only=True)
            joined = bytearray()
            copies = 0
            seconds = set[int]()
            for _, group in groupby(cells, itemgetter(0)):
                _, names, _, times_ms = zip(*group, strict=True)
                joined += b"".join([name[-DIGEST_LENGTH:].rjust(DIGEST_LENGTH) for name in names])
                if with_details:
                    seconds.update([at_ms // 1000 for at_ms in times_ms])
                    if len({name[:ID_LENGTH] for name in names}) < len(names):
                        copies += len(names) - len(list(without_copies(names)))
            yield bytes(joined), copies, seconds

        # In this order: an event is stored before it is listed, and written off before it is deleted.
        listed = self.read_listed(show)
        present = Digests()
        all_copies = 0
        all_seconds = set[int]()
        if self.has_table:
            for joined, copies, seconds in read_slices(self._hbase, read):
                present.add(joined)
                all_copies += copies
                all_seconds |= seconds
        comparison = self.compare_with(show, listed, present)
        return replace(comparison, copies=all_copies, seconds=tuple(sorted(all_seconds)))

    def read_listed(self, show: str) -> tuple[Digests, int]:
        """The digests of all events that were stored, and the part of the ledger's count that they cover."""
        listed = Digests()
        covered = self.notes[show].listed
        for part, stored in digests.read(self._hbase, show, self.erased.shows.get(show, -1)):
            listed.add(part)
            covered += stored
        return listed, covered

    def compare_with(self, show: str, expected: tuple[Digests, int], present: Digests) -> Comparison:
        """Compare the result of `read_listed` with that of a later scan of the whole show."""
        listed, covered = expected
        events = len(present)
        present.add(digests.written_off(self._hbase, show))
        missing = listed.without(present)
        if show in self.erased.shows:  # the ledger's counts include the deleted events
            return Comparison(show, events, missing)
        missing_events = len(missing) // DIGEST_LENGTH
        explained = len(present) + missing_events + self.notes[show].given_up
        shortfall = self._stored[show].total() - explained
        if shortfall <= 0 or (covered >= self._finished[show] and explained):
            return Comparison(show, events, missing)
        short, doubtful = self._classify_shortfall(show, events, missing_events, shortfall)
        return Comparison(show, events, missing, short, doubtful, self._stored[show].total())

    def _classify_shortfall(self, show: str, events: int, missing: int, shortfall: int) -> tuple[int, int]:
        """Return (short, doubtful) for a show with events that have no digests. The ledger counts repeats too."""
        stored = self._stored[show]
        counted = self._redis_total(show)
        was_in_other_table = bool(self._tables_checksum(show))
        only_in_redis = counted - self._waiting - events - missing - self.notes[show].accepted
        if only_in_redis > 0:
            # Redis also counts a late repeat twice, so a loss needs a second sign.
            if was_in_other_table or not events:
                return min(only_in_redis, shortfall), 0
            return 0, shortfall
        if events and counted >= events:
            return 0, 0
        if was_in_other_table:
            is_gone = events <= stored[self._table]
        else:
            # Earlier versions did not record which events `forget` has deleted, and 0.2.0 not even deleted shows.
            may_be_erased = bool(self.erased.viewers.hashes or stored[""])
            is_gone = not events and not may_be_erased
        return (shortfall, 0) if is_gone else (0, shortfall)

    def _redis_total(self, show: str) -> int:
        return self._totals.get(show, 0) + self.notes[show].uncounted

    def _keys(self, show: str) -> Iterator[bytes]:
        if not self.has_table:
            return
        for salt in range(SALTS):
            for _, name, _, _ in self._hbase.scan("events", *rows_of_show(salt, show), keys_only=True):
                yield name


class Digests:
    """A multiset of digests with 8 bytes for each."""

    def __init__(self, joined: bytes | bytearray = b"") -> None:
        self._parts = [array("Q") for _ in range(loops.PARTITIONS)]  # one at a time is compared
        self.add(joined)

    def __len__(self) -> int:
        return sum(map(len, self._parts))

    def add(self, joined: bytes | bytearray) -> None:
        for start in range(0, len(joined), PARTITIONED_BYTES):
            new_parts = loops.partition(joined[start : start + PARTITIONED_BYTES])
            for part, new_part in zip(self._parts, new_parts, strict=True):
                part.frombytes(new_part)

    def without(self, other: Digests) -> bytes:
        pairs = zip(self._parts, other._parts, strict=True)
        return b"".join(loops.difference(own, others) for own, others in pairs if own)
