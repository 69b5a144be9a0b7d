"""Runs the shipper as a process between a spool, a Redis and a gateway."""

import contextlib
import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from bench.ports import free_port
from primetime.core.files import write_json
from primetime.data.storage.tables import forgotten
from tests.support.hbase.gateway import GatewayServer
from tests.support.servers.collector_server import Server, collector, kill_group
from tests.support.servers.redis_server import RedisServer
from tests.support.shipping import SHOW, Writer, event, shipper_config
from tests.support.waiting import wait_for

TIMEOUT_S = 60


class Shipper:
    """A spool, the two stores it is shipped to, and the shipper's processes."""

    def __init__(self, folder: Path) -> None:
        self.spool, self.run = folder / "spool", folder / "run"
        self.spool.mkdir()
        self.run.mkdir()
        write_json(self.run / forgotten.FILE, forgotten.ForgottenViewers().to_json())  # as if HBase had answered once
        self.gateway = GatewayServer()
        self.redis_folder = folder / "redis"
        self.redis_folder.mkdir()
        self.redis_port = free_port()
        self.redis: RedisServer | None = None
        self.config = folder / "shipper.toml"
        self.grace_s = 3600
        self.metrics_port = 0  # nobody is told metrics
        self.processes: list[subprocess.Popen[str]] = []

    def write_config(self, **changes: Any) -> None:
        """`changes` overrides a key, or settings of a sink. None removes a sink's table."""
        hbase = {"hosts": ["127.0.0.1"], "port": self.gateway.port, "timeout_s": 30, "dead_letters": 10_000}
        redis = {"host": "127.0.0.1", "port": self.redis_port, "user": "shipper"}
        password = {"password": str(self.redis_folder / "redis.password")}
        courtesy = {"grace_s": 3600, "nice": 19, "waits_s": 10, "share": 0.1}
        values: dict[str, Any] = {
            "spool": str(self.spool),
            "run": str(self.run),
            "poll_active_ms": 5,
            "poll_idle_ms": 50,
            "metrics_address": "127.0.0.1" if self.metrics_port else "",
            "metrics_port": self.metrics_port,
            "hbase": {"lanes": 2, "batch_events": 100, **hbase},
            "redis": {"lanes": 1, "batch_events": 100, **redis, **password, **courtesy},
        }
        for name, value in changes.items():
            if value is None:
                del values[name]
            else:
                values[name] = values.get(name, {}) | value if isinstance(value, dict) else value
        self.config.write_text(shipper_config(**values))

    def start_redis(self) -> None:
        self.redis = RedisServer(self.redis_folder, self.redis_port)

    def start(self, *options: str, **changes: Any) -> subprocess.Popen[str]:
        self.write_config(**changes)
        command = [sys.executable, "-m", "primetime.agents.shipper", "--config", str(self.config), *options]
        process = subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, start_new_session=True
        )
        self.processes.append(process)
        return process

    def status(self) -> dict[str, Any]:
        """The last status. This waits for the first one, which may come after the first events are shipped."""
        file = self.run / "status.json"
        wait_for(file.exists, "the shipper's status")
        return dict(json.loads(file.read_text()))

    def segments(self) -> list[str]:
        return sorted(path.name for path in self.spool.iterdir() if path.suffix in (".open", ".sealed", ".closed"))

    def counted(self) -> int:
        assert self.redis
        return int(self.redis.client().get(f"total:{SHOW}") or 0)

    @contextlib.contextmanager
    def collector(self, **overrides: Any) -> Iterator[Server]:
        """A collector whose spool is shipped. The shipper writes there, so it ends before the spool is removed."""
        with collector(**overrides) as server:
            self.spool = server.spool
            try:
                yield server
            finally:
                for process in self.processes:
                    kill_group(process)

    def close(self) -> None:
        for process in self.processes:
            kill_group(process)
            assert process.stdout
            process.stdout.close()
        if self.redis:
            self.redis.kill()


@pytest.fixture
def shipper(tmp_path: Path) -> Iterator[Shipper]:
    shipper = Shipper(tmp_path)
    yield shipper
    shipper.close()


def fill(spool: Path, segments: int, events: int = 50, workers: int = 2) -> list[bytes]:
    """Write sealed segments of several workers, and return their events."""
    numbers = iter(range(segments * events * workers))
    written = []
    for worker in range(workers):
        for number in range(1, segments + 1):
            these = [event(next(numbers)) for _ in range(events)]
            Writer(spool, number, worker).write(*these).seal()
            written += these
    return sorted(written)


def lanes_of(process: subprocess.Popen[str]) -> list[int]:
    children = Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()
    return [int(child) for child in children]
