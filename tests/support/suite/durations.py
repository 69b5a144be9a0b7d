"""The seconds that each test file takes in each tier. `python -m tests.support.suite.durations` updates them."""

import json
from collections import defaultdict
from collections.abc import Iterable
from functools import cache

import pytest

from primetime.core.paths import REPO
from tests.support.runner import suite_record
from tests.support.suite import shards

DURATIONS = "tests/durations.json"
UNMEASURED_S = {"quick": 0, "merge": 0, "gate": 300, "extended": 300}


@cache
def read_table() -> dict[str, dict[str, int]]:
    """Tier → file → seconds."""
    return json.loads((REPO / DURATIONS).read_text())


def expected_s(items: Iterable[pytest.Item]) -> float:
    return sum(read_table()[tier].get(file, UNMEASURED_S[tier]) for tier, file in set(map(_part, items)))


def by_file(items: Iterable[pytest.Item]) -> dict[str, list[pytest.Item]]:
    files = defaultdict(list)
    for item in items:
        files[suite_record.file_of(item.nodeid)].append(item)
    return files


def _part(item: pytest.Item) -> tuple[str, str]:
    file = suite_record.file_of(item.nodeid)
    return shards.tier(file, {mark.name for mark in item.iter_markers()}), file


class Updater:
    """Takes each test's last pass on this machine. A file keeps its figure unless all its tests of a tier have one."""

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        assert not session.testsfailed
        runs = sorted(suite_record.folder().glob("*/*.jsonl"), key=lambda run: run.name)
        rows = (row for run in runs for row in suite_record.read_rows(run))
        measured = {test: seconds for test, outcome, seconds in rows if outcome == "passed"}
        parts = defaultdict(list)
        for item in session.items:
            parts[_part(item)].append(measured.get(item.nodeid))
        table = {tier: {} for tier in UNMEASURED_S}
        for (tier, file), times in sorted(parts.items()):
            seconds = read_table()[tier].get(file) if None in times else round(sum(times))
            if seconds not in (None, UNMEASURED_S[tier]):
                table[tier][file] = seconds
        (REPO / DURATIONS).write_text(json.dumps(table, indent=1) + "\n")


if __name__ == "__main__":
    raise SystemExit(pytest.main(["--all", "--collect-only", "-qq", str(REPO / "tests")], [Updater()]))
