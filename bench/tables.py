"""CPU time and peak memory of commands with large tables, beside a tenth of each table.

The commands are whole, in their own processes. Only the way to the warehouse is replaced, by a local PostgreSQL.
"""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from bench.audience import children_cpu_s, tree_cpu_s
from primetime.core.parsing.quantities import count
from primetime.core.paths import REPO
from primetime.core.terminal.console import table
from tests.support.servers.postgres_server import PostgresServer

SHOW_MINUTES, FRIENDS_EACH = 100, 10
TOPOLOGY = """\
name: bench-tables
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
groups: {warehouse: {roles: [warehouse], count: 1, memory_mb: 1024}}
"""


class Cost(NamedTuple):
    command_s: float
    postgresql_s: float
    peak_mb: float


class Bench:
    def __init__(self, server: PostgresServer, folder: Path) -> None:
        self._server, self._folder, self._output = server, folder, folder / "output"
        self._postmaster = int((server.folder / "data" / "postmaster.pid").read_text().split()[0])
        (folder / "t.yml").write_text(TOPOLOGY)
        with server.connect("postgres") as postgres:
            postgres.execute("ALTER SYSTEM SET autovacuum = off")  # its CPU time would count for any command
            postgres.execute("SELECT pg_reload_conf()")

    def fill(self, events: int) -> None:
        with self._server.connect() as postgres:
            postgres.execute("SELECT lane.open_show('quiz')")
            postgres.execute(
                "INSERT INTO events SELECT 'quiz', lpad(n::text, 26, '0'), n * %(ms)s / %(events)s, n, "
                "'viewer.' || n * 7919 %% (%(events)s / 5) || '@example.org', 'vote', %(data)s "
                "FROM generate_series(0, %(events)s::bigint - 1) AS n",
                {"ms": SHOW_MINUTES * 60_000, "events": events, "data": '{"poll": "final", "choice": "a"}'},
            )
            postgres.execute("VACUUM ANALYZE")

    def audience(self, parts: int) -> Cost:
        file, step = self._folder / "rundown.csv", SHOW_MINUTES // parts
        file.write_text("".join(f"{at}:00,{at + step}:00,Round\n" for at in range(0, SHOW_MINUTES, step)))
        cost = self._run("show", "audience", "quiz", "--rundown", str(file), "--times", "m:ss")
        assert self._output.read_text().count("Round") == parts
        return cost

    def sql(self, rows: int) -> Cost:
        cost = self._run("warehouse", "sql", "--csv", f"SELECT * FROM events LIMIT {rows}")
        assert self._output.read_bytes().count(b"\n") == rows + 1
        return cost

    def friends(self, pairs: int) -> Cost:
        file, viewers = self._folder / "friends.csv", pairs // FRIENDS_EACH
        with file.open("w") as lines:
            lines.writelines(f"viewer-{n // FRIENDS_EACH},viewer-{n * 7919 % viewers}\n" for n in range(pairs))
        cost = self._run("audience", "friends", str(file))
        assert f"{pairs:,} pairs of friends imported" in self._output.read_text()
        return cost

    def _run(self, *words: str) -> Cost:
        print(f"  {' '.join(words)}", file=sys.stderr)
        conninfo, peak = f"{self._server.conninfo()} password='{self._server.password}'", self._folder / "peak"
        command = [sys.executable, "-m", "bench.tables_command", conninfo, str(peak), *words]
        environment = os.environ | {
            "PRIMETIME_HOME": str(self._folder),
            "PRIMETIME_TOPOLOGY": str(self._folder / "t.yml"),
        }
        own_s, server_s = children_cpu_s(), tree_cpu_s(self._postmaster)
        with self._output.open("wb") as output:
            subprocess.run(command, stdout=output, env=environment, cwd=REPO, check=True)
        return Cost(children_cpu_s() - own_s, tree_cpu_s(self._postmaster) - server_s, int(peak.read_text()) / 1024)


def _measure(bench: Bench, arguments: argparse.Namespace) -> Iterator[tuple[str, ...]]:
    if arguments.only != "friends":
        bench.fill(arguments.events)
    for key, name, run, size, rounds in (
        ("audience", "show audience, parts", bench.audience, 100, arguments.rounds),
        ("sql", "warehouse sql --csv, rows", bench.sql, arguments.events, 1),
        ("friends", "audience friends, pairs", bench.friends, arguments.friends, 1),
    ):
        if arguments.only in (None, key):
            sides = zip(*((run(size // 10), run(size)) for _ in range(rounds)), strict=True)
            small, large = (Cost(*map(statistics.median, zip(*side, strict=True))) for side in sides)
            yield name, f"{size // 10:,}", *(f"{value:.1f}" for value in small)
            yield "", f"{size:,}", *(f"{value:.1f}" for value in large)
            yield "", "ratio", *(f"{more / max(less, 0.01):.2f}" for less, more in zip(small, large, strict=True))


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/tables", description=__doc__.partition("\n")[0])
    parser.add_argument("--events", type=count, default="1e6", help="events of the show (default: 1e6)")
    parser.add_argument("--friends", type=count, default="1e7", help="pairs of friends (default: 1e7)")
    parser.add_argument("--rounds", type=int, default=3, help="rounds of `show audience` (default: 3)")
    parser.add_argument("--only", choices=("audience", "sql", "friends"), help="measure one command")
    arguments = parser.parse_args()
    server = PostgresServer()
    try:
        with tempfile.TemporaryDirectory(prefix="bench-tables-") as folder:
            rows = list(_measure(Bench(server, Path(folder)), arguments))
    finally:
        server.remove()
    print(table(rows, ("command", "size", "its CPU s", "PostgreSQL's CPU s", "its peak MB")))


if __name__ == "__main__":
    main()
