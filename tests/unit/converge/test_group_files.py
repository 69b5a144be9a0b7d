"""`group_data/GROUP.py` applies to the hosts of a topology's group, and what has no effect is named."""

import fnmatch
import shutil
import subprocess
import sys

import pytest
import yaml

from primetime import artifacts
from primetime.core import notices
from primetime.core.errors import UsageError
from primetime.inventory.host_data import groups_of
from primetime.inventory.records.project_files import ProjectFiles
from primetime.project.project_checks import declarations
from primetime.providers.ec2.boot import config_bundle
from primetime.providers.ec2.resources.traffic import ingress
from primetime.providers.plan_warnings import plan_warnings
from primetime.rolespec.settings import setting_names
from primetime.topology import cloud_of, idle_settings, inventory_groups, load
from primetime.topology.needed_settings import NEEDED_BY
from primetime.topology.secrets import topology as secrets
from tests.support.settings_files import declare, inventory_of

pytestmark = pytest.mark.merge

CACHES = {"cache": "redis", "edge": "collector", "inner": "collector"}
ON_EC2 = {
    "provider": "ec2",
    "region": "eu-central-1",
    "zones": ["eu-central-1a", "eu-central-1b"],
    "network": "10.0.0.0/16",
    "controllers": ["10.1.0.0/24"],
}


def values(topology, key):
    inventory = inventory_of(topology)
    return {node.name: inventory.settings(node).get(key) for node in topology.nodes}


@pytest.mark.parametrize("strongest", range(6))
def test_a_host_gets_the_first_place_of_the_manuals_list(project, strongest):
    places = ["settings", "tv", "cache-1", "cache", "redis", "all"]
    files = {name: {"redis_maxmemory_mb": 10 + rank} for rank, name in enumerate(places) if rank >= strongest}
    settings = files.pop("settings", {})
    topology = declare(project, {"cache": "redis"}, files, settings=settings)
    assert values(topology, "redis_maxmemory_mb") == {"cache-1": 10 + strongest}
    assert topology.settings["redis_maxmemory_mb"] == 10 + strongest


def test_groups_with_the_same_roles_differ_in_settings_and_variables(project, monkeypatch):
    monkeypatch.setattr(artifacts, "ensure", lambda *_, **__: {})
    files = {"collector": {"collector_nice": 1, "rack": "a"}, "edge": {"collector_nice": 2, "rack": "b"}}
    project.write("templates/motd.j2", "{{ host.data.rack }}")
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
        ({"edge": 8081}, 8081, "in group_data/edge.py also applies to the other hosts"),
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
    files = {"edge": {"collector_nice": 2}, "other": {"token": "private"}}
    topology = declare(project, {}, files, groups={"edge": edge}, **ON_EC2)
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
        ("cache-2.py", "redis_maxmemory_mb = 48", "the group cache has no host with this fixed name"),
        ("watch.py", "redis_maxmemory_mb = 48", "no host reads it: rename or delete it"),  # a group of the demo
        ("watc.py", "redis_maxmemory_mb = 48", "no host reads it: rename or delete it"),
        ("cache.py", "roles = ['redis']", "it is a key of the topology"),
        ("cache.py", "timezone = 'UTC'", "none of your code reads it"),
        ("all.py", "base_no_proxy = ['example.org']", "has no effect without base_proxy"),
        ("tv.py", "monitoring_remote_write_user = 'me'", "has no effect without monitoring_remote_write"),
        ("all.py", "redis_port = 70000", "write a number from 1 to 65535"),
        ("all.py", "base_extra_packages = [\n  'htop'  # a comment\n  'tree',\n]", "all.py:3: Python joins this text"),
        ("all.py", "redis_port = 1\nredis_port = 2\nredis_port = redis_port + 1", "replaces the value of line 1"),
        ("tv.py", "app_web_tls = 'proxy'", "must follow from"),
        ("cach.py", "redis_maxmemory_mb = 48", "did you mean cache?"),
        ("../host_vars/cache-1.yml", "redis_maxmemory_mb: 48", "lines in group_data/cache-1.py"),
        ("../host_vars/db.example.org.yml", "redis_maxmemory_mb: 48", "in the file of a host, group or role"),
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


def group(roles, count):
    return {"roles": [roles], "count": count, "memory_mb": 512}


def test_a_hosts_file_changes_only_that_host(project, monkeypatch):
    monkeypatch.setattr(artifacts, "ensure", lambda *_, **__: {})
    project.write("templates/motd.j2", "{{ host.data.rack }}")
    files = {"edge": {"collector_nice": 1, "rack": "a"}, "edge-2": {"collector_nice": 2, "rack": "b"}}
    topology = declare(project, {}, files, groups={"edge": group("collector", 3)})
    secrets.make_missing(topology)
    data = [data for _, data in groups_of(inventory_of(topology))["all"]]
    assert [(each["collector_nice"], each["rack"]) for each in data] == [(1, "a"), (2, "b"), (1, "a")]
    assert idle_settings.warnings(topology) == declarations.read().problems == []


def test_a_group_keeps_its_file_from_a_host_of_the_same_name(project):
    topology = declare(project, {"edge": "collector", "edge-1": "collector"}, {"edge-1": {"collector_nice": 2}})
    nice = values(topology, "collector_nice")
    assert (nice["edge-1"], nice["edge-1-1"]) == (None, 2)


def test_a_hosts_file_opens_its_security_group_and_is_in_the_bundle(project):
    cache = group("redis", 2) | {"size": "m6i.large", "cores": 2}
    files = {"cache-2": {"base_allow": ["in tcp 10050 from 10.9.0.0/24"]}}
    topology = declare(project, {}, files, groups={"cache": cache}, **ON_EC2)
    assert ("tcp", 10050, "10.9.0.0/24") in ingress(topology, cloud_of(topology))["cache"]
    assert "group_data/cache-2.py" in ProjectFiles(topology).listing.files


def renamed(project, stem):
    return load(str((project.folder / "inventories/tv.yml").rename(project.folder / f"inventories/{stem}.yml")))


def test_a_topology_gets_the_file_named_after_its_own_below_that_of_its_name(project):
    files = {"production": {"redis_maxmemory_mb": 90, "redis_port": 6381}, "tv": {"redis_port": 6382}}
    declare(project, {"cache": "redis"}, files)
    topology = renamed(project, "production")
    assert topology.settings == {"redis_maxmemory_mb": 90, "redis_port": 6382}
    assert idle_settings.warnings(topology) == declarations.read().problems == []


@pytest.mark.parametrize("stem", ["cache", "redis"])
def test_a_group_or_role_keeps_its_file_from_a_topologys_file_of_the_same_name(project, stem):
    declare(project, CACHES, {stem: {"base_journal_burst": 7}})
    assert values(renamed(project, stem), "base_journal_burst") == {"cache-1": 7, "edge-1": None, "inner-1": None}


def test_an_instance_finds_the_file_although_the_bundle_renames_the_topology(project, tmp_path):
    cache = group("redis", 1) | {"size": "m6i.large", "cores": 2}
    declare(project, {}, {"live": {"redis_maxmemory_mb": 90}}, groups={"cache": cache}, **ON_EC2)
    project.write("primetime.toml", "")
    config_bundle._pack_tree(renamed(project, "live"), tmp_path / "tree.tar")
    shutil.unpack_archive(tmp_path / "tree.tar", tmp_path / "instance")
    program = "from primetime.topology import load; print(load('tv').settings['redis_maxmemory_mb'])"
    done = subprocess.run([sys.executable, "-c", program], cwd=tmp_path / "instance", env={}, capture_output=True)
    assert done.stdout == b"90\n", done.stderr


def test_an_example_is_never_suggested_and_its_use_gets_a_warning(project):
    declare(project, CACHES, {}, name="tv-prod")
    with pytest.raises(UsageError, match="choose one of tv, or"):
        load("productoin")
    with pytest.raises(UsageError, match=r"write -t tv$"):
        load("tv-prod")
    warnings = []
    notices.listen(warnings.append)
    load("ha")
    assert warnings == ["warning: ha is primetime's example; this project has tv"]
    (project.folder / "inventories/tv.yml").rename(project.folder / "inventories/ha.yaml")
    assert load("ha").name == "tv-prod"


AGENT, CLIENT = "in tcp 10050 from 10.0.3.7", "in tcp 6379 from 10.0.3.8"


@pytest.mark.parametrize("stronger", ["redis", "cache", "cache-1", "tv"])
def test_a_list_that_drops_entries_is_named_until_it_repeats_them(project, stronger):
    topology = declare(project, CACHES, {"all": {"base_allow": [AGENT]}, stronger: {"base_allow": [CLIENT]}})
    [line] = idle_settings.warnings(topology)
    assert f'group_data/{stronger}.py replaces that of group_data/all.py, which drops "{AGENT}"' in line
    assert declarations.read().warnings == [line.removeprefix("warning: ")]
    assert idle_settings.warnings(declare(project, CACHES, {stronger: {"base_allow": [CLIENT, AGENT]}})) == []


@pytest.mark.parametrize(
    "code", ["host.data.get(f'site_{key}')", "from group_data.all import site_tag", "data = host.data; data.site_tag"]
)
def test_a_variable_that_the_code_may_read_gets_no_warning(project, code):
    project.write("tasks/site.py", code)
    assert idle_settings.warnings(declare(project, CACHES, {"all": {"site_tag": "a"}})) == []


@pytest.mark.parametrize(
    ("settings", "warning"),
    [
        (
            {"site_tag": "${TAG}"},
            "keeps the text ${TAG}, because a topology has no variables: write the value, or move",
        ),
        ({"site_tga": "a"}, "none of your code reads it"),
        ({"monitoring_webhook": "https://example.org/"}, "add monitoring to the roles of a group"),
    ],
)
def test_a_topologys_own_setting_without_effect_is_named(project, settings, warning):
    project.write("roles/site/deploy.py", "print(host.data.site_tag)")
    [line] = idle_settings.warnings(declare(project, CACHES, {}, settings=settings))
    assert warning in line


def test_files_that_add_to_an_imported_list_do_not_get_each_others_entries(project):
    project.write("group_data/all.py", f"base_allow = [{AGENT!r}]")
    for name, port in (("cache", 1), ("edge", 2)):
        code = f"from group_data.all import base_allow\nbase_allow += ['in tcp {port} from 10.0.3.8']"
        project.write(f"group_data/{name}.py", code)
    topology = declare(project, CACHES, {})
    ports = {host: [rule.split()[2] for rule in rules] for host, rules in values(topology, "base_allow").items()}
    assert ports == {"cache-1": ["10050", "1"], "edge-1": ["10050", "2"], "inner-1": ["10050"]}
    assert idle_settings.warnings(topology) == []


def test_a_topology_is_told_that_it_inherits_no_file_until_it_has_its_own(project):
    declare(project, CACHES, {"tv": {"redis_port": 1}})
    project.write("inventories/staging.yml", "extends: tv\nname: tv-staging")
    [line] = idle_settings.warnings(load("staging"))
    assert "does not inherit group_data/tv.py" in line
    declare(project, CACHES, {"tv-staging": {}})
    assert idle_settings.warnings(load("staging")) == []


def test_a_shared_file_may_have_what_only_another_topology_needs(project):
    files = {"all": {"base_no_proxy": ["example.org"]}, "other": {"base_proxy": "http://proxy:3128"}}
    project.write("inventories/other.yml", "name: other")
    assert idle_settings.warnings(declare(project, CACHES, files)) == []


def test_the_table_of_needed_settings_names_real_ones():
    patterns = [pattern for needed, others in NEEDED_BY.items() for pattern in (needed, *others)]
    assert [pattern for pattern in patterns if not fnmatch.filter(setting_names(), pattern)] == []


@pytest.mark.parametrize("name", ["demo", "frames", "ha", "production"])
def test_the_examples_have_no_such_warning(name):
    assert idle_settings.warnings(load(name)) == []


def test_the_files_of_other_topologies_and_their_groups_are_neither_run_nor_named(project):
    project.write("inventories/other.yml", yaml.safe_dump({"name": "other", "groups": {"far": {}}}))
    for name in ("other", "far"):
        project.write(f"group_data/{name}.py", "open('/only/on/their/laptops')")
    assert idle_settings.warnings(declare(project, CACHES, {})) == []
