"""`check` refuses an absurd value of each setting. tests/machine/test_extreme_settings.py applies the accepted ones."""

from dataclasses import replace

import pytest
import yaml

from primetime.core.errors import UsageError
from primetime.project.project_checks import declarations
from primetime.rolespec import ranges
from primetime.rolespec.settings import settings_classes
from primetime.topology import NodeSpec, Topology, as_processes, load, parse, setting_limits
from primetime.workflows.lifecycle.converge import converge
from primetime.workflows.lifecycle.plan import plan
from primetime.workflows.lifecycle.up import up
from tests.support.absurd_settings import HUGE, TINY, list_numbers
from tests.support.settings_files import declare

NUMBERS = list_numbers()


def problems(settings, roles="collector", memory_mb=384):
    groups = {"edge": {"roles": [roles], "count": 2, "memory_mb": memory_mb}}
    keys = {"name": "t", "provider": "nspawn", "image": "bookworm", "shows": ["quiz"], "partial": True}
    topology = parse(yaml.safe_dump({**keys, "groups": groups, "settings": settings}), "t.yml")
    return [str(problem) for problem in setting_limits.problems(topology)]


@pytest.mark.parametrize("absurd", [TINY, -21, 2_100_000_000, HUGE, float("inf"), float("nan")])
def test_each_number_of_a_built_in_role_has_a_limit_on_both_sides(monkeypatch, absurd):
    """Some groups exist only beside a key or a cloud, so one host has them all."""
    settings = {key: [absurd] if isinstance(default, tuple) else absurd for key, default in NUMBERS.items()}
    monkeypatch.setattr(Topology, "settings_on", lambda *_: settings)
    topology = replace(load("demo"), nodes=(NodeSpec("all-1", tuple(settings_classes()), 2**20),))
    refused = [problem.message.split()[0] for problem in setting_limits.problems(topology)]
    assert refused == list(NUMBERS)


def test_each_default_is_within_its_range_or_stands_for_a_derived_value():
    for key, default in NUMBERS.items():
        least, most = ranges.of_setting(key)
        numbers = default if isinstance(default, tuple) else [default]
        assert all(least <= number <= most for number in numbers) or default == 0, key


def test_each_pattern_and_size_is_for_a_setting():
    used = {ranges.find_pattern(key) for key in NUMBERS}
    assert used == {pattern for patterns in ranges.RANGES for pattern in patterns.split()}
    assert setting_limits.BYTES_EACH.keys() <= NUMBERS.keys()


@pytest.mark.parametrize(("share", "refusals"), [(0.3, 0), (0.31, 1)])
def test_a_region_server_keeps_a_fifth_of_its_heap(share, refusals):
    demo = load("demo")
    topology = replace(demo, settings={**demo.settings, "hbase_regionserver_block_cache_share": share})
    found = setting_limits.problems(topology)
    assert ["take 81 % of the heap" in problem.message for problem in found] == [True] * refusals


@pytest.mark.parametrize(
    ("role", "settings", "problem"),
    [
        (
            "collector",
            {"collector_connections": 1_000_000},
            "collector_connections in the topology t is 1000000, so a host of the group edge needs at least 42,948 MiB,"
            " and has 384: lower it, or raise memory_mb",
        ),
        ("collector", {"collector_worker_connections": 2_000_000_000}, "write a number from 64 to 10000000"),
        ("collector", {"collector_worker_connections": 500_000}, "at least 444 MiB"),
        ("collector", {"collector_connections": 5000, "collector_workers": 20}, "collector_connections in"),
        ("collector", {"collector_spool_budget_mb": 1}, "a spool of 1 MiB must hold 3 segments with 192 MiB"),
        ("collector", {"collector_client_timeout_s": 0}, "write a number from 1 to"),
        ("redis", {"redis_maxmemory_mb": 384}, "at least 416 MiB"),
        ("redis", {"redis_port": 80}, "write a number from 1024 to 65535"),
        ("collector", {"collector_connections": 5000, "collector_port": 80, "collector_workers": 0}, ""),
        ("collector", {"redis_maxmemory_mb": 4000}, ""),
        ("redis", {"redis_maxmemory_mb": 352, "redis_ballot_days": 0}, ""),
    ],
)
def test_a_setting_must_fit_its_host(role, settings, problem):
    found = problems(settings, role)
    assert [problem in text for text in found] == [True] * bool(problem), found


def test_the_smallest_host_is_not_refused_for_a_default():
    assert problems({"collector_worker_connections": 16_384, "collector_nice": 0}, memory_mb=64) == []


def test_processes_share_the_memory_of_their_machine():
    topology = replace(load("demo"), settings=load("demo").settings | {"redis_maxmemory_mb": 4000})
    assert setting_limits.problems(topology) and not setting_limits.problems(as_processes(topology))


def test_a_project_s_own_unit_may_open_a_privileged_port(project):
    topology = declare(project, {"cache": "redis"}, {"redis": {"redis_port": 80}})
    assert setting_limits.problems(topology)
    project.write("templates/redis/primetime-redis.service.j2", "")
    assert not setting_limits.problems(topology)


def test_check_and_the_commands_that_apply_a_topology_refuse_a_setting_of_one_host(project):
    topology = declare(project, {"cache": "redis"}, {"cache-1": {"redis_maxmemory_mb": 100_000}})
    message = "redis_maxmemory_mb in group_data/cache-1.py is 100000"
    assert [message in problem for problem in declarations.read().problems] == [True]
    for command in (plan, up, converge):
        with pytest.raises(UsageError, match=message):
            command(topology)
