"""The topology of the temporary store in which a backup is tested."""

from __future__ import annotations

from collections.abc import Iterable

from primetime.topology import Topology, parse

# One host with a complete store, like the demo's. Reading events back needs no other role.
_TEXT = """\
name: {name}
provider: nspawn
image: bookworm
shows: [{shows}]
groups:
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift]
    count: 1
    memory_mb: 2816
settings:
  hdfs_replication: 1
"""


def name_for(tested: Topology) -> str:
    return f"{tested.name[:24]}-drill"


def text_for(tested: Topology, shows: Iterable[str] = ()) -> str:
    return _TEXT.format(name=name_for(tested), shows=", ".join(shows) or "drill")


def topology_for(tested: Topology) -> Topology:
    return parse(text_for(tested), f"{name_for(tested)}.yml", fresh=True)
