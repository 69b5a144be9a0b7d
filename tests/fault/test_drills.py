"""Drills with the installed wheel, in a new project, on its demo with an app beside it."""

import json
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest

from primetime.core.event import row_key
from primetime.core.paths import home
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.topology import Topology, parse
from primetime.workflows.control.session_state import DRILL
from tests.support.installed import install
from tests.support.projects import NOT_INHERITED, Project
from tests.support.waiting import stretch, wait_for

pytestmark = pytest.mark.release

NAME = "test-drills"
FILE = f"inventories/{NAME}.yml"
APP = "app: {name: drills, source: ../app, health: /version, watch: 1s, drain_within: 1s}\n"
WEB = "  web: {roles: [app/web], count: 1, memory_mb: 192}\n"
SERVE = "python3 -m http.server $PORT --bind 127.0.0.1"
PATIENCE_S = 600


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Project]:
    root = tmp_path_factory.mktemp("drills")
    programs = install(root) / "bin"
    Project(root, programs).shell(f"primetime init {NAME} --demo --drills")
    made = Project(root / NAME, programs)
    made.edit(FILE, "groups:\n", f"{APP}groups:\n{WEB}")
    made.edit(FILE, "settings:\n", "settings:\n  monitoring_alerts: {TargetDown: {lasts_s: 5}}\n")
    made.write("app/Procfile", f"web: {SERVE}\nworker: {SERVE}\n")
    made.write("app/version", "1")
    try:
        made.shell("primetime demo --no-stage")
        yield made
    finally:
        made.shell("primetime down --yes --purge")
    assert not (home() / DRILL / f"{NAME}.json").exists()


@pytest.fixture
def topology(project: Project) -> Topology:
    """Without its app, so that this process stays out of the project."""
    return parse((project.folder / FILE).read_text().replace(APP, "").replace(WEB, ""), FILE)


def verdicts(output: str) -> list[list[str]]:
    print(output)
    scenarios = json.loads(output.splitlines()[-1])["scenarios"]
    return [[step["verdict"] for step in scenario["steps"]] for scenario in scenarios]


@contextmanager
def started(project: Project, steps: str) -> Iterator[subprocess.Popen[str]]:
    """A drill in the background, with a process group of its own."""
    project.write("one.feature", f"Scenario: one\n{steps}")
    command = [str(project.programs / "primetime"), "drill", "one.feature", "--json"]
    environment = {name: value for name, value in os.environ.items() if name not in NOT_INHERITED}
    with subprocess.Popen(
        command, cwd=project.folder, env=environment, stdout=subprocess.PIPE, text=True, start_new_session=True
    ) as process:
        try:
            yield process
        finally:
            process.kill()


def is_up(topology: Topology, host: str) -> bool:
    return host not in live(topology).down


def test_the_drills_of_init_lose_nothing(project: Project) -> None:
    """Their limits are lifted, since this machine may be busy."""
    project.shell(r"sed -i -E '/(resumes?|acknowledged) within/s/within .*/within 10 min/' drills/*.feature")
    print(project.shell("primetime drill drills --junit out/drills.xml --markdown out/drills.md").stdout)
    report = ElementTree.parse(project.folder / "out" / "drills.xml").getroot()
    assert [report.get(name) for name in ("tests", "failures", "errors", "skipped")] == ["21", "0", "0", "0"]
    assert "3 scenarios: 3 passed" in (project.folder / "out" / "drills.md").read_text()


def test_a_drill_fails_when_its_limit_is_too_tight(project: Project, topology: Topology) -> None:
    steps = "When redis-1 dies\nThen live counts resume within 5 s\nAnd no acknowledged event is missing\n"
    project.write("tight.feature", f"Scenario: tight\n{steps}")
    done = project.shell("primetime drill tight.feature --json", 3)
    assert verdicts(done.stdout) == [["ok", "failed", "ok", "ok"]]
    assert "and had not ended" in done.stdout
    assert is_up(topology, "redis-1")


def test_a_drill_fails_when_an_event_is_deleted_behind_its_back(project: Project, topology: Topology) -> None:
    steps = "Given 100 viewers vote in poll lost within 20 s\nThen no acknowledged event is missing after 5 s\n"
    found: list[tuple[bytes, bytes, dict[str, Any]]] = []

    def find_vote() -> bool:
        """The drill runs only between two looks, so it cannot end before the deletion."""
        process.send_signal(signal.SIGSTOP)
        for slice_ in range(0, 64, 4):
            start = bytes([slice_]) + row_key(b"", b"drill", 120_000)[1:]
            cells = hbase.scan("events", start, start[:-1] + b"\xff")
            found.extend((row, name, json.loads(event)) for row, name, event, _ in cells if b'"lost"' in event)
        if not found:
            process.send_signal(signal.SIGCONT)
            time.sleep(1)
        return bool(found)

    with started(project, steps) as process, closing(hbase_of(live(topology))) as hbase:
        wait_for(find_vote, "a vote is stored", PATIENCE_S)
        row, name, event = found[0]
        hbase.delete("events", row, name)
        process.send_signal(signal.SIGCONT)
        output = process.communicate()[0]
    assert (process.returncode, verdicts(output)) == (3, [["ok", "failed"]])
    assert event["id"] in output


def test_faults_are_repaired_after_ctrl_c_and_after_a_crash(project: Project, topology: Topology) -> None:
    steps = "Given a burst of 10000 events in 1 h\nWhen redis-1 dies\nThen no alert fires\n"
    for ending, code in ((signal.SIGINT, 130), (signal.SIGKILL, -signal.SIGKILL)):
        with started(project, steps) as process:
            wait_for(lambda: not is_up(topology, "redis-1"), "the host is dead", PATIENCE_S)
            os.killpg(process.pid, ending)
            assert process.wait(stretch(PATIENCE_S)) == code
        assert is_up(topology, "redis-1") == (ending == signal.SIGINT)
    project.write("next.feature", "Scenario: next\nThen no acknowledged event is missing\n")
    assert "an earlier drill was not finished: started redis-1" in project.shell("primetime drill next.feature").stdout


def test_other_faults_and_changes_lose_nothing(project: Project) -> None:
    project.write("app/version", "2")
    print(project.shell(f"primetime drill {Path(__file__).with_name('drills.feature')}").stdout)
    project.shell("primetime verify")
