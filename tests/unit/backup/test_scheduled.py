"""The scheduled job takes one backup in each period, and exports what the place has."""

import shutil
import time
from pathlib import Path

import msgspec
import pytest

from primetime.data.archive.places import Folder
from primetime.data.backup import backup_set, drills, lock, scheduled
from primetime.data.backup.taking import Shrunk
from primetime.data.backup.vault import Vault
from primetime.data.storage.tables import erasures
from tests.support.backups import KEY, SHOWS, TOPOLOGY, Store, restored

DAY_S, MIDNIGHT_S = 86_400, 20_000 * 86_400


class Job:
    """A host's job, with a clock that tests set."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder, self.store, self.now_s = folder, Store(), MIDNIGHT_S
        self.vault = Vault(Folder(folder / "place"), KEY)
        self.store.ship(SHOWS[0], "anna")
        config = scheduled.Config(TOPOLOGY, str(folder / "place"), "", DAY_S, 14, 14, [("store-1", 1)], {}, "", [])
        (folder / "config.json").write_bytes(msgspec.json.encode(config))
        (folder / scheduled.KEY).write_text(f"{KEY}\n")
        monkeypatch.setattr(scheduled, "ReadingHbase", lambda *_: self.store)
        monkeypatch.setattr(time, "time", lambda: self.now_s)

    def run(self, after_s: int = 0) -> dict[str, int]:
        """Run at a time after the first midnight, and return the metrics, relative to that midnight."""
        self.now_s = MIDNIGHT_S + after_s
        assert scheduled.run(self.folder, self.folder / "metrics.prom") == 0
        return self.metrics()

    def metrics(self) -> dict[str, int]:
        lines = (self.folder / "metrics.prom").read_text().splitlines()
        return {name: int(value) - MIDNIGHT_S for name, value in map(str.split, lines)}


@pytest.fixture
def job(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Job:
    return Job(tmp_path, monkeypatch)


def test_each_period_gets_one_backup(job: Job) -> None:
    assert [job.run(after_s)[scheduled.SUCCESS] for after_s in (600, DAY_S - 1, DAY_S)] == [600, 600, DAY_S]
    assert job.metrics()[drills.METRIC] == 600
    assert restored(job.vault).events() == job.store.events()
    assert list(erasures.places(job.store)) == [str(job.folder / "place")]


def test_only_a_drill_is_exported_as_one(job: Job) -> None:
    assert job.run(600)[drills.DRILL_METRIC] == -MIDNIGHT_S  # the value 0
    for began_s in (600, 300):
        drills.record_drill(job.vault, TOPOLOGY, MIDNIGHT_S + began_s)
    assert job.run(900)[drills.DRILL_METRIC] == 600


def test_a_refused_backup_is_no_success(job: Job) -> None:
    job.run()
    job.store = Store()
    with pytest.raises(Shrunk):
        job.run(DAY_S)
    assert job.metrics()[scheduled.SUCCESS] == 0


def test_a_host_leaves_the_backup_to_one_that_is_at_work(job: Job) -> None:
    with lock.hold_lock(job.vault.place, TOPOLOGY):
        assert job.run() == {}
    assert backup_set.names(job.vault, TOPOLOGY) == []


def test_an_emptied_place_gets_a_backup_and_fails_the_run(job):
    job.run()
    shutil.rmtree(job.folder / "place")
    assert scheduled.run(job.folder, job.folder / "metrics.prom") == 3
    assert restored(job.vault).events() == job.store.events()
