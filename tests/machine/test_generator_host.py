"""`rehearse --generators 1` with moto, where a small host runs the instance's user-data and sends the burst.

The collector, its shipper and a simulated HBase are on this machine's loopback, which ssh forwards to the host.
"""

import argparse
import base64
import json
import os
import subprocess
from collections.abc import Iterator
from dataclasses import replace
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any

import pytest
from libcloud.compute.base import Node

from primetime.cli import rehearse
from primetime.core.terminal.console import Console
from primetime.data.storage.hbase import Hbase
from primetime.inventory import phones
from primetime.providers.ec2 import generators
from primetime.providers.ec2.hosts.ssh import Machine
from primetime.shows.rehearsal import environment
from primetime.shows.rehearsal.record import runs
from tests.support import evening
from tests.support.aws.metadata_server import metadata_server
from tests.support.aws.moto_server import running
from tests.support.hbase.gateway import GatewayServer
from tests.support.hosts.nspawn_hosts import create, driver_of, ssh, state_of
from tests.support.rehearsal.whole_path import shipper
from tests.support.servers.collector_server import SHOW, collector
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release

KEY = json.dumps(dict.fromkeys(("AccessKeyId", "SecretAccessKey", "Token"), "test"))


@pytest.fixture
def driver() -> Iterator[Any]:
    made = driver_of(f"test-generator-{os.getpid()}")
    try:
        yield made
    finally:
        made.ex_destroy_network()


def run_user_data(host: Node, gateway: str, instance: str, user_data: bytes) -> None:
    with metadata_server((gateway, 0)) as metadata:
        roles = "iam/security-credentials/"
        metadata.paths = {"instance-id": instance, roles: "role", f"{roles}role": KEY}
        command = f"AWS_EC2_METADATA_SERVICE_ENDPOINT={metadata.url} python3 -"
        subprocess.run(["ssh", "-F", host.extra["ssh_config"], host.name, command], input=user_data, check=True)


def test_a_generator_sends_the_burst_and_powers_off_without_heartbeats(
    driver: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    [host], hbase = create(driver, "generator"), GatewayServer()
    address = host.private_ips[0]
    gateway = str(IPv4Address(ssh(host, "echo $SSH_CLIENT").stdout.split()[0]))
    hbase.start()
    with running(gateway) as moto, collector() as server, shipper(tmp_path, server.spool, hbase):
        moto.reset()
        for name, value in moto.environment().items():
            monkeypatch.setenv(name, value)
        monkeypatch.setattr(evening, "TEXT", evening.TEXT.replace("[quiz]", f"[{SHOW}]"))
        services, topology = evening.create(tmp_path, monkeypatch)
        port, booted, describe = server.settings.port, list[str](), generators._parse_machine

        class Booting(Console):
            def progress(self, text: str) -> None:
                if text.startswith("waiting: 0 of 1") and not booted:
                    [instance] = generators.existing(services, topology.name)
                    ask = services.ec2.connection.invoke
                    found = ask("DescribeInstanceAttribute", InstanceId=instance, Attribute="userData")
                    run_user_data(host, gateway, instance, base64.b64decode(found["UserData"]["Value"]))
                    booted.append(instance)

        def on_the_host(*given: Any) -> Machine:
            return replace(describe(*given), address=address, public=address)

        monkeypatch.setattr(generators, "_parse_machine", on_the_host)
        monkeypatch.setattr(phones, "way_in", lambda *_, **__: ([("127.0.0.1", port)], None))
        monkeypatch.setattr(
            "primetime.workflows.shows.rehearse.hbase_of", lambda inventory: Hbase("127.0.0.1", hbase.port)
        )
        monkeypatch.setattr(environment, "_installed", lambda *_: "none")  # moto's other instances have no hosts
        parser = argparse.ArgumentParser()
        rehearse.add(parser)
        words = ["-t", topology.file, "--generators", "1", "--updates", "2000", "--in", "1s", "--connections", "4"]
        forward = ["ssh", "-F", host.extra["ssh_config"], "-oControlPath=none", f"-R{port}:127.0.0.1:{port}", host.name]
        with subprocess.Popen([*forward, "echo; cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            assert process.stdout and process.stdout.readline()
            assert rehearse.run(parser.parse_args(words), Booting()) == 0
        assert (len(booted), generators.existing(services, topology.name)) == (1, {})
        moto.reset()
    [folder] = runs(topology).iterdir()
    certificate = json.loads((folder / "certificate.json").read_text())
    assert (certificate["acked"], certificate["missing"], len(hbase.events())) == (2000, 0, 2000)
    assert "1 instance of c6i.large" in (folder / rehearse.PAGE).read_text()

    assert state_of(driver, host.name) == "running"
    ssh(host, f"touch -d '-{generators.SILENT_S} seconds' {generators.HEARTBEAT}", check=False)
    wait_for(lambda: state_of(driver, host.name) == "stopped", "the host powers off", CLUSTER_S)
