"""`export settings` lists a host's settings with their files, and the key `roles` gives every group a role."""

import json

import pytest

from primetime.core.errors import UsageError
from primetime.topology import load, parse
from primetime.workflows.hosts.host_settings import Replaced, find_host, list_settings
from tests.support.settings_files import declare

GROUPS = {"cache": "redis", "edge": "collector"}


def listed(topology, host, **options):
    settings = list_settings(topology, find_host(topology, host), **options)
    return {each.name: (each.value, each.source) for each in settings}


def test_each_setting_has_the_file_whose_value_the_host_gets(project):
    files = {
        "all": {"base_journal_burst": 1, "base_journal_max_mb": 1, "base_apt_wait_s": 1, "collector_nice": 1},
        "redis": {"base_journal_max_mb": 2, "redis_maxmemory_mb": 2},
        "cache": {"redis_maxmemory_mb": 3, "rack": "a"},
        "edge": {"redis_port": 6380},
        "tv": {"base_free_disk_mb": 4},
    }
    topology = declare(project, GROUPS, files, settings={"base_apt_wait_s": 5})
    line = len(topology.text.splitlines())
    settings = listed(topology, "cache-1")
    assert {name: each for name, each in settings.items() if each[1] != "secrets"} == {
        "base_apt_wait_s": (5, f"inventories/tv.yml:{line}"),
        "base_free_disk_mb": (4, "group_data/tv.py"),
        "base_journal_burst": (1, "group_data/all.py"),
        "base_journal_max_mb": (2, "group_data/redis.py"),
        "rack": ("a", "group_data/cache.py"),
        "redis_maxmemory_mb": (3, "group_data/cache.py"),
        "redis_port": (6380, "group_data/edge.py"),
    }
    assert settings == listed(topology, "cache")
    assert listed(topology, "cache-1", with_defaults=True)["base_ssh_port"] == (22, "default")
    with pytest.raises(UsageError, match="did you mean cache-1"):
        find_host(topology, "cahce-1")


def test_the_file_of_a_topology_s_name_is_stronger_than_that_of_its_file_s_name(project):
    files = {"tv": {"base_apt_wait_s": 1, "base_journal_burst": 1}, "finale": {"base_apt_wait_s": 2}}
    settings = listed(declare(project, GROUPS, files, name="finale"), "cache-1")
    assert settings["base_apt_wait_s"] == (2, "group_data/finale.py")
    assert settings["base_journal_burst"] == (1, "group_data/tv.py")


def test_replaced_values_are_listed_with_the_strongest_first_and_without_secrets(project):
    files = {
        name: {"base_apt_wait_s": rank, "db_password": name} for rank, name in enumerate(["all", "cache", "cache-1"])
    }
    topology = declare(project, GROUPS, files)
    settings = {each.name: each for each in list_settings(topology, find_host(topology, "cache-1"))}
    assert settings["base_apt_wait_s"].source == "group_data/cache-1.py"
    assert settings["base_apt_wait_s"].replaces == (
        Replaced(1, "group_data/cache.py"),
        Replaced(0, "group_data/all.py"),
    )
    assert [weaker.value for weaker in settings["db_password"].replaces] == ["<hidden>"] * 2


def test_secrets_stay_hidden(project):
    variables = {
        "db_password": "hunter2",
        "database": "postgres://app:hunter2@db/app",
        "mail": {"login": {"api_key": "hunter2"}},
        "redis_extra_lines": ["masterauth hunter2"],
    }
    settings = listed(declare(project, GROUPS, {"cache": variables}), "cache-1", with_defaults=True)
    assert variables.keys() <= settings.keys() and "hunter2" not in json.dumps(settings)
    assert settings["redis_controller"] == ("<hidden>", "secrets")


@pytest.mark.parametrize("name", ["demo", "ha", "production"])
def test_every_host_of_a_built_in_topology_can_be_listed(name):
    topology = load(name)
    for host in (*topology.nodes, *topology.scaling_groups):
        assert "base_ssh_port" in json.dumps(listed(topology, host.name, with_defaults=True))


SHARED = """name: base
provider: nspawn
image: bookworm
roles: [users]
groups:
  a: &small {roles: [redis], count: 1, memory_mb: 256}
  b: {<<: *small, roles: [users]}
  c: {count: 1, memory_mb: 256}
"""


@pytest.mark.parametrize(("own", "shared"), [("", "users"), ("roles: [other]", "other")])
def test_every_group_gets_the_roles_at_the_top_also_by_inheritance(project, own, shared):
    for role in ("users", "other"):
        project.write(f"roles/{role}/deploy.py", "")
    project.write("inventories/base.yml", SHARED)
    project.write("inventories/tv.yml", f"extends: base\nname: tv\n{own}")
    topology = load(str(project.folder / "inventories/tv.yml"))
    a, b, c = (set(node.groups) - {"base"} for node in topology.nodes)
    assert (a, b, c) == ({"redis", shared}, {"users", shared}, {shared})
    assert parse(topology.text, topology.file).nodes == topology.nodes  # as an instance reads it


def test_a_misspelt_role_for_all_groups_is_reported_at_its_line():
    with pytest.raises(UsageError, match=r"^t.yml:4:9: role reddis of all groups is unknown: did you mean redis\?$"):
        parse(SHARED.replace("roles: [users]\n", "roles: [reddis]\n").replace("users", "redis"), "t.yml")
