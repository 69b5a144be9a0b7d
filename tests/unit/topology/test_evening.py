"""Limits follow the largest size of the groups, and sizes follow a show's events, its polls and the retention."""

import json
import re
from dataclasses import replace
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest
import yaml

from primetime.cli import _run
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import REPO
from primetime.core.terminal.console import Console
from primetime.providers.base import PlanOptions, provider_for
from primetime.providers.plan_warnings import plan_warnings
from primetime.shows.ready.declared import Occasion, broadcast_of, declared_by
from primetime.shows.ready.gauges import Gauges
from primetime.shows.ready.result import Warned
from primetime.topology import as_processes, load, parse, store_limits
from primetime.topology.shows import evening
from primetime.topology.shows.capacity import Load, capacity
from primetime.topology.shows.capacity_data import FIGURES
from roles.redis.settings import Redis
from roles.redis.values import with_client_limit

NOW = datetime(2026, 11, 28, tzinfo=UTC)
SIX_POLLS = {f"p{number}": {"choices": ["a", "b"], "votes_per_viewer": 5} for number in range(6)}


def text_of(most=90, events="5e7", **keys):
    data = yaml.safe_load((REPO / "inventories/production.yml").read_text())
    data["shows"][0] |= {"events": events} if events else {}
    data["groups"]["collector"]["max"] = most
    data["groups"]["warehouse"] = data["groups"]["watch"] | {"roles": ["warehouse"], "disk_gb": 100}
    return yaml.safe_dump(data | keys)


def production(*arguments, **keys):
    return parse(text_of(*arguments, **keys), "t.yml")


def gauges(topology, now=NOW, **values):
    def read(selector):
        name = selector.partition("{job=")[0]
        return [({"node": "a", "mountpoint": "/"}, values[name])] if name in values else []

    latest = SimpleNamespace(now=read)
    return Gauges(Occasion(declared_by(topology), broadcast_of(topology, "quiz", now), now, topology.command), latest)


@pytest.mark.parametrize(("most", "total", "properties"), [(2, 100, []), (90, 300, []), (141, 400, [2000, 1000])])
def test_the_largest_fleet_leaves_connections_for_all_others(most, total, properties):
    connections = store_limits.warehouse_connections(topology := production(most))
    assert connections.total == total and 2 * most < connections.shipper < total - 40
    assert list(store_limits.hbase_properties(topology).values()) == properties
    assert not list(store_limits.warnings(topology))


def test_a_stated_limit_stays_and_gets_a_warning():
    topology = production(settings={"warehouse_connections": 100})
    assert store_limits.warehouse_connections(topology) == (100, 92, 222)
    for lines in (plan_warnings(topology), declared_by(topology).connection_warnings):
        assert any("warehouse_connections is 100" in line for line in lines)
    stated = {"warehouse_shared_mb": 2500, "redis_extra_lines": ["maxclients 1000"]}
    memory, clients = store_limits.warnings(production(250, settings=stated))
    assert "has 8192 MiB, but the warehouse needs 10000" in memory
    assert "has maxclients 1000, but shippers and other logins can need 1020" in clients


@pytest.mark.parametrize(
    ("most", "lanes", "cache_mb", "warnings"), [(90, 2, 2032, 0), (250, 2, 628, 0), (250, 3, 128, 1)]
)
def test_the_cache_of_the_warehouse_leaves_room_for_all_lanes(most, lanes, cache_mb, warnings):
    topology = production(most, settings={"shipper_warehouse_lanes": lanes})
    assert store_limits.warehouse_cache_mb(topology, 2032) == cache_mb
    assert len(list(store_limits.warnings(topology))) == warnings


def test_redis_gets_connections_and_files_for_all_lanes():
    stated = Redis(extra_lines=("timeout 300",))
    assert with_client_limit(stated, production(250)) == stated
    raised = with_client_limit(stated, production(250, settings={"shipper_redis_lanes": 64}))
    assert (raised.extra_lines, raised.open_files) == (("maxclients 20000", "timeout 300"), 20_032)


def test_a_rate_needs_the_same_stores_and_spools_however_long_it_lasts():
    minute, whole = (capacity(Load(20_000 * seconds, seconds), FIGURES).needs for seconds in (60, 5400))
    assert (minute["stores"], minute["spool_gb"]) == (whole["stores"], whole["spool_gb"])


def test_plan_and_show_capacity_print_the_sizes_of_the_manual(tmp_path, capsys):
    (file := tmp_path / "t.yml").write_text(text_of(keep_shows=20, polls=SIX_POLLS))
    [shown] = re.findall(r"(?s)```text\n(show quiz has .*?)\n```", (REPO / "docs/run/first-show.md").read_text())
    assert shown in "\n".join(plan_warnings(load(str(file))))
    assert _run(["show", "capacity", "-t", str(file)], Console()) == 0 and shown in capsys.readouterr().out
    assert _run(["show", "capacity", "-t", str(file), "--json"], Console(True)) == 0
    assert json.loads(capsys.readouterr().out.splitlines()[-1])["evenings"]["quiz"]["store_gb"] == 280


@pytest.mark.parametrize(
    ("keys", "text"),
    [
        ({"events": "4e7"}, "hold 18 broadcasts, and none is deleted"),
        ({"keep_days": 30}, "80 GB of disk for 6 broadcasts"),
        ({"keep_days": 30, "keep_shows": 2, "settings": {"hbase_snapshot_days": 0}}, "20 GB of disk for 3 broadcasts"),
        ({"events": "5e8"}, "warning: live counts fall further"),
        ({"events": 50}, "fewer than the updates"),
        ({"events": None, "polls": SIX_POLLS}, "MiB that all polls need"),
    ],
)
def test_plan_names_the_limit(keys, text):
    assert text in "\n".join(evening.plan_lines(production(**keys)))


def test_the_plan_of_processes_names_the_limits_too():
    topology = replace(as_processes(load("demo")), timed=production(events="5e8").timed)
    assert "warning: live counts fall further" in "\n".join(provider_for(topology).plan(PlanOptions()).lines)


@pytest.mark.parametrize("events", ["many", -1, [1]])
def test_events_must_be_a_number(events):
    with pytest.raises(UsageError, match="events: 5e7"):
        production(events=events)


def test_show_ready_needs_room_for_the_whole_evening_until_it_begins():
    topology, memory = production(polls=SIX_POLLS, keep_shows=2), {"redis_memory_used_bytes": 0}
    small = {"fs_namesystem_capacity_remaining": 15e9, "redis_memory_max_bytes": 4e9, **memory}
    for check in ("store", "redis"):
        with pytest.raises(PrimetimeError, match="the show needs"):
            gauges(topology, **small).checks()[check]()
    on_air = gauges(topology, NOW.replace(hour=20), **small)
    assert "needs 906 MiB" in on_air.check_redis_memory()
    assert "lag by about 12 s" in gauges(topology, redis_memory_max_bytes=6e9, **memory).check_redis_memory()
    with pytest.raises(Warned, match=r"the warehouse has 953 MiB free.*raise its disk_gb"):
        gauges(
            topology, fs_namesystem_capacity_remaining=16e9, pg_up=1, node_filesystem_avail_bytes=1e9
        ).check_hdfs_space()
