"""`status` names Redis' primary as long as one Sentinel answers."""

from types import SimpleNamespace

import pytest

from primetime.inventory.clients import redis as redis_client
from primetime.inventory.model import HostAccess, Inventory
from primetime.inventory.service_health import Fault, Health
from primetime.topology import load
from primetime.workflows.diagnosis import redis_primary

STOPPED = Fault(redis_primary.GROUP, "primetime-redis-sentinel is inactive")


@pytest.mark.parametrize(("stopped", "answer"), [(0, "{}"), (1, "{}"), (3, "unknown (no Sentinel answers)")])
def test_the_primary_is_unknown_only_without_any_sentinel(monkeypatch, stopped, answer):
    topology = load("ha")
    located = {node.name: HostAccess(f"127.0.0.{number}", "", "", "") for number, node in enumerate(topology.nodes, 10)}
    primary = topology.in_group("redis")[-1].name
    pool = SimpleNamespace(get_master_address=lambda: (located[primary].address, 6379))
    monkeypatch.setattr(redis_client, "client_of", lambda *_: SimpleNamespace(connection_pool=pool))
    sentinels = topology.in_group(redis_primary.GROUP)
    nodes = [Health(node, faults=(STOPPED,) if index < stopped else ()) for index, node in enumerate(sentinels)]
    found = redis_primary.find(Inventory(topology, located, "", ()), nodes)
    assert found.describe() == f"Redis' primary: {answer.format(primary)}"
