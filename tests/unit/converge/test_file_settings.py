"""A setting has the same effect in each place that docs/settings.md allows."""

from collections import defaultdict
from dataclasses import fields, replace

import pyinfra
import pytest
from pyinfra.api.operations import run_ops
from pyinfra.api.state import StateStage

from primetime import artifacts
from primetime.converge.pyinfra_patches import full_name
from primetime.core.paths import REPO
from primetime.project.project_checks import declarations
from primetime.providers.plan_warnings import plan_warnings
from primetime.rolespec import group_data
from primetime.rolespec.dependencies import role
from primetime.rolespec.settings import from_data, settings_classes
from primetime.topology.secrets import topology as secrets
from tests.support import settings_files
from tests.support.hosts.noted_hosts import Recorded, RecordingConnector, prepare
from tests.support.settings_files import inventory_of

pytestmark = pytest.mark.merge

APART = (
    *("collector shipper", "balancer", "redis", "warehouse", "monitoring", "logs/store", "collectd/receiver", "nagios"),
    *("zookeeper", "hdfs/namenode", "hdfs/datanode", "hbase/master", "hbase/regionserver", "hbase/thrift"),
)
PLACES = {"all": lambda group: "all", "topology": lambda group: "tv", "role": role, "service": lambda group: group}
VALUES = {
    "collector_certificate": "own",
    "collector_connections": 30_000,  # with 0, each host derives its own
    "collector_spool_path": "/srv/spool",
    "collector_names": ("vote.example.org",),
    "collector_public_port": 444,
    "app_web_public_port": 445,
}


def declare(project, hosts, files, settings=None):
    for file in project.folder.glob("group_data/*.py"):
        file.unlink()
    groups = {f"g{number}": roles for number, roles in enumerate(hosts)}
    return settings_files.declare(project, groups, files, settings=settings or {})


def with_every_setting(project, place=None):
    """Numbers and VALUES differ from their defaults. Without a place, they stand under `settings`."""
    files = defaultdict(dict)
    for group, cls in settings_classes().items():
        for each in fields(cls):
            key, value = f"{group}_{each.name}", getattr(cls(), each.name)
            if value is not None and key != "monitoring_notify":  # refused under `settings`
                value = value + 1 if type(value) is int and value else VALUES.get(key, value)
                files[PLACES[place](group) if place else ""][key] = list(value) if type(value) is tuple else value
    settings = files.pop("", None)
    return declare(project, APART, files, settings)


@pytest.mark.parametrize("place", PLACES)
def test_commands_hosts_and_firewalls_get_the_same_values_from_each_place(project, place):
    expected = inventory_of(with_every_setting(project))
    flows, found = expected.flows, inventory_of(with_every_setting(project, place))
    assert (found.topology.nodes, found.flows) == (expected.topology.nodes, flows)
    for settings in (found.topology.settings, *map(found.settings, found.topology.nodes)):
        assert settings == expected.topology.settings


@pytest.mark.release
def test_hosts_get_the_same_files_from_each_place_and_plan_names_all_that_they_get_from_other_roles(
    project, tmp_path, monkeypatch
):
    monkeypatch.setattr(pyinfra, "is_cli", True)
    monkeypatch.chdir(REPO)
    (tmp_path / "jars.tar").touch()
    tars = defaultdict(lambda: str(tmp_path / "jars.tar"), jars=str(tmp_path))
    monkeypatch.setattr(artifacts, "ensure", lambda *_, **__: tars)

    class Connector(RecordingConnector):
        def connect(self):
            self.recorded = Recorded()

    def rendered_files(topology):
        secrets.make_missing(topology)
        state = prepare(inventory_of(topology), Connector)
        state.set_stage(StateStage.Execute)
        for host in state.inventory:
            for data in state.ops[host].values():
                if not full_name(data).startswith("pyinfra.operations.files."):  # others wait for services
                    data.command_generator = lambda: iter(())
        run_ops(state)
        return {
            (host.name, path): text for host in state.inventory for path, text in host.connector.recorded.files.items()
        }

    expected = rendered_files(with_every_setting(project))
    assert ":8081" in expected["g1-1", "/etc/primetime/balancer/haproxy.cfg"]
    for place in ("all", "service"):
        topology = with_every_setting(project, place)
        assert rendered_files(topology) == expected

    named = {key: value for key, value in topology.settings.items() if f" {key} " in str(topology.file_settings.notes)}
    hosts = {node.groups: group_data.overrides(node.groups, named) for node in topology.nodes}
    assert rendered_files(replace(topology, file_settings=replace(topology.file_settings, hosts=hosts))) == expected


def test_a_setting_that_hosts_need_not_agree_on_may_differ_between_groups(project):
    files = {"redis": {"base_journal_max_mb": 11, "collector_workers": 1}, "collector": {"collector_nice": 3}}
    topology = declare(project, ["collector redis", "collector"], files)
    assert [topology.settings_of(node.groups) for node in topology.nodes] == [
        files["redis"] | files["collector"],
        files["collector"],
    ]
    assert (topology.settings, topology.file_settings.notes) == (files["collector"], ())


@pytest.mark.parametrize(
    ("files", "ports", "says"),
    [
        ({"collector": 8081}, [8081] * 4, "note: collector_port in group_data/collector.py applies to all hosts"),
        ({"redis": 8081}, [8081] * 4, "note: collector_port in group_data/redis.py applies to all hosts"),
        ({"all": 8081, "balancer": 8082}, [8081] * 4, "collector_port in group_data/balancer.py has no effect"),
        ({"own": 8082}, [8080, 8080, 8080, 8082], "collector_port in group_data/own.py applies only to that role's"),
    ],
)
def test_plan_names_a_port_that_is_not_in_the_files_of_all_hosts(project, files, ports, says):
    project.write("roles/own/deploy.py", "")
    files = {name: {"collector_port": port} for name, port in files.items()}
    topology = declare(project, ["collector redis", "collector", "balancer", "own"], files)
    of_hosts = map(inventory_of(topology).settings, topology.nodes)
    assert [from_data(settings_classes()["collector"], data).port for data in of_hosts] == ports
    assert says in "\n".join(plan_warnings(topology))


def test_group_data_still_applies_when_a_program_replaces_the_settings(project):
    topology = declare(project, ["redis"], {"redis": {"redis_port": 6380, "redis_maxmemory_mb": 64}})
    changed, expected = replace(topology, settings={"redis_port": 6381}), {"redis_port": 6381, "redis_maxmemory_mb": 64}
    assert changed.settings == changed.settings_of(changed.nodes[0].groups) == expected


@pytest.mark.parametrize(("hosts", "warnings"), [(["alpha beta"], 1), (["alpha", "beta"], 0)])
def test_check_names_a_variable_that_two_roles_of_a_host_set_differently(project, hosts, warnings):
    for name in ("alpha", "beta"):
        project.write(f"roles/{name}/deploy.py", "")
    declare(project, hosts, {name: {"install_dir": f"/opt/{name}", "owner": "tv"} for name in ("alpha", "beta")})
    assert [text.split()[0] for text in declarations.read().warnings] == ["install_dir"] * warnings
