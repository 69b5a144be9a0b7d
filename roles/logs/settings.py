"""Logs: their settings and ports."""

from dataclasses import dataclass
from typing import ClassVar

from primetime.rolespec import Endpoint, RoleSettings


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
    max_mb: int = 1024  # size limit for the logs of all hosts together; the oldest are deleted first
    max_days: int = 0  # age at which logs are deleted; 0: only their size is limited

    def exposes(self) -> list[Endpoint]:
        return [Endpoint("upload", self.port, open_to=["logs_sender"])]


@dataclass(frozen=True)
class LogsSender(RoleSettings):
    """Sends a host's journal. It runs on every host if a topology has a log store."""

    group: ClassVar[str] = "logs_sender"
    watches: ClassVar[str] = "base"
    watched_for: ClassVar[str] = "logs/store"
    services: ClassVar[tuple[str, ...]] = ("primetime-logs-sender",)
    packages: ClassVar[tuple[str, ...]] = ("python3",)
    needed_for_votes: ClassVar[bool] = False

    batch_kb: int = 1024  # size limit of a request
    wait_ms: int = 500  # time to collect more lines before a request


SETTINGS = (LogsStore, LogsSender)
