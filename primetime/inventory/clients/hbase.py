"""HBase client for the controlling machine."""

from __future__ import annotations

from contextlib import closing

from primetime.data.storage.hbase.reading_client import ReadingHbase
from primetime.inventory.availability import CONNECT_S
from primetime.inventory.clients.answering import answering
from primetime.inventory.model import Inventory


def hbase_of(inventory: Inventory, timeout_s: float = 60, *, keep_silent: bool = False) -> ReadingHbase:
    """A client for the topology's gateways, which works as long as one of them does.

    It reads directly from the RegionServers. Gateways on hosts that do not answer are left out, unless a call times out
    sooner than a probe, or with `keep_silent`, for a caller that waits for them. Raises the errors of `answering`.
    """
    choose = Inventory.running if keep_silent or timeout_s <= CONNECT_S else answering
    gateways = choose(inventory, "hbase_thrift")
    (host, port), *others = inventory.endpoints_on(gateways, "hbase_thrift", "thrift")
    nodes = [node for node in inventory.topology.in_group("hbase_regionserver") if node.name in inventory.located]
    servers = {node.name: inventory.located[node.name].address for node in nodes}
    return ReadingHbase(host, port, timeout_s, others, servers)


def gateway_of(inventory: Inventory) -> tuple[str, int]:
    """(address, port) of a working gateway, to change tables. Raises HbaseUnavailable, and errors of `answering`."""
    with closing(hbase_of(inventory)) as hbase:
        return hbase.answering_address()
