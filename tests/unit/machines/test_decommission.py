"""Hosts that `down --node` refuses to remove before it connects to any."""

from __future__ import annotations

from itertools import chain, count, repeat
from types import SimpleNamespace

import pytest

from primetime.core import waiting
from primetime.core.errors import UsageError
from primetime.machines.maintenance import decommission as leaving
from primetime.machines.maintenance import health
from primetime.machines.maintenance.decommission import leave
from primetime.topology import NodeSpec, Topology, load, parse

EXTRA = """\
name: extra
provider: nspawn
image: bookworm
shows: [a]
partial: true
groups:
  store: {roles: [hdfs/datanode, hbase/regionserver], count: 2, memory_mb: 1024}
"""


@pytest.mark.parametrize(
    ("topology", "nodes", "says"),
    [
        (load("ha"), ["third-1"], "zookeeper needs a majority of its hosts: a host can be replaced, but not removed"),
        (load("demo"), ["redis-1"], "redis would have 0 hosts left, but needs 1"),
        (
            load("ha"),
            ["redis-1"],
            "redis/sentinel needs a majority of its hosts: a host can be replaced, but not removed",
        ),
        (load("ha"), ["collector-1", "collector-2"], "collector would have 0 hosts left, but needs 1"),
        (parse(EXTRA, "t.yml"), ["store-2"], "hdfs/datanode would have 1 host left, but needs 2"),
        (load("ha"), ["collector-9"], "no node collector-9 in ha: did you mean collector-"),
    ],
)
def test_a_host_that_is_needed_is_not_removed(topology: Topology, nodes: list[str], says: str) -> None:
    with pytest.raises(UsageError, match=says):
        leave(topology, nodes, lambda _: None)


def test_only_the_active_namenode_knows_how_many_copies_are_missing(monkeypatch: pytest.MonkeyPatch) -> None:
    """A standby always says 0; and the active one says 0 until it has counted what was lost."""
    topology, seconds = load("ha"), count()
    missing = chain([0, 0, 67, 4], repeat(0))

    def bean(inventory: object, node: NodeSpec, group: str, name: str) -> dict[str, object]:
        is_active = node.name == "store-2"
        if name.endswith("NameNodeStatus"):
            return {"State": "active" if is_active else "standby"}
        return {"NumLiveDataNodes": 2, "UnderReplicatedBlocks": next(missing) if is_active else 0}

    monkeypatch.setattr(health, "bean", bean)
    for module in (leaving, waiting):
        monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=lambda: next(seconds), sleep=lambda _: None))
    leaving._await_copies(SimpleNamespace(topology=topology, located={node.name for node in topology.nodes}))
    assert next(missing) == 0
    assert next(seconds) > 10
