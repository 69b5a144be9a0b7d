"""A project folder of an earlier release works unchanged with this revision, installed from a git URL."""

import subprocess

import pytest

from primetime.core.files import source_files
from primetime.core.paths import REPO
from tests.support.checkouts import RELEASES, checkout, git, upgrades_since
from tests.support.installed import install, outside

pytestmark = [pytest.mark.long, pytest.mark.needs("history")]


def run(installation, *words):
    command = [installation / "bin" / "primetime", *words]
    done = subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL)
    assert done.returncode == 0, f"{words}: {done.stdout[-3000:]}{done.stderr[-3000:]}"
    return done.stdout


@pytest.mark.parametrize("release", upgrades_since("0.3.0"))
def test_its_topology_role_and_drills_work(tmp_path, monkeypatch, release):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    then = checkout(tmp_path / "release", RELEASES[release])
    now = install(tmp_path, f"git+{REPO.as_uri()}@{git('rev-parse', 'HEAD')}")
    project = tmp_path / "test-old"
    with outside(tmp_path):
        run(then, "init", project.name)
    with outside(project):
        run(then, "init", "--role", "counter")
        topology = project / "inventories" / "test-old.yml"
        topology.write_text(topology.read_text().replace("roles: [redis]", "roles: [redis, counter]"))
        files = {path: path.read_bytes() for path in source_files(project)}
        try:
            run(now, "check")
            assert "all 100,000 acknowledged updates are stored" in run(now, "demo")
            assert run(now, "ssh", "redis-1", "--", "systemctl", "is-active", "primetime-counter") == "active\n"
            assert run(now, "events", "quiz-20261114", "--from", "0:10", "--to", "0:20")
            run(now, "drill", "drills")
        finally:
            run(now, "down")
    assert {path: path.read_bytes() for path in files} == files
