"""Results of the test suite: a folder for each hash of the source, a file for each run, a line for each result."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import shutil
import sys
import time
from collections import Counter
from collections.abc import Iterable
from fnmatch import fnmatch
from pathlib import Path
from typing import Literal

from primetime.core.paths import cache

Outcome = Literal["pending", "passed", "failed", "failed critically", "skipped", "passed earlier"]
PASSED = ("passed", "passed earlier")
KEPT_SOURCES = 10


def source_hash(repository: Path, seed: str) -> str:
    """Hash of the seed, Python's version, and all files that .gitignore does not name. Needs no git."""
    ignore_file = repository / ".gitignore"
    lines = ignore_file.read_text().splitlines() if ignore_file.exists() else []
    patterns = [".git", "__pycache__", ".*_cache", ".hypothesis", *(line.rstrip("/") for line in lines)]

    def is_source(path: Path) -> bool:
        from_top = str(path.relative_to(repository))
        return not any(fnmatch(from_top if "/" in pattern else path.name, pattern.lstrip("/")) for pattern in patterns)

    digest = hashlib.sha256(f"{seed} {sys.version}".encode())
    for folder, folders, files in os.walk(repository):
        folders[:] = sorted(name for name in folders if is_source(Path(folder, name)))
        for path in sorted(Path(folder, name) for name in files):
            if is_source(path) and path.is_file():
                digest.update(bytes(path.relative_to(repository)) + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()[:12]


def new_run(source: str) -> Path:
    """Create the file of a run, and delete the results of old sources."""
    run = cache() / "test-results" / source / f"{time.time_ns()}.jsonl"
    run.parent.mkdir(parents=True, exist_ok=True)
    run.touch()
    for old in sorted(run.parent.parent.iterdir(), key=os.path.getmtime)[:-KEPT_SOURCES]:
        shutil.rmtree(old, ignore_errors=True)
    return run


def append(run: Path, tests: Iterable[str], outcome: Outcome, seconds: float = 0.0) -> None:
    """Add results in one write, because several processes share the file."""
    with run.open("ab", buffering=0) as file:
        file.write("".join(json.dumps([test, outcome, round(seconds, 2)]) + "\n" for test in tests).encode())


def outcomes(*runs: Path) -> dict[str, Outcome]:
    """The last outcome of each test."""
    last: dict[str, Outcome] = {}
    for run in runs:
        found: dict[str, Outcome] = {}
        for line in run.read_bytes().splitlines():
            with contextlib.suppress(ValueError):  # cut short by a crash
                test, outcome, _ = json.loads(line)
                if outcome != "pending" or test not in found:  # a process may list what another has finished
                    found[test] = outcome
        last |= found
    return last


def passed_before(run: Path) -> set[str]:
    """Tests that passed in the last earlier run of this source that selected them."""
    earlier = sorted(path for path in run.parent.glob("*.jsonl") if path < run)
    return {test for test, outcome in outcomes(*earlier).items() if outcome in PASSED}


def totals(run: Path) -> Counter[Outcome]:
    return Counter("failed" if outcome == "failed critically" else outcome for outcome in outcomes(run).values())


def failed_files(run: Path, kind: Outcome = "failed") -> list[str]:
    """The files with a failure. The default kind includes critical ones."""
    return sorted({test.partition("::")[0] for test, outcome in outcomes(run).items() if outcome.startswith(kind)})
