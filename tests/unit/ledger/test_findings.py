"""Findings of `ledger` about stores and spools that do not answer, or that disagree."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import redis

from primetime.core import ssh
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables.ledger import DONE, GATED, OPEN, Row
from primetime.inventory.model import HostAccess, Inventory
from primetime.shows.ledger import check, rehearsal_check, spool_survey
from primetime.shows.ledger.report import Report, text_lines
from primetime.shows.ledger.segment_status import reconcile_segments
from primetime.shows.ledger.spool_survey import SurveyedSpool
from primetime.topology import parse
from tests.support.ledger_checks import redis_with
from tests.support.shipping import SPOOL, MemoryHbase
from tests.support.valid_topology import GOOD

SOURCE = f"{SPOOL}-w00"
FIRST = SegmentId(SOURCE, 1)


def spool(events: int = 5, records: int = 2, size: int = 500) -> SurveyedSpool:
    """With one sealed segment."""
    found = {"kind": "sealed", "bytes": size, "records": records, "events": events, "misplaced": [], "seconds": []}
    return SurveyedSpool("collector-1", 0, {SOURCE: 1}, {str(FIRST): found})


def checked(client: Any, folder: Path) -> Report:
    spools = [SurveyedSpool("collector-1", 0, {SOURCE: 0})]
    return check.report("test", MemoryHbase(), client, lambda positions: spools, folder, 5, len)


def test_counts_that_could_not_be_checked_are_named(tmp_path: Path) -> None:
    with redis.Redis(unix_socket_path=str(tmp_path / "none"), retry=None) as client:
        assert any(
            "Redis does not answer, so its counts were not checked" in note for note in checked(client, tmp_path).notes
        )


@pytest.mark.parametrize(("position", "is_wrong"), [("1:0", False), ("1:1", True), ("2:0", True), ("0:0", True)])
def test_a_position_of_redis_beyond_the_spool_is_a_problem(position: str, is_wrong: bool, tmp_path: Path) -> None:
    problems = checked(redis_with({f"position:{SOURCE}": position}), tmp_path).problems
    assert ["Redis' position is" in str(problem) for problem in problems] == [True] * is_wrong


@pytest.mark.parametrize(("missing", "problems"), [(5, 0), (6, 1)])
def test_missing_events_are_excused_only_by_as_many_that_wait(missing: int, problems: int) -> None:
    run, notes = SimpleNamespace(run="R", missing=missing, missing_ids=[]), list[str]()
    assert len(check._missing_id_problems([run], reconcile_segments({}, [spool()]), notes)) == problems
    assert ["5 events wait in a spool" in note for note in notes] == [True] * (1 - problems)


@pytest.mark.parametrize(
    ("row", "problem"),
    [
        (Row(DONE, 500, 2, 5, 5), None),
        (Row(OPEN, 200, 1, 2, 2), None),
        (Row(DONE, 200, 1, 2, 2), "the ledger has 1 record and 2 events, but the segment has 2 and 5"),
        (Row(OPEN, 500, 3, 6, 6), "the ledger has 3 records and 6 events"),
        (Row(OPEN, 501, 2, 5, 5), "the ledger has 2 records and 5 events"),
        (Row(GATED, 500, 2, 5, 2, 3, 3), "3 events can neither be stored nor become dead letters"),
    ],
)
def test_a_row_that_contradicts_its_sealed_segment_is_a_problem(row: Row, problem: str | None) -> None:
    found = reconcile_segments({FIRST: row}, [spool()]).problems
    assert [problem in str(each) for each in found] == ([True] if problem else [])


def test_waiting_and_discarded_events_are_told_and_are_no_problem() -> None:
    accounts = reconcile_segments({FIRST: Row(OPEN, 200, 1, 2, 1, forgotten=1)}, [spool()])
    text = "\n".join(text_lines(Report("test", accounts.segments, problems=accounts.problems)))
    assert "1 new event of a deleted viewer was discarded" in text and "collector-1: 3 events wait" in text
    assert text.endswith("no events are missing")


def test_the_column_read_adds_up_to_the_total_without_client_reports() -> None:
    accounts = reconcile_segments({FIRST: Row(DONE, 500, 2, 5, 3, probes=2)}, [spool()])
    table, total, *_ = text_lines(Report("test", accounts.segments))
    header, row = (line.split() for line in table.splitlines())
    assert row[header.index("read")] == "3" and total.startswith("3 read, 3 stored")


def test_a_run_that_cannot_be_read_is_skipped_with_a_message(tmp_path: Path) -> None:
    progress_lines: list[str] = []
    assert rehearsal_check.compare([tmp_path], MemoryHbase(), progress_lines.append) == []
    assert [text.partition(":")[0] for text in progress_lines] == ["skipped"]


@pytest.mark.parametrize(
    ("script", "timeout_s", "trouble"),
    [("echo no route >&2; exit 255", 300, "cannot read its spool (no route)"), ("exec sleep 600", 0.01, "took longer")],
)
def test_a_spool_that_cannot_be_read_is_a_problem_and_not_empty(
    script: str, timeout_s: float, trouble: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    topology = parse(GOOD.replace("[redis], count: 2", "[collector, shipper], count: 1") + "partial: true\n", "t.yml")
    located = {node.name: HostAccess("127.0.0.1", "", "", "") for node in topology.nodes}
    monkeypatch.setattr(ssh, "command", lambda *_, **__: ["sh", "-c", script])
    monkeypatch.setattr(spool_survey, "TIMEOUT_S", timeout_s)
    spools = spool_survey.survey(Inventory(topology, located, "127.0.0.0/24", ()), {})
    [problem] = reconcile_segments({}, spools).problems
    assert trouble in str(problem)
    assert str(problem).count(f"{problem.name}: ") == 1
