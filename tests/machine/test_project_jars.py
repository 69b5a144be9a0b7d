"""A project replaces a jar as docs/run/risks.md says, and later returns to primetime's."""

import re
import shutil
import subprocess

import pytest

from primetime.artifacts import jar_pins
from tests.conftest import Cli

pytestmark = pytest.mark.release

OTHER = "3.8.6"
TOPOLOGY = """
name: test-project-jars
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
groups:
  keeper: {roles: [zookeeper], count: 1, memory_mb: 512}
"""


def running_version(cli):
    opened = cli.ssh("keeper-1", "readlink /proc/$(systemctl show -p MainPID --value primetime-zookeeper)/fd/*")
    return re.search(r"/zookeeper-([\d.]+)\.jar", opened)[1]


def test_roll_applies_a_projects_jars_and_takes_them_back(tmp_path):
    (tmp_path / "primetime.toml").touch()
    cli, pins = Cli(tmp_path / "t.yml"), tmp_path / "jars"
    cli.topology.write_text(TOPOLOGY)
    with cli.converged():
        built_in = running_version(cli)
        pins.mkdir()
        (pins / "pom.xml").write_text((jar_pins.SOURCE / "pom.xml").read_text().replace(f">{built_in}<", f">{OTHER}<"))
        printed = cli.execute([str(cli.repository / "bin/primetime"), "check"], tmp_path)
        command = re.search("write it with (.*)", printed.stdout + printed.stderr)[1]
        subprocess.run(command, shell=True, check=True, cwd=tmp_path)
        cli.run("roll", "--yes")
        assert running_version(cli) == OTHER != built_in
        assert cli.json("converge")["changes"] == []

        shutil.rmtree(pins)
        cli.run("roll", "--yes")
        assert running_version(cli) == built_in
        cli.run("verify")
