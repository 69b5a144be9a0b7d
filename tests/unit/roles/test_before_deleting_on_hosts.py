"""The refusals that stand before a deletion in the programs of hosts. Scripts stand in for the programs they call."""

import os
import runpy
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from primetime.converge.operations import rendered
from primetime.core.files import write_text
from primetime.core.paths import REPO
from primetime.maintenance.replacement import DUMP_SCRIPT
from roles.jenkins.settings import Jenkins

# PostgreSQL's programs. Each fails if the variable FAILING names it.
POSTGRESQL = {
    "postgres": "",
    "initdb": 'mkdir "$2"',
    "pg_ctl": "",
    "pg_dumpall": "echo 'CREATE TABLE events'",
    "psql": "cat >/dev/null",
    "vacuumdb": "",
}


def install(folder: Path, programs: dict[str, str]) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    for name, script in programs.items():
        write_text(folder / name, f'#!/bin/sh\n{script}\n[ "${{FAILING:-}}" != {name} ]\n', mode=0o755)


def load(path: str, monkeypatch: pytest.MonkeyPatch, **constants: object) -> SimpleNamespace:
    """The functions of a program, with other values for its constants."""
    monkeypatch.syspath_prepend((REPO / path).parent)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    names: dict[str, object] = {"__name__": "program"}
    exec(compile((REPO / path).read_text(), path, "exec"), names)
    names.update(constants)
    return SimpleNamespace(**names)


class Warehouse:
    """The data of PostgreSQL 15, on a host whose `upgrade` replaces that version by 17."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.data = folder / "data"
        self.dump_file = self.data / "15/dump.sql.gz"
        self.control_file = self.data / "15/global/pg_control"
        self.control_file.parent.mkdir(parents=True)
        self.control_file.write_text("events")
        install(folder / "programs/15/bin", POSTGRESQL)
        install(folder / "bin", {"sync": "", "df": "echo; echo disk 0 0 ${FREE_KB:-1000000}"})

    def dump(self, **variables: str) -> int:
        return self._run(variables, DUMP_SCRIPT, "dump", self.data, self.folder / "programs")

    def upgrade(self) -> None:
        (self.folder / "programs/15").rename(self.folder / "programs/17")

    def start(self, **variables: str) -> int:
        values = {"programs": self.folder / "programs", "data": self.data, "server": self.folder}
        return self._run(variables, rendered("primetime/agents/standalone/warehouse/start.sh.j2", **values).text)

    def versions(self) -> list[str]:
        return sorted(path.name for path in self.data.iterdir())

    def _run(self, variables: dict[str, str], *words: str | Path) -> int:
        environment = {"PATH": f"{self.folder}/bin:{os.environ['PATH']}", "TMPDIR": str(self.folder), **variables}
        return subprocess.run(["sh", "-c", *words], env=environment, capture_output=True).returncode


needs_gnu = pytest.mark.skipif(sys.platform != "linux", reason="hosts have GNU's sed and sort")


@pytest.fixture
def warehouse(tmp_path: Path) -> Warehouse:
    warehouse = Warehouse(tmp_path)
    assert warehouse.dump() == 0
    return warehouse


@needs_gnu
def test_the_old_warehouse_is_deleted_after_its_dump_is_loaded(warehouse: Warehouse) -> None:
    warehouse.upgrade()
    assert (warehouse.start(), warehouse.versions()) == (0, ["17"])


@needs_gnu
@pytest.mark.parametrize("fault", [{"FAILING": "pg_dumpall"}, {"FAILING": "pg_ctl"}, {"FREE_KB": "0"}])
def test_a_failed_dump_leaves_none_that_a_new_host_would_load(warehouse: Warehouse, fault: dict[str, str]) -> None:
    assert warehouse.dump(**fault) != 0
    assert list(warehouse.data.glob("15/dump*")) == []


@needs_gnu
@pytest.mark.parametrize("program", ["psql", "sync"])
def test_the_old_warehouse_stays_until_the_new_one_is_on_disk(warehouse: Warehouse, program: str) -> None:
    warehouse.upgrade()
    assert warehouse.start(FAILING=program) != 0
    assert warehouse.control_file.exists()


@needs_gnu
def test_the_old_warehouse_stays_if_its_dump_is_cut_short(warehouse: Warehouse) -> None:
    warehouse.dump_file.write_bytes(warehouse.dump_file.read_bytes()[:-9])
    warehouse.upgrade()
    assert (warehouse.start(), warehouse.versions()) == (78, ["15"])


@needs_gnu
def test_the_old_warehouse_stays_if_it_has_run_since_its_dump(warehouse: Warehouse) -> None:
    os.utime(warehouse.dump_file, (0, 0))
    warehouse.upgrade()
    assert (warehouse.start(), warehouse.versions()) == (78, ["15"])


def test_the_latest_releases_of_the_app_and_those_in_a_slot_stay(tmp_path: Path, monkeypatch) -> None:
    program = load("primetime/agents/standalone/app/app_releases.py", monkeypatch, HOME=tmp_path)
    for number in range(6):
        release = tmp_path / f"releases/{number}"
        release.mkdir(parents=True)
        os.utime(release, (number, number))
    (tmp_path / "web").mkdir()
    (tmp_path / "web/blue").symlink_to(tmp_path / "releases/1")
    program.remove_old()
    assert sorted(path.name for path in (tmp_path / "releases").iterdir()) == ["1", "3", "4", "5"]


@pytest.mark.skipif(sys.platform != "linux", reason="it reads /proc")
def test_a_folder_that_is_in_use_does_not_move_to_the_data_disk(tmp_path: Path, monkeypatch, capsys) -> None:
    def run(*words: object) -> None:
        pytest.fail(f"it ran {words}")

    program = load("primetime/agents/standalone/base/data_disk.py", monkeypatch, PLACE=tmp_path / "disk", run=run)
    (tmp_path / "data").mkdir()
    with (tmp_path / "data/log").open("w"):
        program.keep(tmp_path / "data")
    assert "is in use" in capsys.readouterr().out


@pytest.mark.parametrize("program", ["tar", "sync", "systemctl"])
def test_jenkins_homes_stay_until_the_restored_one_is_on_disk_and_jenkins_has_stopped(
    tmp_path: Path, monkeypatch, program: str
) -> None:
    homes = [tmp_path / "home/config.xml", tmp_path / "home.before/config.xml"]
    for file in homes:
        file.parent.mkdir()
        file.write_text(file.parent.name)
    settings = Jenkins(backup_path=str(tmp_path))
    text = rendered(
        "primetime/agents/standalone/jenkins/jenkins-home.py.j2", jenkins=settings, home=str(tmp_path / "home")
    ).text
    (tmp_path / "jenkins-home").write_text(text)
    functions = SimpleNamespace(**runpy.run_path(str(tmp_path / "jenkins-home")))
    archive = tmp_path / "home-20261128T000000Z.tar.gz"
    archive.touch()
    functions.digest_of(archive).write_text(functions.sha256(archive))
    install(tmp_path / "bin", {"tar": "", "sync": "", "systemctl": ""})
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    monkeypatch.setenv("FAILING", program)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    with pytest.raises(subprocess.CalledProcessError):
        functions.restore()
    assert [file.read_text() for file in homes] == ["home", "home.before"]
