"""Shipper: its settings and ports."""

from collections.abc import Mapping
from dataclasses import dataclass, fields
from typing import Any, ClassVar, Literal

from primetime.rolespec import Endpoint, RoleSettings, Secret


@dataclass(frozen=True)
class Shipper(RoleSettings):
    """Sends the events of the spool to HBase, Redis and the warehouse: at least once, with idempotent keys."""

    group: ClassVar[str] = "shipper"
    firewall_users: ClassVar[tuple[str, ...]] = ("shipper",)
    services: ClassVar[tuple[str, ...]] = ("primetime-shipper",)
    packages: ClassVar[tuple[str, ...]] = ("python3",)
    # the default is 3.10, without tomllib
    packages_on: ClassVar[Mapping[str, tuple[str, ...]]] = {"jammy": ("python3.11",)}
    needs: ClassVar[tuple[str, ...]] = ("hbase",)  # not redis: if it is missing, only its lanes wait
    needs_on_host: ClassVar[tuple[str, ...]] = ("collector",)  # it reads only the spool of its own host
    validate_memory_mb: ClassVar[int] = 384

    hbase_lanes: int = 2  # processes for HBase, which share the collector's workers
    # most events per put: 5.6 MB. A larger put costs HBase less for each event, but needs more memory in its lane
    hbase_batch_events: int = 24_000
    # time limit of a call; a put waits while a dead RegionServer is replaced, including the replay of its log
    hbase_timeout_s: float = 60.0
    hbase_linger_s: float = 0.5  # longest pause between small puts under steady traffic; a burst ends the pauses
    dead_letters: int = 10_000  # dead letters to keep for each worker of a collector; beyond that, their segments stay
    redis_lanes: int = 2  # processes for Redis; with one, Redis would be idle while it prepares a batch
    redis_batch_events: int = 5000  # events per transaction; 5,000 block Redis for 15 ms
    redis_grace_s: float = 600.0  # time that a segment waits for Redis; then counts are recomputed from HBase
    redis_keep_s: float = 30.0  # time that a counted segment stays, for a replica that takes over; 0 without replicas
    # ids that Redis keeps of a quarter of an hour, for one with little memory; 0: all. The repeat of an older event is
    # counted again in the live totals, but not in a poll's tally
    redis_max_ids: int = 0
    warehouse_lanes: int = 2  # processes for the warehouse, if there is one; each uses a core of its host
    warehouse_batch_events: int = 30_000  # events per batch, sent in calls of 1 MB; they take PostgreSQL about 0.4 s
    warehouse_grace_s: float = 600.0  # time that a segment waits for the warehouse; then shows are rebuilt from HBase
    poll_active_ms: int = 20  # time between two looks at the spool while events arrive
    poll_idle_ms: int = 100  # the same while none arrive
    nice: int = 10  # nice value; accepting events has priority
    redis_nice: int = 19  # nice value of Redis' lanes; storing in HBase has priority over counting
    redis_waits_s: float = 10.0  # maximum wait while HBase is behind, since nice has no effect on other hosts
    redis_share: float = 0.1  # share of time for Redis after that wait, if HBase is still behind
    redis_rest_s: float = 0.2  # pause after a small batch, which costs Redis three calls for nearly each event
    warehouse_nice: int = 19  # nice value of the warehouse's lanes
    warehouse_waits_s: float = 10.0  # maximum wait while HBase or Redis is behind
    warehouse_share: float = 0.1  # share of time for the warehouse after that wait
    warehouse_rest_s: float = 0.25  # pause between two looks at the spool, which are most of the work of its lanes
    cpu_weight: int = 20  # priority between control groups; systemd's default is 100
    metrics_port: int = 9146  # port of its metrics

    def of_sink(self, kind: str) -> dict[str, Any]:
        """The settings of one sink for its table in shipper.toml, where `redis_lanes` is `lanes`."""
        values = {field.name: getattr(self, field.name) for field in fields(self)}
        return {name.removeprefix(f"{kind}_"): value for name, value in values.items() if name.startswith(f"{kind}_")}

    def exposes(self) -> list[Endpoint]:
        return [
            Endpoint(
                "metrics",
                self.metrics_port,
                open_to=["monitoring", "controller"],
                protocol="http",
                scrape="/metrics",
            ),
        ]


@dataclass(frozen=True)
class ShipperPostgresql(RoleSettings):
    """The client library of PostgreSQL, on each host with a shipper if the topology has a warehouse."""

    group: ClassVar[str] = "shipper_postgresql"
    watches: ClassVar[str] = "shipper"
    watched_for: ClassVar[str] = "warehouse"
    packages: ClassVar[tuple[str, ...]] = ("libpq5",)


@dataclass(frozen=True)
class ShipperKinesis(RoleSettings):
    """Sends events to Kinesis streams, on each host with a shipper if a flow has such a sink."""

    group: ClassVar[str] = "shipper_kinesis"
    watches: ClassVar[str] = "shipper"
    watched_for: ClassVar[str] = "kinesis"
    secrets: ClassVar[tuple[Secret, ...]] = (
        Secret(
            "shipper_kinesis_keys",
            "`ID:SECRET`, an AWS access key that may write to the flows' streams",
            "shippers restart",
            random_bytes=0,
            when="keys_are_given",
        ),
    )

    # AWS credentials. "role": those of the EC2 machine's role; elsewhere always "given": the secret
    # shipper_kinesis_keys
    keys: Literal["role", "given"] = "role"
    lanes: int = 1  # processes per flow; 100,000 events take a third of a CPU second
    batch_events: int = 5000  # events per batch: 750 KB, which a shard accepts in a second
    grace_s: float = 600.0  # time that a segment waits for a stream; then shows are sent again from HBase
    rest_s: float = 0.2  # pause between incomplete batches, since each record costs money
    nice: int = 19  # nice value of a flow's lanes
    waits_s: float = 10.0  # maximum wait while HBase is behind
    share: float = 0.1  # share of time for a flow after that wait

    @property
    def keys_are_given(self) -> bool:
        return self.keys == "given"

    def table(self) -> dict[str, Any]:
        """The settings for the table of each flow in shipper.toml."""
        return {field.name: getattr(self, field.name) for field in fields(self) if field.name != "keys"}


SETTINGS = (Shipper, ShipperPostgresql, ShipperKinesis)
