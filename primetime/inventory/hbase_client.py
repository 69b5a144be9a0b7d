"""HBase client for the controlling machine."""

from __future__ import annotations

from primetime.inventory.model import Inventory
from primetime.storage.hbase import Hbase
from primetime.storage.hbase.reading_client import ReadingHbase


def hbase_of(inventory: Inventory, timeout_s: float = 60) -> Hbase:
    """A client for the topology's gateways, which tries the next one after a failure. UsageError if there is none.

    It reads directly from the RegionServers. Nothing is sent before the first call.
    """
    (host, port), *others = inventory.every_endpoint("hbase_thrift", "thrift")
    servers = {server["name"]: server["address"] for server in inventory.cluster.get("hbase_regionserver", ())}
    return ReadingHbase(host, port, timeout_s, others, servers)
