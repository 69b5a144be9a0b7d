"""A declared setting takes effect, or a warning says why not."""

import resource
from dataclasses import replace

import pytest

from primetime.drivers.processes.driver import ClusterRecord, ProcessDriver
from primetime.providers.base import PlanOptions
from primetime.providers.plan_warnings import plan_warnings
from primetime.providers.processes import addresses
from primetime.providers.processes.provider import ProcessesProvider
from primetime.topology import as_processes, load, unapplied_settings


@pytest.mark.parametrize(
    ("key", "limit"),
    [("hdfs_replication", 3), ("hdfs_min_replication", 3), ("hbase_regions_per_server", unapplied_settings.SALTS // 3)],
)
def test_a_value_that_the_store_limits_is_named(key, limit):
    fitting, [warning] = (
        list(unapplied_settings.on_hosts(replace(load("ha"), settings={key: value}))) for value in (limit, limit + 1)
    )
    assert fitting == [] and f"{key} is {limit + 1}, but limited to {limit}," in warning
    assert warning in plan_warnings(replace(load("ha"), settings={key: limit + 1}))  # on EC2, no converge need follow


def test_the_plan_of_processes_names_what_they_replace(tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    demo = as_processes(load("demo"))
    assert list(unapplied_settings.as_processes(demo)) == []
    ProcessDriver("demo").save(ClusterRecord("127.16.0.0/24", {}, {"redis_port": 20_000}))
    settings = {
        "collector_spool_path": "/srv/spool",
        "collector_open_files": resource.getrlimit(resource.RLIMIT_NOFILE)[1] + 1,
    }
    text = "\n".join(ProcessesProvider(replace(demo, settings={**demo.settings, **settings})).plan(PlanOptions()).lines)
    assert all(words in text for words in (*settings, "redis_port is 20000"))


def test_a_replacement_holds_only_for_the_port_that_it_has_replaced(tmp_path, monkeypatch):
    def port_after_up(declared, in_use):
        monkeypatch.setattr(addresses, "can_listen", lambda _, port: port not in in_use)
        topology = replace(demo, settings={"collector_port": declared} if declared else {})
        driver.save(addresses.allocate(as_processes(topology), driver))
        return as_processes(topology).settings.get("collector_port")

    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    demo, driver = load("demo"), ProcessDriver("demo")
    assert port_after_up(None, [8080]) == port_after_up(None, []) == 20_000
    assert port_after_up(None, [20_000]) == port_after_up(None, []) == 20_001
    assert port_after_up(18_085, []) == 18_085 and driver.record().ports == {}
    assert port_after_up(18_085, [18_085]) == 20_000 and port_after_up(None, []) is None
