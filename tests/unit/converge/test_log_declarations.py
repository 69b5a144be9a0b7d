"""No declaration of log files vanishes behind another one without a word."""

import pytest

from primetime.project.project_checks import declarations
from primetime.providers.plan_warnings import plan_warnings
from primetime.topology import idle_settings
from primetime.topology.logs import FILES, files_of
from roles.logs.settings import LogsStore
from roles.redis.settings import Redis
from tests.support.settings_files import declare

HOSTS = {"watch": "logs/store redis", "edge": "collector"}
NGINX = {"nginx": {"path": "/var/log/nginx/*.log"}}
SHOP = {"shop": {"path": "/var/log/shop/*.log"}}


def topology_with(project, settings=None, **files):
    in_files = {name: {FILES: declared} for name, declared in files.items()}
    return declare(project, HOSTS, in_files, settings={} if settings is None else {FILES: settings})


def warnings_of(topology):
    return idle_settings.warnings(topology)


def test_check_and_plan_name_a_role_s_files_behind_the_topology_s_and_their_advice_leads_on(project):
    topology = topology_with(project, NGINX, redis=SHOP)
    [problem] = idle_settings.in_topology(topology)
    assert "replaces that of group_data/redis.py, which drops shop" in str(problem)
    assert "move the topology's entries to group_data/all.py, and repeat them in group_data/redis.py" in str(problem)
    assert f"warning: {problem}" in plan_warnings(topology)
    assert str(problem) in declarations.read().warnings

    topology = topology_with(project, all=NGINX, redis=NGINX | SHOP)
    sent = {node.name: sorted(files_of(node.groups, topology.settings_on(node))) for node in topology.nodes}
    assert sent == {"watch-1": ["nginx", "shop"], "edge-1": ["nginx"]}
    assert warnings_of(topology) == []


@pytest.mark.parametrize("stronger", ["redis", "watch", "tv"])
def test_the_files_of_all_hosts_behind_a_stronger_file_are_named(project, stronger):
    [line] = warnings_of(topology_with(project, all=NGINX, **{stronger: SHOP}))
    assert line.startswith("warning: ") and "replaces that of group_data/all.py, which drops nginx" in line
    assert f"repeat that in group_data/{stronger}.py" in line


def test_an_empty_value_or_another_path_is_meant_and_gives_a_note(project):
    [off] = warnings_of(topology_with(project, all=NGINX, redis={}))
    assert off.startswith("note: ") and off.endswith("which drops nginx")
    [moved] = warnings_of(topology_with(project, all=NGINX, redis={"nginx": SHOP["shop"]}))
    assert moved.startswith("note: nginx in group_data/all.py does not send /var/log/nginx/*.log")


def test_two_roles_with_one_name_are_a_warning_until_the_setting_decides(project, monkeypatch):
    monkeypatch.setattr(Redis, "log_files", SHOP)
    monkeypatch.setattr(LogsStore, "log_files", {"shop": NGINX["nginx"]})
    [line] = warnings_of(topology_with(project))
    assert line.startswith("warning: shop in the role ") and "give one of them another name" in line
    assert [line[:5] for line in warnings_of(topology_with(project, SHOP))] == ["note:"]


@pytest.mark.parametrize(
    ("first", "second", "start"),
    [
        ("a.log", "a.log", "warning: the log files of b (/var/log/a.log) are all sent as a"),
        ("*.log", "*.log", "warning: the log files of b (/var/log/*.log) are all sent as a"),
        ("x*.log", "x[0-9].log", "warning: the log files of b (/var/log/x[0-9].log) are all sent as a"),
        ("*.log", "error.log", "note: /var/log/error.log is sent as b, and not also as a"),
        ("*/*.log", "shop/x*.log", "note: /var/log/shop/x*.log is sent as b, and not also as a"),
        ("*.log", "shop/*.log", ""),
        ("x?.log", "y*.log", ""),
    ],
)
def test_two_names_for_one_file(project, first, second, start):
    files = {"a": {"path": f"/var/log/{first}"}, "b": {"path": f"/var/log/{second}"}}
    lines = warnings_of(topology_with(project, files))
    assert [line[: len(start)] for line in lines] == ([start] if start else [])


def test_a_topology_without_a_log_store_has_no_such_warning(project):
    topology = declare(project, {"cache": "redis"}, {"all": {FILES: NGINX}, "redis": {FILES: SHOP}})
    assert warnings_of(topology) == []
