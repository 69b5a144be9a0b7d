"""Warehouse: its settings and ports."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, ClassVar, Literal

from primetime.rolespec import Endpoint, RoleSettings, Secret, company_tools, java_settings, text_shapes

ROTATION_EFFECT = "the next converge loads it into PostgreSQL, without a restart"


@dataclass(frozen=True)
class Warehouse(RoleSettings):
    """Events of recent shows in PostgreSQL. It never has the only copy of an event."""

    group: ClassVar[str] = "warehouse"
    services: ClassVar[tuple[str, ...]] = ("primetime-warehouse",)
    probe: ClassVar[str] = "\0\0\0\x08\x04\xd2\x16\x2f"  # PostgreSQL's SSLRequest
    packages: ClassVar[tuple[str, ...]] = ("postgresql",)
    data_dirs: ClassVar[tuple[str, ...]] = ("/var/lib/primetime-warehouse",)
    replaceable_files: ClassVar[tuple[str, ...]] = ("/var/lib/postgresql",)  # of the stopped package
    reserved_mb: ClassVar[int] = 320  # on a host with JVMs
    single: ClassVar[bool] = True
    SYSTEM_MB: ClassVar[int] = 64  # for systemd, sshd and journald
    needed_for_votes: ClassVar[bool] = False
    validate_memory_mb: ClassVar[int] = 384

    secrets: ClassVar[tuple[Secret, ...]] = (
        Secret(
            "warehouse_shipper",
            "the shipper's password",
            f"{ROTATION_EFFECT}; the shipper logs in again and repeats its request",
            readers=("shipper",),
        ),
        Secret(
            "warehouse_reader",
            "password for SQL queries by people and their tools",
            ROTATION_EFFECT,
            readers=("backup",),
        ),
        Secret(
            "warehouse_app",
            "password of the service that gives audiences to the app",
            ROTATION_EFFECT,
            held_by="the app",
        ),
        Secret("warehouse_controller", "this machine's password, to check and rebuild shows", ROTATION_EFFECT),
        Secret("warehouse_salt", "salts the hashes of these passwords", ROTATION_EFFECT),
    )

    port: int = 5432  # port of PostgreSQL
    # PostgreSQL's own cache; 0: a quarter of what its host has beside its system, or less if the shippers need that
    shared_mb: int = 0
    keep_shows: int = 8  # number of recent shows to keep; HBase keeps all
    engine: Literal["duckdb", "spark"] = "duckdb"  # computes audiences and suggestions
    # networks from which people and tools may log in as `reader`, besides this machine
    readers: tuple[str, ...] = field(default=(), metadata=text_shapes.NETWORK)
    require_tls: bool = True  # off: also accept unencrypted connections from other hosts, for a tool without TLS
    reader_timeout_s: int = 300  # time limit for a query of the user `reader`
    reader_connections: int = 20  # limit of connections for that user
    # limit of connections for all users; 0: enough for the largest number of shippers and the other users, at least 100
    connections: int = field(default=0, metadata={"least": 0, "like": "a whole number, for example 300"})
    # further lines of postgresql.conf, like {log_min_duration_statement: 2s}. Those that durability or access rests on
    # are refused. A converge tests them, and restarts PostgreSQL only for a property that needs it
    properties: dict[str, Any] = field(default_factory=dict, metadata=company_tools.POSTGRESQL_PROPERTIES)
    # further logins with the rights of `reader`; each has the secret `warehouse_login_NAME`. A removed login can no
    # longer connect, but keeps its objects and open sessions
    logins: tuple[str, ...] = field(default=(), metadata=company_tools.LOGINS)
    login_connections: int = 5  # limit of connections for each of these logins

    def named_secrets(self) -> tuple[Secret, ...]:
        """The secrets whose names follow from the settings."""
        return tuple(
            Secret(f"warehouse_login_{name}", f"the password of the login {name}", ROTATION_EFFECT)
            for name in self.logins
        )

    def property_lines(self) -> list[str]:
        """`properties` as lines of postgresql.conf, which reads True and False too."""
        escapes = str.maketrans({"'": "''", "\\": "\\\\"})
        return [f"{name} = '{str(value).translate(escapes)}'" for name, value in self.properties.items()]

    def cache_mb(self, host_mb: int, shared: bool) -> int:
        """Return the size of its cache in MiB, on a host with `host_mb` that may be `shared` with JVMs."""
        return self.shared_mb or (self.reserved_mb if shared else host_mb - self.SYSTEM_MB) // 4

    def outside(self) -> list[str]:
        """Networks outside the cluster from which people send queries."""
        return [network if "/" in network else f"{network}/32" for network in self.readers]

    def exposes(self) -> list[Endpoint]:
        clients = ["shipper", "monitoring", "controller", "backup", "hbase_jobs", *self.outside()]
        return [Endpoint("postgresql", self.port, open_to=clients)]


@dataclass(frozen=True)
class WarehouseExporter(RoleSettings):
    """Exports metrics of PostgreSQL, if the topology has monitoring."""

    group: ClassVar[str] = "warehouse_exporter"
    watches: ClassVar[str] = "warehouse"
    services: ClassVar[tuple[str, ...]] = ("primetime-warehouse-exporter",)
    packages: ClassVar[tuple[str, ...]] = ("prometheus-postgres-exporter",)
    needed_for_votes: ClassVar[bool] = False

    port: int = 9187  # port of its metrics

    def exposes(self) -> list[Endpoint]:
        return [Endpoint("http", self.port, open_to=["monitoring"], protocol="http", scrape="/metrics")]


@dataclass(frozen=True)
class WarehouseAudience(RoleSettings):
    """Computes audiences and suggestions after each show, and answers requests of the app about viewers."""

    group: ClassVar[str] = "warehouse_audience"
    watches: ClassVar[str] = "warehouse"
    watched_for: ClassVar[str] = "warehouse"
    services: ClassVar[tuple[str, ...]] = ("primetime-audience",)
    packages: ClassVar[tuple[str, ...]] = ("python3", "tzdata")
    packages_on: ClassVar[Mapping[str, tuple[str, ...]]] = {"jammy": ("python3.11", "tzdata")}
    data_dirs: ClassVar[tuple[str, ...]] = ("/var/lib/primetime-shows",)
    replaceable_files: ClassVar[tuple[str, ...]] = data_dirs  # they follow from the stored events
    needed_for_votes: ClassVar[bool] = False

    secrets: ClassVar[tuple[Secret, ...]] = (
        Secret(
            "warehouse_audience_token",
            "the app's token, to request data of a viewer",
            "the viewer service restarts",
            held_by="the app",
        ),
    )

    port: int = 8120  # port of GET /viewers
    # networks of the app's servers outside the cluster; never those of phones, since responses reveal data of friends
    apps: tuple[str, ...] = field(default=(), metadata=text_shapes.NETWORK)
    workers: int = 2  # processes that answer requests
    quiet_s: int = 900  # a show has ended after this time without new events
    unverified: bool = False  # also use events that collectors have marked as unverified, which anybody can send
    threads: int = 2  # threads of the job that computes audiences
    memory_mb: int = 0  # memory limit of the job; 0: a quarter of the host's memory; it uses the disk for the rest

    def job_mb(self, host_mb: int) -> int:
        """Return the memory limit of the job in MiB, on a host with `host_mb`."""
        return self.memory_mb or max(128, host_mb // 4)

    def outside(self) -> list[str]:
        """Networks outside the cluster with servers of the app."""
        return [network if "/" in network else f"{network}/32" for network in self.apps]

    def exposes(self) -> list[Endpoint]:
        askers = ["app_web", "app_worker", "app_process", "controller", *self.outside()]
        return [Endpoint("viewers", self.port, open_to=askers, protocol="http")]


@dataclass(frozen=True)
class WarehouseSpark(RoleSettings):
    """Java and PySpark, on the warehouse host if `engine` is spark."""

    group: ClassVar[str] = "warehouse_spark"
    watches: ClassVar[str] = "warehouse"
    watched_for: ClassVar[str] = "warehouse_engine: spark"
    packages: ClassVar[tuple[str, ...]] = ("default-jre-headless",)  # 17 on bookworm, 21 on trixie and noble
    packages_on: ClassVar[Mapping[str, tuple[str, ...]]] = java_settings.PACKAGES_ON
    min_memory_mb: ClassVar[int] = 2048  # the heap is a quarter of it, and Spark needs at least 450


SETTINGS = (Warehouse, WarehouseExporter, WarehouseAudience, WarehouseSpark)
