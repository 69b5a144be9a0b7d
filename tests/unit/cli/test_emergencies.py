"""The commands of an emergency go on although a role or a file of settings is broken. All others stop."""

import os
import subprocess
import sys

import pytest

from primetime.core.paths import REPO

pytestmark = pytest.mark.merge

TOPOLOGY = """\
name: test-emergency
provider: nspawn
image: bookworm
partial: true
shows: [quiz]
polls: {final: [a, b]}
groups: {edge: {roles: [collector, redis, playout], count: 1, memory_mb: 512}}
"""
BROKEN = {
    "roles/playout/settings.py": "import os\nos.nothing\n",
    "roles/playout/alerts.py": "def (\n",
    "group_data/all.py": "redis_maxmemoy_mb = 64\n",
    "group_data/edge.py": "redis_port: 7000\n",
}


@pytest.fixture
def run(tmp_path):
    files = {"primetime.toml": "", "inventories/tv.yml": TOPOLOGY, "roles/playout/deploy.py": "", **BROKEN}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    variables = {"PYTHONPATH": str(REPO), "PRIMETIME_HOME": str(tmp_path / "home"), "PRIMETIME_TOPOLOGY": "tv"}

    def run(line):
        words = [sys.executable, "-m", "primetime", *line.split()]
        done = subprocess.run(words, cwd=tmp_path, env=os.environ | variables, capture_output=True, text=True)
        return done.stderr

    return run


@pytest.mark.parametrize("line", ["poll close quiz final", "status", "ssh edge-1 -- true", "exec -- true", "logs"])
def test_it_warns_and_gets_as_far_as_the_hosts(run, line):
    printed = run(line).splitlines()
    warnings = [text for text in printed if text.startswith("primetime: warning: going on without")]
    for place in ("playout/settings.py:2", "all.py: redis_maxmemoy_mb", "edge.py:1"):
        assert place in str(warnings), printed
    assert not [text for text in printed if ".py" in text and text not in warnings]


def test_a_command_that_applies_them_stops(run):
    assert "going on" not in (printed := run("converge")) and "playout/settings.py:2" in printed
