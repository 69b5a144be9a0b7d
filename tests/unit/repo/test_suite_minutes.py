"""The committed durations fit the goals for an idle 2 GHz Xeon, so a new slow test must replace an old one."""

import re

from primetime.core.paths import REPO
from tests.support.suite import durations, shards

LOCAL_PROCESSES, HOST_PROCESSES = 4, 2  # on two cores
QUICK_MIN, MERGE_MIN, GATE_MIN = 4, 37, 60


def minutes(*tiers):
    """(without hosts, on hosts). A file of the gate that has no figure yet counts with the default."""
    table = dict(durations.read_table())
    files = {str(path.relative_to(REPO)): path.read_text() for path in (REPO / "tests").rglob("test_*.py")}
    marked = [file for file, text in files.items() if re.search(r"mark\.gate|\bgate=", text)]
    table["gate"] = {file: durations.UNMEASURED_S["gate"] for file in marked} | table["gate"]
    rows = [(shards.matches(file, shards.LOCAL), seconds) for tier in tiers for file, seconds in table[tier].items()]
    return (
        sum(seconds for is_local, seconds in rows if is_local) / LOCAL_PROCESSES / 60,
        sum(seconds for is_local, seconds in rows if not is_local) / HOST_PROCESSES / 60,
    )


def test_the_quick_tests_fit_their_minutes():
    assert sum(minutes("quick")) <= QUICK_MIN


def test_the_steps_before_a_merge_fit_their_minutes_one_after_the_other():
    assert sum(minutes("quick", "merge")) <= MERGE_MIN


def test_the_parts_of_the_gate_fit_their_minutes_one_after_the_other():
    assert sum(minutes("gate")) <= GATE_MIN


def test_each_duration_is_of_an_existing_file():
    assert [file for tier in durations.read_table().values() for file in tier if not (REPO / file).exists()] == []
