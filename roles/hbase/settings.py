"""HBase: its settings and the ports of its daemons."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any, ClassVar, Literal, Self

from primetime.rolespec import Endpoint, RoleSettings, java_settings, store_properties, text_shapes

JOB_USER = "primetime-job"
# HBase has no login, so the firewall refuses all other users of the hosts, for example the collector's web server.
CLIENT_USERS = ("hbase", "shipper", "primetime-backup", JOB_USER)


def web(port: int, *peers: str) -> Endpoint:
    """A daemon's web server, with its metrics."""
    clients = ["controller", "monitoring", *peers]
    return Endpoint("http", port, open_to=clients, protocol="http", scrape="/prometheus", costly=True)


@dataclass(frozen=True)
class Hbase(RoleSettings):
    """Settings of the whole store."""

    group: ClassVar[str] = "hbase"
    firewall_users: ClassVar[tuple[str, ...]] = ("hbase",)
    packages: ClassVar[tuple[str, ...]] = ("default-jre-headless",)  # 17 on bookworm, 21 on trixie and noble
    packages_on: ClassVar[Mapping[str, tuple[str, ...]]] = java_settings.PACKAGES_ON

    # after this a silent master or RegionServer is dead; 0 means 10 s, or 90 s in a store with only one ZooKeeper
    session_timeout_ms: int = 0
    # regions of the table `events`: enough to use all cores and to move, few enough for large files
    regions_per_server: int = 8
    region_mb: int = 10_240  # HBase splits a region whose files grow beyond this size; at least 2
    # time between a RegionServer's reports to the master; it also finds a new master only after this time
    message_interval_ms: int = 1000
    snapshot_days: int = 7  # HBase deletes a snapshot of the tables after this time; 0 turns the daily snapshots off
    # time of the daily snapshot in UTC; choose a time without shows
    snapshot_at: str = field(default="02:30", metadata=text_shapes.CLOCK)
    # more properties of hbase-site.xml, such as `{hbase.offpeak.start.hour: 2}`
    properties: dict[str, Any] = field(default_factory=dict, hash=False, metadata=store_properties.HBASE)
    # more options for the JVM of each service, such as `-Xlog:gc`
    jvm_options: tuple[str, ...] = field(default=(), metadata=java_settings.JVM_OPTIONS)
    # levels by Java package or class, such as `{org.apache.hadoop.hbase: INFO}`; `root` stands for all, and is WARN
    log_levels: dict[str, str] = field(default_factory=dict, hash=False, metadata=java_settings.LOG_LEVELS)

    def with_session(self, zookeepers: int) -> Self:
        """A redundant store replaces a silent host soon. Any other waits, since a pause is likelier than a loss."""
        default_ms = 90_000 if zookeepers == 1 else 10_000
        return replace(self, session_timeout_ms=self.session_timeout_ms or default_ms)


@dataclass(frozen=True)
class HbaseMaster(RoleSettings):
    """Assigns regions. Writes continue without it. If there are several, the others are standbys."""

    group: ClassVar[str] = "hbase_master"
    services: ClassVar[tuple[str, ...]] = ("primetime-hbase-master",)
    replaceable_files: ClassVar[tuple[str, ...]] = ("/var/lib/hbase",)  # its tables are in HDFS
    needs: ClassVar[tuple[str, ...]] = ("zookeeper", "hdfs_namenode", "hdfs_datanode")
    heap_weight: ClassVar[int] = 3
    validated_with: ClassVar[tuple[str, ...]] = ("zookeeper", "hdfs/namenode", "hdfs/datanode")
    validate_memory_mb: ClassVar[int] = 2304

    port: int = 16000  # port of its RPC
    http_port: int = 16010  # port of its metrics and its status page
    # time between two balancings of regions, and so how long a restarted RegionServer stays empty
    balancer_period_ms: int = 60_000
    # for its JVM, after `hbase_jvm_options`
    jvm_options: tuple[str, ...] = field(default=(), metadata=java_settings.JVM_OPTIONS)

    def exposes(self) -> list[Endpoint]:
        return [
            Endpoint("rpc", self.port, open_to=["hbase"], protocol="hbase", users=["hbase"]),
            web(self.http_port, "hbase_master"),  # a standby master that checks itself asks the active one
        ]


@dataclass(frozen=True)
class HbaseRegionserver(RoleSettings):
    """Executes the writes. Its CPU limits how fast a burst is stored."""

    group: ClassVar[str] = "hbase_regionserver"
    services: ClassVar[tuple[str, ...]] = ("primetime-hbase-regionserver",)
    replaceable_files: ClassVar[tuple[str, ...]] = ("/var/lib/hbase",)  # its tables are in HDFS
    sysctls: ClassVar[Mapping[str, int]] = {"vm.swappiness": 1}  # with a swapped heap, garbage collections take seconds
    needs: ClassVar[tuple[str, ...]] = ("zookeeper", "hdfs_namenode", "hdfs_datanode", "hbase_master")
    heap_weight: ClassVar[int] = 16

    port: int = 16020  # port of its RPC, to which shippers write
    http_port: int = 16030  # port of its metrics
    handlers: int = 30  # threads that serve requests
    memstore_share: float = 0.5  # share of the heap for unwritten cells; 700 MiB hold a million events of 150 bytes
    # share of the heap that caches reads; with the memstores, it must fit into the old generation (deploy.py)
    block_cache_share: float = 0.1
    # age at which cells are written to files: usually after their poll's result, and soon enough to replay little
    flush_after_s: int = 60
    flush_spread_s: int = 5  # the regions of a server are written one after the other within this time
    log_wait_s: int = 60  # how long it waits for a DataNode for its log; a restarted one is back within ten seconds
    compaction_files: int = 10  # files of a region at which it is compacted: rarely, because that competes with a burst
    compaction_mb_per_s: int = 5  # speed limit of compactions, unless files pile up
    # for its JVM, after `hbase_jvm_options`
    jvm_options: tuple[str, ...] = field(default=(), metadata=java_settings.JVM_OPTIONS)

    def exposes(self) -> list[Endpoint]:
        return [
            Endpoint(
                "rpc", self.port, open_to=["hbase", "shipper", "controller"], protocol="hbase", users=CLIENT_USERS
            ),
            web(self.http_port),
        ]


@dataclass(frozen=True)
class HbaseThrift(RoleSettings):
    """The gateway for clients that are not in Java: Thrift2, binary, unframed. It is stateless; use one per shipper."""

    group: ClassVar[str] = "hbase_thrift"
    services: ClassVar[tuple[str, ...]] = ("primetime-hbase-thrift",)
    replaceable_files: ClassVar[tuple[str, ...]] = ("/var/lib/hbase",)  # its tables are in HDFS
    needs: ClassVar[tuple[str, ...]] = ("zookeeper", "hbase_master", "hbase_regionserver")
    heap_weight: ClassVar[int] = 4

    port: int = 9090  # port of the Thrift2 gateway
    http_port: int = 9095  # port of its metrics
    # how long an idle connection stays open; a quiet shipper keeps its connection, which costs one thread
    idle_timeout_ms: int = 120_000
    # further system users that may connect, for your own programs on hosts of the store or of a shipper
    users: tuple[str, ...] = field(default=(), metadata=text_shapes.WORD)
    # for its JVM, after `hbase_jvm_options`
    jvm_options: tuple[str, ...] = field(default=(), metadata=java_settings.JVM_OPTIONS)

    def exposes(self) -> list[Endpoint]:
        return [
            Endpoint(
                "thrift",
                self.port,
                open_to=["shipper", "controller", "hbase", "monitoring_ready", "monitoring_ages"],
                protocol="thrift",
                users=(*CLIENT_USERS, "primetime-ready", "primetime-ages", *self.users),
            ),
            web(self.http_port),
        ]


@dataclass(frozen=True)
class HbaseJobs(RoleSettings):
    """Runs the work of commands such as `poll result` on the hosts of the masters, so that the data stays there."""

    group: ClassVar[str] = "hbase_jobs"
    firewall_users: ClassVar[tuple[str, ...]] = (JOB_USER,)
    watches: ClassVar[str] = "hbase_master"
    watched_for: ClassVar[str] = "hbase/jobs"
    packages: ClassVar[tuple[str, ...]] = ("python3",)
    packages_on: ClassVar[Mapping[str, tuple[str, ...]]] = {"jammy": ("python3.11",)}

    # where commands work on the data. "auto": on the hosts, unless those run on the control machine
    run_on: Literal["auto", "hosts", "controller"] = "auto"
    # limit of each job, above which it runs on the control machine; 0: a third of the host's, and at least 1,024
    memory_mb: int = 0


SETTINGS = (Hbase, HbaseMaster, HbaseRegionserver, HbaseThrift, HbaseJobs)
