"""A local topology that extends one on EC2 or servers has its shape, and nothing that leads to the real cluster."""

import json
import re
from datetime import timedelta

import pytest
import yaml

from primetime import cli
from primetime.core import paths
from primetime.core.errors import UsageError
from primetime.core.parsing import yaml_text
from primetime.core.terminal.console import Console
from primetime.project.project_checks import declarations
from primetime.providers.plan_warnings import plan_warnings
from primetime.topology import load, parse
from primetime.topology.parsing import inheritance
from tests.support.docs import first_show_page as page
from tests.support.docs.documented import texts
from tests.support.first_show.steps import move_show
from tests.support.projects import Project
from tests.support.team import new_key

pytestmark = pytest.mark.merge

[STAGING] = (text for text in texts("docs/hosts/topology.md", "yaml") if "extends:" in text and "nspawn" in text)
REAL = ("example.org", "company-backups", "pagerduty", "slack", "10.0.1.", "10.40.", "203.0.113", "eu-central")
BOTH = pytest.mark.parametrize("text", [page.EC2, page.SERVERS], ids=["ec2", "ssh"])


@pytest.fixture
def project(tmp_path, monkeypatch):
    project = Project(tmp_path / "show", tmp_path)
    project.write(paths.PROJECT_FILE, "")
    monkeypatch.setenv(paths.PROJECT_VARIABLE, str(project.folder))
    return project


@pytest.fixture
def production(tmp_path):
    def production(text=page.EC2):
        data = page.filled_in(text, {page.KEY: new_key(tmp_path / "key")})
        move_show(data, timedelta(days=3))
        del data["settings"]["collector_origins"]  # a page may send to both clusters
        return data | {"polls": {"final": ["a", "b"]}}

    return production


@pytest.fixture
def extend(project):
    def extend(data, more="", own=STAGING):
        project.write("inventories/production.yml", yaml.safe_dump(data, sort_keys=False))
        project.write("inventories/staging.yml", own + more)
        return load(str(project.folder / "inventories/staging.yml"))

    return extend


@BOTH
def test_three_lines_give_productions_shape_without_a_warning(text, production, extend):
    staging = extend(data := production(text))
    assert (staging.shows, staging.polls) == (("quiz", "drill"), {"final": ("a", "b")})
    assert f"{staging.timed[0].start:%Y-%m-%d %H:%M}" == data["shows"][0]["start"]
    roles = {name: tuple(role for role in group["roles"] if role != "guard") for name, group in data["groups"].items()}
    assert staging.written_roles == roles
    assert [len(staging.in_group(role)) for role in ("zookeeper", "hdfs_namenode", "redis_sentinel")] == [3, 2, 3]
    assert max(node.memory_mb for node in staging.nodes) < 2500
    settings = staging.settings
    assert (settings["collector_tokens"], settings["collector_certificate"]) == ("marked", "own")
    assert not (settings["collector_plain"] or staging.protect_data or staging.protect_shows or staging.conflicts)
    assert [line for line in plan_warnings(staging) if "warning" in line or "lacks" in line] == []
    findings = declarations.read(staging.file)
    assert [line for line in (*findings.problems, *findings.warnings, *findings.notes) if "staging" in line] == []


@BOTH
def test_it_has_no_name_bucket_or_pager_of_production(text, production, extend):
    data = production(text)
    data["settings"] |= {"monitoring_webhook": "https://pager.example.org", "logs_archive_region": "eu-central-1"}
    staging = extend(data)
    assert [word for word in REAL if word in staging.text + str(staging.settings)] == []
    assert "backup" not in staging.all_groups()


def test_shared_files_of_group_data_do_not_lead_to_production_either(project, production, extend):
    project.write("group_data/all.py", 'monitoring_webhook = "https://pager.example.org"\nbase_journal_burst = 7\n')
    project.write("group_data/watch.py", 'monitoring_remote_write = "https://metrics.example.org/push"\n')
    project.write("group_data/redis.py", "redis_maxmemory_mb = 6000\n")
    staging = extend(production(), "settings: {monitoring_webhook: null}\n")
    for node in staging.nodes:
        settings = staging.settings_on(node)
        assert "example.org" not in str(settings)
        assert (settings["base_journal_burst"], settings["redis_maxmemory_mb"]) == (7, 0)


def test_its_own_lines_count_and_take_nothing_from_what_was_left_out(production, extend):
    groups = "groups: {collector: {count: 1, memory_mb: 400}, extra: {roles: [warehouse], count: 1}}\n"
    staging = extend(production(), groups + "notify: {ticket: slack}\nbackup: null\ndns: null\n")
    assert [node.memory_mb for node in staging.in_group("collector")] == [400]
    assert staging.in_group("warehouse")[0].memory_mb >= 384
    assert "pagerduty" not in str(staging.settings) and staging.settings["monitoring_notify"]["ticket"] == ["slack"]


def test_tls_at_the_balancer_becomes_the_own_certificate(production, extend):
    data = production() | {"hardened": False, "settings": {}, "acm_certificate": "issued"}
    assert extend(data).settings["collector_certificate"] == "own"


def test_an_app_gets_local_queues_and_must_not_send_to_production(project, production, extend):
    data = page.with_second_screen(production())
    data["app"]["queues"] = {"resize": None}
    staging = extend(data)
    assert staging.in_group("moto") and [queue.name for queue in staging.app.queues] == ["resize"]
    assert staging.app.names == ()
    with pytest.raises(UsageError, match=r"inherits COLLECTOR_URL .* would use https://vote.example.org"):
        staging.require_no_conflicts()
    extend(data, "app: {env: {COLLECTOR_URL: 'https://collector-1:8443'}}\n").require_no_conflicts()


def test_many_servers_become_three_and_hosts_from_is_not_asked(project, production, extend):
    data = production(page.SERVERS)
    data["groups"]["collector"] = {"roles": ["collector", "shipper"], "memory_mb": 4096, "hosts_from": {"file": "x"}}
    with pytest.raises(UsageError, match=r"staging.yml:1:1: .* count .*missing"):
        extend(data)
    known = {"groups": {"collector": {"hosts": [{}] * 40}}}
    project.write("inventories/production.hosts.json", json.dumps(known))
    assert len(extend(data).in_group("collector")) == 3


@BOTH
def test_the_stored_text_and_the_history_have_the_same_shape(text, project, production, extend):
    staging = extend(production(text))
    assert parse(staging.text, "/nowhere/staging.yml").nodes == staging.nodes

    def read(name):
        file = project.folder / "inventories" / name
        return file.read_text() if file.exists() else ""

    assert inheritance.read_data("staging.yml", read) == yaml_text.load(staging.text)


def test_servers_cannot_extend_ec2_and_one_line_blames_their_file(production, extend):
    with pytest.raises(UsageError) as refused:
        extend(production() | {"dns": None}, own=STAGING.replace("nspawn", "ssh"))
    assert "staging.yml:3:11: this file extends" in str(refused.value)
    assert not re.search(r"production\.yml:\d", str(refused.value))


def test_a_valid_line_that_does_not_fit_is_reported_for_the_extending_file(production, extend):
    own = "extends: production\nname: other\ndns: null\ngroups: {store: null}\n"
    with pytest.raises(UsageError) as refused:
        extend(production(), own=own)
    lines = str(refused.value).splitlines()
    assert any("needs" in line for line in lines) and all("staging.yml:" in line.split()[0] for line in lines)


@pytest.mark.parametrize("key", ["shows", "settings", "groups", "app", "roles"])
@pytest.mark.parametrize("value", [7, "text", [7, {"a": []}], {"a": 7, "b": {"roles": [[]], "count": "x"}}])
def test_a_broken_production_file_is_refused_without_a_crash(key, value, production, extend):
    data = production() | {key: value}
    with pytest.raises(UsageError, match=r"production\.yml:"):
        extend(data)


@pytest.mark.parametrize("options", [[], ["-t", "staging"]])
def test_check_of_one_topology_says_why_it_counts_the_others(options, production, extend, capsys):
    extend(production())
    assert cli._run(["check", *options], Console()) == 0
    assert capsys.readouterr().out.endswith("the whole project is checked)\n") == bool(options)
