"""The sweep deletes what the archive job calls archived. So the job says so only of lines that the archive has."""

import json
import os
from dataclasses import dataclass
from pathlib import Path

import pytest

from primetime.agents.standalone.logs import room
from primetime.core.errors import PrimetimeError
from primetime.data.archive import logs
from primetime.data.archive.places import Folder
from primetime.logs import archive_job
from tests.support.log_store import DAMAGED, install_journalctl, write_journal

CLOSED, ACTIVE, OTHER = "remote-192.0.2.5@1.journal", "remote-192.0.2.5.journal", "remote-192.0.2.6.journal"


@dataclass
class Job:
    root: Path

    def write(self, name: str, *messages: str, first: int = 1) -> None:
        write_journal(self.root / "store" / name, messages, first=first)
        os.utime(self.root / "store" / name, (first, first))

    def run(self, to: str = "archive") -> None:
        config = {"store": str(self.root / "store"), "to": str(self.root / to)}
        (self.root / "config.json").write_text(json.dumps(config))
        archive_job.run(self.root, self.root)

    def archived(self, to: str = "archive") -> list[str]:
        return [json.loads(line)["MESSAGE"] for line in logs.read(Folder(self.root / to))]

    def deletable(self) -> set[str]:
        """The files that the sweep takes for archived."""
        positions = room.read_positions(self.root / archive_job.POSITIONS)
        files = (self.root / "store").iterdir()
        return {path.name for path in files if not room.count_unarchived_bytes(path, positions)}


@pytest.fixture
def job(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Job:
    (tmp_path / "store").mkdir()
    install_journalctl(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    return Job(tmp_path)


def test_a_file_counts_as_archived_until_it_gets_another_line(job: Job) -> None:
    job.write(ACTIVE, "one")
    assert job.deletable() == set()
    job.run()
    assert job.deletable() == {ACTIVE}
    job.write(ACTIVE, "one", "two")
    assert job.deletable() == set()
    job.run()
    assert (job.deletable(), job.archived()) == ({ACTIVE}, ["one", "two"])


def test_no_position_is_saved_while_its_lines_cannot_be_written(job: Job) -> None:
    job.write(CLOSED, "one")
    obstacle = job.root / "archive/logs/host=web-1/hour=2026-11-28T20/part-0.jsonl.gz"
    obstacle.mkdir(parents=True)
    with pytest.raises((OSError, PrimetimeError)):
        job.run()
    assert job.deletable() == set()
    assert not (job.root / archive_job.POSITIONS).exists()
    assert not (job.root / "metrics.prom").exists()
    obstacle.rmdir()
    job.run()
    assert job.archived() == ["one"]


def test_a_damaged_file_does_not_count_as_archived_and_does_not_stop_the_others(job: Job) -> None:
    job.write(CLOSED, DAMAGED)
    job.write(ACTIVE, "two", first=2)
    job.write(OTHER, "three", first=3)
    with pytest.raises(PrimetimeError, match=r"cannot read .*@1\.journal"):
        job.run()
    assert (job.deletable(), job.archived()) == ({ACTIVE, OTHER}, ["two", "three"])
    assert not (job.root / "metrics.prom").exists()


def test_a_run_without_journalctl_fails(job: Job, monkeypatch: pytest.MonkeyPatch) -> None:
    job.write(ACTIVE, "one")
    monkeypatch.setenv("PATH", str(job.root / "store"))
    with pytest.raises(FileNotFoundError):
        job.run()
    assert job.deletable() == set()


def test_the_sweep_learns_of_a_large_file_before_the_next_one_is_read(
    job: Job, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(archive_job, "SAVE_BYTES", 1)
    job.write(CLOSED, "one")
    job.write(ACTIVE, "next hour", first=logs.HOUR_US)
    (job.root / "archive/logs/host=web-1/hour=2026-11-28T21/part-0.jsonl.gz").mkdir(parents=True)
    with pytest.raises((OSError, PrimetimeError)):
        job.run()
    assert job.deletable() == {CLOSED}


def test_another_place_gets_all_lines(job: Job) -> None:
    job.write(CLOSED, "one")
    job.run()
    job.run(to="another")
    assert job.archived("another") == ["one"]


def test_the_position_of_a_renamed_file_stays_and_that_of_a_deleted_one_goes(job: Job) -> None:
    job.write(ACTIVE, "one")
    job.write(OTHER, "two", first=2)
    job.run()
    (job.root / "store" / ACTIVE).rename(job.root / "store" / CLOSED)
    (job.root / "store" / OTHER).unlink()
    job.run()
    assert (job.deletable(), len(room.read_positions(job.root / archive_job.POSITIONS))) == ({CLOSED}, 1)
