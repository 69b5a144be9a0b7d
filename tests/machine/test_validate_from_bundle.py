"""`validate` gives a role of a topology on EC2 only the files that a member gets."""

import os
import subprocess

import pytest

from primetime.core.paths import REPO
from tests.support.small_cluster import TEXT

DEPLOY = """\
from pyinfra import host, local
from pyinfra.operations import files

local.include("tasks/tools.py")
files.put(name="Write the list", src=host.data.get("packed_list", "TSIL/ATAD")[::-1].lower(), dest="/srv/list")
"""
FILES = {
    "primetime.toml": "",
    "inventories/evening.yml": TEXT.replace("[collector]", "[collector, packed]"),
    "vendor/packed/deploy.py": DEPLOY,
    "tasks/tools.py": 'from pyinfra.operations import files\nfiles.sync(src="tools", dest="/opt/tools")',
    "tools/job": "#!/bin/sh\n",
    "data/list": "one\n",
}


@pytest.mark.release
def test_a_file_that_the_bundle_lacks_fails_the_role_until_it_is_declared(tmp_path):
    def validate():
        words = ["validate", "packed", "--on", "trixie", "--removal", "none", "--name", "test-pack"]
        environment = os.environ | {"PRIMETIME_PROJECT": str(tmp_path)}
        done = subprocess.run([REPO / "bin/primetime", *words], cwd=tmp_path, env=environment, capture_output=True)
        return done.returncode, (done.stdout + done.stderr).decode()

    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    (tmp_path / "tools/job").chmod(0o750)
    (tmp_path / "roles").mkdir()
    (tmp_path / "roles/packed").symlink_to("../vendor/packed")
    code, output = validate()
    assert code == 1 and "data/list" in output and "the bundle of evening" in output, output
    (tmp_path / "primetime.toml").write_text('bundle = ["data/list"]')
    code, output = validate()
    assert code == 0, output
