"""Each role alone on a new host: it converges, passes its checks, and a second converge changes nothing.

It uses `validate`, and checks its matrix, report and leftovers.
"""

import json
import subprocess
from xml.etree import ElementTree

import pytest

from primetime.core.paths import REPO
from primetime.drivers.nspawn import leftovers
from primetime.drivers.nspawn.images import RELEASES
from primetime.project.role_matrix.case import STEPS
from primetime.project.role_matrix.hosts import BUILT_IN_ROLES as EVERY
from primetime.project.role_matrix.hosts import WHEN_NAMED

HOSTS = [role for role in EVERY if role not in WHEN_NAMED]
SELDOM = ["nagios", "collectd"]  # much to install, and off unless a topology asks: where there is time
ON_NEWER = ["collector", "warehouse"]  # test_like_ubuntu.py has all of them on one host of Debian 13
NAME = "test"  # of its networks, so that a `validate` on this machine is not touched


@pytest.mark.parametrize(
    ("release", "role"),
    [
        pytest.param(release, role, marks=pytest.mark.release if release != RELEASES[0] or role in SELDOM else ())
        for release in RELEASES
        for role in (HOSTS if release == RELEASES[0] else ON_NEWER)
    ],
)
def test_a_role_alone_on_a_fresh_host_passes(release, role, tmp_path) -> None:
    command = [REPO / "bin" / "primetime", "validate", role, "--on", release, "--name", NAME]
    command += ["--junit", tmp_path / "junit.xml", "--json"]

    done = subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL)

    assert done.returncode == 0, done.stdout[-6000:] + done.stderr[-6000:]
    [case] = json.loads(done.stdout.splitlines()[-1])["validated"]
    steps = {step["name"]: (step["verdict"], step["said"]) for step in case["steps"] if step["name"] != "removal"}
    assert (case["role"], steps) == (role, dict.fromkeys({*STEPS} - {"removal"}, ("ok", [])))  # see test_pipeline.py
    suite, *checks = ElementTree.parse(tmp_path / "junit.xml").getroot()
    assert [test.attrib["name"] for test in suite.iter("testcase")] == list(STEPS)
    assert any(f"{role}-1: {role}" in part.attrib["name"] for part in checks)
    assert [name for name in leftovers.networks() if name.startswith(f"{NAME}-{role}-")] == []
