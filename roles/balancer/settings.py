"""Balancer: its settings and ports."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import ClassVar, Literal

from primetime.rolespec import Endpoint, RoleSettings


@dataclass(frozen=True)
class Balancer(RoleSettings):
    """HAProxy, which forwards TCP connections to collectors and app hosts that are ready."""

    group: ClassVar[str] = "balancer"
    services: ClassVar[tuple[str, ...]] = ("primetime-balancer",)
    packages: ClassVar[tuple[str, ...]] = ("haproxy",)
    # the same as for collectors: connections of a burst wait here until a thread accepts them
    sysctls: ClassVar[Mapping[str, int]] = {"net.core.somaxconn": 4096, "net.ipv4.tcp_max_syn_backlog": 4096}
    validated_with: ClassVar[tuple[str, ...]] = ("collector",)
    validate_memory_mb: ClassVar[int] = 512

    # roles that get its traffic; a topology with app/web adds "app", or has only "app" if it has no collectors
    passes_to: tuple[Literal["collector", "app"], ...] = ("collector",)
    port: int = 80  # port for phones with plain HTTP
    https_port: int = 443  # port for phones with HTTPS
    # the collectors' kind of certificate; "": no HTTPS
    certificate: str = field(default="", metadata={"follows": "collector_certificate"})
    plain: bool = field(default=True, metadata={"follows": "collector_plain"})  # also pass on plain HTTP
    app_port: int = 8000  # port for the app; 80 if there are no collectors
    # not empty if the app has names, which then share `port` and `https_port` with the collectors
    app_tls: str = field(default="", metadata={"follows": "app_web_tls"})
    metrics_port: int = 8405  # port of its metrics
    threads: int = 2  # threads of HAProxy
    # connections that it accepts at once; each takes two file descriptors, and 34 KiB of buffers while it transfers
    # data
    max_connections: int = 24_000
    open_files: int = 49_152  # limit of open files
    # time between checks of /ready; a host is removed after two failures and added after two successes
    check_every_ms: int = 1000
    connect_timeout_ms: int = 1000  # time to connect to a host; then another host is tried
    # how long an idle connection stays open; longer than the collector's keep-alive, so that the collector closes idle
    # connections
    idle_timeout_s: int = 345

    @property
    def refuses_plain(self) -> bool:
        return bool(self.certificate) and not self.plain

    @property
    def serves_names(self) -> bool:
        return self.app_tls == "proxy" and "app" in self.passes_to

    @property
    def has_app_port(self) -> bool:
        return "app" in self.passes_to and not (self.serves_names and self.app_port == self.port)

    def exposes(self) -> list[Endpoint]:
        https = [Endpoint("https", self.https_port, open_to=["public", "controller"], protocol="tls")]
        plain = ["monitoring" if self.refuses_plain and not self.serves_names else "public", "controller"]
        http = [Endpoint("http", self.port, open_to=plain, protocol="http"), *(https if self.certificate else [])]
        app = Endpoint("app", self.app_port, open_to=["public", "controller"], protocol="http")
        return [
            *(http if "collector" in self.passes_to or self.serves_names else []),
            *([app] if self.has_app_port else []),
            Endpoint(
                "metrics",
                self.metrics_port,
                open_to=["monitoring", "controller"],
                protocol="http",
                scrape="/metrics",
            ),
        ]


SETTINGS = (Balancer,)
