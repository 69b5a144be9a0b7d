"""Logs: their settings and ports."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, ClassVar, Literal

from primetime.rolespec import Endpoint, RoleSettings, Secret, java_settings, log_files

_PLACE = {  # the job's unit hides the excluded folders
    "pattern": r"(?a)s3://[a-z0-9][a-z0-9.-]{1,61}[a-z0-9](/[\w./=-]*)?|hdfs://([a-zA-Z0-9.-]+:\d+)?/[\w./=-]+"
    r"|/(?!(home|root|tmp|var/tmp)(/|$))[\w./=-]+",
    "like": "s3://BUCKET/PREFIX, hdfs:///FOLDER, hdfs://NAMENODE:PORT/FOLDER, "
    "or an absolute path outside of /home, /root, /tmp and /var/tmp, all without spaces and escapes such as %Y",
}
_ENDPOINT = {"pattern": r"(?a)https?://[\w.-]+(:\d{1,5})?/?", "like": "a URL like https://s3.example.org:9000"}
_KMS_KEY = {"pattern": r"arn:[\w-]+:kms:[\w-]+:\d{12}:key/[\w-]+", "like": "the ARN of a KMS key, not of an alias"}


@dataclass(frozen=True)
class LogsStore(RoleSettings):
    """Stores the journals of all hosts. Use the monitoring host, which still answers if the store fails."""

    group: ClassVar[str] = "logs_store"
    services: ClassVar[tuple[str, ...]] = ("primetime-logs-store",)
    packages: ClassVar[tuple[str, ...]] = ("systemd-journal-remote",)
    single: ClassVar[bool] = True
    data_dirs: ClassVar[tuple[str, ...]] = ("/var/lib/primetime-logs-store",)
    needed_for_votes: ClassVar[bool] = False
    validate_memory_mb: ClassVar[int] = 128

    port: int = 19532  # port for the hosts' senders; systemd's default
    max_mb: int = (
        1024  # size limit for the logs of all hosts together; up to twice that while lines wait for the archive
    )
    # age at which logs are deleted, by default the topology's keep_days; 0: only their size is limited
    max_days: int = 0

    def exposes(self) -> list[Endpoint]:
        return [Endpoint("upload", self.port, open_to=["logs_sender"])]


@dataclass(frozen=True)
class LogsSender(RoleSettings):
    """Sends a host's journal and log files. It runs on every host if a topology has a log store."""

    group: ClassVar[str] = "logs_sender"
    watches: ClassVar[str] = "base"
    watched_for: ClassVar[str] = "logs/store"
    services: ClassVar[tuple[str, ...]] = ("primetime-logs-sender",)
    replaceable_files: ClassVar[tuple[str, ...]] = ("/var/lib/primetime-logs-sender",)  # its position
    packages: ClassVar[tuple[str, ...]] = ("python3",)
    needed_for_votes: ClassVar[bool] = False

    batch_kb: int = 1024  # size limit of a request
    wait_ms: int = 500  # time to collect more lines before a request
    # log files to send, as in `shop: {path: /var/log/shop/*.log}`; further keys are `starts`, `exclude` and `begin`
    files: dict[str, Any] = field(default_factory=dict, metadata={"validator": log_files.require_valid})


@dataclass(frozen=True)
class LogsArchive(RoleSettings):
    """Archives the log store from a timer on its host, if `logs_archive_to` is set."""

    group: ClassVar[str] = "logs_archive"
    watches: ClassVar[str] = "logs_store"
    watched_for: ClassVar[str] = "logs/archive"
    services: ClassVar[tuple[str, ...]] = ("primetime-logs-room",)
    packages: ClassVar[tuple[str, ...]] = ("python3",)
    packages_on: ClassVar[Mapping[str, tuple[str, ...]]] = {"jammy": ("python3.11",)}
    needed_for_votes: ClassVar[bool] = False
    secrets: ClassVar[tuple[Secret, ...]] = (
        Secret(
            "logs_archive_aws_keys",
            "`ID:SECRET`, an AWS access key that may list, read and write in the archive of the logs",
            "the archive's job uses it from its next run on",
            random_bytes=0,
            when="keys_are_given",
        ),
    )

    # place of the archive; a folder is on the log store's host. Empty: no archive
    to: str = field(default="", metadata=_PLACE)
    region: str = ""  # region of the bucket; Amazon's S3 needs none
    endpoint: str = field(default="", metadata=_ENDPOINT)  # URL of the S3 server; empty for Amazon's
    kms_key: str = field(default="", metadata=_KMS_KEY)  # ARN of the objects' KMS key; empty for the bucket's default
    # AWS credentials. "role": those of the EC2 machine's role; elsewhere "given": the secret logs_archive_aws_keys
    keys: Literal["role", "given"] = "role"
    room_port: int = 19533  # port on which senders ask whether the log store has room for log files

    def exposes(self) -> list[Endpoint]:
        return [Endpoint("room", self.room_port, open_to=["logs_sender"])]

    @property
    def keys_are_given(self) -> bool:
        return self.keys == "given"


@dataclass(frozen=True)
class LogsHdfs(RoleSettings):
    """Hadoop's client on the log store's host, if `logs_archive_to` is in HDFS."""

    group: ClassVar[str] = "logs_hdfs"
    firewall_users: ClassVar[tuple[str, ...]] = ("primetime-logs-archive",)
    watches: ClassVar[str] = "logs_store"
    watched_for: ClassVar[str] = "logs/hdfs"
    packages: ClassVar[tuple[str, ...]] = ("default-jre-headless",)
    packages_on: ClassVar[Mapping[str, tuple[str, ...]]] = java_settings.PACKAGES_ON
    needed_for_votes: ClassVar[bool] = False


SETTINGS = (LogsStore, LogsSender, LogsArchive, LogsHdfs)
