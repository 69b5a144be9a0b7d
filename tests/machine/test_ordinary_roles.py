"""Habits of published deploys on a host: each passes, with at most the declaration that a message prints."""

import re
import shlex
import shutil
import sys
from pathlib import Path

import pytest

from primetime.core.paths import REPO
from tests.support.docs.shown_output import assert_shown
from tests.support.project_deploys import HEAD
from tests.support.projects import Project
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release

DEPLOYS, ROLE = REPO / "tests/deploys", "roles/trial/deploy.py"
TOPOLOGY = """name: test-ordinary
provider: nspawn
image: bookworm
shows: [rehearsal]
groups:
  box: {roles: [trial], count: 1, memory_mb: 256}
"""
FIREWALL = (
    "add table inet company; add chain inet company in { type filter hook input priority 0; }; "
    "add rule inet company in tcp flags == syn reject with tcp reset"
)


def run(project, command, code=0):
    variables = {"PYTHONPATH": str(REPO), "PYTHONPYCACHEPREFIX": sys.pycache_prefix or ""}
    done = project.shell(f"python -P -m {command}", code, **variables)
    return done.stdout + done.stderr


def on_host(project, line, code=0):
    return run(project, f"primetime ssh -q box-1 -- {shlex.quote(line)}", code)


def declare(project, output):
    project.write(*re.search(r"add this line to (\S+): (.*)", output).groups())


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    project = Project(tmp_path_factory.mktemp("ordinary") / "show [1]", Path(sys.executable).parent)
    shutil.copytree(DEPLOYS / "lib", project.folder / "lib")
    project.write("primetime.toml", 'topology = "box"')
    project.write("inventories/box.yml", TOPOLOGY)
    project.write(ROLE, (DEPLOYS / "always_runs.py").read_text())
    try:
        run(project, "primetime up --yes")
        run(project, "primetime converge")
        yield project
    finally:
        run(project, "primetime down --yes --purge")


def test_operations_that_always_run_are_a_note_until_they_are_declared(project):
    project.write(ROLE, (DEPLOYS / "always_runs.py").read_text())
    output = run(project, "primetime verify")
    assert_shown("docs/develop/pyinfra.md", output, "note:")
    declare(project, output)
    assert "note:" not in run(project, "primetime verify --drift")


def test_an_error_in_a_role_hides_no_check_and_its_checks_get_its_variables(project):
    project.write(ROLE, "dict()['RELEASE']")
    project.write("group_data/trial.py", "cluster = 'blue'")
    project.write(
        "roles/trial/verify.py", "def test_a(node): assert node.data['cluster'] == 'blue' and node.peers('base')"
    )
    output = run(project, "primetime verify", 3)
    assert "box-1: trial: its deploy runs without an error (roles/trial/deploy.py:1: KeyError" in output
    assert "checks passed, 1 failed" in output
    plugins = "--disable-plugin-autoload -p testinfra.plugin -p primetime.pytest_plugin"
    assert "1 passed" in run(project, f"pytest {plugins} roles --hosts=primetime://all")


@pytest.mark.parametrize(
    ("command", "undone"),
    [(": >/root/.ssh/authorized_keys", "/root/.ssh/authorized_keys"), (f"nft '{FIREWALL}'", "table inet company")],
    ids=["keys", "firewall"],
)
def test_a_change_that_prevents_a_login_is_undone(project, command, undone):
    project.write(ROLE, f"{HEAD}server.shell({command!r})")
    assert undone in run(project, "primetime converge", 1)
    on_host(project, "test -s .ssh/authorized_keys && ! nft list table inet company && ! ls /run/primetime-login-*")


def test_no_reboot_follows_a_change_that_prevents_a_login(project):
    boot = "systemctl show -P UserspaceTimestampMonotonic"
    before = on_host(project, boot)
    project.write(ROLE, f"{HEAD}server.shell(': >/root/.ssh/authorized_keys')\nserver.reboot(reboot_timeout=5)")
    assert "/root/.ssh/authorized_keys is undone" in run(project, "primetime converge", 1)
    assert on_host(project, boot) == before


def test_the_host_undoes_it_by_itself_if_the_converge_dies(project):
    project.write(
        ROLE, f"{HEAD}server.shell(': >/root/.ssh/authorized_keys')\nimport os\npython.call(lambda: os._exit(9))"
    )
    assert "exit code 9" in run(project, "primetime converge", 1)
    wait_for(lambda: "AAAA" in on_host(project, "cat .ssh/authorized_keys", None), "the key is back", CLUSTER_S)


@pytest.mark.parametrize("line", ["MaxAuthTries 5", "PermitRootLogin no", "AllowUsers admin"])
def test_a_member_without_a_key_reads_from_sshd_whether_root_may_log_in(project, line):
    program = shlex.join(["bash", "-c", (REPO / "primetime/converge/lockout_watch.sh").read_text(), "guard"])
    file, folder = "/etc/ssh/sshd_config.d/trial.conf", "/run/trial-1"
    steps = f"{program} save {folder}; echo {line} >{file}; {program} inspect {folder} && echo open; rm {file}"
    assert on_host(project, steps).strip() == ("open" if "Tries" in line else line.lower())


def test_a_role_that_hardens_sshd_needs_only_the_printed_line_and_can_be_removed(project):
    project.write(ROLE, (DEPLOYS / "lockouts/hardening.py").read_text())
    declare(project, run(project, "primetime converge", 1))
    run(project, "primetime converge")
    assert "no changes" in run(project, "primetime converge")
    project.write("group_data/all.py", "")
    assert "no changes" in run(project, "primetime converge")  # the login still depends on it
    project.edit("inventories/box.yml", "[trial]", "[base]")
    run(project, "primetime converge")
    assert "no changes" in run(project, "primetime converge")
    on_host(project, "! grep -a PermitRootLogin /proc/$(cat /run/sshd.pid)/cmdline")
