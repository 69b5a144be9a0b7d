"""Compares row keys for `events` and numbers of salts on a real HBase.

Each layout gets a temporary table `bench_rowkey`. A number of events is written as a shipper does it (5,000 per call,
one connection), flushed to disk, and read back: ten seconds of a busy show, ten seconds of a quiet show, and single
events.
"""

import argparse
import json
import statistics
import sys
import time
from bisect import bisect
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, fields
from random import Random
from typing import NamedTuple
from zlib import crc32

from bench import salts
from primetime.core import http_client
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.event import qualifier, ulid
from primetime.core.parsing.quantities import count
from primetime.core.waiting import wait_until
from primetime.data.storage.hbase import Cell, Hbase, admin
from primetime.inventory.live import live
from primetime.topology import load

TABLE = "bench_rowkey"
MAX_EVENTS = 2_000_000
CALL_EVENTS = 5_000
BUSY, QUIET = b"bench-busy", b"bench-quiet"
SECONDS = 20  # duration of the busy show
READ_FROM, READ_TO = 5, 15  # the range read back
QUIET_EVENTS = 1_000
READS = 5  # per range; the median is the result
LOOKUPS = 50  # single events found by id and second, and a tenth as many by id alone, which reads more


class Event(NamedTuple):
    id: bytes
    show: bytes
    second: int
    received_ms: int
    body: bytes


@dataclass(frozen=True)
class Layout:
    """A row key with a number of salts (0: none), and one wide row per second or one row per event."""

    name: str
    salted: int
    wide: bool

    def cell(self, event: Event) -> tuple[bytes, Cell]:
        name = qualifier(event.id, event.body)
        row = self._row(self.slice_of(event.id), event.show, event.second)
        if self.wide:
            return row, (name, event.body, event.received_ms)
        return row + name, (b"", event.body, event.received_ms)

    def slice_of(self, id_: bytes) -> int:
        return crc32(id_) % self.salted if self.salted else 0

    def ranges(self, show: bytes, start: int, stop: int) -> list[tuple[bytes, bytes]]:
        """Return the scans that read the seconds from `start` up to `stop`, exclusive."""
        return [self.range(slice_, show, start, stop) for slice_ in range(self.salted or 1)]

    def range(self, slice_: int, show: bytes, start: int, stop: int) -> tuple[bytes, bytes]:
        return self._row(slice_, show, start), self._row(slice_, show, stop)

    def splits(self) -> list[bytes]:
        """Return the start keys of 8 regions, evenly over the salts, or without salts over the seconds of the show."""
        shares = [part / salts.REGIONS for part in range(1, salts.REGIONS)]
        if not self.salted:
            return [self._row(0, BUSY, int(SECONDS * share)) for share in shares]
        return [bytes((int(self.salted * share),)) for share in shares]

    def _row(self, slice_: int, show: bytes, second: int) -> bytes:
        return (bytes((slice_,)) if self.salted else b"") + show + b"\0" + second.to_bytes(4, "big")


LAYOUTS = (
    Layout("row an event, salt 64", 64, wide=False),
    Layout("wide rows, no salt", 0, wide=True),
    Layout("wide rows, salt 16", 16, wide=True),
    Layout("wide rows, salt 64", 64, wide=True),
    Layout("wide rows, salt 256", 256, wide=True),
)


@dataclass(frozen=True)
class Measured:
    """The result of one round with one layout."""

    written_per_s: float
    read_per_s: float
    quiet_ms: float
    find_ms: float
    find_anywhere_ms: float
    bytes_stored: float
    busiest_region: float


HEADS = {
    "written_per_s": "written, events/s",
    "read_per_s": "10 s of a busy show, events/s",
    "quiet_ms": "10 s of a quiet show, ms",
    "find_ms": "one id, second known, ms",
    "find_anywhere_ms": "one id, show known, ms",
    "bytes_stored": "bytes stored an event",
    "busiest_region": "busiest of 8 regions, max/mean in a second",
}


def events(number: int) -> Iterator[Event]:
    """Yield the events of a busy show in order, about 150 bytes each, then those of a quiet one."""
    random = Random(1)
    body = b'{"id":"%b","show":"%b","pos_ms":%d,"user":"u%07d","type":"vote","data":{"poll":"q1","choice":"%b"}}'
    for show, many in ((BUSY, number), (QUIET, QUIET_EVENTS)):
        for index in range(many):
            pos_ms = index * SECONDS * 1000 // many
            received_ms = salts.STARTED_MS + pos_ms
            id_ = ulid(received_ms, random.getrandbits(80)).encode()
            yield Event(id_, show, pos_ms // 1000, received_ms, body % (id_, show, pos_ms, index, b"abcd" * 5))


def measure(thrift: tuple[str, int], layout: Layout, stored: list[Event], regionserver: str | None) -> Measured:
    """Run one round: create a table, write, flush and read it, and drop it."""
    host, port = thrift
    if TABLE in admin.tables(host, port):
        admin.drop_table(host, port, TABLE)
    admin.create_table(host, port, TABLE, layout.splits())
    hbase = Hbase(host, port)
    try:
        written_s = _write(hbase, layout, stored)
        admin.flush_table(host, port, TABLE)
        size = _bytes_stored(regionserver) if regionserver else float("nan")
        busy = sum(event.show == BUSY and READ_FROM <= event.second < READ_TO for event in stored)
        some = Random(2).sample([event for event in stored if event.show == BUSY], LOOKUPS)
        return Measured(
            written_per_s=len(stored) / written_s,
            read_per_s=1000 * busy / _median_ms(_read(hbase, layout, BUSY, busy) for _ in range(READS)),
            quiet_ms=_median_ms(_read(hbase, layout, QUIET, QUIET_EVENTS // 2) for _ in range(READS)),
            find_ms=_median_ms(_find(hbase, layout, event, event.second, event.second + 1) for event in some),
            find_anywhere_ms=_median_ms(_find(hbase, layout, event, 0, SECONDS) for event in some[: LOOKUPS // 10]),
            bytes_stored=size / len(stored),
            busiest_region=_busiest_region(layout, stored),
        )
    finally:
        hbase.close()
        admin.drop_table(host, port, TABLE)


def _write(hbase: Hbase, layout: Layout, stored: list[Event]) -> float:
    began = time.perf_counter()
    for start in range(0, len(stored), CALL_EVENTS):
        rows: dict[bytes, list[Cell]] = {}
        for event in stored[start : start + CALL_EVENTS]:
            row, cell = layout.cell(event)
            rows.setdefault(row, []).append(cell)
        hbase.put(TABLE, rows)
    return time.perf_counter() - began


def _read(hbase: Hbase, layout: Layout, show: bytes, expected: int) -> float:
    """Return the seconds to read a range and merge its salts by second."""
    began = time.perf_counter()
    place = len(show) + 1 + (1 if layout.salted else 0)  # position of the second in a row key
    found = [
        (row[place : place + 4], value)
        for start, stop in layout.ranges(show, READ_FROM, READ_TO)
        for row, _, value, _ in hbase.scan(TABLE, start, stop)
    ]
    found.sort()
    took = time.perf_counter() - began
    if len(found) != expected:
        raise PrimetimeError(f"{layout.name}: {len(found)} events read back, but {expected} were written")
    return took


def _find(hbase: Hbase, layout: Layout, event: Event, start: int, stop: int) -> float:
    """Return the seconds to find an event by its salt, in the seconds from `start` up to `stop`, exclusive."""
    began = time.perf_counter()
    first, last = layout.range(layout.slice_of(event.id), event.show, start, stop)
    if layout.wide:
        found = [value for _, _, value, _ in hbase.scan(TABLE, first, last, prefix=event.id)]
    elif stop == start + 1:
        found = [value for _, _, value, _ in hbase.scan(TABLE, first + event.id, first + event.id + b"\xff")]
    else:  # the id is at the end of the key, so all keys of the salt are read
        keys = [row for row, *_ in hbase.scan(TABLE, first, last, keys_only=True) if event.id in row]
        found = [hbase.get(TABLE, key)[b""] for key in keys]
    took = time.perf_counter() - began
    if found != [event.body]:
        raise PrimetimeError(f"{layout.name}: {event.id.decode()} was written, but not found")
    return took


def _median_ms(seconds: Iterable[float]) -> float:
    return statistics.median(seconds) * 1000


def _busiest_region(layout: Layout, stored: list[Event]) -> float:
    now = [event for event in stored if event.show == BUSY and event.second == READ_FROM]
    splits = layout.splits()
    return salts.peak([bisect(splits, layout.cell(event)[0]) for event in now], salts.REGIONS)


def _bytes_stored(regionserver: str) -> float:
    """Return the bytes of the table's files (one replica) from the metrics of the only RegionServer."""
    url = f"http://{regionserver}/jmx?qry=Hadoop:service=HBase,name=RegionServer,sub=Regions"
    of_table = f"_table_{TABLE}_region_"

    def sizes() -> list[int]:
        with http_client.urlopen(url, timeout=10) as answer:
            figures = [figure for bean in json.load(answer)["beans"] for figure in bean.items()]
        found = [value for key, value in figures if of_table in key and key.endswith("_storeFileSize")]
        return found if len(found) == salts.REGIONS and all(found) else []

    # A region that has just opened has no size, or the size 0.
    return float(sum(wait_until(sizes, 120, lambda: f"{regionserver} has no metrics of {TABLE}", every_s=1)))


def _best(rounds: list[Measured]) -> list[str]:
    """Return the best value of each column: other load on the machine can only make a round slower."""
    values = [
        (max if field.name.endswith("_per_s") else min)(getattr(one, field.name) for one in rounds)
        for field in fields(Measured)
    ]
    return ["-" if value != value else f"{value:,.0f}" if value >= 1000 else f"{value:.3g}" for value in values]


def _show(rows: Iterable[Iterable[str]]) -> None:
    """Print a Markdown table. The first row is its head."""
    for number, row in enumerate(rows):
        cells = list(row)
        print("|", " | ".join(cells), "|", flush=True)
        if number == 0:
            print("|", " | ".join("---" for _ in cells), "|")


def _address(text: str) -> tuple[str, int]:
    host, _, port = text.rpartition(":")
    if not host or not port.isdigit():
        raise UsageError(f"{text!r} is not HOST:PORT")
    return host, int(port)


def main(words: list[str]) -> None:
    parser = argparse.ArgumentParser(prog="bench/rowkey", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--thrift", required=True, metavar="HOST:PORT", help="HBase's Thrift2 gateway")
    parser.add_argument("--regionserver", metavar="HOST:PORT", help="its web address, for the column of stored bytes")
    parser.add_argument("--events", default="2e5", help="events per table (default 2e5, at most 2e6)")
    parser.add_argument("--rounds", type=int, default=5, help="rounds, of which the best counts (default 5)")
    parser.add_argument("-t", "--topology", help="the cluster of these addresses, which is then reached through ssh")
    options = parser.parse_args(words)
    if options.topology:
        live(load(options.topology))
    thrift, number = _address(options.thrift), count(options.events)
    if number > MAX_EVENTS:
        raise UsageError(f"--events {number}: at most {MAX_EVENTS}, so that the measurement cannot fill a cluster")
    _show(salts.table(number))
    stored = list(events(number))
    measure(thrift, LAYOUTS[0], stored, None)  # warm up the JVMs, which would slow down the first round
    rounds: dict[Layout, list[Measured]] = {layout: [] for layout in LAYOUTS}
    for turn in range(options.rounds):
        for layout in LAYOUTS if turn % 2 == 0 else reversed(LAYOUTS):
            rounds[layout].append(measure(thrift, layout, stored, None if turn else options.regionserver))
            print(f"{layout.name}: round {turn + 1} of {options.rounds}", file=sys.stderr, flush=True)
    print()
    _show([["row key", *HEADS.values()], *([layout.name, *_best(rounds[layout])] for layout in LAYOUTS)])


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except PrimetimeError as error:
        print(f"bench/rowkey: {error}", file=sys.stderr)
        sys.exit(error.exit_code)
