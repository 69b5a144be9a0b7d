"""The steps of `init --ci` for a topology on EC2, with moto as AWS. Its instances never boot, so nothing is applied."""

import json
from pathlib import Path

import pytest

from primetime.core.paths import REPO
from tests.support.aws.moto_server import Moto
from tests.support.aws.proxy import proxy_before
from tests.support.projects import Project

TOPOLOGY = """\
name: live
provider: ec2
region: eu-central-1
zones: [eu-central-1a, eu-central-1b]
image: bookworm
network: 10.40.0.0/16
controllers: [203.0.113.7/32]
shows: [quiz]
groups:
  redis: {roles: [redis], size: m6i.large, cores: 2, memory_mb: 8192, count: 1}
"""


@pytest.mark.release
def test_the_saved_plan_of_up_is_the_only_one_that_is_applied(moto: Moto, tmp_path: Path) -> None:
    project = Project(tmp_path, REPO / "bin")
    project.write("primetime.toml", "")
    project.write("inventories/live.yml", TOPOLOGY)
    project.shell("primetime init --ci gitlab")
    project.link_steps()
    project.git("init", "-q")
    project.commit()
    with proxy_before(moto.url) as proxy:
        proxy.answers["GetServiceQuota"] = lambda asked: (200, b'{"Quota": {"Value": 640}}')
        own = {"AWS_ENDPOINT_URL": proxy.url, "PRIMETIME_HOME": str(tmp_path / "home")}
        project.shell("ci/run plan", 0, **own)
        report = (tmp_path / "ci/out/plan/plan.md").read_text()
        assert "+ node redis-1" in report and "**Only `up` will be applied.**" in report
        assert json.loads((tmp_path / "ci/out/plan/up.json").read_text())["topology"] == "live"
        project.edit("inventories/live.yml", "count: 1}", "count: 1, disk_gb: 20}")
        assert "the declaration of live changed after" in project.shell("ci/run apply", 3, **own).stderr
