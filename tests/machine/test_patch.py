"""`patch` and `maintain` on two hosts with a local apt repository, while phones send.

The hosts have no HBase, so each shipper uses a gateway on its own host, which ssh forwards to one in memory.
"""

import json
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from primetime.core import http_client
from primetime.core.distributions import NEEDED_PACKAGES
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.inventory.live import live
from primetime.inventory.providers import driver_for
from primetime.maintenance import pause
from primetime.topology import load
from roles.hbase.settings import HbaseThrift
from tests.support.apt_repository import SECURITY, Repository
from tests.support.hbase.gateway import GatewayServer
from tests.support.hosts import apt_sources
from tests.support.hosts.edited_cluster import Edited
from tests.support.hosts.steady_phones import sending
from tests.support.servers.collector_server import SHOW
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release

HOSTS = WATCH, DATA = ["watch-1", "data-1"]
TOPOLOGY = {
    **{"name": "test-patch", "provider": "nspawn", "image": "bookworm", "shows": [SHOW], "partial": True},
    "groups": {
        "watch": {"roles": ["collector", "shipper", "monitoring"], "count": 1, "memory_mb": 640},
        "data": {"roles": ["collector", "shipper", "warehouse"], "count": 1, "memory_mb": 768},
    },
    "settings": {"monitoring_alerts": {"PatchesOverdue": {"threshold": 0}, "EndpointSilent": {"lasts_s": 1}}},
}


@pytest.fixture(scope="module")
def gateway() -> GatewayServer:
    server = GatewayServer()
    server.start()
    return server


@pytest.fixture(scope="module")
def repository(tmp_path_factory: pytest.TempPathFactory) -> Repository:
    repository = Repository(tmp_path_factory.mktemp("repository"))
    repository.publish("example-daemon", "1", files=apt_sources.DAEMON)
    repository.publish("example-data", "1")
    return repository


@contextmanager
def forwarded(config: str, node: str, gateway: GatewayServer) -> Iterator[None]:
    """Forward a host's ports of HBase to the gateway, also after a reboot."""
    ports = {HbaseThrift().port: gateway.port, gateway.regionserver.port: gateway.regionserver.port}
    options = ["-oControlPath=none", "-oExitOnForwardFailure=yes", "-oConnectTimeout=2", "-qN"]
    command = [
        "ssh",
        "-F",
        config,
        *options,
        *(f"-R{remote_port}:127.0.0.1:{local_port}" for remote_port, local_port in ports.items()),
        node,
    ]
    ended = threading.Event()

    def forward() -> None:
        while not ended.wait(0.5):
            with subprocess.Popen(dies_with_parent(command)) as tunnel:
                while tunnel.poll() is None and not ended.wait(0.5):
                    pass
                tunnel.kill()

    thread = threading.Thread(target=forward, daemon=True)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


@pytest.fixture(scope="module")
def cluster(
    tmp_path_factory: pytest.TempPathFactory, gateway: GatewayServer, repository: Repository
) -> Iterator[Edited]:
    edited = Edited.of(tmp_path_factory.mktemp("topology"), TOPOLOGY)
    with edited.converged():
        config = live(load(str(edited.topology))).located[WATCH].ssh_config
        with forwarded(config, WATCH, gateway), forwarded(config, DATA, gateway):
            apt_sources.install(edited, repository, "example-daemon", "example-data")
            yield edited


def versions(cluster: Edited, package: str) -> list[str]:
    return [cluster.ssh(node, "dpkg-query", "-Wf", "${Version}", package) for node in HOSTS]


def alerts(cluster: Edited, name: str) -> dict[str, Any]:
    """Alertmanager's alerts of a name, by host."""
    address, port = live(load(str(cluster.topology))).endpoint("monitoring", "alertmanager")
    with http_client.urlopen(f"http://{address}:{port}/api/v2/alerts?filter=alertname%3D{name}", 30) as response:
        return {alert["labels"]["node"]: alert for alert in json.load(response)}


def collects(cluster: Edited, node: str) -> bool:
    return cluster.run("ssh", node, "--", "systemctl", "is-active", "primetime-collector", check=False).returncode == 0


def leftovers(cluster: Edited, node: str) -> list[str]:
    return cluster.ssh(node, "find /etc/systemd /var/lib /run -maxdepth 3 -name 'primetime-maintenance*'").split()


def test_updates_are_reported_and_installed_and_no_acknowledged_event_is_lost(
    cluster: Edited, repository: Repository, gateway: GatewayServer
) -> None:
    repository.publish("example-daemon", "2", SECURITY, apt_sources.DAEMON)
    repository.publish("example-data", "2")
    apt_sources.offer(cluster, repository)
    cluster.run("exec", "--", f"{apt_sources.RUN_DAEMON} && systemctl start primetime-updates")
    wait_for(lambda: alerts(cluster, "PatchesOverdue").keys() == set(HOSTS), "the alert fires", CLUSTER_S)
    assert "updates of example-daemon have" in alerts(cluster, "PatchesOverdue")[DATA]["annotations"]["says"]
    assert "example-daemon 1 -> 2 (security)\n    example-data 1 -> 2\n" in cluster.run("patch", "--dry-run").stdout
    assert versions(cluster, "example-daemon") == ["1", "1"]

    def stored() -> set[str]:
        return {cell[1][:26].decode() for cell in list(gateway.hbase.scan("events", b"", b""))}

    with sending(cluster) as acknowledged:
        assert cluster.json("patch", "--security", "--yes")["rebooted"] == HOSTS
        assert (versions(cluster, "example-daemon"), versions(cluster, "example-data")) == (["2", "2"], ["1", "1"])
        done = cluster.json("patch", "--yes", "--except", "watch")
        assert (done["patched"], done["rebooted"], versions(cluster, "example-data")) == ([DATA], [], ["1", "2"])
    wait_for(lambda: acknowledged <= stored(), "every acknowledged event is stored", CLUSTER_S)
    print(f"{len(acknowledged)} events acknowledged, 0 missing")
    wait_for(lambda: not alerts(cluster, "PatchesOverdue"), "the alert ends", CLUSTER_S)
    assert cluster.json("patch", "--security", "--yes")["patched"] == []
    assert (cluster.json("maintain")["maintenance"], cluster.json("converge")["changes"]) == ([], [])
    assert [leftovers(cluster, node) for node in HOSTS] == [[], []]


def test_an_update_that_fails_reaches_no_second_host(cluster: Edited, repository: Repository) -> None:
    repository.publish("example-data", "3", files={"DEBIAN/postinst": b"#!/bin/sh\nexit 1\n"})
    apt_sources.offer(cluster, repository)
    before = versions(cluster, "example-data")[1]
    for _ in range(2):
        done = cluster.run("patch", "--yes", check=False)
        assert (done.returncode, f"patch stopped at {WATCH}" in done.stderr) == (1, True), done.stderr
        assert versions(cluster, "example-data") == ["3", before]
        assert collects(cluster, WATCH)
    repository.publish("example-data", "4")
    apt_sources.offer(cluster, repository)
    assert cluster.json("patch", "--yes")["patched"] == HOSTS
    assert versions(cluster, "example-data") == ["4", "4"]


def test_a_new_major_version_of_postgresql_is_refused(cluster: Edited, repository: Repository) -> None:
    repository.publish("postgresql-99", "99.1")
    repository.publish("postgresql", "99", Depends="postgresql-99")
    apt_sources.offer(cluster, repository)
    for option in ("--dry-run", "--yes"):
        done = cluster.run("patch", option, check=False)
        assert (done.returncode, "postgresql-99 cannot read the warehouse's data" in done.stderr) == (3, True)
    cluster.ssh(DATA, "apt-mark", "hold", "postgresql")
    done = cluster.run("patch", "--yes")
    assert (
        "kept back, because pinned, held or in conflict: postgresql" in done.stdout and "0 hosts patched" in done.stdout
    )


def test_a_host_in_maintenance_is_paused_silenced_and_skipped(cluster: Edited) -> None:
    [window] = cluster.json("maintain", DATA, "--for", "2h", "--reason", "new disk")["maintenance"]
    assert (window["node"], window["reason"], window["paused"]) == (DATA, "new disk", ["primetime-collector"])
    assert f"{DATA} is in maintenance until" in cluster.run("status").stdout
    silent = wait_for(lambda: alerts(cluster, "EndpointSilent").get(DATA), "its collector is missed", CLUSTER_S)
    assert silent["status"]["state"] == "suppressed"
    assert [result["nodes"] for result in cluster.json("exec", "--", "true")["results"]] == [[WATCH]]
    assert cluster.json("exec", "--node", DATA, "--", "true")["results"][0]["nodes"] == [DATA]
    assert cluster.json("converge")["changes"] == []
    assert cluster.json("patch", "--yes")["skipped"] == [DATA]
    for refused in (["roll", "--yes"], ["maintain", WATCH, "--for", "1h"]):
        done = cluster.run(*refused, check=False)
        assert (done.returncode, f"{DATA} is in maintenance" in done.stderr) == (3, True)

    driver = driver_for(load(str(cluster.topology)))
    driver.stop_node(next(node for node in driver.list_nodes() if node.name == DATA))
    for skipping in (["exec", "--", "true"], ["converge"], ["verify", "--role", "base,monitoring"], ["logs"]):
        cluster.run(*skipping)
    assert cluster.run("maintain", DATA, "--end", check=False).returncode == 3
    cluster.run("up")
    cluster.ssh(DATA, "systemctl is-system-running --wait || true")
    assert not collects(cluster, DATA)

    assert cluster.json("maintain", DATA, "--end")["maintenance"] == []
    assert (collects(cluster, DATA), leftovers(cluster, DATA)) == (True, [])


def test_a_maintenance_ends_by_itself(cluster: Edited) -> None:
    cluster.run("maintain", DATA, "--for", "2h")
    assert not collects(cluster, DATA) and pause.UNIT_FILE in leftovers(cluster, DATA)
    cluster.run("maintain", DATA, "--for", "3s")
    wait_for(lambda: collects(cluster, DATA) and not leftovers(cluster, DATA), "its collector is back", CLUSTER_S)
    assert cluster.json("maintain")["maintenance"] == []


def test_an_unfit_host_stays_out_after_its_time_until_it_is_repaired(cluster: Edited) -> None:
    cluster.run("maintain", DATA, "--for", "2h")
    cluster.ssh(DATA, f"echo not-installed >>{NEEDED_PACKAGES}")
    cluster.run("maintain", DATA, "--for", "2s")
    wait_for(lambda: cluster.ssh(DATA, f"cat {pause.METRIC_FILE} || true").strip(), "it is overdue", CLUSTER_S)
    for refused in ([DATA, "--end"], [WATCH, "--for", "1h"]):
        done = cluster.run("maintain", *refused, check=False)
        assert (done.returncode, "it lacks packages of its roles: not-installed" in done.stderr) == (3, True)
    assert not collects(cluster, DATA)
    cluster.ssh(DATA, f"sed -i /not-installed/d {NEEDED_PACKAGES}")
    wait_for(lambda: collects(cluster, DATA) and not leftovers(cluster, DATA), "its collector is back", CLUSTER_S)
    cluster.ssh(DATA, f"test ! -e {pause.METRIC_FILE}")


def test_a_maintenance_of_one_second_returns_an_unfit_host(cluster: Edited) -> None:
    cluster.run("maintain", DATA, "--for", "2h")
    cluster.ssh(DATA, "systemctl stop primetime-base-exporter")
    assert cluster.ssh(DATA, pause.CHECK).strip() == "these do not run: primetime-base-exporter"
    cluster.run("maintain", DATA, "--for", "1s")
    wait_for(lambda: collects(cluster, DATA) and not leftovers(cluster, DATA), "its collector is back", CLUSTER_S)
    cluster.ssh(DATA, "systemctl start primetime-base-exporter")
