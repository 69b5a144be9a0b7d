"""ZooKeeper: its settings and ports."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, ClassVar

from primetime.rolespec import Endpoint, RoleSettings, java_settings, store_properties


@dataclass(frozen=True)
class Zookeeper(RoleSettings):
    """A member of the ensemble. All hosts of the group form one ensemble."""

    group: ClassVar[str] = "zookeeper"
    firewall_users: ClassVar[tuple[str, ...]] = ("zookeeper",)
    services: ClassVar[tuple[str, ...]] = ("primetime-zookeeper",)
    probe: ClassVar[str] = "srvr"
    packages: ClassVar[tuple[str, ...]] = ("default-jre-headless",)  # 17 on bookworm, 21 on trixie and noble
    packages_on: ClassVar[Mapping[str, tuple[str, ...]]] = java_settings.PACKAGES_ON
    heap_weight: ClassVar[int] = 1
    data_dirs: ClassVar[tuple[str, ...]] = ("/var/lib/zookeeper",)
    replaceable_files: ClassVar[tuple[str, ...]] = data_dirs  # HBase and HDFS write it again
    quorum: ClassVar[bool] = True
    validate_memory_mb: ClassVar[int] = 512

    client_port: int = 2181  # port for clients
    peer_port: int = 2888  # port for connections from followers to the leader; only the leader listens
    election_port: int = 3888  # port for elections of the leader
    # ZooKeeper's unit of time; a session lasts at least two ticks
    tick_ms: int = 2000
    init_ticks: int = 10  # time for a new follower to catch up with the leader
    sync_ticks: int = 5  # a follower that is further behind the leader is dropped
    # more properties of zoo.cfg, such as `{snapCount: 50000}`
    properties: dict[str, Any] = field(default_factory=dict, hash=False, metadata=store_properties.ZOOKEEPER)
    # more options for its JVM, such as `-Xlog:gc`
    jvm_options: tuple[str, ...] = field(default=(), metadata=java_settings.JVM_OPTIONS)
    # levels by Java package or class, such as `{org.apache.zookeeper: INFO}`; `root` stands for all, and is WARN
    log_levels: dict[str, str] = field(default_factory=dict, hash=False, metadata=java_settings.LOG_LEVELS)

    @staticmethod
    def judge_probe(answer: str) -> str:
        return "zookeeper has no quorum" if "not currently serving" in answer else ""

    def exposes(self) -> list[Endpoint]:
        return [
            Endpoint(
                "client",
                self.client_port,
                open_to=["zookeeper", "hdfs_zkfc", "hbase"],  # monitoring asks the exporter beside it
                protocol="zookeeper",
                users=["zookeeper", "zookeeper-exporter", "hdfs", "hbase"],
            ),
            Endpoint("peer", self.peer_port, open_to=["zookeeper"], leader_only=True, users=["zookeeper"]),
            Endpoint("election", self.election_port, open_to=["zookeeper"], users=["zookeeper"]),
        ]


@dataclass(frozen=True)
class ZookeeperExporter(RoleSettings):
    """ZooKeeper's metrics for Prometheus, beside each member if a topology has monitoring."""

    group: ClassVar[str] = "zookeeper_exporter"
    firewall_users: ClassVar[tuple[str, ...]] = ("zookeeper-exporter",)
    watches: ClassVar[str] = "zookeeper"
    services: ClassVar[tuple[str, ...]] = ("primetime-zookeeper-exporter",)
    packages: ClassVar[tuple[str, ...]] = ("python3",)

    port: int = 9141  # port of its metrics

    def exposes(self) -> list[Endpoint]:
        return [Endpoint("http", self.port, open_to=["monitoring"], protocol="http", scrape="/metrics")]


SETTINGS = (Zookeeper, ZookeeperExporter)
