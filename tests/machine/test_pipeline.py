"""The pipelines of `init --ci` in a new project, with the wheel that their own step installs.

The steps that do a job's work run as written, and test_pipeline_in_container.py runs those that prepare its machine.
No CI system is used, so conditions, approvals and artifacts are not tested.
"""

import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.core.paths import REPO
from primetime.drivers.nspawn import leftovers
from tests.support import counter_role
from tests.support.projects import Project

pytestmark = pytest.mark.release

ROLE = "tally"
DEPLOY = f"roles/{ROLE}/deploy.py"
TOPOLOGY = f"""\
name: test-pipeline
provider: nspawn
image: bookworm
shows: [rehearsal]
groups:
  one: {{roles: [{ROLE}], count: 1, memory_mb: 256}}
"""


@pytest.fixture(scope="module")
def created(tmp_path_factory: pytest.TempPathFactory) -> Project:
    root = tmp_path_factory.mktemp("pipeline")
    subprocess.run([sys.executable, "-m", "pip", "wheel", "-q", "--no-deps", "-w", root, REPO], check=True)
    Project(root, REPO / "bin").shell("primetime init show")
    first = Project(root / "show", REPO / "bin")
    first.write("inventories/small.yml", TOPOLOGY.replace(f"[{ROLE}]", "[base]"))
    first.shell("primetime init --ci github --deploys small")
    first.write("ci/requirements.txt", f"{next(root.glob('primetime-*.whl'))}\n")
    first.shell("ci/run install")
    project = Project(first.folder, first.folder / "ci" / "venv" / "bin")
    counter_role.add(project.folder, ROLE)
    project.shell("primetime init --ci gitlab --deploys small")
    project.shell("primetime init --ci jenkins --deploys small")
    project.write("inventories/small.yml", TOPOLOGY)
    project.git("init", "-qb", "main")
    project.commit()
    project.git("update-ref", "refs/remotes/origin/main", "main")
    return project


@pytest.fixture
def project(created: Project) -> Project:
    """On a branch from main."""
    created.git("checkout", "-qfB", "change", "main")
    return created


def add_operation(project: Project, arguments: str) -> None:
    project.edit(DEPLOY, "import apt, files", "import apt, files, server")
    project.edit(DEPLOY, "    systemd_unit.keep(", f"    server.shell({arguments})\n    systemd_unit.keep(")
    project.commit()


def test_a_changed_role_is_picked_and_passes_all_steps(project: Project, tmp_path: Path) -> None:
    project.edit(f"templates/{ROLE}/primetime-{ROLE}.service.j2", "RestartSec=1", "RestartSec=2")
    project.commit()
    project.shell(project.steps("github", "check"), BASE="main", GITHUB_OUTPUT=str(tmp_path / "output"))
    assert "due=false" in (tmp_path / "output").read_text().split()
    matrix = json.loads(project.shell("ci/run list", BASE="main").stdout)
    assert matrix == {"include": [{"role": ROLE, "on": "bookworm"}]}
    project.shell(project.steps("github", "validate"), BASE="main")
    assert 'tests="7" failures="0" errors="0" skipped="0"' in (project.folder / "ci/out/validate.xml").read_text()
    assert f"validate-{ROLE}-bookworm" not in leftovers.networks()


def test_a_role_that_is_not_idempotent_fails_with_3(project: Project) -> None:
    add_operation(project, 'name="Stamp", commands=["date >/run/stamp"]')
    done = project.shell(project.steps("github", "validate"), 3, BASE="main")
    assert f"failed: {ROLE} on bookworm: idempotence: {ROLE}-1: changed again: Tally | Stamp" in done.stdout


def test_a_failed_check_has_its_line_and_difference_in_the_log_and_on_github(project: Project, tmp_path: Path) -> None:
    check = f"roles/{ROLE}/tests/test_release.py"
    project.write(check, 'def test_it(host):\n    assert host.run("seq 3").stdout == "1\\n8\\n3\\n"\n')
    summary = tmp_path / "summary.md"
    log = project.shell(project.steps("github", "validate"), 3).stdout
    annotation = project.shell("ci/run report", GITHUB_STEP_SUMMARY=str(summary)).stdout
    (project.folder / check).unlink()
    assert f"{check}:2: " in log and f"file={check},line=2::" in annotation
    assert all("- 8" in text and "+ 2" in text for text in (log, annotation, summary.read_text()))


def test_undeclared_things_that_stay_after_a_removal_are_listed(project: Project) -> None:
    commands = ["touch /etc/forgotten /etc/accepted", "systemd-run --unit forgotten sleep infinity"]
    add_operation(project, f'name="Litter", commands={commands}, _if=program.did_change')
    project.edit(f"roles/{ROLE}/settings.py", "    # Settings.", '    stays_after_removal = ("/etc/acc*",)\n    #')
    done = project.shell('BASE="origin/main" ci/run validate')
    assert [line.split(": ")[4] for line in done.stdout.splitlines() if line.startswith("note")] == [
        "the service forgotten.service is left",
        "/etc/forgotten is left",
    ]


def test_a_branch_that_changes_no_role_validates_none(project: Project) -> None:
    done = project.shell(project.steps("jenkins", "validate"), TARGET_BRANCH="main master")
    assert "nothing to validate: changes since origin/main affect no role" in done.stdout


@pytest.fixture
def deployed(project: Project) -> Iterator[Project]:
    try:
        yield project
    finally:
        project.shell("primetime down -t small --yes --purge")


def test_only_saved_plans_are_applied_and_drift_is_found(deployed: Project, tmp_path: Path) -> None:
    project, summary = deployed, tmp_path / "summary.md"
    project.shell(project.steps("github", "plan"), GITHUB_STEP_SUMMARY=str(summary))
    assert "### Plan of `small`: 1 change" in summary.read_text()
    assert "**Only `up` will be applied.**" in summary.read_text()
    project.shell(project.steps("github", "apply"), 3)  # the new host has no roles yet

    planned = project.shell(project.steps("gitlab", "plan")).stdout
    assert "### Plan of `small`: no hosts to change" in planned
    assert f"primetime-{ROLE}" in planned.partition("| services | hosts |")[2].partition("```")[0]
    project.commit()
    assert "no plan of this commit" in project.shell(project.steps("gitlab", "apply"), 3).stderr
    project.git("reset", "-q", "HEAD~1")
    project.edit(f"templates/{ROLE}/primetime-{ROLE}.service.j2", "RestartSec=1", "RestartSec=2")
    assert "is out of date; nothing was changed" in project.shell(project.steps("gitlab", "apply"), 3).stderr
    project.git("checkout", "-q", ".")
    project.shell(project.steps("jenkins", "apply"))

    project.shell(project.steps("github", "drift"))
    project.shell(f"primetime ssh -t small one-1 -- chmod 700 /opt/primetime/bin/{ROLE}")
    assert f"differs: one-1: Tally | Install {ROLE}" in project.shell(project.steps("jenkins", "drift"), 3).stdout
