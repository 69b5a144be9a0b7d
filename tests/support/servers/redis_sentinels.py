"""Runs a primary, a replica and Sentinels on loopback, with the role's own templates and start scripts."""

import contextlib
import subprocess
from pathlib import Path
from typing import Any

import redis

from bench.ports import free_port
from primetime.converge.operations import rendered
from primetime.data.storage import REDIS_PRIMARY
from primetime.data.storage.counts.client import Login, connect, through_sentinels
from primetime.topology.secrets.value import Value
from roles.redis.settings import Redis, RedisSentinel
from tests.support.servers.programs import program, with_servers_in_path
from tests.support.waiting import wait_for

PASSWORDS = {user: f'of "{user}' for user in ("shipper", "monitoring", "controller", "replica", "sentinel")}
HASHES = {user: Value(user, text).sha256 for user, text in PASSWORDS.items()}


class Host:
    """One address of 127.0.0.0/8, with a Redis, a Sentinel, or both."""

    def __init__(self, cluster: Replicated, number: int, *, redis: bool) -> None:
        self.address, self._cluster, self._redis = f"127.0.77.{number}", cluster, redis
        self.folder = cluster.folder / str(number)
        self.folder.mkdir()
        self.processes: list[subprocess.Popen[bytes]] = []
        for user in ("replica", "sentinel"):
            (self.folder / f"{user}.password").write_text(PASSWORDS[user])
        (self.folder / "users.acl").write_text(_users("users.acl.j2"))
        (self.folder / "sentinel").mkdir()
        (self.folder / "sentinel.acl").write_text(rendered("templates/redis/sentinel.acl.j2", **HASHES).text)

    @property
    def _cluster_values(self) -> dict[str, Any]:
        return {
            "watched": REDIS_PRIMARY,
            "servers": [host.address for host in self._cluster.hosts if host._redis],
            "port": self._cluster.redis.port,
            "sentinels": [host.address for host in self._cluster.hosts],
            "sentinel_port": self._cluster.sentinel.port,
        }

    def start(self) -> None:
        self.start_redis()
        self.start_sentinel()

    def start_redis(self) -> None:
        """Run the steps of the unit, which may wait for another host."""
        places, everybody = {"data": self.folder, "config": self.folder / "written.conf"}, self._cluster_values
        if self._redis:
            template = rendered(
                "templates/redis/redis.conf.j2",
                **{"redis": self._cluster.redis, "address": self.address, "maxmemory_mb": 64, "replicas": 1},
            ).text
            written = template.replace("/run/primetime-redis", str(self.folder))
            written = written.replace("/var/lib/primetime-redis", str(self.folder)).replace("supervised systemd", "")
            places["config"].write_text(written)
            self._run("repair.sh.j2", "start", data=self.folder)
            self._run(
                "follow.sh.j2",
                **{**places, **everybody, "password": self.folder / "replica.password", "address": self.address},
            )
            self._start("redis.conf")

    def start_sentinel(self) -> None:
        everybody = self._cluster_values
        places = {"config": self.folder / "written-sentinel.conf", "data": self.folder / "sentinel"}
        template = rendered(
            "templates/redis/sentinel.conf.j2",
            **{
                "sentinel": self._cluster.sentinel,
                "address": self.address,
                "watched": REDIS_PRIMARY,
                "data": places["data"],
            },
        ).text
        places["config"].write_text(template.replace("supervised systemd", ""))
        self._run(
            "sentinel.sh.j2",
            **{**places, **everybody, "password": self.folder / "sentinel.password"},
            **{"quorum": 2, "users": self.folder / "sentinel.acl"},
        )
        self._start("sentinel/sentinel.conf", "--sentinel")

    def _run(self, template: str, *words: str, **values: Any) -> None:
        command = [
            "sh",
            "-c",
            rendered(f"primetime/agents/standalone/redis/{template}", **values).text,
            template,
            *words,
        ]
        with (self.folder / "log").open("ab") as log:
            subprocess.run(command, env=with_servers_in_path(), stdout=log, check=True, timeout=240)

    def _start(self, *words: str) -> None:
        with (self.folder / "log").open("ab") as log:
            command = [program("redis-server"), *words]
            self.processes.append(subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log))

    def kill(self) -> None:
        """Kill the host's processes, as a power failure would."""
        for process in self.processes:
            process.kill()
            process.wait()
        self.processes.clear()

    def client(self, user: str = "controller") -> redis.Redis:
        return connect(Login(user, lambda: PASSWORDS[user]), host=self.address, port=self._cluster.redis.port)


class Replicated:
    """Three hosts: two with a Redis, each with a Sentinel."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.redis, self.sentinel = Redis(port=free_port()), RedisSentinel(port=free_port())
        self.hosts: list[Host] = []
        for number in (1, 2, 3):
            self.hosts.append(Host(self, number, redis=number < 3))
        for host in self.hosts:
            host.start()
        wait_for(self.is_complete, "a replica that follows, known to every Sentinel")

    def client(self, user: str = "controller") -> redis.Redis:
        sentinels = [(host.address, self.sentinel.port) for host in self.hosts]
        return through_sentinels(Login(user, lambda: PASSWORDS[user]), sentinels, answers_s=2)

    def primary(self) -> Host:
        """The host whose Redis reports that it is the primary."""
        for host in self.hosts[:2]:
            with contextlib.suppress(redis.RedisError):
                if host.client().info("replication")["role"] == "master":
                    return host
        raise redis.ConnectionError("none")

    def is_complete(self) -> bool:
        with contextlib.suppress(redis.RedisError):
            replication = self.primary().client().info("replication")
            return (
                replication["connected_slaves"] == 1
                and replication["slave0"]["state"] == "online"
                and all(map(self._knows_all, self.hosts))
            )
        return False

    def _knows_all(self, host: Host) -> bool:
        view = self.ask_sentinel(host)
        return (view["num-slaves"], view["num-other-sentinels"]) == (1, 2)

    def ask_sentinel(self, host: Host) -> dict[str, Any]:
        """The fields of the primary, as the host's Sentinel knows them."""
        login = Login("controller", lambda: PASSWORDS["controller"])
        with contextlib.closing(connect(login, host=host.address, port=self.sentinel.port)) as client:
            return client.sentinel_masters()[REDIS_PRIMARY]

    def close(self) -> None:
        for host in self.hosts:
            host.kill()


def _users(template: str) -> str:
    lines = rendered(f"templates/redis/{template}", **HASHES).text.splitlines()
    return "".join(f"{line}\n" for line in lines if line.startswith("user "))
