"""Pinned and virtual packages, `patch` for one package, and cron, on a local host with its own apt repository."""

import json

import pytest

from primetime.core.paths import REPO
from tests.conftest import Cli
from tests.support.apt_repository import Repository
from tests.support.hosts import apt_sources
from tests.support.projects import Project

pytestmark = pytest.mark.release

TOPOLOGY = """name: test-packages
provider: nspawn
image: bookworm
groups:
  web: {roles: [site], count: 1, memory_mb: 192}
"""
ROLE = "roles/site/deploy.py"


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    project = Project(tmp_path_factory.mktemp("packages"), REPO / "bin")
    project.write("primetime.toml", 'topology = "box"')
    project.write("inventories/box.yml", TOPOLOGY)
    project.write(ROLE, "print()")
    repository = Repository(tmp_path_factory.mktemp("repository"))
    for name in ("pinned", "of-role", "asked", "other"):
        repository.publish(f"example-{name}", "1")
        repository.publish(f"example-{name}", "2")
    repository.publish("example-real", "1", Provides="example-virtual (= 1), example-further")
    try:
        project.shell("primetime up --yes && primetime converge")
        old = ("example-pinned=2", "example-asked=1", "example-other=1")
        apt_sources.install(Cli(project.folder / "inventories/box.yml"), repository, *old)
        yield project
    finally:
        project.shell("primetime down --yes --purge")


def result(project, words):
    return json.loads(project.shell(f"primetime {words} --json").stdout.splitlines()[-1])


def versions(project):
    lines = project.shell("""primetime ssh web-1 -- "dpkg-query -W 'example-*'" """).stdout.splitlines()
    return dict(line.removeprefix("example-").split() for line in lines if len(line.split()) == 2)


def test_cron_runs_until_a_role_stops_it(project):
    project.shell("primetime ssh web-1 -- 'systemctl is-active cron && systemctl is-active logrotate.timer'")
    project.write(ROLE, "from pyinfra.operations import systemd\nsystemd.service('cron', running=False, enabled=False)")
    assert result(project, "converge")["changes"]
    assert result(project, "converge")["changes"] == []


def test_pins_outlast_a_patch_and_a_virtual_package_converges(project):
    project.write("group_data/web-1.py", "base_extra_packages = ['example-pinned=1', 'example-virtual']")
    project.write(ROLE, "from pyinfra.operations import apt\napt.packages(['example-of-role=1'])")
    project.shell("primetime converge")
    before = {"pinned": "1", "of-role": "1", "asked": "1", "other": "1", "real": "1"}
    assert versions(project) == before

    assert "no selected host has the package asked" in project.shell("primetime patch --package asked --dry", 2).stderr
    project.shell("primetime patch --package example-asked --yes")
    assert versions(project) == before | {"asked": "2"}
    assert result(project, "patch --yes")["hosts"][0]["kept_back"] == ["example-of-role", "example-pinned"]
    assert versions(project) == before | {"asked": "2", "other": "2"}
    assert result(project, "converge")["changes"] == []
