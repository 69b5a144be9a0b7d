"""A Mac's low limit of open files, and the files that Finder and editors leave in a project."""

import subprocess
import sys

import pytest

from primetime.core.paths import child_environment

DIGESTS = """
import hashlib
from primetime.converge.dry_run import saved_plan
from primetime.machines.ec2 import config_bundle
from primetime.rolespec.group_data import group_data
from primetime.topology import Topology
for names in (saved_plan.sources(), config_bundle.version(Topology("demo", "", "", (), ()))):
    print(hashlib.sha256(repr(list(names)).encode()).hexdigest())
group_data()
"""


def python(program, **variables):
    return subprocess.check_output([sys.executable, "-c", program], env=child_environment() | variables, text=True)


@pytest.mark.parametrize("hard", [500, 1024])
def test_a_command_can_open_more_files_than_the_soft_limit(hard):
    program = f"""
import resource
from primetime.cli import environment
resource.setrlimit(resource.RLIMIT_NOFILE, (256, {hard}))
environment.normalise()
print(len([open("/dev/null") for _ in range(83 * 5)]))
"""
    assert python(program) == "415\n"


def test_litter_changes_no_bundle_or_plan_but_a_hidden_template_does(tmp_path):
    def digests():
        return python(DIGESTS, PRIMETIME_PROJECT=str(tmp_path)).split()

    for folder in ("group_data", "templates"):
        (tmp_path / folder).mkdir()
    before = digests()
    for name in (".DS_Store", "._redis.py", ".redis.py.swp", "redis.py~", ".#redis.py", "Thumbs.db"):
        (tmp_path / "group_data" / name).write_bytes(b"\0\5\26\7")
    assert digests() == before
    (tmp_path / "templates" / ".bashrc.j2").touch()
    assert not set(digests()) & set(before)
