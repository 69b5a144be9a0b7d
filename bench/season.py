"""Time and memory of the ledger's check and of a nightly backup, after 20 and after 200 weekly shows.

HBase and Redis run on loopback. Every show has new spools, as with Auto Scaling, and is merged by the product's code.
Past shows have one segment for each worker, since a merged row's size does not depend on their number. Shows have few
events, and no host is asked, so that these constant costs do not hide a growth. Of `show ready`, only the check of the
ledger depends on past shows, and only that is run. Tables are compacted before a measured week, as HBase does weekly.
"""

import argparse
import json
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, closing
from datetime import UTC, datetime
from itertools import count
from pathlib import Path

import redis

from primetime.core.event import qualifier, row_key, salt, ulid
from primetime.core.paths import REPO
from primetime.core.terminal.console import table
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.hbase.regionserver_client import DirectHbase
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import digests, evidence, ledger, ledger_merge, spool_records
from primetime.data.storage.tables.spool_records import SpoolRecord, SpoolState
from tests.support.hbase.loopback import LoopbackHbase, running
from tests.support.servers.redis_server import RedisServer

WEEK_MS, WORKERS = 7 * 86_400_000, 2
MAX_RATIO, MAX_MB = 1.5, 300

Costs = dict[tuple[str, str], tuple[float, ...]]  # (command, moment) → seconds, CPU seconds, MB


def add_show(hbase: Hbase, client: redis.Redis, at_ms: int, collectors: int, segments: int) -> None:
    """Write what the shippers of one show leave behind. Each segment repeats one event."""
    show = f"quiz-{datetime.fromtimestamp(at_ms / 1000, UTC):%Y%m%d}"
    ids = (ulid(at_ms, number).encode() for number in count())
    id_ = next(id_ for id_ in ids if salt(id_) == 0)  # a real show has events in the first slice
    event = json.dumps({"id": id_.decode(), "show": show, "pos_ms": 0}).encode()
    key, name = row_key(id_, show.encode(), 0), qualifier(id_, event)
    hbase.put("events", {key: [(name, event, at_ms)]})
    digests.add_cells(hbase, "bench", show, [(key, name, event, at_ms)])
    counts = {show: 1}
    row = ledger.Row(ledger.DONE, 99, 1, 1, 1, read_by_show=counts, stored_by_show=counts, table=hbase.identity())
    cells = [(column.encode(), text.encode(), at_ms) for column, text in row.texts().items()]
    for number in range(collectors):
        spool = ulid(at_ms, number)
        last = {f"{spool}-w{worker:02d}": segments for worker in range(WORKERS)}
        keys = (SegmentId(source, index + 1) for source in last for index in range(segments))
        hbase.put(ledger.TABLE, {str(segment).encode(): cells for segment in keys})
        spool_records.write(hbase, spool, SpoolRecord(f"collector-{number}", SpoolState.DRAINED, at_ms, last, last))
        client.mset({f"position:{source}": f"{segments + 1}:0" for source in last} | {f"total:{show}": "1"})


def measure(command: str, folder: Path, port: int, rounds: int) -> tuple[float, ...]:
    """The least seconds, CPU seconds and MB of a new process. Each round starts from the same backups."""
    results = []
    for _ in range(rounds):
        shutil.rmtree(folder / "place", ignore_errors=True)
        shutil.copytree(folder / "last", folder / "place")
        words, began = [sys.executable, "-m", "bench.season_commands", command, folder, port], time.monotonic()
        output = subprocess.run(list(map(str, words)), cwd=REPO, check=True, stdout=subprocess.PIPE).stdout
        results.append((time.monotonic() - began, *map(float, output.split())))
    shutil.rmtree(folder / "last")
    (folder / "place").rename(folder / "last")
    return tuple(map(min, zip(*results, strict=True)))


def play_season(options: argparse.Namespace, folder: Path, server: LoopbackHbase, client: redis.Redis) -> list[Costs]:
    port = server.gateway[1]
    first_ms, ages = time.time_ns() // 1_000_000 - (max(options.shows) + 1) * WEEK_MS, list[Costs]()
    with closing(DirectHbase("127.0.0.1", port)) as hbase:
        for week in range(1, max(options.shows) + 1):
            at_ms, is_measured = first_ms + week * WEEK_MS, week in options.shows
            if is_measured:
                for name in (ledger.TABLE, evidence.TABLE):
                    server.operate("compact", name, b"")
                measure("backup", folder, port, 1)
                ages.append({})
                for command in ("ledger", "show ready", "backup"):
                    ages[-1][command, "before the show"] = measure(command, folder, port, options.rounds)
            add_show(hbase, client, at_ms, options.collectors, options.segments if is_measured else 1)
            for command in ("ledger", "backup") if is_measured else ():
                ages[-1][command, "after it, unmerged"] = measure(command, folder, port, options.rounds)
            if week < max(options.shows):
                ledger_merge.merge_if_due(hbase, at_ms + ledger_merge.LEASE_MS, min_rows=1)
    return ages


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench season", description=__doc__.partition("\n")[0])
    parser.add_argument("--shows", type=int, nargs=2, default=[20, 200], help="default: 20 200")
    parser.add_argument("--collectors", type=int, default=75, help="default: 75")
    parser.add_argument("--segments", type=int, default=540, help="of a worker in a show (default: 540, or 90 minutes)")
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    options = parser.parse_args()
    if not 0 < options.shows[0] < options.shows[1]:
        parser.error("--shows needs two ascending numbers")
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="primetime-bench-")))
        (folder / "last").mkdir()
        server, counts = stack.enter_context(running(folder)), RedisServer(folder)
        stack.callback(counts.kill)
        server.create_tables()
        counts.client().config_set("appendonly", "no")
        young, old = play_season(options, folder, server, counts.client())
    rows = []
    for key in young:
        pairs = list(zip(young[key], old[key], strict=True))
        is_met = all(after / before <= MAX_RATIO for before, after in pairs) and old[key][-1] < MAX_MB
        cells = [cell for before, after in pairs for cell in (f"{before:.3g}, {after:.3g}", f"{after / before:.2f}")]
        rows.append((*key, *cells, "met" if is_met else "MISSED"))
    print(table(rows, ("command", "when", "seconds", "ratio", "CPU s", "ratio", "MB", "ratio", "goal")))
    print("at show {} and {}; the goal is".format(*options.shows), f"a ratio of {MAX_RATIO}, and under {MAX_MB} MB")


if __name__ == "__main__":
    main()
