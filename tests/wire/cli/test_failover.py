"""Commands work with a gateway or a host of Redis stopped, and between `secret rotate` and the converge.

Commands, clients, Redis and its Sentinels are real. The gateway has its tables in memory, and there is no ssh.
"""

import json
import shutil
import socket
import sys
import threading
from contextlib import ExitStack, chdir, suppress
from importlib import import_module

import psycopg
import pytest

from primetime import cli
from primetime.core import ssh
from primetime.core.paths import REPO
from primetime.core.terminal.console import Console
from primetime.data.storage.polls import in_redis
from primetime.data.storage.tables import forgotten
from primetime.inventory.clients.warehouse import _log_in
from primetime.inventory.live import live
from primetime.inventory.model import STOPPED, HostAccess, Inventory
from primetime.topology import load
from primetime.topology.secrets import earlier
from primetime.topology.secrets import topology as secrets
from tests.support.backups import SHOWS, STORE_TOPOLOGY
from tests.support.hbase.backup_gateway import BackupGateway
from tests.support.servers.postgres_server import PostgresServer
from tests.support.servers.redis_sentinels import PASSWORDS, Replicated
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.release, pytest.mark.usefixtures("no_local_hosts")]

OLD, SHOW = SHOWS
STOPPED_GATEWAY = "127.0.77.9"
TOPOLOGY = """\
name: failover
provider: nspawn
image: bookworm
shows: [{show}]
polls: {{final: [a, b]}}
groups:
  store:
    {{roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver], count: 1, memory_mb: 2816}}
  gateway: {{roles: [hbase/thrift], count: 2, memory_mb: 1024}}
  redis: {{roles: [redis, redis/sentinel], count: 2, memory_mb: 512}}
  third: {{roles: [redis/sentinel], count: 1, memory_mb: 256}}
settings: {{hbase_thrift_port: {gateway}, redis_port: {redis}, redis_sentinel_port: {sentinel}}}
"""
COMMANDS = (
    "ledger reconcile --apply",
    "ledger reconcile",
    "ledger accept --yes",  # the store's segments have gaps in their numbers
    "ledger",
    "ledger deadletters list",
    "ledger deadletters replay",
    f"events {SHOW}",
    f"poll open {SHOW} final",
    f"poll token {SHOW}",
    f"poll close {SHOW} final",
    f"poll result {SHOW} final --wait",
    f"poll open {SHOW} final --again",
    f"show report {SHOW}",
    f"archive {SHOW} --to archive",
    "backup --to backups",
    "restore --from backups",
    "backup retire --to backups",
)
ERASURES = ("forget anna --yes", f"show delete {OLD} --yes")


class Cluster(ExitStack):
    def __init__(self, folder, redis, patch, capfd):
        super().__init__()
        self.redis, self.gateway, self.down, self._capfd = redis, BackupGateway(), {}, capfd
        self.gateway.start()
        for show in SHOWS:
            self.gateway.hbase.ship(show, "anna", "ben")
        self.addresses = dict.fromkeys(("store-1", "gateway-1", "gateway-2"), "127.0.0.1")
        self.addresses |= zip(("redis-1", "redis-2", "third-1"), (host.address for host in redis.hosts), strict=True)
        patch.chdir(folder)
        patch.setenv("PRIMETIME_HOME", str(folder / "home"))
        ports = {"gateway": self.gateway.port, "redis": redis.redis.port, "sentinel": redis.sentinel.port}
        (folder / "t.yml").write_text(TOPOLOGY.format(show=SHOW, **ports))
        self.topology = load("t.yml")
        secrets.store(self.topology).set({"redis_controller": PASSWORDS["controller"]})
        for name in {"show_delete", "poll_actions", *(line.split()[0] for line in (*COMMANDS, *ERASURES))}:
            import_module(f"primetime.cli.{name}")
        import_module("primetime.shows.report.collect")
        for name, module in list(sys.modules.items()):
            if (
                name.startswith(("primetime.cli.", "primetime.workflows.", "primetime.shows."))
                and vars(module).get("live") is live
            ):
                patch.setattr(module, "live", self.inventory)
        patch.setattr(ssh.Host, "run", lambda *_: "")
        patch.setattr(forgotten, "PROPAGATION_S", 0)
        with redis.client() as client:
            client.delete("none", *client.keys())

    def inventory(self, topology):
        located = {name: HostAccess(address, "", "", "") for name, address in self.addresses.items()}
        return Inventory(topology, located, "127.0.0.0/8", (), down=self.down)

    def hang_up_like_ssh(self):
        """A forwarded port accepts a connection, and closes it if the host's port is closed."""
        listener = self.enter_context(socket.create_server((STOPPED_GATEWAY, self.gateway.port)))
        self.callback(listener.shutdown, socket.SHUT_RDWR)

        def serve():
            with suppress(OSError):
                while True:
                    listener.accept()[0].close()

        threading.Thread(target=serve, daemon=True).start()

    def run(self, line, code=0):
        exit_code = cli._run([*line.split(), "-t", "t.yml"], Console())
        text = "".join(self._capfd.readouterr())
        assert exit_code == code, f"{line}: {text}"
        return text

    def run_all(self, erasure_code=0):
        """Returns the output of the erasures."""
        for line in COMMANDS:
            code = 3 if line.startswith("show report") else 0  # the accepted loss may be of its show
            assert "has not recorded" not in self.run(line, code)
        shutil.rmtree("archive")  # `forget` would name it
        texts = [self.run(line, erasure_code) for line in ERASURES]
        assert [(event["show"], event["user"]) for event in map(json.loads, self.gateway.events())] == [(SHOW, "ben")]
        with self.redis.client() as client:
            assert in_redis.read(client, SHOW)
        return texts


@pytest.fixture(scope="module")
def replicated(tmp_path_factory):
    redis = Replicated(tmp_path_factory.mktemp("redis"))
    yield redis
    redis.close()


@pytest.fixture
def cluster(tmp_path, replicated, monkeypatch, capfd):
    with Cluster(tmp_path, replicated, monkeypatch, capfd) as cluster:
        yield cluster


@pytest.mark.parametrize(
    ("name", "is_forwarded"),
    [("gateway-1", False), ("gateway-1", True), pytest.param("gateway-2", True, marks=pytest.mark.release)],
)
def test_commands_work_with_a_gateway_stopped(cluster, name, is_forwarded):
    cluster.addresses[name] = STOPPED_GATEWAY
    if is_forwarded:
        cluster.hang_up_like_ssh()
    cluster.run_all()


def test_commands_work_between_rotations_and_the_converge(cluster):
    for _ in range(2):
        assert "earlier" not in cluster.run("secret rotate redis_controller --all --key")
    assert secrets.value(cluster.topology, "redis_controller").text != PASSWORDS["controller"]
    assert "earlier" not in cluster.run("secret list")
    cluster.run_all()


def test_the_warehouse_is_reached_with_the_password_that_it_still_has(tmp_path, monkeypatch, request):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    (tmp_path / "t.yml").write_text(f"{STORE_TOPOLOGY}  sql: {{roles: [warehouse], count: 1, memory_mb: 2048}}\n")
    topology, server = load(str(tmp_path / "t.yml")), PostgresServer()
    request.addfinalizer(server.remove)
    for password in (server.password, *(f"rotation-{number}" for number in range(earlier.MAX_VALUES))):
        earlier.replace(topology, {"warehouse_reader": password})
    with _log_in(server.conninfo("reader"), Inventory(topology, {}, "", ()), "warehouse_reader") as postgres:
        assert postgres.info.password == server.password
    earlier.replace(topology, {"warehouse_reader": "one too many"})
    with pytest.raises(psycopg.OperationalError, match="password authentication failed"):
        _log_in(server.conninfo("reader"), Inventory(topology, {}, "", ()), "warehouse_reader")


def test_a_refused_password_is_named_in_a_short_line(cluster):
    secrets.store(cluster.topology).set({"redis_controller": "of another cluster"})
    for text in (cluster.run(f"poll open {SHOW} final"), cluster.run("ledger reconcile", 1)):
        assert "refuses the password" in text
        assert "<" not in text
        assert max(map(len, text.splitlines())) < 300


@pytest.mark.parametrize("role", [pytest.param("replica", marks=pytest.mark.release), "primary"])
def test_commands_work_from_the_moment_when_a_host_of_redis_stops(cluster, role):
    redis = cluster.redis
    for host in redis.hosts:
        if not host.processes:
            with chdir(REPO):  # for its templates
                host.start()
    wait_for(redis.is_complete, "a replica that follows")
    number = redis.hosts.index(redis.primary()) ^ (role == "replica")
    redis.hosts[number].kill()
    cluster.down[name := f"redis-{number + 1}"] = STOPPED
    for text in cluster.run_all(erasure_code=3):
        assert f"not cleared from Redis's files on {name}" in text
