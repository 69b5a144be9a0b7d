"""A team's tests give the same results in `verify` as in plain pytest, on two hosts."""

import json
import shutil
import subprocess

import pytest
import testinfra

from primetime.core.paths import REPO
from primetime.core.waiting import scale_by_load
from primetime.drivers.nspawn.state import Network
from primetime.verify import cluster_backend
from primetime.verify.live_node import LiveNode
from tests.conftest import Cli
from tests.support.compared_checks import cases_in, compare_built_in, expected, plain_pytest, write_samples
from tests.support.projects import Project

pytestmark = pytest.mark.release

NAME, HOSTS = "test-checks", ("box-1", "box-2")
TOPOLOGY = f"""\
name: {NAME}
provider: nspawn
image: bookworm
shows: [rehearsal]
partial: true
groups:
  box: {{roles: [trial], count: 2, memory_mb: 128}}
"""


@pytest.fixture(scope="module")
def cli(tmp_path_factory):
    project = Project(tmp_path_factory.mktemp("show"), REPO / "bin")
    write_samples(project)
    project.write("boxes.yml", TOPOLOGY)
    with Cli(project.folder / "boxes.yml").converged() as converged:
        yield converged


@pytest.fixture
def project(cli):
    """The project, without any checks."""
    project = Project(cli.topology.parent, REPO / "bin")
    deploy = (project.folder / "roles/trial/deploy.py").read_text()
    shutil.rmtree(project.folder / "roles")
    project.write("roles/trial/deploy.py", deploy)
    return project


def test_results_order_and_state_are_those_of_pytest(cli, project, tmp_path):
    def take_traces():
        state = [cli.ssh(host, f"grep -r . {project.folder}/state | sort; rm -r {project.folder}") for host in HOSTS]
        return project.shell("cat order.log; rm order.log").stdout.splitlines(), state

    write_samples(project)
    project.write("order.log", "")
    words = ("roles/trial", "-o", "python_files=test_*.py verify.py")
    code, plain = plain_pytest(project.folder, cli.topology, tmp_path / "plain.xml", *words)
    traces = take_traces()
    done = cli.run("verify", "--role", "trial", "--json", "--junit", str(tmp_path / "ours.xml"), check=False)
    ours = [
        (where.removesuffix(".trial"), name.rpartition(": ")[2].partition(" [")[0], outcome)
        for where, name, outcome in cases_in(tmp_path / "ours.xml")
    ]
    assert sorted(ours) == sorted((host, *rest) for on, *rest in plain for host in HOSTS if on in ("", host))
    assert [name for _, name, outcome in ours if outcome != expected(name)] == []
    assert (code, done.returncode, json.loads(done.stdout)["checked"]) == (1, 3, len(ours))
    assert take_traces() == traces


def test_commands_answer_as_through_the_ssh_backend_of_testinfra(cli, tmp_path, monkeypatch):
    """With a configuration that shares no connection, like that of EC2."""
    config = Network(NAME).ssh_config
    (tmp_path / "config").write_text(config.read_text().replace("  Control", "#"))
    node = LiveNode("box-1", "", (), {}, str(tmp_path / "config"))
    monkeypatch.setitem(cluster_backend.CLUSTERS, "", cluster_backend.Cluster(NAME, [node]))
    ours, real = cluster_backend.ClusterBackend("box-1"), testinfra.get_host("ssh://box-1", ssh_config=str(config))
    for command in ("echo $0 $PWD $PATH $LANG $(umask)", r"echo 'a\n'; printf '\377' >&2", "pgrep -f x-y", "missing"):
        first, second = (
            (done.rc, done.stdout_bytes, done.stderr_bytes) for done in (ours.run(command), real.run(command))
        )
        assert first == second
    assert ours.run("echo $SSH_CONNECTION").stdout == ours.run("echo $SSH_CONNECTION").stdout


def test_built_in_checks_fail_as_under_pytest(cli, project, tmp_path):
    cli.ssh("box-2", "rm /etc/systemd/journald.conf.d/primetime.conf")
    assert ("box-2", "the journal has a size limit", "failed") in compare_built_in(cli, tmp_path)


def test_a_selected_role_has_drift_whatever_the_title_of_its_deploy(cli, project):
    project.write(
        "roles/trial/tasks.py",
        "from pyinfra.api import deploy\nfrom pyinfra.operations import files\n"
        "@deploy('Install it')\ndef install(): files.directory('/srv/new')",
    )
    project.write(
        "deploy.py",
        "from pyinfra import host\nfrom roles.trial.tasks import install\nif 'trial' in host.groups: install()",
    )
    result = cli.json("verify", "--role", "trial", check=False)
    (project.folder / "deploy.py").unlink()
    assert [failure["node"] for failure in result["failed"]] == list(HOSTS)


def test_sigterm_ends_a_check_and_its_command_after_the_teardown(cli, project):
    cli.ssh("box-1", f"rm -rf {project.folder}")
    project.write("roles/base/verify.py", "def test_waits(host, state): host.run('sleep 987; true')")
    with subprocess.Popen([REPO / "bin/primetime", "verify", "-t", cli.topology]) as process:
        try:
            cli.ssh("box-1", "timeout 120 sh -c 'until pgrep -fx \"sleep 987\"; do sleep 0.2; done'")
            process.terminate()
            assert process.wait(scale_by_load(30))
        finally:
            process.kill()
    assert cli.ssh("box-1", f"pgrep -fx 'sleep 987'; cat {project.folder}/state/*/log").strip() == "teardown"
