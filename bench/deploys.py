"""Measures a converge: of a project's role beside plain pyinfra, or of the unchanged demo beside an earlier revision.

The contenders alternate. A converge also checks `base`, so pyinfra runs once with that role and once without.
"""

import argparse
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from functools import partial
from pathlib import Path

from bench.revisions import COMMAND_S, Side, revision
from bench.since import DEMO, Found, rows, running
from primetime.core.errors import PrimetimeError
from primetime.core.paths import PROJECT_FILE, PROJECT_VARIABLE, REPO, child_environment
from primetime.core.terminal.console import table
from primetime.providers.doctor import prerequisites
from primetime.shows.rehearsal.environment import machine

# 30 operations. With a new RELEASE, each has something to do.
ROLE = """import os
from io import StringIO
from pyinfra import host
from pyinfra.operations import files, server

for number in host.loop(range(6)):
    folder = f"/srv/site/{os.environ['RELEASE']}/{number}"
    files.directory(path=folder, mode="755")
    page = files.put(src=StringIO("page"), dest=f"{folder}/page", mode="644")
    files.template(src=StringIO("{{ host.name }}"), dest=f"{folder}/name")
    files.line(path=f"{folder}/settings", line="colour = blue")
    server.shell(commands="true", _if=page.did_change)
"""
CONTENDERS = ("then", "now")


def plain_pyinfra(side: Side, *before_it: str) -> tuple[float, float]:
    """Apply the role, after other deploy files; returns (seconds, CPU seconds)."""
    inventory, role = (str(side.file.parent / name) for name in ("inventory.py", "roles/site/deploy.py"))
    command = [sys.executable, "-m", "pyinfra", "-y", inventory, *before_it, role]
    before, began, environment = side.cpu_s(), time.monotonic(), child_environment() | side.variables
    done = subprocess.run(command, cwd=REPO, env=environment, capture_output=True, text=True, timeout=COMMAND_S)
    if done.returncode:
        raise PrimetimeError(f"pyinfra failed: {done.stderr[-2000:]}")
    return time.monotonic() - began, side.cpu_s() - before


def beside_pyinfra(scratch: Path, hosts: int, rounds: int, found: Found) -> None:
    groups = {"web": {"roles": ["site"], "count": hosts, "memory_mb": 128}}
    side = Side("role", REPO, scratch, groups=groups, settings={}, seeded=[], partial=True)
    (scratch / "roles/site").mkdir(parents=True)
    (scratch / "roles/site/deploy.py").write_text(ROLE)
    (scratch / PROJECT_FILE).touch()
    inventory = (REPO / "inventories/demo.py").read_text().replace('"demo"', repr(str(side.file)))
    (scratch / "inventory.py").write_text(inventory)
    side.variables = {PROJECT_VARIABLE: str(scratch), "RELEASE": "first"}
    with running([side], ["up", "--yes"], ["converge"], ["converge"]):
        for number in range(rounds):
            for contender in CONTENDERS[:: 1 if number % 2 else -1]:
                side.variables["RELEASE"] = f"{contender}-{number}"
                for what in ("30 changes", "30 operations without changes"):
                    took = side.command("converge")[:2] if contender == "now" else plain_pyinfra(side)
                    found[f"{what} on {hosts} hosts"][contender].append(took)
                with_base = took if contender == "now" else plain_pyinfra(side, "deploy.py")
                found["the same, if pyinfra checks base too"][contender].append(with_base)


def beside_revision(scratch: Path, name: str, rounds: int, found: Found) -> None:
    with revision(name, scratch) as code:
        sides = {"then": Side("old", code, scratch), "now": Side("new", REPO, scratch)}
        with running(list(sides.values()), DEMO, ["converge"], ["converge"]):
            for number in range(rounds):
                for contender in CONTENDERS[:: 1 if number % 2 else -1]:
                    for words in (["converge"], ["converge", "--dry-run"]):
                        found[f"unchanged {' '.join(words)}"][contender].append(sides[contender].command(*words)[:2])


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/deploys", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--since", metavar="REVISION", help="measure the demo beside this revision, instead of a role")
    parser.add_argument("--hosts", type=int, default=20, help="hosts of the role (default: 20)")
    parser.add_argument("--rounds", type=int, default=3, help="rounds of each measurement (default: 3)")
    arguments = parser.parse_args()
    prerequisites.require_root("bench deploys")
    prerequisites.install(prerequisites.missing_for("nspawn"), partial(print, file=sys.stderr))
    found: Found = defaultdict(partial(defaultdict, list))
    with tempfile.TemporaryDirectory() as folder:
        if arguments.since:
            beside_revision(Path(folder), arguments.since, arguments.rounds, found)
        else:
            beside_pyinfra(Path(folder), arguments.hosts, arguments.rounds, found)
    print(", ".join(f"{name}: {value}" for name, value in machine().items()))
    print(table(list(rows(found)), ("what", "unit", arguments.since or "pyinfra", "now", "ratio")))


if __name__ == "__main__":
    main()
