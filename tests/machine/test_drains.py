"""Spools are stored before their folder changes, their roles leave or their host is removed, while phones send.

The hosts have no HBase, so each shipper uses a gateway on its own host, which ssh forwards to one in memory.
"""

import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from primetime.core.processes.subprocesses import dies_with_parent
from primetime.inventory.live import live
from primetime.topology import load
from roles.hbase.settings import HbaseThrift
from tests.support.hbase.gateway import GatewayServer
from tests.support.hosts.edited_cluster import Edited
from tests.support.hosts.edits import Edit
from tests.support.hosts.steady_phones import sending
from tests.support.servers.collector_server import SHOW
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for

pytestmark = pytest.mark.release

GROUP = {"roles": ["collector", "shipper"], "memory_mb": 384}
TOPOLOGY = {
    **{"name": "test-drains", "provider": "nspawn", "image": "bookworm", "shows": [SHOW], "partial": True},
    "groups": {"front": GROUP | {"count": 2}, "side": GROUP | {"count": 1}},
}


@pytest.fixture
def gateway() -> GatewayServer:
    server = GatewayServer()
    server.start()
    return server


@pytest.fixture
def cluster(tmp_path: Path, gateway: GatewayServer) -> Iterator[Edited]:
    edited = Edited.of(tmp_path, TOPOLOGY)
    ports = {HbaseThrift().port: gateway.port, gateway.regionserver.port: gateway.regionserver.port}
    forwards = [f"-R{remote_port}:127.0.0.1:{local_port}" for remote_port, local_port in ports.items()]
    with edited.converged(), ExitStack() as tunnels:
        for name, where in live(load(str(edited.topology))).located.items():
            command = ["ssh", "-F", where.ssh_config, "-oControlPath=none", "-N", *forwards, name]
            tunnels.callback(tunnels.enter_context(subprocess.Popen(dies_with_parent(command))).kill)
        yield edited


def test_no_acknowledged_event_is_lost(cluster: Edited, gateway: GatewayServer) -> None:
    def stored() -> set[str]:
        return {cell[1][:26].decode() for cell in list(gateway.hbase.scan("events", b"", b""))}

    with sending(cluster) as acknowledged:
        wait_for(lambda: bool(stored()), "the first event is stored", CLUSTER_S, error=LostEvent)
        assert cluster.apply([Edit("setting", "collector_spool_path", "/var/spool/primetime-2")])
        assert cluster.apply([Edit("remove", "side", "shipper")])
        wait_for(lambda: ".open" in cluster.ssh("side-1", "ls", "/var/spool/primetime-2"), "events wait", CLUSTER_S)
        assert cluster.apply([Edit("add", "side", "shipper")])  # it stores the events that have waited
        assert cluster.apply([Edit("remove", "side", "collector"), Edit("remove", "side", "shipper")])
        cluster.run("converge", "--purge")
        assert "primetime" not in cluster.ssh("side-1", "ls", "/var/spool")
        assert cluster.apply([Edit("count", "front", 1)])
    wait_for(lambda: acknowledged <= stored(), "every acknowledged event is stored", CLUSTER_S, error=LostEvent)
