"""Which rehearsals `ledger` compares."""

from pathlib import Path

from primetime.core.event import ulid
from primetime.shows.ledger.rehearsal_check import recent_runs
from primetime.shows.rehearsal.ids import new_run

BORN_MS = 1_790_000_000_000
SOURCES = [f"{ulid(BORN_MS + 5000, 3)}-w00", f"{ulid(BORN_MS, 3)}-w01", "w00"]


def kept(folder: Path, started_ms: int) -> str:
    run = new_run(started_ms)
    (folder / run).mkdir()
    (folder / run / "run.json").touch()
    return run


def test_runs_from_before_the_first_spool_are_ignored(tmp_path: Path) -> None:
    kept(tmp_path, BORN_MS - 1)
    mine = kept(tmp_path, BORN_MS + 1000)
    assert [run.name for run in recent_runs(tmp_path, SOURCES, 5)] == [mine]


def test_the_latest_runs_come_first_up_to_a_limit(tmp_path: Path) -> None:
    runs = [kept(tmp_path, BORN_MS + 1000 * number) for number in range(1, 5)]
    assert [run.name for run in recent_runs(tmp_path, SOURCES, 2)] == [runs[3], runs[2]]


def test_files_that_are_no_runs_are_ignored(tmp_path: Path) -> None:
    (tmp_path / "zzz").mkdir()
    (tmp_path / "zzz" / "run.json").touch()
    assert recent_runs(tmp_path, SOURCES, 5) == []
    assert recent_runs(tmp_path / "nothing", SOURCES, 5) == []
    assert recent_runs(tmp_path, [], 5) == []
