"""The example of the Python API, on a real host."""

import subprocess
import sys
from contextlib import suppress
from dataclasses import replace

import pytest

from primetime import api
from primetime.core.paths import REPO, child_environment
from primetime.drivers.nspawn import leftovers
from primetime.inventory.providers import driver_for
from tests.conftest import Cli

pytestmark = pytest.mark.release

TOPOLOGY = """\
name: test-api
provider: nspawn
image: bookworm
shows: [quiz]
groups: {cache: {roles: [redis], count: 1, memory_mb: 256}}
"""


def test_the_example_proves_and_deletes_a_new_cluster_but_no_existing_one(tmp_path):
    file = tmp_path / "trial.yml"
    file.write_text(TOPOLOGY)

    def run_example():
        words = [sys.executable, REPO / "examples" / "trial_cluster.py", file]
        return subprocess.run(words, cwd=tmp_path, env=child_environment(), umask=0o077, capture_output=True, text=True)

    try:
        example = run_example()
        assert example.returncode == 0, example.stdout + example.stderr
        assert "create cache-1" in example.stdout and " changes, 0 of " in example.stdout
        assert leftovers.find("test-api") == []
        Cli(file).run("up")
        assert run_example().returncode == 2
        assert Cli(file).run("down", "--node", "", "--yes", check=False).returncode == 2
        assert Cli(file).json("down", "--dry-run")["would_remove"] == ["cache-1 (running)"]
    finally:
        Cli(file).run("down")


def test_a_changed_value_is_applied_and_its_protection_is_lifted_while_the_host_is_down(tmp_path):
    file = tmp_path / "trial.yml"
    file.write_text(TOPOLOGY)
    plain = api.load(str(file))
    changed = replace(plain, protect_data=True, settings={"redis_maxmemory_mb": 77})
    try:
        api.up(plain)
        assert api.converge(changed).exit_code == 0
        assert "maxmemory 77" in Cli(file).ssh("cache-1", "grep -rh ^maxmemory /etc/primetime/redis")
        driver_for(plain).ex_kill(*driver_for(plain).list_nodes())
        with pytest.raises(api.DataProtected):
            api.down(plain)
        with suppress(api.PrimetimeError):  # no host is up
            api.converge(plain)
        assert api.down(plain).left == []
    finally:
        leftovers.sweep("test-api")
