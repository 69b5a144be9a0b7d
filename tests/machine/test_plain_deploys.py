"""Follows docs/develop/pyinfra.md with an installed primetime, then adds deploys of other shapes and removes them."""

import json

import pytest

from primetime.providers.ec2 import up_down
from primetime.rolespec.role_folders import PLAIN_DEPLOY
from primetime.topology import load
from tests.support import counter_role, installed
from tests.support.aws.moto_server import REGION
from tests.support.docs.documented import texts, typed
from tests.support.plain_roles import FILES, write_package
from tests.support.projects import Project
from tests.support.simulated_ec2.cluster import Cluster
from tests.support.simulated_ec2.instances import simulated_ec2

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

PAGE = "docs/develop/pyinfra.md"
ON_EC2 = f"""\
name: test-plain
provider: ec2
region: {REGION}
zones: [{REGION}a, {REGION}b]
network: 10.77.1.0/24
image: ami-0123456789abcdef0
controllers: [10.77.0.1/32]
shows: [rehearsal]
groups:
  door: {{roles: [banner], size: m6i.large, cores: 1, memory_mb: 512, count: 1}}
"""


@pytest.fixture(scope="module")
def lobby(tmp_path_factory):
    root = tmp_path_factory.mktemp("plain")
    project = Project(root / "show", installed.install(root) / "bin")
    project.write("primetime.toml", 'topology = "lobby"')
    for text in (*texts(PAGE, "python"), *texts(PAGE, "yaml")):
        project.write(text.split()[1], text.replace("name: lobby", "name: test-lobby"))
    try:
        project.shell("\n".join(typed(PAGE)[0].commands))
        yield project
    finally:
        project.shell("primetime down --yes --purge")


def test_plain_pytest_and_pyinfra_work_as_documented(lobby):
    done = lobby.shell("\n".join(typed(PAGE)[1].commands))
    assert "2 passed" in done.stdout and done.stderr.count("load average") == 2


def test_a_module_can_name_its_hosts_and_a_wrong_host_or_state_fails(lobby):
    text = """testinfra_hosts = ["primetime://door-2@lobby"]
def test_user(host):
    with host.sudo("nobody"):
        assert host.check_output("echo $(id -un) $(hostname)") == "nobody door-2"
def test_file(host):
    assert host.file("/etc/absent").exists
"""
    lobby.write("more/test_more.py", text)
    assert "1 failed, 1 passed" in lobby.shell("pytest more", 1).stdout
    assert "primetime://motd/other: " in lobby.shell("pytest more --hosts=primetime://motd/other", 2).stdout


def test_deploys_of_all_shapes_are_applied_and_removed(lobby):
    for name, text in FILES.items():
        lobby.write(name, text)
    write_package(lobby)
    lobby.edit("inventories/lobby.yml", "[motd]", "[motd, script, function, included, banner, counter]")
    counter_role.add(lobby.folder)
    lobby.shell("primetime check; primetime converge")
    listing = "primetime ssh door-2 -- 'cat /etc/motd /etc/plain-* /srv/plain-* 2>/dev/null; true'"
    assert lobby.shell(listing).stdout.splitlines() == [
        "Quiet, please",
        "package",
        "default",
        "included",
        "door-2",
        "page",
    ]
    assert json.loads(lobby.shell("primetime converge --json").stdout)["changes"] == []
    totals = json.loads(lobby.shell("pyinfra -y --json inventory.py deploy.py").stdout)["results"]["totals"]
    assert (totals["success"], totals["error"]) == (0, 0) and totals["no_change"] > 2
    lobby.write("deploy.py", PLAIN_DEPLOY + (lobby.folder / "deploy.py").read_text())
    lobby.shell("primetime ssh door-2 -- rm /etc/plain-script /etc/plain-banner")
    assert "Base | " in lobby.shell("pyinfra -y inventory.py deploy.py").stderr
    assert json.loads(lobby.shell("primetime converge --json").stdout)["changes"] == []
    checks = lobby.shell("pytest -v --hosts=primetime://door-2 --ignore=more").stdout
    assert "base/verify.py" in checks and "counter/verify.py" in checks and "test_motd.py" in checks
    lobby.edit("inventories/lobby.yml", "[motd, script, function, included, banner, counter]", "[base]")
    lobby.shell("rm -r roles/script; primetime converge")
    assert lobby.shell(listing).stdout.endswith("permitted by applicable law.\n")  # Debian's text, and nothing else


def test_a_role_that_replaces_a_file_passes_all_steps_of_validate(lobby):
    lobby.write("roles/motd/tests/test_text.py", "def test_it_greets(host): assert host.file('/etc/motd').size")
    lobby.shell("primetime validate motd --on bookworm --junit report.xml")
    assert 'tests="7" failures="0" errors="0" skipped="0"' in (lobby.folder / "report.xml").read_text()
    assert "it greets" in (lobby.folder / "report.xml").read_text()


def test_an_instance_on_ec2_configures_itself_with_a_published_package(tmp_path, monkeypatch):
    project = Project(tmp_path / "show", tmp_path)
    project.write("primetime.toml", "")
    project.write("inventories/cloud.yml", ON_EC2)
    write_package(project)
    project.write(
        "roles/banner/verify.py", "def test_it_runs(host, node): host.check_output('echo run >>/run/checked')"
    )
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("PRIMETIME_PROJECT", str(project.folder))
    topology = load(str(project.folder / "inventories/cloud.yml"))
    with simulated_ec2(topology.name, "10.77.0.0/23", lambda name: 768) as aws:
        cli = aws.operator(project.folder / "inventories/cloud.yml")
        cluster = Cluster(cli, aws, up_down.services(topology), topology)
        cli.run("up", "--yes")
        cluster.wait_for("door-1")
        assert aws.shell(cluster.machine("door-1"), "cat /etc/plain-banner").strip() == "package"
        assert cli.json("converge")["changes"] == []
        assert cli.json("verify", "--role", "banner")["failed"] == []
        assert aws.shell(cluster.machine("door-1"), "cat /run/checked").split() == ["run", "run"]  # first by itself
        assert cli.json("down", "--yes", "--purge")["left"] == []
