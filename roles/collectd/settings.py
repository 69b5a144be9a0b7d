"""Collectd: its settings and ports."""

from dataclasses import dataclass
from typing import ClassVar

from primetime.rolespec import Endpoint, RoleSettings


@dataclass(frozen=True)
class CollectdReceiver(RoleSettings):
    """Receives the metrics of all agents and shows the newest values to Prometheus, which stores them."""

    group: ClassVar[str] = "collectd_receiver"
    services: ClassVar[tuple[str, ...]] = ("primetime-collectd-receiver",)
    packages: ClassVar[tuple[str, ...]] = ("python3",)
    needs: ClassVar[tuple[str, ...]] = ("monitoring",)
    single: ClassVar[bool] = True
    needed_for_votes: ClassVar[bool] = False
    validated_with: ClassVar[tuple[str, ...]] = ("monitoring",)
    validate_memory_mb: ClassVar[int] = 320

    port: int = 2003  # port for agents, which use Graphite's protocol
    http_port: int = 9103  # port of its metrics
    keep_s: int = 60  # a value that is older is not shown any more
    most_figures: int = 20_000  # limit of values of all hosts together, about 10 MB; more are dropped and counted

    def exposes(self) -> list[Endpoint]:
        return [
            Endpoint("figures", self.port, open_to=["collectd_agent"]),
            Endpoint("http", self.http_port, open_to=["monitoring"], protocol="http", scrape="/metrics"),
        ]


@dataclass(frozen=True)
class CollectdAgent(RoleSettings):
    """Sends metrics of a host's kernel. It runs on every host if a topology has a receiver."""

    group: ClassVar[str] = "collectd_agent"
    watches: ClassVar[str] = "base"
    watched_for: ClassVar[str] = "collectd/receiver"
    services: ClassVar[tuple[str, ...]] = ("primetime-collectd-agent",)
    packages: ClassVar[tuple[str, ...]] = ("collectd-core",)
    needed_for_votes: ClassVar[bool] = False

    interval_s: int = 10  # time between two values of the same metric
    # plugins of collectd that are loaded
    plugins: tuple[str, ...] = ("cpu", "df", "disk", "interface", "load", "memory", "swap", "uptime")
    queue: int = 5000  # values that wait while the receiver is slow; more are dropped


SETTINGS = (CollectdReceiver, CollectdAgent)
