"""Which topologies report that they cannot lose some host."""

from __future__ import annotations

from dataclasses import replace

from primetime.topology import load
from primetime.topology.weak_spots import warning, weak_spots


def test_the_demo_cannot_lose_its_only_store() -> None:
    assert weak_spots(load("demo"))["hdfs/namenode"] == (1, 2)
    assert weak_spots(load("demo"))["zookeeper"] == (1, 3)
    assert "hdfs/datanode (on 1, needs 3)" in warning(load("demo"))


def test_the_store_of_ha_can_lose_any_host() -> None:
    assert [name for name in weak_spots(load("ha")) if not name.startswith("redis")] == []


def test_one_copy_on_several_datanodes_is_a_weak_spot() -> None:
    one_copy = {"hdfs_replication": 1}
    assert "one copy (remove the setting hdfs_replication)" in warning(replace(load("ha"), settings=one_copy))
    assert "hdfs_replication" not in warning(replace(load("demo"), settings=one_copy))
