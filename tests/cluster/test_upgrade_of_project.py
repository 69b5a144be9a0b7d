"""`validate --upgrade-from` in a new project, with the installed wheel, for topologies on EC2 and on servers."""

import json
import os
import signal
import subprocess
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest

from primetime.core.event import ULID
from primetime.core.paths import cache
from primetime.drivers.nspawn import leftovers
from primetime.drivers.nspawn.state import Network
from tests.support.installed import install
from tests.support.projects import NOT_INHERITED, Project
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

NAME, NETWORK = "test-own", "test-own-upgrade-trial"
STORE = "zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift"
CLOUD = f"""\
name: cloud
provider: ec2
region: eu-central-1
zones: [eu-central-1a, eu-central-1b]
network: 10.40.0.0/20
image: bookworm
shows: [quiz]
groups:
  front: {{roles: [collector, shipper, guard], size: c6i.large, cores: 2, memory_mb: 4096, min: 3, max: 9, spool_gb: 9}}
  store: {{roles: [{STORE}], size: m6i.xlarge, cores: 4, memory_mb: 16384, count: 1}}
settings: {{hdfs_replication: 1, collector_certificate: given, collector_plain: false, collector_tokens: required}}
"""
SERVERS = """\
name: servers
provider: ssh
network: 127.91.0.0/24
controllers: [127.91.0.1/32]
shows: [quiz]
partial: true
groups:
  front: {roles: [collector], memory_mb: 4096, hosts: [{address: 127.91.0.5}]}
  cache: {roles: [redis], memory_mb: 8192, hosts: [{address: 127.91.0.6}]}
  spare: {roles: [base], memory_mb: 1024, hosts: [{address: 127.91.0.7}]}
"""
# Each of these runs once on each collector. primetime's own role would restart one collector at a time.
ALL_AT_ONCE = """\
from pyinfra import host
from pyinfra.facts.files import File
from pyinfra.operations import server

if "collector" in host.groups and not host.get_fact(File, path="/run/restarted"):
    server.shell(
        name="Restart the collector slowly",
        commands=[
            "systemctl stop primetime-collector && sleep 20",
            "systemctl start primetime-collector && touch /run/restarted",
        ],
    )
"""
CARELESS = """\
from pyinfra import host
from pyinfra.facts.files import File
from pyinfra.operations import server

if "collector" in host.groups and not host.get_fact(File, path="/run/tidied"):
    server.shell(
        name="Tidy the spool",
        commands=[
            "systemctl stop primetime-shipper && touch /run/tidied",
            "until find /var/spool/primetime -name '*.sealed' -newer /run/tidied | grep .; do sleep 1; done",
            "sleep 3 && systemctl stop primetime-collector",
            "rm -f /var/spool/primetime/*.sealed /var/spool/primetime/*.open",
            "systemctl start primetime-collector primetime-shipper",
        ],
    )
"""


@pytest.fixture(scope="module")
def created(tmp_path_factory: pytest.TempPathFactory) -> Project:
    root = tmp_path_factory.mktemp("upgrade")
    programs = install(root) / "bin"
    Project(root, programs).shell("primetime init show")
    project = Project(root / "show", programs)
    project.write("inventories/cloud.yml", CLOUD)
    project.write("inventories/servers.yml", SERVERS)
    project.shell("primetime init --ci github --deploys cloud")
    project.link_steps()
    project.edit("ci/run", '"$@"', f'"$@" --name {NAME} --json')
    project.git("init", "-qb", "main")
    project.commit()
    return project


@pytest.fixture
def project(created: Project) -> Project:
    """On a branch from main."""
    created.git("checkout", "-qfB", "change", "main")
    created.git("clean", "-qfd")
    return created


def findings(done: subprocess.CompletedProcess[str]) -> dict[str, Any]:
    """The result of a run, after which nothing may be left."""
    assert leftovers.find(NETWORK) == [] and not (cache() / "upgrades" / NETWORK).exists()
    found: dict[str, Any] = json.loads(done.stdout.splitlines()[-1])["upgrade"]
    return found | {"verdicts": {step["name"]: step["verdict"] for step in found["steps"]}}


def test_a_change_that_restarts_all_collectors_at_once_is_reported_with_its_pause(
    project: Project, tmp_path: Path
) -> None:
    project.write("deploy.py", ALL_AT_ONCE)
    project.commit()
    summary = tmp_path / "summary.md"

    found = findings(project.shell(project.steps("github", "upgrade"), BASE="main", GITHUB_STEP_SUMMARY=str(summary)))

    assert set(found["verdicts"].values()) == {"ok"}
    assert found["services"] == [
        {"action": "restarted", "service": "primetime-collector", "hosts": ["front-1", "front-2"]}
    ]
    assert found["failed_attempts"] > 0 and found["accepting_pause_s"] > 1
    assert found["missing"] == [] and found["acknowledged"] > 0
    assert ": ok, nothing lost\n" in summary.read_text()
    assert "| restarted `primetime-collector` | front-1, front-2 |" in summary.read_text()
    assert f"| {found['accepting_pause_s']:.2f} s | {found['storing_pause_s']:.2f} s | 0 of " in summary.read_text()
    measured = ElementTree.parse(project.folder / "ci/out/upgrade.xml").findtext(
        ".//testcase[@name='accepting']/system-out"
    )
    assert str(measured).startswith(f"longest pause {found['accepting_pause_s']:.2f} s")


def test_a_change_that_deletes_acknowledged_events_fails_with_their_ids(project: Project) -> None:
    project.write("deploy.py", CARELESS)

    found = findings(
        project.shell(f"primetime validate --upgrade-from main -t cloud --name {NAME} --stored-within 40s --json", 3)
    )

    assert found["verdicts"]["storing"] == "failed"
    assert 0 < len(found["missing"]) < found["acknowledged"]
    assert all(map(ULID.fullmatch, found["missing"]))


def test_hosts_come_go_and_shrink_and_phones_follow_a_new_port(project: Project) -> None:
    project.edit("inventories/servers.yml", "  spare: {roles: [base]", "  other: {roles: [base]")
    project.edit("inventories/servers.yml", "memory_mb: 8192", "memory_mb: 4096")
    project.write("group_data/servers.py", "collector_port = 8081\n")

    found = findings(project.shell(f"primetime validate --upgrade-from main -t servers --name {NAME} --json"))

    assert [name for name, verdict in found["verdicts"].items() if verdict != "ok"] == ["storing"]
    assert found["missing"] is None
    hosts = {(each["action"], host) for each in found["services"] for host in each["hosts"]}
    assert {("restarted", "front-1"), ("restarted", "cache-1"), ("stopped", "spare-1"), ("started", "other-1")} <= hosts


def test_ctrl_c_leaves_nothing(project: Project) -> None:
    project.write("group_data/servers.py", "collector_workers = 1\n")
    command = [project.programs / "primetime", "validate", "--upgrade-from", "main", "-t", "servers", "--name", NAME]
    environment = {name: value for name, value in os.environ.items() if name not in NOT_INHERITED}
    with subprocess.Popen(command, cwd=project.folder, env=environment, process_group=0) as process:
        try:
            wait_for(lambda: bool(Network(NETWORK).records()), "a host exists", 600)
        finally:
            os.killpg(process.pid, signal.SIGINT)

    assert process.returncode == 130
    assert leftovers.find(NETWORK) == [] and not (cache() / "upgrades" / NETWORK).exists()
