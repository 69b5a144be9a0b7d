"""App: its settings and ports. The topology (`app:`) and the release's Procfile declare what runs."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, ClassVar, Literal

from primetime.rolespec import Endpoint, RoleSettings, text_shapes

_PROCESS_NAME = {
    "pattern": r"(?!(web|release|build)$)[A-Za-z0-9_][\w-]{0,39}",
    "like": "a worker's name in the Procfile",
}
_RELEASES = ("/srv/app", "/var/lib/primetime-app")  # a deploy brings them back


@dataclass(frozen=True)
class AppProcess(RoleSettings):
    """A process of the app, in two slots behind a proxy on the same host. The defaults are those of `web`."""

    packages: ClassVar[tuple[str, ...]] = ("haproxy", "python3")
    replaceable_files: ClassVar[tuple[str, ...]] = _RELEASES
    sysctls: ClassVar[Mapping[str, int]] = {"net.core.somaxconn": 4096, "net.ipv4.tcp_max_syn_backlog": 4096}

    port: int = 8100  # port for visitors
    slot_ports: tuple[int, ...] = (8101, 8102)  # $PORT of the process in each slot
    metrics_port: int = 8109  # port of the proxy's metrics
    max_connections: int = 4000  # connections that the proxy accepts at once
    open_files: int = 16_384  # limit of open files
    request_timeout_s: int = 60  # how long the app may send nothing during a request
    # how long an idle connection to the proxy stays open; the app gets a new one for each request
    keepalive_timeout_s: int = 75
    tunnel_timeout_s: int = 3600  # how long an idle WebSocket stays open

    def closed_ports(self) -> tuple[int, ...]:
        return self.slot_ports  # apps for Heroku listen on every address


@dataclass(frozen=True)
class AppWeb(AppProcess):
    """The app's process `web`, in two slots behind a proxy on the same host."""

    group: ClassVar[str] = "app_web"
    services: ClassVar[tuple[str, ...]] = ("primetime-app-web",)  # the proxy; the slots change with each release
    validated_with: ClassVar[tuple[str, ...]] = ("moto",)
    validate_memory_mb: ClassVar[int] = 512

    # where TLS ends; it follows from the app's `names` and from `acm_certificate`, so do not set it
    tls: Literal["", "proxy", "balancer"] = ""
    has_balancer: bool = False  # it follows from the role `balancer`, so do not set it
    https_port: int = 8143  # port for visitors with HTTPS
    threads: int = 1  # threads of the proxy; each needs a free core, because they spin while they wait for each other
    https_keepalive_timeout_s: int = 3  # replaces keepalive_timeout_s if the app has names
    # port for HTTPS under the app's names, behind your own load balancer; 0: the port of the cluster's balancer or host
    public_port: int = field(default=0, metadata={"follows": "collector_public_port"})
    # addresses or networks of your own load balancers, which may use the two ports with the PROXY protocol, and for
    # an app without names may set X-Forwarded-Proto
    balancers: tuple[str, ...] = field(default=(), metadata=text_shapes.NETWORK)
    proxied_port: int = 8103  # port for balancers, with the PROXY protocol
    proxied_https_port: int = 8144  # the same for visitors with HTTPS
    # the balancer on EC2 uses these two ports, so that viewers' connections never collide; by default on with a
    # given certificate
    proxy_protocol: bool = False
    role_port: int = 8108  # on EC2: loopback port at which the app's processes get their limited IAM role

    def ways_in(self) -> list[Endpoint]:
        """The ports for visitors. Those that are not public expect the PROXY protocol."""
        public = ["public", "balancer", "controller"]
        balancers = ["balancer", *(each if "/" in each else f"{each}/32" for each in self.balancers)]
        ways = [Endpoint("http", self.port, open_to=public, protocol="http")]
        if self.tls == "proxy":
            ways.append(Endpoint("https", self.https_port, open_to=public, protocol="tls"))
        if self.tls == "balancer":
            ways.append(Endpoint("https", self.proxied_https_port, open_to=balancers, by_name=False))
        if self.has_balancer or self.balancers or self.proxy_protocol:
            ways.append(Endpoint("proxied", self.proxied_port, open_to=balancers, by_name=False))
            if self.tls == "proxy":
                ways.append(Endpoint("proxied-https", self.proxied_https_port, open_to=balancers, by_name=False))
        return ways

    def exposes(self) -> list[Endpoint]:
        return [
            *self.ways_in(),
            Endpoint(
                "metrics",
                self.metrics_port,
                open_to=["monitoring", "controller"],
                protocol="http",
                scrape="/metrics",
            ),
        ]


@dataclass(frozen=True)
class AppWorker(AppProcess):
    """The app's process `worker`, also in two slots, and the service that delivers messages of queues to it."""

    group: ClassVar[str] = "app_worker"
    services: ClassVar[tuple[str, ...]] = ("primetime-app-worker", "primetime-app-jobs")
    sysctls: ClassVar[Mapping[str, int]] = {}
    needed_for_votes: ClassVar[bool] = False

    port: int = 8110  # port of the proxy that passes jobs to the app
    slot_ports: tuple[int, ...] = (8111, 8112)  # $PORT of the process in each slot
    metrics_port: int = 8118  # port of the proxy's metrics
    max_connections: int = 200  # connections that the proxy accepts at once
    open_files: int = 1024  # limit of open files
    request_timeout_s: int = 43_200  # time limit of a job; SQS lets a consumer keep a message no longer
    jobs_port: int = 8119  # metrics of this host's jobs
    at_once: int = 2  # messages that this host handles at the same time

    def exposes(self) -> list[Endpoint]:
        return [
            Endpoint("worker", self.port, protocol="http", loopback=True),
            Endpoint("front", self.metrics_port, protocol="http", loopback=True),
            Endpoint("jobs", self.jobs_port, open_to=["monitoring", "controller"], protocol="http", scrape="/metrics"),
        ]


@dataclass(frozen=True)
class AppPlainProcess(RoleSettings):
    """A process of the app's Procfile that has no port, such as a worker of Celery or Sidekiq."""

    group: ClassVar[str] = "app_process"
    services: ClassVar[tuple[str, ...]] = ("primetime-app-process",)
    replaceable_files: ClassVar[tuple[str, ...]] = _RELEASES
    packages: ClassVar[tuple[str, ...]] = ("python3",)
    needed_for_votes: ClassVar[bool] = False
    validate_settings: ClassVar[Mapping[str, Any]] = {"app_process_name": "clock"}

    # its name in the Procfile
    name: str = field(default="worker", metadata=_PROCESS_NAME)


@dataclass(frozen=True)
class AppPython(RoleSettings):
    """The runtime of an app in Python. Each host of an app is in the group of its runtime."""

    group: ClassVar[str] = "app_python"
    packages: ClassVar[tuple[str, ...]] = ("python3",)


@dataclass(frozen=True)
class AppNode(RoleSettings):
    """The runtime of an app in JavaScript."""

    group: ClassVar[str] = "app_node"
    packages: ClassVar[tuple[str, ...]] = ("nodejs",)


@dataclass(frozen=True)
class AppRuby(RoleSettings):
    """The runtime of an app in Ruby."""

    group: ClassVar[str] = "app_ruby"
    packages: ClassVar[tuple[str, ...]] = ("ruby", "ruby-bundler")


@dataclass(frozen=True)
class AppJava(RoleSettings):
    """The runtime of an app on the JVM. Two slots share the heap."""

    group: ClassVar[str] = "app_java"
    packages: ClassVar[tuple[str, ...]] = ("default-jre-headless",)
    heap_weight: ClassVar[int] = 1
    reserved_mb: ClassVar[int] = 150  # for the second JVM and the proxy


SETTINGS = (AppWeb, AppWorker, AppPlainProcess, AppPython, AppNode, AppRuby, AppJava)
