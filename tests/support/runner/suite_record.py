"""Results of the test suite.

A run has a line for each result, with its seconds, in RUN.jsonl. The reports of its failures are in RUN.txt, and the
recoveries that took longer than expected in RUN.slow.
"""

import contextlib
import json
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, Literal

from primetime.core.paths import cache

Outcome = Literal["pending", "passed", "failed", "failed critically", "skipped"]
CRITICAL: Outcome = "failed critically"
KEPT_S = 30 * 86400


def folder() -> Path:
    return cache() / "test-results"


def new_run() -> Path:
    """Create the record of a run, and delete old results."""
    run = folder() / f"{time.time_ns()}.jsonl"
    run.parent.mkdir(parents=True, exist_ok=True)
    run.touch()
    for old in filter(_is_old, folder().glob("*.*")):
        old.unlink(missing_ok=True)
    return run


def _is_old(path: Path) -> bool:
    return time.time() - path.stat().st_mtime > KEPT_S


def append(run: Path, tests: Iterable[str], outcome: Outcome, seconds: float = 0.0) -> None:
    _append_rows(run, ([test, outcome, round(seconds, 2)] for test in tests))


def note_slow_recovery(run: Path, text: str) -> None:
    _append_rows(run.with_suffix(".slow"), [text])


def list_slow_recoveries(run: Path) -> list[str]:
    return list(read_rows(run.with_suffix(".slow")))


def _append_rows(path: Path, rows: Iterable[Any]) -> None:
    """Uses one write, because several processes share the file."""
    with path.open("ab", buffering=0) as file:
        file.write("".join(json.dumps(row) + "\n" for row in rows).encode())


def read_rows(path: Path) -> Iterator[Any]:
    for line in path.read_bytes().splitlines() if path.exists() else ():
        with contextlib.suppress(ValueError):  # cut short by a crash
            yield json.loads(line)


def file_of(test: str) -> str:
    return test.partition("::")[0]


def outcomes(run: Path) -> dict[str, Outcome]:
    """The last outcome of each test."""
    last: dict[str, Outcome] = {}
    for test, outcome, _ in read_rows(run):
        if outcome != "pending" or test not in last:  # a process may list what another has finished
            last[test] = outcome
    return last


def totals(run: Path) -> Counter[Outcome]:
    return Counter("failed" if outcome == CRITICAL else outcome for outcome in outcomes(run).values())


def list_tests(run: Path, *kinds: Outcome) -> set[str]:
    """The tests that have one of these outcomes."""
    return {test for test, outcome in outcomes(run).items() if outcome in kinds}


def list_files(run: Path, *kinds: Outcome) -> set[str]:
    """The files that have a test with one of these outcomes."""
    return set(map(file_of, list_tests(run, *kinds)))
