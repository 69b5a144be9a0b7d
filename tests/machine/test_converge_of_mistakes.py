"""A converge keeps a project's wrong text from shared services, and fails if it leaves a service down."""

import json

import pytest

from primetime.core.paths import REPO
from tests.support.projects import Project

pytestmark = pytest.mark.release

TOPOLOGY = """\
name: test-mistakes
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
groups:
  box: {roles: [collector, balancer, redis, monitoring], count: 1, memory_mb: 1024}
"""
SHARED = {
    "base/firewall.nft.j2": "nft",
    "collector/nginx.conf.j2": "nginx",
    "balancer/haproxy.cfg.j2": "HAProxy",
    "redis/redis.conf.j2": "Redis",
    "monitoring/prometheus.yml.j2": "promtool",
}
DEPLOY = r"""
from io import StringIO
from pyinfra.operations import files, systemd

UNIT = "[Service]\nExecStart=/bin/sh /etc/trial\nRestart=always\nRestartSec=3\n[Install]\nWantedBy=multi-user.target\n"
files.put(src=StringIO(UNIT), dest="/etc/systemd/system/trial.service")
program = files.put(src=StringIO("slep infinity"), dest="/etc/trial", _sudo=True)
systemd.service("trial", enabled=True, restarted=program.changed)
"""
DIGESTS = "primetime ssh -q box-1 -- 'find /etc/primetime -type f ! -name \"*.prom\" | sort | xargs sha1sum'"


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    project = Project(tmp_path_factory.mktemp("project"), REPO / "bin")
    project.write("primetime.toml", 'topology = "test-mistakes"')
    project.write("inventories/test-mistakes.yml", TOPOLOGY)
    try:
        project.shell("primetime up && primetime converge")
        yield project
    finally:
        project.shell("primetime down -t test-mistakes --yes --purge")


def append_to_template(project, name, line):
    project.write(f"templates/{name}", f"{(REPO / 'templates' / name).read_text()}\n{line}\n")


@pytest.mark.parametrize("name", SHARED)
def test_a_wrong_template_replaces_no_file(project, name):
    before = project.shell(DIGESTS).stdout
    append_to_template(project, name, "misspelt: 1;")
    try:
        error = project.shell("primetime converge", 2).stderr
    finally:
        (project.folder / "templates" / name).unlink()
    assert f"{SHARED[name]} refuses the new " in error and "misspelt" in error and f"correct templates/{name}" in error
    assert project.shell(DIGESTS).stdout == before


def test_correct_templates_are_applied(project):
    for name in SHARED:
        append_to_template(project, name, "# our remark")
    project.shell("primetime converge")
    assert len(project.shell("primetime ssh -q box-1 -- \"grep -rl 'our remark' /etc/primetime\"").stdout.split()) == 5


def test_a_new_role_has_sudo_and_fails_until_its_service_stays_up(project):
    project.write("roles/trial/deploy.py", DEPLOY)
    project.edit("inventories/test-mistakes.yml", "monitoring]", "monitoring, trial]")
    [failure] = json.loads(project.shell("primetime converge --json", 1).stdout)["failed"]
    assert failure["operation"] == "Keep trial running" and "slep: not found" in failure["said"]
    assert "nothing was put back" in failure["said"]
    assert "slep: not found" in project.shell("primetime demo --no-stage --yes", 1).stderr
    project.edit("roles/trial/deploy.py", "slep", "sleep")
    project.shell("primetime converge")
