"""A role itself says whether it is built in, whether votes need it, and how it is validated."""

import json
import re
import shutil
import subprocess
import sys

import pytest
import yaml

from primetime.core import paths
from primetime.core.paths import REPO
from primetime.project.role_matrix.hosts import host_of
from primetime.rolespec import alerts
from tests.support.projects import Project

SETTINGS = """from dataclasses import dataclass
from primetime.rolespec import RoleSettings
@dataclass(frozen=True)
class Cache(RoleSettings):
    group = "cache"
    services = ("memcached",)
    %s
SETTINGS = (Cache,)
"""
ANSWERS = """import json
from primetime.core.paths import REPO
from primetime.project.role_matrix import hosts
from primetime.rolespec import built_in, role_folders
from primetime.verify import check_files
print(json.dumps([
    built_in.is_built_in("cache"), role_folders.are_built_in(["cache"]), not role_folders.is_own("cache"),
    "cache" in hosts.BUILT_IN_ROLES, "cache" not in hosts.own_roles(),
    check_files.is_built_in(REPO / "roles/cache/verify.py"),
]))
"""


def write_role(folder, line=""):
    project = Project(folder, folder)
    project.write("roles/cache/settings.py", SETTINGS % line)
    project.write("roles/cache/deploy.py", "")
    return folder


def test_a_folder_in_a_clone_is_built_in_only_if_it_says_so_with_its_own_name(tmp_path):
    for folder in ("primetime", "roles"):
        shutil.copytree(REPO / folder, tmp_path / folder, ignore=shutil.ignore_patterns("__pycache__"))
    write_role(tmp_path)
    for name, is_built_in in (("redis", False), ("cache", True)):
        (tmp_path / "roles/cache/__init__.py").write_text(f'BUILT_IN = "{name}"\n')
        answers = subprocess.check_output([sys.executable, "-Ec", ANSWERS], cwd=tmp_path)
        assert set(json.loads(answers)) == {is_built_in}


@pytest.mark.parametrize("line", ["", "needed_for_votes = False"])
def test_a_role_pages_unless_it_declares_that_no_vote_needs_it(tmp_path, line):
    with paths.using_project(write_role(tmp_path, line)):
        [group] = yaml.safe_load(alerts.rules(alerts.of(["monitoring"])))["groups"]
    [severity] = (rule["labels"]["severity"] for rule in group["rules"] if rule["alert"] == "EndpointSilent")
    is_ticket = re.compile(re.search(r'match "(.*?)"', severity)[1]).match
    assert [bool(is_ticket(name)) for name in ("cache", "nagios", "redis")] == [bool(line), True, False]


def test_a_role_is_not_validated_with_the_companions_of_a_built_in_one(tmp_path):
    with paths.using_project(write_role(tmp_path, 'needs = ("monitoring",)')):
        assert host_of("monitoring").roles == ("redis", "monitoring")
        assert host_of("cache").roles == ("cache", "monitoring")
