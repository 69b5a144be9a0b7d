"""Compares the shipper's CPU time for a burst with an earlier revision in the same run: `bench shipper 57ea3e3`.

Both ship the same spool, in the collector's format, to a simulated RegionServer that discards everything, and to a real
Redis. So only the shipper's own work is measured, and no cluster is needed. The events have the ids and positions of
phones, and UUIDs as viewers. Each lane ships them without and with a list of forgotten viewers, of whom a tenth have an
event in the spool.
"""

import argparse
import os
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from hashlib import blake2b
from itertools import product
from operator import truediv
from pathlib import Path
from uuid import UUID
from zlib import crc32

from bench import phones
from bench.revisions import in_layout_of, revision
from primetime.core.errors import PrimetimeError
from primetime.core.event import ulid
from primetime.core.paths import REPO
from primetime.core.terminal.console import table
from primetime.data.storage.protobuf import delimited, field, fields, messages, read_delimited
from primetime.providers.doctor import prerequisites
from primetime.shows.rehearsal.browsers import VIEWER
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Burst, Plan

GROUP = 1500  # about the number of events that a collector commits at once in a burst
SEGMENT = 300_000
SINKS = ("hbase", "redis")
SIDES = ("earlier", "now")
Took = dict[tuple[str, str, int], list[float]]  # (sink, side, forgotten viewers) → CPU seconds of each round

# A client whose scans read the ledger rows that it has sent, since there is no gateway.
HBASE = """
class Hbase(DirectHbase):
    ledger = {}

    def put_if(self, table, puts):
        puts = list(puts)
        self.ledger.update((put.row, put.cells) for put in puts)
        return super().put_if(table, puts)

    def identity(self):
        return "1"

    def scan(self, table, start, stop, **options):
        rows = sorted(self.ledger.items()) if table == "ledger" else ()
        return ((row, *cell) for row, cells in rows if start <= row < stop for cell in cells)
"""

# Runs with the code of either revision.
_SHIP = f"""
import os, sys, time
from contextlib import suppress
from pathlib import Path
sink, folder, where = sys.argv[1:]
from primetime.data.storage.hbase.regions import Region, Regions, Server
from primetime.data.storage.hbase.regionserver_client import DirectHbase
from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.agents.shipper.redis_sink import RedisSink
from primetime.data.storage.spool.directory import Spool
from roles.shipper.settings import Shipper
import redis

{HBASE}
spool = Spool(Path(folder))
if sink == "hbase":
    with suppress(ImportError):  # as the lane does at its start
        from primetime.agents.shipper.hbase_sink import keep_freed_memory
        keep_freed_memory()
    hbase = Hbase("127.0.0.1", 1, user="shipper")
    server = Server("127.0.0.1", int(where))
    for name in ("events", "ledger", "deadletters", "evidence"):
        getattr(hbase, "_servers", hbase)._regions[name] = Regions({{b"": Region(name.encode(), server)}})
    ships = HbaseSink(spool, hbase, batch_events=Shipper.hbase_batch_events)
else:
    ships = RedisSink(spool, redis.Redis(unix_socket_path=where, decode_responses=True), batch_events=5000)
if names := os.environ["FORGOTTEN"].split():
    from primetime.agents.shipper.forgotten_cache import ForgottenCache
    from primetime.data.storage.tables.forgotten import ForgottenViewers
    salted = ForgottenViewers(b"production")
    listed = ForgottenViewers(salted.salt, frozenset(map(salted.hash, names)))
    setattr(ships, "_forgotten" if sink == "hbase" else "forgotten", ForgottenCache(lambda: listed, 3600))
wanted, shipped = int(os.environ["EVENTS"]), 0
began = time.process_time()
while shipped < wanted:
    shipped += ships.step()
print(time.process_time() - began)
"""


def uuid_of(number: int) -> str:
    """The name of the viewer who sends this event."""
    return str(UUID(bytes=blake2b(b"%d" % number, digest_size=16).digest()))


def forgotten_among(events: int, count: int) -> list[str]:
    """Names of `count` viewers, of whom every tenth has one of the events."""
    with_event = [uuid_of(index * events // count) for index in range(0, count, 10)]
    return with_event + phones.forgotten_names(count - len(with_event))


def write_spool(folder: Path, events: int, delays_ms: int = phones.DELAYS_MS) -> None:
    """Write the events of phones as sealed segments of one worker."""
    now_ms = time.time_ns() // 1_000_000
    burst = phones.PhoneBurst(new_run(now_ms), Plan("quiz-20261121", events, 5), delays_ms)
    source = f"{ulid(now_ms, 1)}-w00"
    for number, first in enumerate(range(0, events, SEGMENT), 1):
        records, size = 0, 0
        until = min(events, first + SEGMENT)
        with (folder / f"{source}-{number:010d}.sealed").open("wb") as file:
            for begin in range(first, until, GROUP):
                these = _lines(burst, range(begin, min(until, begin + GROUP)))
                records += 1
                payload = b"".join(these)
                head = b"P1 %d %d %d %d " % (records, len(payload), len(these), now_ms)
                size += file.write(head + b"%08x\n" % crc32(payload, crc32(head)) + payload)
            file.write(b"E1 %d %d %d\n" % (records, until - first, size))


def _lines(burst: Burst, numbers: range) -> list[bytes]:
    events = zip(numbers, burst.events(numbers), strict=True)
    return [event.replace(VIEWER % number, uuid_of(number).encode()) + b"\n" for number, event in events]


def _stored(action: bytes) -> bytes:
    """HBase's RegionActionResult for a RegionAction that has succeeded."""
    puts = b"".join(field(1, field(1, index) + field(2, b"")) for index, _ in enumerate(messages(action, 3)))
    has_condition = any(messages(action, 4))
    return puts + field(3, 1) if has_condition else puts


@contextmanager
def region_server() -> Iterator[str]:
    """Run a RegionServer that stores nothing; yields its port."""
    listener = socket.create_server(("127.0.0.1", 0))

    def talk(client: socket.socket) -> None:
        with client, client.makefile("rb", 1 << 20) as stream:
            stream.read(6)
            stream.read(int.from_bytes(stream.read(4)))
            while length := stream.read(4):
                call = stream.read(int.from_bytes(length))
                header, at = read_delimited(call, 0)
                actions = messages(read_delimited(call, at)[0], 1)
                response = b"".join(field(1, _stored(action)) for action in actions)
                answer = delimited(field(1, dict(fields(header))[1])) + delimited(response)
                client.sendall(len(answer).to_bytes(4) + answer)

    def serve() -> None:
        while True:
            try:
                client, _ = listener.accept()
            except OSError:
                return
            threading.Thread(target=talk, args=(client,), daemon=True).start()

    threading.Thread(target=serve, daemon=True).start()
    try:
        yield str(listener.getsockname()[1])
    finally:
        listener.shutdown(socket.SHUT_RDWR)
        listener.close()


@contextmanager
def redis_server(folder: Path) -> Iterator[str]:
    """Run an empty Redis; yields its socket."""
    path = folder / "redis.sock"
    options = ["--port", "0", "--unixsocket", str(path), "--save", "", "--set-max-intset-entries", "16384"]
    process = subprocess.Popen(["redis-server", *options], stdout=subprocess.DEVNULL, cwd=folder)
    try:
        while not path.exists():
            time.sleep(0.05)
        yield str(path)
    finally:
        process.terminate()
        process.wait()


def cpu_s(code: Path, sink: str, spool: Path, port: str, events: int, forgotten: Sequence[str]) -> float:
    """Return the CPU seconds of a revision's sink for a copy of the spool. `port` is that of the RegionServer."""
    with tempfile.TemporaryDirectory(dir=spool.parent) as name, ExitStack() as servers:
        copy = Path(name, "spool")
        shutil.copytree(spool, copy, copy_function=os.link)
        where = port if sink == "hbase" else servers.enter_context(redis_server(Path(name)))
        variables = {"PYTHONPATH": str(code), "EVENTS": str(events), "FORGOTTEN": " ".join(forgotten)}
        command = [sys.executable, "-B", "-c", in_layout_of(code, _SHIP), sink, str(copy), where]
        done = subprocess.run(command, env=os.environ | variables, cwd=code, capture_output=True, text=True)
    if done.returncode:
        raise PrimetimeError(f"the {sink} lane of {code} failed: {done.stderr[-1000:]}")
    return float(done.stdout)


def _build_library(code: Path) -> None:
    """Fill the cache with a revision's compiled loops, if it has any. Without them its lanes would be slower."""
    if (code / "primetime/artifacts/loops.py").exists():
        command = [sys.executable, "-B", "-c", "from primetime.artifacts import loops; loops.ensure()"]
        subprocess.run(command, env=os.environ | {"PYTHONPATH": str(code)}, cwd=code, check=True)


def measure(codes: Mapping[str, Path], spool: Path, events: int, lists: Sequence[list[str]], rounds: int) -> Took:
    """All lanes of one sink run at once, so that a machine's changing speed affects them alike."""
    took: Took = defaultdict(list)
    cases = list(product(codes, lists))
    with region_server() as port, ThreadPoolExecutor(len(cases)) as pool:
        for _, sink in product(range(rounds), SINKS):
            lanes = [pool.submit(cpu_s, codes[side], sink, spool, port, events, names) for side, names in cases]
            for (side, names), lane in zip(cases, lanes, strict=True):
                took[sink, side, len(names)].append(lane.result())
    return took


def rows(took: Took, forgotten: int) -> Iterator[tuple[str, ...]]:
    """Medians of the rounds. A ratio is the median of each round's own."""
    for sink in SINKS:
        for listed in sorted({0, forgotten}):
            before, after = (took[sink, side, listed] for side in SIDES)
            medians = (f"{statistics.median(each):.2f}" for each in (before, after))
            yield f"{sink}, {listed:,} forgotten viewers: CPU s", *medians, _ratio(after, before), ""
        if forgotten:
            multiples = (_ratio(took[sink, side, forgotten], took[sink, side, 0]) for side in SIDES)
            yield "  as a multiple of none", *multiples, "", "at most 1.15"


def _ratio(values: Sequence[float], bases: Sequence[float]) -> str:
    return f"{statistics.median(map(truediv, values, bases, strict=True)):.2f}"


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench shipper", description=__doc__.partition("\n")[0])
    parser.add_argument("revision", help="the earlier revision, for example 57ea3e3")
    parser.add_argument("--events", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=3)
    phones.add_options(parser)
    options = parser.parse_args()
    prerequisites.install(
        prerequisites.missing({"redis-server": "redis-server"}), lambda text: print(text, file=sys.stderr)
    )
    lists: list[list[str]] = [[]]
    if options.forgotten:
        lists.append(forgotten_among(options.events, options.forgotten))
    with tempfile.TemporaryDirectory(prefix="primetime-bench-") as name:
        spool = Path(name, "spool")
        spool.mkdir()
        write_spool(spool, options.events, options.delays_ms)
        with revision(options.revision, Path(name)) as earlier:
            codes = dict(zip(SIDES, (earlier, REPO), strict=True))
            for code in codes.values():
                _build_library(code)
            took = measure(codes, spool, options.events, lists, options.rounds)
    print(table(list(rows(took, options.forgotten)), ("lane", options.revision, "now", "ratio", "goal")))


if __name__ == "__main__":
    main()
