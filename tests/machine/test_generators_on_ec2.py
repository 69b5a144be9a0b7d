"""`rehearse --generators` in the simulated EC2. The collector's HBase is a stand-in on this machine."""

import argparse
import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from primetime.cli import rehearse
from primetime.core import ssh
from primetime.core.terminal.console import Console
from primetime.data.storage.hbase import Hbase
from primetime.inventory import phones
from primetime.providers.ec2 import generators, up_down
from primetime.providers.ec2.hosts import live
from primetime.shows.rehearsal.record import runs
from primetime.topology import load
from primetime.topology.ec2 import names as ec2_names
from roles.hbase.settings import HbaseThrift
from tests.support.aws.moto_server import IMAGE, REGION
from tests.support.hbase.gateway import GatewayServer
from tests.support.simulated_ec2 import balancer, network
from tests.support.simulated_ec2.cluster import Cluster
from tests.support.simulated_ec2.instances import simulated_ec2
from tests.support.slow_rehearsals import untimed
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

NAME = "test-generators"
PATIENCE_S = 1500
TOPOLOGY = f"""\
name: {NAME}
provider: ec2
region: {REGION}
zones: [{REGION}a, {REGION}b]
network: 10.79.1.0/24
image: {IMAGE}
controllers: [10.79.0.1/32]
shows: [quiz]
partial: true
settings: {{collector_tokens: required}}
groups:
  collector: {{roles: [collector, shipper], size: c6i.large, cores: 1, memory_mb: 512, min: 1, max: 2, spool_gb: 20}}
"""
LOST = "  cache: {roles: [redis], size: m6i.large, cores: 1, memory_mb: 512, count: 1}\n"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """One collector behind the balancer. It has configured itself after the only fixed node was terminated."""
    path = tmp_path_factory.mktemp("topology") / "t.yml"
    path.write_text(TOPOLOGY + LOST)
    with (
        pytest.MonkeyPatch.context() as patch,
        simulated_ec2(NAME, "10.79.0.0/23", lambda name: 768) as aws,
        balancer.balancer(aws, "10.79.1.250") as front,
    ):
        patch.setenv("PRIMETIME_HOME", str(tmp_path_factory.mktemp("home")))
        topology = load(str(path))
        cluster = Cluster(aws.operator(path), aws, up_down.services(topology), topology)
        cluster.cli.run("up", "--yes", "--no-wait")
        terminate_fixed_node_and_replace_member(cluster)
        wait_for(lambda: bool(front.ready), "a collector serves", PATIENCE_S)
        path.write_text(TOPOLOGY)
        yield Cluster(cluster.cli, aws, cluster.services, load(str(path)))


def terminate_fixed_node_and_replace_member(cluster: Cluster) -> None:
    node, ec2, [member] = cluster.machine("cache-1"), cluster.aws.client("ec2"), cluster.members()
    wait_for(lambda: bool(cluster.services.read(NAME, ec2_names.host_key("cache", node))), "a host key", PATIENCE_S)
    ec2.modify_instance_attribute(InstanceId=node, DisableApiTermination={"Value": False})
    ec2.terminate_instances(InstanceIds=[node])
    cluster.aws.hooks.die(cluster.group, member)
    cluster.services.scaling.ex_set_desired(cluster.group, 1)


@contextmanager
def hbase_for_the_shipper(cluster: Cluster) -> Iterator[GatewayServer]:
    """A shipper without HBase in its topology looks for one on its own host."""
    gateway = GatewayServer()
    gateway.start()
    [(name, where)] = live.inventory(cluster.topology, cluster.services).located.items()
    ports = {HbaseThrift.port: gateway.port, gateway.regionserver.port: gateway.regionserver.port}
    forwards = [f"-R127.0.0.1:{remote}:127.0.0.1:{local}" for remote, local in ports.items()]
    with subprocess.Popen(["ssh", "-F", where.ssh_config, "-N", *forwards, name]) as process:
        try:
            yield gateway
        finally:
            process.terminate()


def test_a_member_joins_while_a_fixed_node_is_terminated(cluster: Cluster) -> None:
    [member] = cluster.serving()
    assert [each.id for each in live.machines(cluster.services, cluster.topology)] == [member]
    assert "all checks passed" in cluster.log("collector", member)


def test_generators_send_through_the_balancer_and_every_id_is_stored(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    parser, before = argparse.ArgumentParser(), set(cluster.aws.booted)
    rehearse.add(parser)
    words = ["-t", str(cluster.cli.topology), "--generators", "2", "--updates", "2000", "--wait", "10m"]
    monkeypatch.setattr(phones, "resolve", lambda names: [(network.BALANCER, port) for _, port in names])
    with hbase_for_the_shipper(cluster) as gateway:
        monkeypatch.setattr(
            "primetime.workflows.shows.rehearse.hbase_of", lambda inventory: Hbase("127.0.0.1", gateway.port)
        )
        code = rehearse.run(parser.parse_args(words), Console())
    [folder] = runs(cluster.topology).iterdir()
    certificate = json.loads((folder / "certificate.json").read_text())
    assert untimed(code, json.dumps(certificate)) == 0, certificate["verdict"]
    assert (certificate["acked"], certificate["missing"], len(gateway.events())) == (2000, 0, 2000)
    assert "2 instances of c6i.large" in (folder / rehearse.PAGE).read_text()
    assert len(cluster.aws.booted.keys() - before) == 2
    assert (generators.existing(cluster.services, NAME), cluster.aws.authority.refused) == ({}, [])


def test_a_generator_terminates_itself_without_heartbeats(cluster: Cluster) -> None:
    inventory = live.inventory(cluster.topology, cluster.services)
    with generators.running(cluster.services, inventory, 1, print) as found:
        [name], silent = found.names, f"-{generators.SILENT_S} seconds"
        assert ssh.run(found.ssh_config, name, "systemctl is-active primetime-generator", PATIENCE_S) == "active"
        subprocess.run(ssh.command(found.ssh_config, name, f"touch -d '{silent}' {generators.HEARTBEAT}"))
        wait_for(lambda: not generators.existing(cluster.services, NAME), "the generator is terminated", PATIENCE_S)
