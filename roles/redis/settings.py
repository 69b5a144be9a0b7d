"""Redis: its settings and ports."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import ClassVar, Literal

from primetime.rolespec import Endpoint, RoleSettings, Secret

ROTATION_EFFECT = "Redis loads its users without a restart"
# Firewall, checks and failover rely on these directives.
_MANAGED = (
    *("bind", "port", "dir", "daemonize", "supervised", "aclfile", "user", "requirepass", "replicaof", "slaveof"),
    *("maxmemory", "maxmemory-policy", "appendonly", "appendfsync", "appenddirname", "appendfilename"),
)
_EXTRA_LINE = {
    "pattern": rf"(?is)(?!\s*({'|'.join(_MANAGED)})\s).*",
    "like": "a directive that the role does not manage",
}


@dataclass(frozen=True)
class Redis(RoleSettings):
    """The live counts of shows. It never has the only copy of any data."""

    group: ClassVar[str] = "redis"
    services: ClassVar[tuple[str, ...]] = ("primetime-redis",)
    packages: ClassVar[tuple[str, ...]] = ("redis-server",)
    # to rewrite its file, Redis forks; without this, the kernel refuses that unless twice the memory is free
    sysctls: ClassVar[Mapping[str, int]] = {"vm.overcommit_memory": 1}
    data_dirs: ClassVar[tuple[str, ...]] = ("/var/lib/primetime-redis",)
    replaceable_files: ClassVar[tuple[str, ...]] = (*data_dirs, "/var/lib/redis")  # counts follow from events
    reserved_mb: ClassVar[int] = 224  # on a host with JVMs
    SYSTEM_MB: ClassVar[int] = 32  # for systemd, sshd and journald
    validated_with: ClassVar[tuple[str, ...]] = ("redis",)  # without a Sentinel

    secrets: ClassVar[tuple[Secret, ...]] = (
        Secret(
            "redis_shipper",
            "the shipper's password",
            f"{ROTATION_EFFECT}; the shipper logs in again and repeats its request",
            readers=("shipper", "redis_sentinel"),
        ),
        Secret("redis_monitoring", "monitoring's password", ROTATION_EFFECT),
        Secret(
            "redis_controller",
            "this machine's password, to read and correct counts",
            ROTATION_EFFECT,
            readers=("redis_sentinel",),
        ),
    )

    port: int = 6379  # port for clients
    open_files: int = 16_384  # limit of open files; it grows if the shippers need more than 10,000 connections
    # Memory limit of its data. 0: half of the host's memory without the system's. Only half, because while Redis
    # rewrites its file, each changed page exists twice, and a burst changes all pages. The demo's 176 MiB are enough
    # for a poll with a million votes, each of which is kept with its user. When it is full, counting waits, but
    # storing continues.
    maxmemory_mb: int = 0
    # when Redis syncs its file; if a crash loses the last second of counts, they are counted again from HBase
    appendfsync: Literal["always", "everysec", "no"] = "everysec"
    # days after the date in a show's name for which each viewer's vote is kept; then only tallies stay. 0: for ever
    ballot_days: int = 3
    # More lines for the end of redis.conf, such as `timeout 300`. Directives for addresses, users, the data's files and
    # the memory limit are refused.
    extra_lines: tuple[str, ...] = field(default=(), metadata=_EXTRA_LINE)

    def bound_mb(self, host_mb: int, shared: bool) -> int:
        """Return the memory limit of its data in MiB, on a host with `host_mb` that may be `shared` with JVMs."""
        return self.maxmemory_mb or (self.reserved_mb if shared else host_mb - self.SYSTEM_MB) // 2

    def exposes(self) -> list[Endpoint]:
        # A replica has a Sentinel on its host.
        clients = ["shipper", "monitoring", "controller", "redis_sentinel", "hbase_jobs"]
        return [Endpoint("redis", self.port, open_to=clients, protocol="redis")]


@dataclass(frozen=True)
class RedisSentinel(RoleSettings):
    """Promotes a replica if the primary fails. With Sentinels, all hosts of the role redis are one Redis."""

    group: ClassVar[str] = "redis_sentinel"
    services: ClassVar[tuple[str, ...]] = ("primetime-redis-sentinel",)
    replaceable_files: ClassVar[tuple[str, ...]] = ("/var/lib/primetime-redis-sentinel", "/var/lib/redis")
    packages: ClassVar[tuple[str, ...]] = ("redis-server",)
    needs: ClassVar[tuple[str, ...]] = ("redis",)
    quorum: ClassVar[bool] = True
    secrets: ClassVar[tuple[Secret, ...]] = (
        Secret("redis_sentinel_watch", "the Sentinels' password", "Sentinels and Redis restart", readers=("redis",)),
        Secret("redis_sentinel_replica", "the replicas' password", "Redis restarts", readers=("redis",)),
    )

    port: int = 26379  # port for clients and other Sentinels
    down_after_ms: int = 3000  # a primary that is silent for this time has failed
    failover_timeout_ms: int = 10_000  # time limit of a failover, which is then tried again

    def exposes(self) -> list[Endpoint]:
        clients = ["redis_sentinel", "redis", "shipper", "controller", "hbase_jobs"]
        return [Endpoint("sentinel", self.port, open_to=clients, protocol="redis")]


@dataclass(frozen=True)
class RedisExporter(RoleSettings):
    """Redis' metrics for Prometheus, beside each Redis if a topology has monitoring."""

    group: ClassVar[str] = "redis_exporter"
    watches: ClassVar[str] = "redis"
    services: ClassVar[tuple[str, ...]] = ("primetime-redis-exporter",)
    packages: ClassVar[tuple[str, ...]] = ("prometheus-redis-exporter",)

    port: int = 9121  # port of its metrics

    def exposes(self) -> list[Endpoint]:
        return [Endpoint("http", self.port, open_to=["monitoring"], protocol="http", scrape="/metrics")]


SETTINGS = (Redis, RedisSentinel, RedisExporter)
