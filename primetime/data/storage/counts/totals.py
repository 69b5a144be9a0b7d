"""Counts the events of shows again that Redis has missed, while no event arrives. Polls need not wait: see repair.py.

Unlike `ledger reconcile`, this stops no lane and reads no spool. It never lowers a total, which may be the only witness
of events that HBase has lost.
"""

from __future__ import annotations

import time
from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field

import orjson
import redis

from primetime.core.errors import PrimetimeError
from primetime.core.event import SALTS, rows_of_show
from primetime.data.storage.counts import catch_up
from primetime.data.storage.counts.client import script
from primetime.data.storage.counts.encoding import count_fields, encode_repair
from primetime.data.storage.counts.keys import POLL_GAP, UPSETS
from primetime.data.storage.counts.repair import BATCH_EVENTS, Overtaken, as_move, read_forgotten, without
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls import in_hbase, in_redis
from primetime.data.storage.polls.records import Windows, parse_windows
from primetime.data.storage.spool.segment_stream import Move
from primetime.data.storage.tables import digests, evidence, ledger
from primetime.data.storage.tables.forgotten import ForgottenViewers

UNKNOWN = "/"  # the state of a Redis that is new, or has been emptied
MAX_MEMORY_SHARE = 0.5
CHECK_S = 1.0  # shorter than the pause of `forget` before it removes ballots

_Receipt = tuple[bytes, bytes, int]  # the event, its digest and its time


def read_due_state(client: redis.Redis) -> str:
    """Return a name for Redis' last loss and HBase's last restore, unless the totals were repaired since."""
    losses, restore, repaired = (str(text or "") for text in client.hmget(UPSETS, ["losses", "restore", "totals"]))
    state = f"{losses}/{restore}"
    return "" if state == repaired or client.exists("tally:/restoring") else state


def read_totals(client: redis.Redis) -> dict[str, str]:
    keys = [str(key) for key in client.scan_iter("total:*", count=catch_up.SCAN_COUNT)]
    pipeline = client.pipeline(transaction=False)
    for key in keys:
        pipeline.get(key)
    return {key.removeprefix("total:"): total or "" for key, total in zip(keys, pipeline.execute(), strict=True)}


@dataclass
class TotalsRepair:
    """The repair of one `state`. After an error, `run` goes on with the shows that are not done."""

    hbase: Hbase
    client: redis.Redis
    state: str
    done: set[str] = field(default_factory=set)

    def run(self, totals: Mapping[str, str], meanwhile: Callable[[], None]) -> None:
        """Raises Overtaken as soon as the totals are not these any more, and the stores' errors."""
        totals = dict(totals)
        gaps = [key for key in self.client.scan_iter("gap:*", count=catch_up.SCAN_COUNT) if POLL_GAP not in key]
        for show in self._suspects(totals):
            if show not in totals:
                self._require_room()
            self._require_same_events()
            counts = self._count(show, totals, meanwhile)
            self._require_same_events()
            missing = counts.total() - int(totals.get(show) or 0)
            if missing > 0:
                self._change("totals", show=show, before=totals.get(show, ""), counts=counts, total=counts.total())
                self._note_in_hbase(show, missing)
                totals[show] = str(counts.total())
            self.done.add(show)
        self._change("totals_finish", gaps=gaps)

    def _suspects(self, totals: Mapping[str, str]) -> list[str]:
        """The ledger also counts repeated events. Without a known loss, a total that exists is therefore trusted."""
        stored = Counter[str]()
        for row in ledger.everything(self.hbase).values():
            stored.update(row.stored_by_show)
        lower = {show for show, events in stored.items() if int(totals.get(show) or 0) < events}
        trusted = set(totals) if self.state == UNKNOWN else set()
        return sorted(lower - trusted - self.done, reverse=True)  # the latest broadcast of a series first

    def _require_room(self) -> None:
        """The ballots of a whole season need not fit. The role's timer removes those of past shows again."""
        memory = self.client.info("memory")
        if 0 < memory["maxmemory"] * MAX_MEMORY_SHARE < memory["used_memory"]:
            raise PrimetimeError("Redis is half full, so further shows wait until past ballots are removed")

    def _require_same_events(self) -> None:
        """An event that only one store has got would be missed, or counted twice."""
        spools = catch_up.Spools.since(self.hbase, self.client, 0)
        spools.wait_for_hbase(0)
        removed, counted = spools.removed(), spools.counted()
        for source, place in spools.stored().items():
            first_kept = (removed.get(source, 0) + 1, 0)
            if place > max(catch_up.place_of(counted.get(source)), first_kept):
                raise PrimetimeError(f"Redis has yet to count events of {source}")

    def _count(self, show: str, totals: Mapping[str, str], meanwhile: Callable[[], None]) -> Counter[str]:
        """Count the show's events. Also cast its votes, since polls that are over get no repair of their own."""
        windows = parse_windows(in_redis.read(self.client, show) | in_hbase.read(self.hbase, show))
        erased = read_forgotten(self.hbase)
        counts = Counter[str]()
        checked_s = float("-inf")
        for first_receipts, receipts in _read_batches(self.hbase, show):
            meanwhile()
            if time.monotonic() >= checked_s + CHECK_S:
                self._require_unchanged(totals, erased)
                checked_s = time.monotonic()
            counts.update(count_fields(erased.without(first_receipts)))
            for move in _split_at_borders(receipts, windows):
                if script(self.client)(args=[encode_repair(without(move, erased), windows)])[0] != 1:
                    raise Overtaken("a command is reconciling")
        self._require_unchanged(totals, erased)
        return counts

    def _require_unchanged(self, totals: Mapping[str, str], erased: ForgottenViewers) -> None:
        if read_totals(self.client) != totals or read_forgotten(self.hbase) != erased:
            raise Overtaken("events arrive, or a viewer was forgotten")

    def _change(self, action: str, **fields: object) -> None:
        request = {"action": action, "basis": UPSETS, "state": self.state, **fields}
        if not script(self.client, "basis.lua")(args=[orjson.dumps(request)]):
            raise Overtaken("the counts have changed meanwhile, or a command is reconciling")

    def _note_in_hbase(self, show: str, added: int) -> None:
        """The ledger takes only Redis' own count for a witness."""
        with evidence.if_table_exists(self.hbase):
            uncounted = digests.read_notes(self.hbase)[show].uncounted
            digests.write_notes(self.hbase, show, {"uncounted": uncounted - added})


def _read_batches(hbase: Hbase, show: str) -> Iterator[tuple[list[bytes], list[_Receipt]]]:
    """Yield some of the show's distinct events, and some of its receipts. The versions of a cell follow each other."""
    last_digest = b""
    for salt in range(SALTS):
        for page in hbase.versions("events", *rows_of_show(salt, show)):
            for first in range(0, len(page), BATCH_EVENTS):
                receipts = list(zip(*page.columns(slice(first, first + BATCH_EVENTS)), strict=True))
                distinct = []
                for event, digest, _ in receipts:
                    if digest != last_digest:
                        distinct.append(event)
                    last_digest = digest
                yield distinct, receipts


def _split_at_borders(receipts: list[_Receipt], windows: Windows) -> Iterator[Move]:
    """No poll opens or closes within a move."""
    borders_ms = sorted(at_ms for window in windows.values() for at_ms in (window.opened_ms, window.closed_ms))
    periods = defaultdict[int, list[_Receipt]](list)
    for receipt in receipts:
        periods[bisect_right(borders_ms, receipt[2])].append(receipt)
    return (as_move(*zip(*period, strict=True)) for period in periods.values())
