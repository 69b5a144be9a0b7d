"""Moves a collector's spool to a small disk and back: its events stay, it can become full, and no disk is left."""

import json
import subprocess
from collections.abc import Iterator

import pytest

from primetime.drivers.nspawn import leftovers
from primetime.inventory.live import live
from primetime.topology import load
from primetime.workflows.control.cluster_control import ClusterControl
from tests.conftest import Cli
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

NAME = "test-stage-disk"
NODE = "collector-1"
SPOOL = "/var/spool/primetime"
TEXT = (
    f"name: {NAME}\nprovider: nspawn\nimage: bookworm\nshows: [quiz]\npartial: true\n"
    "groups:\n  collector: {roles: [collector, shipper], count: 1, memory_mb: 256}\n"
)


@pytest.fixture(scope="module")
def cli(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cli]:
    path = tmp_path_factory.mktemp("topology") / f"{NAME}.yml"
    path.write_text(TEXT)
    found = Cli(path)
    try:
        found.run("up", "--yes")
        found.run("converge")
        yield found
    finally:
        leftovers.sweep(NAME)


@pytest.fixture
def control(cli: Cli) -> ClusterControl:
    return ClusterControl(live(load(str(cli.topology))))


def listed(cli: Cli) -> list[str]:
    """Owners, modes and names in the spool, its own first; without what comes and goes with each start."""
    found = cli.ssh(NODE, "find", SPOOL, "-printf", "%u:%g %m %P\\n").splitlines()
    return sorted(line for line in found if line.endswith((" ", "spool.ulid", ".sealed")))


def loops() -> list[dict[str, str]]:
    """The loop devices of small disks."""
    output = subprocess.run(["losetup", "--json", "--list"], capture_output=True, text=True, check=True).stdout
    devices = json.loads(output)["loopdevices"] if output.strip() else []
    return [each for each in devices if NAME in each["back-file"]]


def post(cli: Cli, control: ClusterControl, number: int) -> None:
    event = f'[{{"id":"01JD6Q2V5K8X3M9R7T1W4Y6Z{number:02}","show":"quiz","pos_ms":1,"user":"u","type":"join"}}]'
    (address, port), *_ = control.inventory.every_endpoint("collector", "http")
    words = ["curl", "-fsS", "--data", event, f"http://{address}:{port}/events"]
    subprocess.run(words, check=True, timeout=20)


def test_the_spool_moves_there_and_back_with_its_events(cli: Cli, control: ClusterControl) -> None:
    post(cli, control, 10)
    cli.ssh(NODE, "systemctl", "restart", "primetime-collector")  # seals what is open
    before = listed(cli)
    assert any(line.endswith(".sealed") for line in before)
    control.fill(NODE)
    assert cli.ssh(NODE, "mountpoint", SPOOL)
    assert listed(cli) == before
    wait_for(lambda: control.refused(NODE) == 0, "the collector runs there")
    assert not control.accepts(NODE)
    assert int(cli.ssh(NODE, "df", "--output=avail", SPOOL).split()[-1]) < 1024  # KiB
    control.empty(NODE)
    assert listed(cli) == before
    wait_for(lambda: control.accepts(NODE), "it takes traffic where it was")
    assert loops() == []
    assert cli.json("converge")["changes"] == []


def test_a_host_that_boots_meanwhile_does_not_use_a_stale_spool(cli: Cli, control: ClusterControl) -> None:
    post(cli, control, 20)
    control.fill(NODE)
    control.kill(NODE)
    control.start(NODE)
    control.empty(NODE)
    wait_for(lambda: control.accepts(NODE), "the collector to accept events")
    stored = cli.ssh(NODE, "sh", "-c", f"cat {SPOOL}/*.sealed {SPOOL}/*.open | grep -a -c 01JD6Q2V5K8X3M9R7T1W4Y6Z20")
    assert stored.strip() == "1"
    assert loops() == []


def test_nothing_is_left_of_it_after_down(cli: Cli, control: ClusterControl) -> None:
    control.fill(NODE)
    assert len(loops()) == 1
    assert cli.json("down", "--yes", "--purge")["left"] == []
    wait_for(lambda: loops() == [], "the loop device is gone")
