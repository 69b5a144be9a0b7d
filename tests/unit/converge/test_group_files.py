"""`group_data/GROUP.py` applies to the hosts of a topology's group, and what has no effect is named."""

import pytest
import yaml

from primetime import artifacts
from primetime.inventory.host_data import groups_of
from primetime.inventory.project_files import ProjectFiles
from primetime.machines.plan_warnings import plan_warnings
from primetime.project.project_checks import declarations
from primetime.topology import cloud_of, idle_settings, inventory_groups
from primetime.topology.secrets import topology as secrets
from tests.support.settings_files import declare, inventory_of

CACHES = {"cache": "redis", "edge": "collector", "inner": "collector"}


def values(topology, key):
    inventory = inventory_of(topology)
    return {node.name: inventory.settings(node).get(key) for node in topology.nodes}


@pytest.mark.parametrize("strongest", range(5))
def test_a_host_gets_the_first_place_of_the_manuals_list(project, strongest):
    places = ["settings", "tv", "cache", "redis", "all"]
    files = {name: {"redis_maxmemory_mb": 10 + rank} for rank, name in enumerate(places) if rank >= strongest}
    settings = files.pop("settings", {})
    topology = declare(project, {"cache": "redis"}, files, settings=settings)
    assert values(topology, "redis_maxmemory_mb") == {"cache-1": 10 + strongest}
    assert topology.settings["redis_maxmemory_mb"] == 10 + strongest


def test_groups_with_the_same_roles_differ_in_settings_and_variables(project, monkeypatch):
    monkeypatch.setattr(artifacts, "ensure", lambda *_, **__: {})
    files = {"collector": {"collector_nice": 1, "rack": "a"}, "edge": {"collector_nice": 2, "rack": "b"}}
    topology = declare(project, CACHES, files)
    secrets.make_missing(topology)
    data = dict(groups_of(inventory_of(topology))["all"])
    assert (data["edge-1"]["collector_nice"], data["inner-1"]["collector_nice"]) == (2, 1)
    assert data["edge-1"]["rack"] == "b"
    assert values(topology, "rack") == {"cache-1": None, "edge-1": "b", "inner-1": "a"}
    assert idle_settings.warnings(topology) == []
    assert declarations.read().problems == []


@pytest.mark.parametrize(
    ("files", "port", "warning"),
    [
        ({"edge": 8081}, 8081, "in group_data/edge.py also applies to the other groups"),
        ({"edge": 8081, "collector": 8082}, 8082, "in group_data/edge.py has no effect"),
        ({"edge": 8081, "inner": 8082}, 8081, "in group_data/inner.py has no effect"),
        ({"edge": 8081, "inner": 8081}, 8081, ""),
    ],
)
def test_a_port_keeps_one_value(project, files, port, warning):
    topology = declare(project, CACHES, {name: {"collector_port": value} for name, value in files.items()})
    assert {*values(topology, "collector_port").values()} == {port}
    warnings = [line for line in idle_settings.warnings(topology) if line.startswith("warning")]
    assert [warning in line for line in warnings] == ([True] if warning else [])


def test_a_groups_file_adds_the_services_that_its_settings_need(project):
    topology = declare(project, {"watch": "logs/store"}, {"watch": {"logs_archive_to": "/srv/archive"}})
    assert topology.in_group("logs_archive")


def test_a_scaling_group_gets_its_file_and_its_bundle_has_it(project):
    edge = {
        "roles": ["collector"],
        "size": "c6i.large",
        "memory_mb": 4096,
        "min": 1,
        "max": 2,
        "cores": 2,
        "spool_gb": 20,
    }
    on_ec2 = {
        "provider": "ec2",
        "region": "eu-central-1",
        "zones": ["eu-central-1a", "eu-central-1b"],
        "network": "10.0.0.0/16",
    }
    files = {"edge": {"collector_nice": 2}, "other": {"token": "private"}}
    topology = declare(project, {}, files, groups={"edge": edge}, controllers=["10.1.0.0/24"], **on_ec2)
    [group] = cloud_of(topology).groups
    assert topology.settings_of(inventory_groups(list(group.roles)), "edge")["collector_nice"] == 2
    assert [name for name in ProjectFiles(topology).listing.files if "group_data" in name] == ["group_data/edge.py"]


@pytest.mark.parametrize(
    ("name", "text", "warning"),
    [
        ("edge.py", "redis_maxmemory_mb = 48", "reaches no host of tv with the role redis"),
        ("collector.py", "redis_maxmemory_mb = 48", "reaches no host of tv with the role redis"),
        ("edge.py", "warehouse_port = 5", "reaches no host of tv with the role warehouse"),
        ("cache.py", "maxmemory_mb = 48", "did you mean redis_maxmemory_mb?"),
        ("cache.py", "ssh_user = 'me'", "ssh_user has no effect"),
        ("cache.py", "base_journal_burst = 7", "has no effect, because the topology tv sets it"),
        ("cache.yml", "redis_maxmemory_mb: 48", "write NAME = VALUE lines in group_data/cache.py"),
        ("redis.yml", "redis_maxmemory_mb: 48", "primetime does not read this file"),
        ("cache-1.py", "redis_maxmemory_mb = 48", "write group_data/cache.py for its group"),
        ("cach.py", "redis_maxmemory_mb = 48", "did you mean cache?"),
        ("../host_vars/cache-1.yml", "redis_maxmemory_mb: 48", "primetime does not read this file"),
    ],
)
def test_plan_and_check_name_what_has_no_effect(project, name, text, warning):
    project.write(f"group_data/{name}", text)
    topology = declare(project, CACHES, {}, settings={"base_journal_burst": 9})
    [line] = idle_settings.warnings(topology)
    assert warning in line and line in plan_warnings(topology)
    findings = declarations.read()
    assert warning in "\n".join([*findings.problems, *findings.warnings, *declarations.warnings()])


@pytest.mark.parametrize(("name", "owner"), [("warehouse", "role"), ("other", "topology")])
def test_a_role_or_topology_keeps_its_file_from_a_group_of_the_same_name(project, name, owner):
    project.write("inventories/other.yml", yaml.safe_dump({"name": "other"}))
    topology = declare(project, {name: "redis"}, {name: {"base_journal_burst": 7}})
    assert values(topology, "base_journal_burst") == {f"{name}-1": None}
    [line] = idle_settings.warnings(topology)
    assert f"belongs to the {owner} {name}" in line


def test_the_files_of_other_topologies_and_their_groups_are_neither_run_nor_named(project):
    project.write("inventories/other.yml", yaml.safe_dump({"name": "other", "groups": {"far": {}}}))
    for name in ("other", "far"):
        project.write(f"group_data/{name}.py", "open('/only/on/their/laptops')")
    assert idle_settings.warnings(declare(project, CACHES, {})) == []
