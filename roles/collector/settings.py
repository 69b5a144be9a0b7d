"""Collector: its settings and ports."""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import ClassVar, Literal

from primetime.rolespec import Endpoint, RoleSettings, Secret, text_shapes

# The web view of an app has a scheme of its own, such as capacitor://localhost. "htps" is a typo.
ORIGIN = {
    "pattern": r"\*|(https?|(?!ht|file:)[a-z][a-z0-9+.-]*)://([a-z0-9._-]+|\[[0-9a-f:]+\])(:[0-9]+)?",
    "like": "an origin like https://vote.example.org, or *",
}

NAME = {"pattern": r"[a-z0-9*][a-z0-9.-]*", "like": "a name or an IPv4 address, like vote.example.test"}

SPARE = 100  # connections of a worker for checks and metrics, and its open files for the spool
USABLE_SHARE = 15 / 16  # of worker_connections; above it, nginx closes idle connections


@dataclass(frozen=True)
class Collector(RoleSettings):
    """nginx with a Lua handler. It responds with 204 after it has written the events and synced them to disk."""

    group: ClassVar[str] = "collector"
    services: ClassVar[tuple[str, ...]] = ("primetime-collector",)
    probe: ClassVar[str] = "/ready"
    needs_on_host: ClassVar[tuple[str, ...]] = ("shipper",)  # nothing else takes events out of its spool
    # libluajit2 is listed because apt might choose another LuaJIT, which does not work with this module
    packages: ClassVar[tuple[str, ...]] = (
        *("nginx", "libnginx-mod-http-lua", "lua-resty-core", "libluajit2-5.1-2"),
        "e2fsprogs",  # creates the file system of a spool volume
    )
    # here the package libluajit-5.1-2 is OpenResty's LuaJIT
    packages_on: ClassVar[Mapping[str, tuple[str, ...]]] = dict.fromkeys(
        ("trixie", "resolute"), ("nginx", "libnginx-mod-http-lua", "lua-resty-core", "libluajit-5.1-2", "e2fsprogs")
    )
    validate_memory_mb: ClassVar[int] = 512

    # length of the queue for new connections in a burst; the kernel limits nginx's backlog to this value
    sysctls: ClassVar[Mapping[str, int]] = {"net.core.somaxconn": 4096, "net.ipv4.tcp_max_syn_backlog": 4096}

    secrets: ClassVar[tuple[Secret, ...]] = (
        Secret(
            "collector_certificate",
            "the certificate chain that phones see, and its key, in one PEM",
            "collectors reload it without closing a connection",
            random_bytes=0,
            readers=("collector_renewer",),
            when="certificate_is_given",
        ),
        Secret(
            "collector_tickets",
            "encrypts TLS session tickets, with which phones resume a session on any collector",
            "collectors restart one after the other",
            when="certificate_is_given",
        ),
        Secret(
            "collector_acme_eab",
            "the key id of the ACME issuer's external account binding, and after a space its HMAC key",
            "the next renewal uses a new ACME account",
            random_bytes=0,
            readers=("collector_renewer",),
            when="acme_eab",
            only_readers=True,
        ),
        *(
            Secret(
                name,
                "signs viewers' tokens in the app's backend",
                "collectors reload it without closing a connection, and tokens of the replaced key stop working",
                readers=("stream", "monitoring_ready"),
                when="checks_tokens",
                held_by="the app's backend",
            )
            for name in ("collector_token_key", "collector_token_key_2")
        ),
    )

    port: int = 8080  # port for phones with plain HTTP
    # "own": signed by this machine's own CA, for demos; "given": the secret collector_certificate; "": no HTTPS, which
    # mobile apps and pages served over HTTPS require
    certificate: Literal["", "own", "given"] = ""
    https_port: int = 8443  # port for phones with HTTPS
    tls_1_2: bool = True  # also offer TLS 1.2, the newest version of Android 9 and older; off: only TLS 1.3
    # host names for phones; an own certificate also includes addresses
    names: tuple[str, ...] = field(default=(), metadata=NAME)
    # port of these names, if your own load balancer passes TCP on to the collectors; `show ready` and `rehearse` then
    # connect there; 0: phones use the port of the cluster's balancer or collectors
    public_port: int = 0
    certificate_days: int = 398  # lifetime of an own certificate; browsers accept no longer period
    # also accept plain HTTP from phones; always the case without a certificate, and by default off with a given one,
    # with acm_certificate or with hardened
    plain: bool = True
    # the ACME server from which `certificate renew` gets a certificate
    acme_directory: str = "https://acme-v02.api.letsencrypt.org/directory"
    acme_dns: str = ""  # the DNS provider (route53, cloudflare, ...) or the path of a program that proves the names
    acme_eab: bool = False  # the issuer needs an external account binding, which is in the secret of this name
    acme_email: str = ""  # your address, for the issuer
    acme_wait_s: int = 60  # time until the issuer can see a new record; Route 53 guarantees 60
    # "scheduled": on EC2, the monitoring host renews the certificate, and collectors install it between shows
    renewal: Literal["manual", "scheduled"] = "manual"
    metrics_port: int = 9145  # port of its metrics
    workers: int = 2  # processes; 0: one per core; on EC2, the default is the `cores` of its group
    # phones that one collector holds; nginx's limits and the calendar follow it; 0: as many as fit into the host's
    # memory, from 2,000 to 36,000
    connections: int = field(default=0, metadata={"least": 0, "like": "a whole number, for example 36000"})
    # connections of each worker, or more if `connections` needs more
    worker_connections: int = 16_384
    # limit of open files of each worker, or more if `connections` needs more; a container may limit this to 20,000
    open_files: int = 65_536
    body_max_kb: int = 256  # maximum size of a request, part of the documented API
    client_timeout_s: int = 10  # longest pause within a request
    body_deadline_s: int = 30  # time limit for a complete body: 256 KiB at 70 kbit/s
    # how long an idle connection stays open; a new one takes twenty times the CPU time of an event
    keepalive_timeout_s: int = 330
    # tokens of viewers, signed by the app's backend: "counted" accepts all events and counts in a metric; "marked" also
    # stores those without a valid token as unverified, and their votes are counted apart; "required" refuses them
    tokens: Literal["off", "counted", "marked", "required"] = "off"
    # events that a viewer may send in ten seconds, with required tokens; the further votes of a poll with
    # votes_per_viewer come on top
    token_events: int = 100
    # refuse a phone that has waited this long for its TLS handshake, since it will soon give up; 0: never
    handshake_wait_ms: int = 2000
    retry_after_s: int = 1  # value of Retry-After in a 503
    # origins of web pages that may send events and read the responses, besides the app's `names`; "*": any
    origins: tuple[str, ...] = field(default=(), metadata=ORIGIN)
    commit_deadline_ms: int = 2000  # maximum time that a request waits for the disk
    # a group with fewer requests waits for more, until commit_rest_ms after the start of the last commit; 0: never
    commit_small: int = 16
    commit_rest_ms: int = 2  # how long a small group waits, from the start of the last commit
    shutdown_timeout_s: int = 10  # time for incomplete requests when the collector stops

    spool_path: str = field(default="/var/spool/primetime", metadata=text_shapes.PATH)  # folder of the spool
    # size of the spool at which requests get a 503: 27 million events of 150 bytes, for an outage of the shipper or the
    # store; the default grows to a quarter of a server's disk, and on EC2 it is 850 for each of `spool_gb`
    spool_budget_mb: int = 4096
    segment_mb: int = 64  # size at which a segment is sealed
    # space of a segment that is filled with zeros in advance, so that a sync writes only events; as much as
    # the last segment needed, if that was more; 0: none, for copy-on-write file systems
    segment_filled_mb: int = 16
    segment_fill_ms: int = 500  # time limit for writing those zeros, so that a burst does not wait for a slow disk
    segment_age_s: int = 10  # age at which a segment is sealed

    nice: int = -5  # nice value; accepting events has priority over the shipper
    cpu_weight: int = 1000  # priority between control groups; systemd's default is 100

    def __post_init__(self) -> None:
        """Raise nginx's limits in their fields, which a project's own templates read too."""
        if self.connections:
            share = self.connections / (self.workers or 1)  # the host's cores are unknown here
            fullest = share + 4 * math.sqrt(share)  # a hash distributes them: four standard deviations
            limit = max(self.worker_connections, math.ceil((fullest + SPARE) / USABLE_SHARE))
            object.__setattr__(self, "worker_connections", limit)
            object.__setattr__(self, "open_files", max(self.open_files, limit + SPARE))

    @property
    def certificate_is_given(self) -> bool:
        return self.certificate == "given"

    @property
    def checks_tokens(self) -> bool:
        return self.tokens != "off"

    @staticmethod
    def judge_probe(answer: str) -> str:
        head, _, reason = answer.partition("\r\n\r\n")
        is_refusal = head.partition(" ")[2].startswith("5")
        return f"collector is not ready ({reason.strip()})" if is_refusal else ""

    def exposes(self) -> list[Endpoint]:
        plain = ["public", "balancer", "controller"]
        if self.certificate and not self.plain:
            plain = ["balancer", "controller", "monitoring"]  # they check whether it is ready
        https = [Endpoint("https", self.https_port, open_to=["public", "balancer", "controller"], protocol="tls")]
        return [
            Endpoint("http", self.port, open_to=plain, protocol="http"),
            *(https if self.certificate else []),
            Endpoint(
                "metrics",
                self.metrics_port,
                open_to=["monitoring", "controller"],
                protocol="http",
                scrape="/metrics",
            ),
        ]


@dataclass(frozen=True)
class CollectorRenewer(RoleSettings):
    """Renews the collectors' certificate by ACME from a timer on the monitoring host, if `renewal` is scheduled."""

    group: ClassVar[str] = "collector_renewer"
    watches: ClassVar[str] = "monitoring"
    watched_for: ClassVar[str] = "collector_renewal: scheduled"
    packages: ClassVar[tuple[str, ...]] = ("python3",)
    packages_on: ClassVar[Mapping[str, tuple[str, ...]]] = {"jammy": ("python3.11",)}

    secrets: ClassVar[tuple[Secret, ...]] = (
        Secret(
            "collector_renewer_dns",
            "the API key of collector_acme_dns, and after a space its second part, if it has one",
            "the next renewal uses it",
            random_bytes=0,
            when="needs_key",
        ),
    )

    # the DNS provider or program that proves the names
    dns: str = field(default="", metadata={"follows": "collector_acme_dns"})
    every_s: int = 21_600  # time between two checks whether the certificate is due

    @property
    def needs_key(self) -> bool:
        """Route 53 uses the host's IAM role, and a program has its own credentials."""
        return self.dns not in ("", "route53") and "/" not in self.dns


@dataclass(frozen=True)
class CollectorInstaller(RoleSettings):
    """Installs a renewed certificate on each collector, if `renewal` is scheduled."""

    group: ClassVar[str] = "collector_installer"
    watches: ClassVar[str] = "collector"
    watched_for: ClassVar[str] = "collector_renewal: scheduled"
    packages: ClassVar[tuple[str, ...]] = ("python3",)
    packages_on: ClassVar[Mapping[str, tuple[str, ...]]] = {"jammy": ("python3.11",)}

    every_s: int = 600  # time between two comparisons of the served certificate with the secret


SETTINGS = (Collector, CollectorRenewer, CollectorInstaller)
