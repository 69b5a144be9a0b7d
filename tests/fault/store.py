"""The `ha` topology for its fault tests, accessed through a gateway that the fault does not affect."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

from redis.sentinel import MasterNotFoundError

from primetime.core import http_client
from primetime.data.storage.hbase import HbaseUnavailable
from primetime.inventory.clients.redis import client_of
from primetime.inventory.live import live
from primetime.shows.rehearsal.plan import Plan
from primetime.topology import NodeSpec, load
from roles.hbase.declared_tables import tables
from roles.hbase.settings import Hbase as HbaseSettings
from tests.conftest import Cli, Demo
from tests.fault.cluster import Cluster
from tests.support.waiting import stretch

BURST_S = 8


class Store(Cluster):
    """Its gateway and collectors are on hosts that outlive the loss of one."""

    def __post_init__(self) -> None:
        super().__post_init__()
        self.inventory = live(self.topology)  # a host that is created again has its old address

    def besides(self, lost: str) -> Store:
        """The same without ever asking a host that is about to be lost."""
        located, port = self.inventory.located, self.inventory.endpoint("hbase_thrift", "thrift")[1]
        gateways = {node.name: located[node.name].address for node in self.topology.in_group("hbase_thrift")}
        spared = next(address for name, address in gateways.items() if name != lost)
        endpoints = {**self.demo.result["endpoints"], "thrift": f"{spared}:{port}"}
        return Store(replace(self.demo, result={**self.demo.result, "endpoints": endpoints}))

    def serves(self) -> bool:
        """Every region of `events` answers, whichever server had it."""
        servers = len(self.topology.in_group("hbase_regionserver"))
        hbase = self.hbase()
        try:
            for start in (b"\0", *tables(servers, HbaseSettings().regions_per_server)["events"]):
                hbase.get("events", start + b"probe")
        except HbaseUnavailable:
            return False
        finally:
            hbase.close()
        return True

    def namenodes(self) -> dict[str, str]:
        """Host → `active` or `standby`; hosts whose NameNode does not answer are left out."""
        found = {node.name: self._bean(node.name, "NameNodeStatus").get("State", "") for node in self._named()}
        return {name: state for name, state in found.items() if state}

    def is_ready(self) -> bool:
        """Nothing of the store is away, and every file has its copies: the next host may be lost."""
        hosts = len(self.topology.in_group("hdfs_datanode"))
        states = [self._bean(node.name, "FSNamesystemState") for node in self._named()]
        keys = ("FSState", "NumLiveDataNodes", "UnderReplicatedBlocks")
        copied = all([state.get(key) for key in keys] == ["Operational", hosts, 0] for state in states)
        return copied and sorted(self.namenodes().values()) == ["active", "standby"] and self.serves()

    def in_safe_mode(self, node: str) -> bool:
        """Whether a NameNode, active or standby, is in safe mode, or does not answer."""
        return self._bean(node, "FSNamesystemState").get("FSState") != "Operational"

    def _named(self) -> list[NodeSpec]:
        return self.topology.in_group("hdfs_namenode")

    def _bean(self, node: str, name: str) -> dict[str, Any]:
        address, port = self.inventory.located[node].address, self.inventory.endpoint("hdfs_namenode", "http")[1]
        url = f"http://{address}:{port}/jmx?qry=Hadoop:service=NameNode,name={name}"
        try:
            with http_client.urlopen(url, timeout=5) as answer:
                return dict(json.load(answer)["beans"][0])
        except OSError, LookupError:
            return {}

    def active(self) -> str:
        """The host of the active NameNode; AssertionError unless there is exactly one."""
        (found,) = [name for name, state in self.namenodes().items() if state == "active"]
        return found

    def primary_redis(self) -> str:
        """The host that the Sentinels call the primary; empty while they agree on none."""
        client = client_of(self.inventory)
        assert client
        try:
            address = client.connection_pool.get_master_address()[0]
        except MasterNotFoundError:
            return ""
        finally:
            client.close()
        [found] = [name for name, where in self.inventory.located.items() if where.address == address]
        return found

    def burst(self, patience_s: float) -> Plan:
        return Plan(show=self.show, updates=20_000, seconds=BURST_S, batch=10, stored_deadline_s=stretch(patience_s))


def running(path: Path) -> Store:
    """One that is up."""
    assert load(str(path)).in_group("hdfs_journalnode")
    return Store(Demo(path, result=Cli(path).json("status")))
