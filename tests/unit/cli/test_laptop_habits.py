"""A Mac's low limit of open files, and the files that Finder and editors leave in a project."""

import subprocess
import sys

import pytest

from primetime.core.paths import child_environment

pytestmark = pytest.mark.merge

DIGESTS = """
import hashlib
from primetime.converge.dry_run import saved_plan
from primetime.providers.ec2.boot import config_bundle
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


def test_check_ignores_the_lock_files_of_editors_and_the_metadata_of_macos(tmp_path):
    (tmp_path / "primetime.toml").touch()
    for name in ("roles/motd/deploy.py", "group_data/all.py", "inventories/a.yml", "templates/redis/redis.conf.j2"):
        (file := tmp_path / name).parent.mkdir(parents=True)
        file.with_name(f"._{file.name}").write_bytes(b"\0\5\26\7\xff")
        file.with_name(f".#{file.name}").symlink_to("first@laptop.1")
    (tmp_path / "roles/motd/deploy.py").write_text("from pyinfra.operations import server\nserver.shell('true')\n")
    program = "import runpy, sys; sys.argv[1:] = ['check']; runpy.run_module('primetime', run_name='__main__')"
    assert "._" not in python(program, PRIMETIME_PROJECT=str(tmp_path))
