"""A collector on a real kernel loses no acknowledged event in a power cut.

The guest is a member of a group on EC2: cloud-init runs its user-data, and it configures itself from the signed bundle.
HBase is unreachable until after the cut, so the spool's volume has the only copy.
"""

import http.client
import itertools
import json
import secrets
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from primetime.core.event import ulid
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.hosts import live
from primetime.providers.ec2.hosts.node_checks import FAILED, PASSED
from primetime.topology import load
from primetime.topology.ec2 import names as ec2_names
from roles.base.settings import Base, BaseExporter, Clock
from roles.collector.settings import Collector
from roles.hbase.settings import HbaseThrift
from tests.conftest import Cli
from tests.support.aws.moto_server import IMAGE, REGION, running
from tests.support.hbase.gateway import GatewayServer
from tests.support.qemu import ec2_guest
from tests.support.qemu.guest import Guest
from tests.support.simulated_ec2.hooks import acting

pytestmark = pytest.mark.release

NAME = "test-qemu"
TOPOLOGY = f"""\
name: {NAME}
provider: ec2
region: {REGION}
zones: [{REGION}a, {REGION}b]
network: {ec2_guest.NETWORK}
image: {IMAGE}
controllers: [{ec2_guest.GATEWAY}/32]
shows: [quiz]
partial: true
groups:
  collector:
    roles: [collector, shipper, guard]
    size: c6i.large
    cores: 1
    memory_mb: 2048
    min: 1
    max: 2
    spool_gb: 20
    configured_within: 60m
"""
UNITS = "primetime-collector primetime-shipper primetime-guard"
POSIX_LUA = "/etc/primetime/collector/lua/collector/posix.lua"
PHONES, BATCH, BEFORE_CUT = 4, 10, 3000  # the power is cut when so many events are acknowledged


@pytest.fixture(scope="module")
def guest(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Guest]:
    """A member that has passed all checks of its roles."""
    folder = tmp_path_factory.mktemp("qemu")
    (folder / "t.yml").write_text(TOPOLOGY)
    image = ec2_guest.ec2_image((*Collector.packages, *BaseExporter.packages), (*Base.packages, *Clock.packages))
    with pytest.MonkeyPatch.context() as patch, running() as moto, acting() as hooks:
        moto.reset()
        for name, value in {**moto.environment(), "PRIMETIME_HOME": str(folder / "home")}.items():
            patch.setenv(name, value)
        Cli(folder / "t.yml").run("up", "--yes", "--no-wait")
        topology = load(str(folder / "t.yml"))
        services = up_down.services(topology)
        [member] = live.machines(services, topology)

        def log() -> str:
            return (services.read(NAME, ec2_names.log("collector", member.id)) or b"").decode()

        with ec2_guest.booted(folder, image, moto, member.id, [Collector.port]) as guest:
            guest.wait_until(lambda: bool(hooks.completed) or FAILED in log(), "the member completes its launch hook")
            assert PASSED in log(), log()
            guest.run("cloud-init status --wait")
            yield guest
        moto.reset()


def request(guest: Guest, method: str, path: str, body: str | None = None) -> int | None:
    """The collector's status code, or None without an answer."""
    connection = http.client.HTTPConnection("127.0.0.1", guest.ports[Collector.port], timeout=30)
    try:
        connection.request(method, path, body)
        return connection.getresponse().status
    except OSError, http.client.HTTPException:
        return None
    finally:
        connection.close()


def acknowledged_until_power_cut(guest: Guest) -> set[str]:
    """Send events, and cut the power in the middle of the traffic."""
    guest.wait_until(lambda: request(guest, "GET", "/ready") == 200, "the collector is ready")
    acknowledged, is_on = set[str](), True

    def send() -> None:
        for position in itertools.takewhile(lambda _: is_on, itertools.count()):
            ids = [ulid(time.time_ns() // 1_000_000, secrets.randbits(80)) for _ in range(BATCH)]
            events = [{"id": each, "show": "quiz", "pos_ms": position, "type": "tap"} for each in ids]
            if request(guest, "POST", "/events", json.dumps(events)) == 204:
                acknowledged.update(ids)

    with ThreadPoolExecutor(PHONES) as pool:
        phones = [pool.submit(send) for _ in range(PHONES)]
        try:
            guest.wait_until(lambda: len(acknowledged) >= BEFORE_CUT, "the collector acknowledges events")
            guest.cut_power()
        finally:
            is_on = False
    for phone in phones:
        phone.result()
    return acknowledged


def shipped_after_boot(guest: Guest, hbase: GatewayServer) -> set[str]:
    """Boot again, give the shipper an HBase, and return the ids in it when the shipper has nothing left."""
    guest.power_on()
    guest.wait_for_ssh()
    guest.wait_until(lambda: request(guest, "GET", "/ready") == 200, "the collector is ready again")

    def has_shipped_all() -> bool:
        status = guest.attempt("cat /run/primetime-shipper/status.json").stdout
        return bool(status) and json.loads(status)["sinks"]["hbase"]["lag_bytes"] == 0

    with guest.serving({HbaseThrift.port: hbase.port, hbase.regionserver.port: hbase.regionserver.port}):
        guest.wait_until(has_shipped_all, "the shipper has read the whole spool")
    return {json.loads(event)["id"] for event in hbase.events()}


@pytest.fixture(scope="module")
def hbase() -> GatewayServer:
    server = GatewayServer()
    server.start()
    return server


def test_the_member_is_an_ec2_instance_with_its_spool_on_nvme(guest: Guest) -> None:
    assert guest.run("cloud-id").strip() == "aws"
    assert guest.run("uname -r").strip().endswith("-cloud-amd64")
    assert guest.run(f"findmnt -n -o SOURCE {Collector.spool_path}").startswith("/dev/nvme")
    assert guest.run(f"systemctl is-active {UNITS}").split() == ["active"] * 3


def test_every_acknowledged_event_survives_a_power_cut(guest: Guest, hbase: GatewayServer) -> None:
    acknowledged = acknowledged_until_power_cut(guest)
    assert acknowledged - shipped_after_boot(guest, hbase) == set()
    assert guest.run(f"systemctl is-active {UNITS}").split() == ["active"] * 3


def test_without_the_sync_a_power_cut_loses_acknowledged_events(guest: Guest, hbase: GatewayServer) -> None:
    """The control: it shows that the cut loses the page cache."""
    no_sync = r"s/checked(C\.f\(data\)\?sync(fd)/checked(0/"
    guest.run(f"cp {POSIX_LUA} /root/posix.lua && sed -i '{no_sync}' {POSIX_LUA} && ! cmp /root/posix.lua {POSIX_LUA}")
    # the running collector keeps the changed code, and the next boot has the original
    guest.run("systemctl restart primetime-collector")
    guest.wait_until(lambda: request(guest, "GET", "/ready") == 200, "the collector is ready without the sync")
    guest.run(f"cp /root/posix.lua {POSIX_LUA} && sync")
    acknowledged = acknowledged_until_power_cut(guest)
    lost = acknowledged - shipped_after_boot(guest, hbase)
    print(f"without the sync: {len(lost)} of {len(acknowledged)} acknowledged events lost")
    assert lost
