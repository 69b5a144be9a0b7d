"""Compares a warehouse's computations after a show, and its answers to the app, with PostgreSQL alone.

It compares rows, CPU time, bytes and request rates. In the simulated shows, each viewer has a taste, watches some of
six weekly shows, votes, and opens items; half of their friends share the taste. Everything runs on this machine, with a
PostgreSQL server of its own.
"""

import argparse
import hashlib
import json
import os
import re
import resource
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from random import Random
from typing import Any

import duckdb
import psycopg

from bench.ports import free_port
from bench.wrk import WITH
from primetime.agents.audience import parquet, rollups
from primetime.agents.audience.settle import settle
from primetime.core.event import ulid
from primetime.core.parsing.quantities import count, seconds
from primetime.core.terminal.console import table
from primetime.data.storage.warehouse.audiences import Audience, Config, Shows, Suggestions
from primetime.providers.doctor import prerequisites
from tests.support.servers.postgres_server import PostgresServer, programs
from tests.support.waiting import wait_for

SHOWS = [f"quiz-2026{day}" for day in ("1017", "1024", "1031", "1107", "1114", "1121")]
TASTES, ITEMS, FRIENDS = 25, 500, 20
LOYAL = Audience(("vote",), 3, Shows(last=5), Shows(this=True))
WANTED = Suggestions("open", ("item",))
RETENTION = """SELECT a.show_id AS one, b.show_id AS other, count(*) AS viewers
    FROM viewer_shows AS a JOIN viewer_shows AS b ON b.viewer = a.viewer GROUP BY a.show_id, b.show_id"""
# Tables that must have the same rows in both engines.
COMPARED = ("viewer_shows", "seconds", "viewer_items", "retention", "loyal", "suggested")
TICKS = os.sysconf("SC_CLK_TCK")
KEYS = "\\set n random(0, {last})\nSELECT answer FROM answers WHERE viewer = 'u-' || :n;\n"
# Each request is made before the first is sent: making one takes as long as answering it.
ASK = """local requests = {{}}
for n = 0, {last} do
    requests[n] = "GET /viewers/u-" .. n .. " HTTP/1.1\\r\\nHost: bench\\r\\nAuthorization: Bearer bench\\r\\n\\r\\n"
end
request = function() return requests[math.random(0, {last})] end
"""
CONNECTIONS = 256
FIRST = -10  # niceness


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/audience", description=__doc__.partition("\n")[0])
    parser.add_argument("--events", default="6e5", help="number of events in six shows (default: 6e5)")
    parser.add_argument("--viewers", default="4e4", help="number of viewers (default: 4e4)")
    parser.add_argument("--for", dest="lasting", default="4s", help="duration of each round of requests (default: 4s)")
    parser.add_argument(
        "--rounds", type=int, default=5, help="rounds of requests, alternating between both (default: 5)"
    )
    parser.add_argument("--first", action="store_true", help="give the measured processes priority on this machine")
    arguments = parser.parse_args()
    lacking = prerequisites.missing({"wrk": "wrk"}, {})
    if lacking:
        prerequisites.install(lacking + WITH, lambda text: print(text, file=sys.stderr))
    server = PostgresServer()
    try:
        with tempfile.TemporaryDirectory(prefix="bench-audience-") as folder:
            _measure(server, Path(folder), arguments)
    finally:
        server.remove()


def _measure(server: PostgresServer, folder: Path, arguments: argparse.Namespace) -> None:
    events, viewers = count(arguments.events), count(arguments.viewers)
    config = Config(server.conninfo(), folder / "shows", audiences={"loyal": LOYAL}, suggestions=WANTED)
    with server.connect() as postgres:
        _say(f"creating {events:,} events of {viewers:,} viewers")
        fill(postgres, events, viewers)
        _say("settling the shows")
        settle(config, SHOWS)
        print(table([_bytes(postgres, config.parquet)], ("bytes an event", "PostgreSQL", "Parquet", "ratio")))
        print()
        print(table(list(_engines(postgres, config)), ("CPU seconds", "PostgreSQL", "DuckDB", "ratio", "same rows")))
    print()
    if arguments.first:  # processes started from here on inherit it
        for pid in (0, int((server.folder / "data" / "postmaster.pid").read_text().split()[0])):
            os.setpriority(os.PRIO_PROCESS, pid, FIRST)
    rates = list(_rates(server, folder, viewers, seconds(arguments.lasting), arguments.rounds))
    print(table(rates, ("round", "pgbench by key/s", "GET /viewers/s", "ratio", "ratio by CPU")))


def _say(text: str) -> None:
    print(f"  {text}", file=sys.stderr)


def fill(postgres: psycopg.Connection[Any], events: int, viewers: int) -> None:
    """Insert the same events and friends each time, where the shipper and people insert theirs."""
    chance = Random(20261121)
    loyalty = [chance.random() for _ in range(viewers)]
    for week, show in enumerate(SHOWS):
        postgres.execute("SELECT lane.open_show(%s)", [show])
        here = [viewer for viewer in range(viewers) if chance.random() < loyalty[viewer]]
        with (
            postgres.cursor() as cursor,
            cursor.copy("COPY events (show_id, id, pos_ms, digest, viewer, type, data) FROM STDIN") as copy,
        ):
            for number in range(events // len(SHOWS)):
                viewer, pos_ms = here[int(chance.random() * len(here))], int(chance.random() * 3_600_000)
                event_id = ulid(1_792_260_900_000 + week * 604_800_000 + pos_ms, int(chance.random() * 2**80))
                type_, data = _act(chance, viewer)
                copy.write_row((show, event_id, pos_ms, number, f"u-{viewer}", type_, json.dumps(data)))
    with postgres.cursor() as cursor, cursor.copy("COPY friends FROM STDIN") as copy:
        for viewer in range(viewers):
            found = {_friend(chance, viewer, viewers) for _ in range(FRIENDS)} - {viewer}
            for friend in sorted(found):
                copy.write_row((f"u-{viewer}", f"u-{friend}"))
    postgres.execute("VACUUM ANALYZE")


def _act(chance: Random, viewer: int) -> tuple[str, dict[str, str]]:
    drawn = chance.random()
    if drawn < 0.4:
        return "vote", {"poll": f"q{int(chance.random() * 3) + 1}", "choice": "abcd"[int(chance.random() * 4)]}
    if drawn < 0.5:
        return "share", {"with": "messenger"}
    if chance.random() < 0.25:
        return "open", {"item": f"i-{int(chance.random() * ITEMS):03}"}
    return "open", {"item": f"i-{viewer % TASTES * 20 + int(chance.random() ** 3 * 20):03}"}


def _friend(chance: Random, viewer: int, viewers: int) -> int:
    friend = int(chance.random() * viewers)
    return friend if chance.random() < 0.5 else (friend // TASTES * TASTES + viewer % TASTES) % viewers


def _bytes(postgres: psycopg.Connection[Any], folder: Path) -> tuple[str, ...]:
    row = postgres.execute(
        "SELECT sum(pg_total_relation_size(relid)), (SELECT count(*) FROM events) FROM pg_partition_tree('events')"
    ).fetchone()
    assert row
    files = sum(parquet.file_of(folder, show).stat().st_size for show in SHOWS)
    return "", f"{int(row[0]) / row[1]:.1f}", f"{files / row[1]:.1f}", f"{int(row[0]) / files:.1f}"


def _engines(postgres: psycopg.Connection[Any], config: Config) -> Iterator[tuple[str, ...]]:
    """Measure each group of steps in both engines, and whether the compared tables have the same rows."""
    groups = {
        "what each did, seconds, items": dict(rollups.EVERYBODY) | rollups.items(WANTED),
        "an audience, retention": {"loyal": rollups.members(LOYAL, SHOWS[::-1]), "retention": RETENTION},
        "suggestions for everybody": dict(rollups.suggestions(WANTED)),
    }
    duck = _duck(postgres, config)
    for engine in (duck, postgres):
        engine.execute("CREATE TEMP VIEW all_events AS SELECT * FROM events")
    postgres.execute("SET work_mem = '256MB'")
    postgres.execute("SET max_parallel_workers_per_gather = 0")  # so all its CPU time is that of one process
    all_theirs = all_ours = 0.0
    for group, steps in groups.items():
        theirs = ours = 0.0
        same = True
        for name, query in steps.items():
            _say(f"computing {name} in both")
            before = _cpu_s(postgres.info.backend_pid)
            postgres.execute(f"CREATE TEMP TABLE {name} AS {query}")
            postgres.execute(f"ANALYZE {name}")
            theirs += _cpu_s(postgres.info.backend_pid) - before
            before = time.process_time()
            duck.execute(f"CREATE TABLE {name} AS {query}")
            ours += time.process_time() - before
            same &= name not in COMPARED or _digest(postgres, name) == _digest(duck, name)
        yield group, f"{theirs:.1f}", f"{ours:.1f}", f"{theirs / ours:.1f}", "yes" if same else "NO"
        all_theirs, all_ours = all_theirs + theirs, all_ours + ours
    yield "all", f"{all_theirs:.1f}", f"{all_ours:.1f}", f"{all_theirs / all_ours:.1f}", ""


def _duck(postgres: psycopg.Connection[Any], config: Config) -> duckdb.DuckDBPyConnection:
    """Return DuckDB with the settings of the role's job, with the shows' files and the friends."""
    duck = duckdb.connect(config={"threads": config.threads, "memory_limit": f"{config.memory_mb}MB"})
    duck.execute(parquet.view_sql(config.parquet))
    friends = config.parquet / "friends.csv"
    parquet.write_csv(postgres, "SELECT viewer, friend FROM friends", friends)
    columns = "columns = {'viewer': 'VARCHAR', 'friend': 'VARCHAR'}"
    duck.execute(f"CREATE TABLE friends AS SELECT * FROM read_csv('{friends}', {parquet.CSV}, {columns})")
    return duck


def _cpu_s(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / TICKS


def _digest(engine: Any, name: str) -> str:
    """Return a digest of all rows of a table, independent of the engine's order."""
    rows = engine.execute(f"SELECT * FROM {name}").fetchall()
    return hashlib.sha256("\n".join(sorted(repr(tuple(row)) for row in rows)).encode()).hexdigest()


def _rates(
    server: PostgresServer, folder: Path, viewers: int, lasting_s: float, rounds: int
) -> Iterator[tuple[str, ...]]:
    """Measure lookups by key alternately. The last row has the median of the ratios.

    CPU time does not include wrk, but it includes pgbench, which does the same work as the role's program.
    """
    keys, ask, ratios = folder / "keys.sql", folder / "ask.lua", list[tuple[float, float]]()
    keys.write_text(KEYS.format(last=viewers - 1))
    ask.write_text(ASK.format(last=viewers - 1))
    pgbench = [str(programs() / "pgbench"), "-n", "-M", "prepared", "-c", str(CONNECTIONS // 16), "-j", "2"]
    pgbench += ["-T", f"{lasting_s:.0f}", "-f", str(keys), _as_app(server)]
    wrk = ["wrk", "-t2", f"-c{CONNECTIONS}", f"-d{lasting_s:.0f}s", "-s", str(ask)]
    postmaster = int((server.folder / "data" / "postmaster.pid").read_text().split()[0])
    with _serving(server, folder) as (port, serving):
        wrk.append(f"http://127.0.0.1:{port}")
        for number in range(rounds):
            by_key, key_us = _rate(pgbench, r"tps = ([\d.]+)", lasting_s, [postmaster], with_client=True)
            by_http, http_us = _rate(wrk, r"Requests/sec: +([\d.]+)", lasting_s, [postmaster, serving])
            ratios.append((by_http / by_key, key_us / http_us))
            yield str(number + 1), f"{by_key:,.0f}", f"{by_http:,.0f}", *_format_ratios(ratios[-1])
    rate, cpu = (sorted(column)[len(ratios) // 2] for column in zip(*ratios, strict=True))
    yield "median", "", "", *_format_ratios((rate, cpu))


def _format_ratios(ratios: tuple[float, float]) -> tuple[str, str]:
    return f"{ratios[0]:.2f}", f"{ratios[1]:.2f}"


def _rate(
    command: list[str], pattern: str, lasting_s: float, servers: list[int], with_client: bool = False
) -> tuple[float, float]:
    """Run one round; returns (answers per second, CPU microseconds per answer)."""
    before, client = sum(map(tree_cpu_s, servers)), children_cpu_s()
    said = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    found = re.search(pattern, said)
    assert found and "Non-2xx" not in said, said
    time.sleep(0.5)  # for pgbench's backends to end
    spent = sum(map(tree_cpu_s, servers)) - before + (children_cpu_s() - client if with_client else 0)
    return float(found[1]), spent / (float(found[1]) * lasting_s) * 1e6


def children_cpu_s() -> float:
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def tree_cpu_s(pid: int) -> float:
    """Return the CPU seconds of a process and its children, including ended ones."""
    total = 0
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with suppress(OSError):
            fields = stat.read_text().rpartition(")")[2].split()
            if int(stat.parent.name) == pid:
                total += sum(map(int, fields[11:15]))
            elif int(fields[1]) == pid:
                total += int(fields[11]) + int(fields[12])
    return total / TICKS


def _as_app(server: PostgresServer) -> str:
    return f"{server.conninfo('app')} password='{server.password}'"


@contextmanager
def _serving(server: PostgresServer, folder: Path) -> Iterator[tuple[int, int]]:
    """Run the role's program; yields its port and process id."""
    token, port = folder / "token", free_port()
    token.write_text("bench\n")
    command = [sys.executable, "-m", "primetime.agents.audience", "serve", "--database", _as_app(server)]
    command += ["--address", "127.0.0.1", "--port", str(port), "--token", str(token)]
    with subprocess.Popen(command) as process:
        try:
            wait_for(lambda: _listens(port), "it listens")
            yield port, process.pid
        finally:
            process.terminate()


def _listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


if __name__ == "__main__":
    main()
