"""`validate` names planted defects in roles, and leaves nothing behind, however it ends."""

import json
import shutil
import signal
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from primetime.core.paths import REPO
from primetime.drivers.nspawn import leftovers
from primetime.drivers.nspawn.state import Network
from primetime.project.role_matrix import matrix
from primetime.project.role_matrix.case import Case
from primetime.providers.doctor.leftovers import list_leftovers
from tests.support.projects import Project
from tests.support.waiting import stretch, wait_for

pytestmark = pytest.mark.release  # tests/machine/test_roles.py is the quick look

NAME = "test"


@dataclass(frozen=True)
class Defect:
    """Edits of the repository (file, original text, planted text), and the start of the message about them."""

    role: str
    edits: tuple[tuple[str, str, str], ...]
    message: str


# By the step that finds them. tests/checks/ breaks each check of `verify`.
DEFECTS = {
    "converge": Defect(
        "base",
        (
            ("roles/base/deploy.py", "import apt, files, systemd", "import apt, files, server, systemd"),
            (
                "roles/base/deploy.py",
                "    _firewall(settings)\n",
                "    _firewall(settings)\n"
                '    if host.name == "base-1":\n'
                '        server.shell(name="Fail", commands=["echo planted >&2; false"])\n',
            ),
        ),
        "base-1: Base | Fail: planted",
    ),
    "idempotence": Defect(
        "redis",
        (
            (
                "roles/redis/deploy.py",
                "        *changes,\n",
                '        files.file(name="Touch", path=CONFIG, touch=True),\n',
            ),
        ),
        "redis-1: changed again: Redis | Restart Redis on its new configuration",
    ),
    "verify": Defect(
        "redis",
        (("primetime/converge/systemd_unit.py", "enabled=True)", 'enabled=service != "primetime-redis")'),),
        "redis-1: redis: primetime-redis is enabled (it is disabled)",
    ),
}
ROLES = sorted({defect.role for defect in DEFECTS.values()})


def copy_of_the_repository(to: Path) -> Path:
    shutil.copytree(REPO, to, ignore=shutil.ignore_patterns(".git", ".*_cache", "__pycache__"))
    return to


def plant(repository: Path, name: str, original: str, planted: str) -> None:
    text = (repository / name).read_text()
    assert original in text
    (repository / name).write_text(text.replace(original, planted))


def validate(repository: Path, *words: str) -> tuple[int, dict[str, Any], str]:
    """Exit code, what each role came to, and what was shown to people beside it."""
    command = [repository / "bin" / "primetime", "validate", *words, "--on", "bookworm", "--name", NAME, "--json"]
    done = subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL)
    assert done.stdout, done.stderr[-3000:]
    return done.returncode, {case["role"]: case for case in json.loads(done.stdout)["validated"]}, done.stderr


def left() -> list[str]:
    return [name for role in ROLES for name in leftovers.networks() if name == Case(role, "bookworm", NAME).network]


@pytest.fixture(scope="module")
def defective(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[int, dict[str, Any]]]:
    repository = copy_of_the_repository(tmp_path_factory.mktemp("copy") / "primetime")
    for edit in (edit for defect in DEFECTS.values() for edit in defect.edits):
        plant(repository, *edit)
    code, found, _ = validate(repository, *ROLES)
    yield code, found


@pytest.mark.parametrize("step", DEFECTS)
def test_a_planted_defect_is_reported(defective: tuple[int, dict[str, Any]], step: str) -> None:
    defect = DEFECTS[step]
    messages = {each["name"]: each["said"] for each in defective[1][defect.role]["steps"]}
    assert any(sentence.startswith(defect.message) for sentence in messages[step]), messages


def test_planted_defects_leave_nothing_and_end_with_3(defective: tuple[int, dict[str, Any]]) -> None:
    assert (defective[0], left()) == (3, [])


def test_a_leaked_secret_is_reported_and_its_host_can_be_kept(tmp_path: Path) -> None:
    repository = copy_of_the_repository(tmp_path / "primetime")
    deploy, put = "roles/redis/deploy.py", "    config = tested.template("
    leak = 'src=StringIO(this_host.secret("redis_controller").text), dest="/etc/leak", mode="644"'
    plant(repository, deploy, put, f'    files.put(name="Leak", {leak})\n{put}')
    plant(repository, deploy, "\nDATA =", "\nfrom io import StringIO\nDATA =")
    try:
        code, found, _ = validate(repository, "redis", "--keep")
        messages = {each["name"]: each["said"] for each in found["redis"]["steps"]}
        assert code == 3
        assert "redis_controller is in redis-1: /etc/leak, which other users can read" in messages["secrets"]
        ssh = [str(REPO / "bin" / "primetime"), *found["redis"]["kept"][1:], "--", "hostname"]
        assert subprocess.run(ssh, capture_output=True, text=True).stdout == "redis-1\n"
        validate(REPO, "base")
        assert left() == ["test-redis-bookworm"], "what was kept stays while others are validated"
    finally:
        leftovers.sweep("test-redis-bookworm")
    assert left() == []


@pytest.fixture
def at_work() -> Iterator[subprocess.Popen[str]]:
    """`validate base`, whose host is there."""
    command = [REPO / "bin" / "primetime", "validate", "base", "--on", "bookworm", "--name", NAME, "--keep"]
    process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    try:
        wait_for(lambda: any("is running" in thing for thing in leftovers.find("test-base-bookworm")), "its host")
        yield process
    finally:
        process.kill()
        process.wait()
        leftovers.sweep("test-base-bookworm")


def test_doctor_takes_the_folder_of_a_running_validate_for_no_leftover() -> None:
    def reported() -> list[str]:
        return [what for what, _ in list_leftovers("demo", "demo") if what.startswith("test-between-")]

    try:
        with matrix.alone("test-between"):
            Network("test-between-commands").run.mkdir(parents=True)
            assert reported() == []
        assert len(reported()) == 1
    finally:
        leftovers.sweep("test-between")


def test_ctrl_c_leaves_nothing(at_work: subprocess.Popen[str]) -> None:
    at_work.send_signal(signal.SIGTERM)  # which ends children as Ctrl-C on a terminal does
    assert (at_work.wait(stretch(120)), left()) == (130, [])


def test_the_next_run_removes_what_a_killed_one_left(at_work: subprocess.Popen[str]) -> None:
    at_work.kill()
    at_work.wait()
    assert left() == ["test-base-bookworm"]
    code, _, errors = validate(REPO, "base")
    assert (code, left()) == (0, [])
    assert "removed leftover of an earlier run: test-base-bookworm" in errors


def test_two_runs_with_the_same_name_do_not_interfere(at_work: subprocess.Popen[str]) -> None:
    command = [REPO / "bin" / "primetime", "validate", "redis", "--name", NAME]
    done = subprocess.run(command, capture_output=True, text=True)
    assert (done.returncode, "validate has to wait: `validate` (pid" in done.stderr) == (1, True)


PLAIN_DEPLOY = """
from pyinfra.operations import apt, files, systemd

apt.packages(packages=["memcached"], update=True, cache_time=3600)
edit = files.line(path="/etc/memcached.conf", line="^-l 127.0.0.1", replace="-l 0.0.0.0")
systemd.service(service="memcached", restarted=True, _if=edit.did_change)
systemd.service(service="memcached", running=True, enabled=True)
"""
STUBBORN_DEPLOY = """
from io import StringIO
from pyinfra.operations import files, server

file = files.put(src=StringIO(""), dest="/etc/stubborn")
server.shell("systemd-run sh -c 'while sleep 0.1; do touch /etc/stubborn; done'", _if=file.did_change)
"""


def validate_deploy(folder, text, code):
    project = Project(folder, REPO / "bin")
    project.write("primetime.toml", "")
    project.write("roles/plain/deploy.py", text)
    project.write("roles/plain/tests/test_a.py", "def test_it_is_root(host): assert host.user().name == 'root'")
    return project.shell("primetime validate plain --on bookworm --name test-mine --junit report.xml", code).stdout


def test_a_plain_deploy_passes_with_notes_on_what_to_declare(tmp_path):
    output = validate_deploy(tmp_path, PLAIN_DEPLOY, 0)
    assert "11211 (tcp): open it with exposes()" in output and "plain.py: base_unexposed_ports = [11211]" in output
    assert "memcached.service is left: to have it stopped, add its unit to services" in output
    assert "/etc/memcached.conf is left: " in output
    report = (tmp_path / "report.xml").read_text()
    assert 'name="tests/test_a.py: it is root"' in report and "<failure" not in report


def test_a_declared_file_that_is_left_fails_the_removal(tmp_path):
    output = validate_deploy(tmp_path, STUBBORN_DEPLOY, 3)
    assert "failed: plain on bookworm: removal: plain-1: /etc/stubborn is left" in output
