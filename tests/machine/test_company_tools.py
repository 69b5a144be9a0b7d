"""A company's Prometheus outside the cluster's network, root's clients, and a team's changes of configurations."""

import json
import shlex
import subprocess

import pytest

from primetime.core.paths import REPO
from tests.support.projects import Project
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

NAME = "test-company"
COMPANY = "10.0.3.7"  # as in the manual
PAGE = (REPO / "docs/run/monitoring-details.md").read_text()
SETTINGS = (f"base_allow: [in tcp 9091 from {COMPANY}]", f"monitoring_remote_write: http://{COMPANY}:9090/api/v1/write")
TOPOLOGY = f"""\
name: {NAME}
provider: nspawn
image: bookworm
partial: true
groups:
  box: {{roles: [monitoring, warehouse, redis, redis/sentinel, nagios, collectd/receiver], count: 1, memory_mb: 1024}}
settings:
  {SETTINGS[0]}
  {SETTINGS[1]}
  warehouse_properties: {{work_mem: 8MB}}
"""
OUTSIDE = f"ip netns exec {NAME}"


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    project = Project(tmp_path_factory.mktemp("project"), REPO / "bin")
    project.write("primetime.toml", f'topology = "{NAME}"')
    project.write(f"inventories/{NAME}.yml", TOPOLOGY)
    try:
        project.shell("echo of-a-test | primetime secret set nagios_viewer && primetime up && primetime converge")
        yield project
    finally:
        project.shell(f"ip netns delete {NAME} || true; primetime down -t {NAME} --yes --purge")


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
    project.write("company.yml", federation)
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


def as_root(project, command):
    return project.shell(f"primetime ssh -q box-1 -- {shlex.quote(command)}").stdout


@pytest.mark.parametrize(
    ("port", "metric"),
    [
        (9100, "node_netstat_TcpExt_ListenOverflows"),
        (9100, "node_nf_conntrack_entries_limit"),
        (9100, "node_vmstat_oom_kill"),
        (9121, "redis_rejected_connections_total"),
        (9187, "pg_settings_max_connections"),
    ],
)
def test_the_metrics_that_explain_a_failed_burst_are_exported(project, port, metric):
    assert metric in (REPO / "docs/metrics.md").read_text()
    fetch = f"import urllib.request; print(urllib.request.urlopen('http://box-1:{port}/metrics').read().decode())"
    assert f"\n{metric}" in as_root(project, f'python3 -c "{fetch}"')


def test_root_has_the_clients_of_postgresql_and_redis(project):
    assert as_root(project, "primetime-psql -Atc 'SELECT current_user'").strip() == "postgres"
    assert "run primetime-psql as root" in as_root(project, "psql -c 'SELECT 1' 2>&1; test $? = 2")
    assert "CREATE TABLE public.forgotten" in as_root(project, "primetime-pg_dump")
    assert as_root(project, "primetime-redis-cli role").startswith("master")
    assert "primetime" in as_root(project, "primetime-redis-cli -p 26379 sentinel masters")
    assert "Redis' primary: box-1" in project.shell("primetime status").stdout


def test_a_property_that_needs_only_a_reload_gets_one(project):
    started = "systemctl show -P InvocationID primetime-warehouse"
    before = as_root(project, started)
    project.edit(f"inventories/{NAME}.yml", "work_mem: 8MB", "work_mem: 9MB")
    project.shell("primetime converge")
    assert as_root(project, "primetime-psql -Atc 'SHOW work_mem'").strip() == "9MB"
    assert as_root(project, started) == before


@pytest.mark.parametrize(
    ("name", "program"),
    [
        ("collectd/agent.conf.j2", "collectd"),
        ("monitoring/prober.yml.j2", "the prober"),
        ("nagios/lighttpd.conf.j2", "lighttpd"),
        ("nagios/nagios.cfg.j2", "Nagios"),
        ("nagios/objects.cfg.j2", "Nagios"),
        ("warehouse/postgresql.conf.j2", "PostgreSQL"),
    ],
)
def test_a_typo_in_a_template_is_refused(project, name, program):
    project.write(f"templates/{name}", f"{(REPO / 'templates' / name).read_text()}\nLoadPlugin misspelt\n")
    try:
        assert f"{program} refuses the new " in project.shell("primetime converge", 2).stderr
    finally:
        (project.folder / "templates" / name).unlink()
