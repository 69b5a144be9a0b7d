"""A company's Prometheus, in a network namespace outside the cluster's network, works with the manual's lines."""

import json
import subprocess

import pytest

from primetime.core.paths import REPO
from tests.support.projects import Project
from tests.support.waiting import wait_for

pytestmark = pytest.mark.long

NAME = "test-company"
COMPANY = "10.0.3.7"  # as in the manual
PAGE = (REPO / "docs/run/monitoring.md").read_text()
SETTINGS = (f"base_allow: [in tcp 9091 from {COMPANY}]", f"monitoring_remote_write: http://{COMPANY}:9090/api/v1/write")
TOPOLOGY = f"""\
name: {NAME}
provider: nspawn
image: bookworm
partial: true
groups:
  box: {{roles: [monitoring], count: 1, memory_mb: 512}}
settings:
  {SETTINGS[0]}
  {SETTINGS[1]}
"""
OUTSIDE = f"ip netns exec {NAME}"


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    project = Project(tmp_path_factory.mktemp("project"), REPO / "bin")
    project.write("primetime.toml", f'topology = "{NAME}"')
    project.write(f"inventories/{NAME}.yml", TOPOLOGY)
    try:
        project.shell("primetime up && primetime converge")
        yield project
    finally:
        project.shell(f"ip netns delete {NAME} || true; primetime down -t {NAME} --yes")


@pytest.fixture(scope="module")
def address(project):
    """The monitoring host's address, with a direct link to the company's namespace."""
    address = json.loads(project.shell("primetime status --json").stdout)["nodes"][0]["address"]
    bridge = json.loads(project.shell(f"ip -json route get {address}").stdout)[0]["dev"]
    project.shell(f"""
        ip netns add {NAME}
        ip link add {NAME} master {bridge} up type veth peer name eth0 netns {NAME}
        {OUTSIDE} sh -ec 'ip link set lo up; ip link set eth0 up; ip address add {COMPANY}/32 dev eth0'
        {OUTSIDE} ip route add {address} dev eth0
        primetime ssh -q box-1 -- 'ip route add {COMPANY} dev $(ls /sys/class/net | grep -vx lo)'
    """)
    return address


def test_another_prometheus_federates_and_receives_remote_write(project, address):
    assert all(line in PAGE for line in SETTINGS)
    federation = PAGE.partition("federates with:\n\n```yaml\n")[2].partition("```")[0]
    federation = federation.replace('"ADDRESS:9091"]', f'"{address}:9091"], labels: {{via: federation}}')
    project.write("company.yml", f"global: {{scrape_interval: 5s}}\n{federation}")
    options = f"--config.file=company.yml --web.listen-address={COMPANY}:9090 --web.enable-remote-write-receiver"

    def has_samples(via):
        query = f"""promtool query instant http://{COMPANY}:9090 'up{{topology="{NAME}",via="{via}"}}'"""
        return "=> 1" in project.shell(f"{OUTSIDE} {query}", None).stdout

    with subprocess.Popen(f"{OUTSIDE} prometheus {options}".split(), cwd=project.folder) as prometheus:
        try:
            wait_for(lambda: has_samples("federation"), "federated samples")
            wait_for(lambda: has_samples(""), "samples from remote_write")
        finally:
            prometheus.kill()
