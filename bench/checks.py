"""Measures `verify` beside a variant that runs the built-in checks in pytest, over the same open shells."""

import argparse
import json
import statistics
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path

from bench.checks_command import OWN, PYTEST
from bench.distance import ROUND_TRIP_MS, place_hosts
from bench.revisions import Side
from bench.since import running
from primetime.core.paths import REPO
from primetime.core.terminal.console import table
from primetime.providers.doctor import prerequisites
from primetime.shows.rehearsal.environment import machine

HEADINGS = ("verify of", "checks", "commands in pytest", "own runner, s", "pytest, s", "ratio")


def compare(title: str, side: Side, rounds: int) -> tuple[str, ...]:
    """A row of the table. The runners take turns, in alternating order."""
    runs: dict[str, list[dict[str, float]]] = {OWN: [], PYTEST: []}
    for number in range(rounds):
        for runner in (OWN, PYTEST)[:: 1 if number % 2 else -1]:
            command = [sys.executable, "-m", "bench.checks_command", runner, str(side.file)]
            runs[runner].append(json.loads(subprocess.check_output(command, cwd=REPO).splitlines()[-1]))
            print(f"{title}: {runner}: {runs[runner][-1]}", file=sys.stderr)
    [checks] = {run["checks"] for of_runner in runs.values() for run in of_runner}
    own_s, pytest_s = (statistics.median(run["seconds"] for run in runs[runner]) for runner in (OWN, PYTEST))
    commands = runs[PYTEST][-1]["commands"]
    return title, str(checks), str(commands), f"{own_s:.1f}", f"{pytest_s:.1f}", f"{pytest_s / own_s:.2f}"


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/checks", description=__doc__)
    parser.add_argument("--hosts", type=int, default=20, help="collectors that are far away (default: 20)")
    parser.add_argument("--rounds", type=int, default=3, help="rounds, of which it prints the median (default: 3)")
    parser.add_argument("--only", choices=("demo", "far"), help="only this part")
    arguments = parser.parse_args()
    prerequisites.require_root("bench checks")
    prerequisites.install(prerequisites.missing_for("nspawn"), partial(print, file=sys.stderr))
    rows, start = [], (["up", "--yes"], ["converge"], ["converge"])  # the second learns which facts to request
    with tempfile.TemporaryDirectory() as folder:
        if arguments.only != "far":
            with running([Side("checks", REPO, Path(folder))], *start) as [side]:
                rows.append(compare("the demo", side, arguments.rounds))
        if arguments.only != "demo":
            groups = {"collector": {"roles": ["collector"], "count": arguments.hosts, "memory_mb": 256}}
            side = Side("checks", REPO, Path(folder), groups=groups, settings={}, seeded=[], partial=True)
            with running([side], *start):
                place_hosts(side, is_far=True)
                rows.append(compare(f"{arguments.hosts} hosts at {ROUND_TRIP_MS} ms", side, arguments.rounds))
    print(", ".join(f"{name}: {value}" for name, value in machine().items()))
    print(table(rows, HEADINGS))


if __name__ == "__main__":
    main()
