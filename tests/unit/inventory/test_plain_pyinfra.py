"""pyinfra's own command, with an inventory of the user or of a topology. No operation is executed."""

import json
import re
import shutil
import subprocess
import sys

import pytest

from primetime.core.paths import REPO, child_environment

pytestmark = pytest.mark.merge

PROGRAMS = REPO / "tests" / "support" / "plain_pyinfra"


def pyinfra(folder, *arguments):
    """Run pyinfra in a copy of PROGRAMS."""
    shutil.copytree(PROGRAMS, folder, dirs_exist_ok=True)
    command = [sys.executable, "-m", "pyinfra", *arguments]
    return subprocess.run(command, cwd=folder, env=child_environment(), capture_output=True, text=True)


def test_each_built_in_role_tells_an_own_inventory_what_it_needs(tmp_path):
    done = pyinfra(tmp_path, "--dry", "@local", "each_role.py")
    assert done.returncode == 1 and "provider: ssh" in done.stderr and "Traceback" not in done.stderr, done.stderr
    errors = json.loads(done.stdout)
    assert {"base", "redis", "collector", "hbase_master"} <= errors.keys()
    assert {name: error for name, error in errors.items() if "need a topology" not in error} == {}


def test_limit_takes_the_groups_of_a_topology_without_making_them_roles(tmp_path):
    done = pyinfra(tmp_path, "lobby_hosts.py", "debug-inventory", "--limit", "door", "--limit", "logs")
    assert done.returncode == 0, done.stderr
    groups = json.loads(done.stdout.splitlines()[-1])
    assert sorted(groups) == ["door-1", "door-2", "logs-1"] and "logs" not in groups["logs-1"]


def test_the_order_of_the_lines_holds_between_hosts_after_deploy_py(tmp_path):
    done = pyinfra(tmp_path, "--dry", "two_hosts.py", str(REPO / "deploy.py"), "uneven_roles.py")
    assert re.findall(r"Step (\d)", done.stderr) == ["1", "2", "3"], done.stderr
