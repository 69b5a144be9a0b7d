"""Results of the test suite, in a folder for each selection of tests.

A run has a line for each result in RUN.jsonl, its seed in RUN.seed, the reports of its failures in RUN.txt, and the
recoveries that took longer than expected in RUN.slow.
"""

import contextlib
import hashlib
import json
import shutil
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, Literal

from primetime.core.paths import cache

Outcome = Literal["pending", "passed", "failed", "failed critically", "skipped", "passed earlier"]
CRITICAL: Outcome = "failed critically"
PASSED: tuple[Outcome, ...] = ("passed", "passed earlier")
KEPT_S = 30 * 86400


def folder() -> Path:
    return cache() / "test-results"


def _folder_of(selection: str) -> Path:
    return folder() / hashlib.sha256(selection.encode()).hexdigest()[:12]


def new_run(selection: str, seed: str) -> Path:
    """Create the files of a run, and delete old results."""
    run = _folder_of(selection) / f"{time.time_ns()}.jsonl"
    run.parent.mkdir(parents=True, exist_ok=True)
    run.with_suffix(".seed").write_text(seed)
    run.touch()
    for old in folder().iterdir():
        if _is_old(old):
            shutil.rmtree(old, ignore_errors=True)
    for old in filter(_is_old, run.parent.iterdir()):
        old.unlink(missing_ok=True)
    return run


def _is_old(path: Path) -> bool:
    return time.time() - path.stat().st_mtime > KEPT_S


def find_unfinished(selection: str) -> Path | None:
    """The last run of this selection, unless all its tests have passed. A run without results does not count."""
    runs = [run for run in _folder_of(selection).glob("*.jsonl") if run.stat().st_size]
    last = max(runs, default=None)
    if last is None or totals(last).keys() <= {*PASSED}:
        return None
    return last


def read_seed(run: Path) -> str:
    return run.with_suffix(".seed").read_text()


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
