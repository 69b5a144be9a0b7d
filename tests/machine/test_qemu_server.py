"""A server with its own kernel and clock, and the commands that the first show on servers does not need.

The second host of Redis is a QEMU guest, and the other servers are containers. The tests depend on their order.
"""

import json
import shlex
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from primetime.core.waiting import FACTOR_VARIABLE
from primetime.drivers.ssh.on_server import STATE
from roles.base.settings import Clock
from roles.redis.settings import Redis
from tests.support.apt_repository import Repository
from tests.support.hosts import apt_sources
from tests.support.hosts.company_servers import GUEST, PORT, Company, company
from tests.support.hosts.edited_cluster import Edited
from tests.support.hosts.live_page import GOAL, ask, by_hand
from tests.support.hosts.steady_phones import sending
from tests.support.servers.collector_server import SHOW
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

PREFIX, VIRTUAL = "10.47.185", "redis-2"
BOOT = "cat /proc/sys/kernel/random/boot_id"
OVERCOMMIT = "sysctl -n vm.overcommit_memory"
STORE = ["zookeeper", "hdfs/namenode", "hdfs/datanode", "hbase/master", "hbase/regionserver", "hbase/thrift"]


@dataclass(frozen=True)
class Racks:
    """`first` has the state of each server before primetime came. `updates` is a source of the guest's apt."""

    company: Company
    cli: Edited
    first: dict[str, set[str]]
    updates: Repository


def declare(made: Company, folder: Path) -> Edited:
    hosts = [{"address": address} for address in (*made.servers.values(), made.guest_address)]
    topology = {"name": "test-qemu-racks", "provider": "ssh", "image": "bookworm", "shows": [SHOW]}
    topology["groups"] = {
        "collector": {"roles": ["collector", "shipper"], "memory_mb": 384, "hosts": hosts[:2]},
        "store": {"roles": [*STORE, "redis/sentinel"], "memory_mb": 2304, "hosts": hosts[2:3]},
        "redis": {"roles": ["redis", "redis/sentinel"], "memory_mb": 256, "hosts": hosts[3:]},
    }
    topology["network"] = f"{PREFIX}.0/24"
    topology["controllers"] = [f"{PREFIX}.10/32"]
    topology["ssh"] = {"user": "ops", "port": PORT, "jump": "gate.example.org", "config": str(made.ssh_config)}
    topology["settings"] = {"base_time_servers": [f"{PREFIX}.10"]}
    return Edited.of(folder, topology)


def offer(made: Company, updates: Repository) -> None:
    """Copy the repository to the guest, outside of the folders that are compared."""
    tar = subprocess.run(["tar", "-c", "-C", updates.folder, "."], capture_output=True, check=True).stdout
    source = f"printf %s {shlex.quote(updates.sources('/mnt'))} >/etc/apt/sources.list.d/updates.list"
    subprocess.run(made.command(GUEST, f"tar -xm -C /mnt; chmod -R a+rX /mnt; {source}"), input=tar, check=True)


@contextmanager
def prepared(folder: Path) -> Iterator[Racks]:
    """Four containers and the guest, which has a package of the company's own."""
    for name in ("company", "updates", "project"):
        (folder / name).mkdir()
    with (
        company("test-qemu-company", PREFIX, folder / "company", count=4, memory_mb=2560) as made,
        made.guest((*Clock.packages, *Redis.packages)),
    ):
        updates = Repository(folder / "updates")
        updates.publish("example-daemon", "1", files=apt_sources.DAEMON)
        offer(made, updates)
        made.console(GUEST, "apt-get -qq update; apt-get -qq install example-daemon; rm /var/lib/apt/lists/*_*")
        first = {node: made.state(node) for node in (*made.servers, GUEST)}
        yield Racks(made, declare(made, folder / "project"), first, updates)


@pytest.fixture(scope="module")
def racks(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Racks]:
    with prepared(tmp_path_factory.mktemp("racks")) as made, pytest.MonkeyPatch.context() as patch:
        patch.setenv("PRIMETIME_HOME", str(tmp_path_factory.mktemp("home")))
        patch.setenv(FACTOR_VARIABLE, "10")  # for the emulated guest
        yield made


@contextmanager
def losing_nothing(cli: Edited) -> Iterator[None]:
    """Phones send in the block. After it, every acknowledged event is stored."""

    def stored() -> set[str]:
        return {json.loads(line)["id"] for line in cli.run("events", SHOW).stdout.splitlines()}

    with sending(cli) as acknowledged:
        yield
    wait_for(lambda: acknowledged <= stored(), "every acknowledged event is stored", CLUSTER_S)


def test_the_servers_are_converged_and_verified_and_a_second_converge_changes_nothing(racks: Racks) -> None:
    assert racks.company.console(GUEST, OVERCOMMIT) == "0"
    racks.cli.run("up", "--accept", "disturbed-services")
    assert racks.cli.json("converge")["changed"] > 0
    assert racks.cli.json("converge")["changes"] == []
    assert racks.cli.json("converge", "--dry-run")["changes"] == []
    racks.cli.require_checks()


def test_the_guest_has_its_kernel_settings_and_skips_no_check_of_them(racks: Racks) -> None:
    def skipped(node: str) -> list[str]:
        return [
            each for each in map(str, racks.cli.json("verify", "--node", node)["rendered"]) if "vm.overcommit" in each
        ]

    assert racks.company.console(GUEST, OVERCOMMIT) == "1"
    assert skipped("redis-1") and not skipped(VIRTUAL)


def test_the_logs_of_all_servers_are_read(racks: Racks) -> None:
    lines = racks.cli.run("logs", "--unit", "primetime-redis", "--since", "6h").stdout
    assert "redis-1" in lines and VIRTUAL in lines


def test_a_roll_applies_a_setting_and_loses_nothing(racks: Racks) -> None:
    document = racks.cli.document
    document["shows"].append("another")
    racks.cli.declare(document)
    with losing_nothing(racks.cli):
        assert racks.cli.json("roll", "collector", "--yes")["rolled"] == ["collector-1", "collector-2"]
    assert racks.cli.json("converge", "--dry-run", "--role", "collector")["changes"] == []


def test_patch_reboots_the_guest_which_keeps_its_kernel_settings(racks: Racks) -> None:
    racks.updates.publish("example-daemon", "2", files=apt_sources.DAEMON)
    offer(racks.company, racks.updates)
    before = racks.company.console(GUEST, f"{apt_sources.RUN_DAEMON}; {BOOT}")
    with losing_nothing(racks.cli):
        assert racks.cli.json("patch", "--yes", "--node", VIRTUAL)["rebooted"] == [VIRTUAL]
    assert racks.company.console(GUEST, BOOT) != before
    assert racks.company.console(GUEST, OVERCOMMIT) == "1"
    assert racks.cli.json("converge")["changes"] == []


def test_a_backup_has_the_events_and_the_history(racks: Racks, tmp_path: Path) -> None:
    racks.cli.run("backup", "--to", str(tmp_path))
    racks.cli.run("backup", "check", "--to", str(tmp_path))
    assert f"patch --json --yes --node {VIRTUAL}" in racks.cli.run("history", "--from", str(tmp_path)).stdout


def test_the_live_page_sends_a_burst_and_offers_no_faults(racks: Racks) -> None:
    before = racks.cli.json("ledger")["totals"]["stored"]
    with by_hand(racks.cli) as url:
        ask(url, "/moments/burst", "POST")
        wait_for(lambda: ask(url, "/snapshot")["moments"][0]["state"] in ("done", "failed"), "it ends", CLUSTER_S)
        snapshot = ask(url, "/snapshot")
    burst, *others = snapshot["moments"]
    assert burst["state"] == "done", burst["line"]
    assert racks.cli.json("ledger")["totals"]["stored"] == before + GOAL
    assert {node["state"] for node in snapshot["nodes"]} == {"up"}
    assert "only on local hosts" in str(others)


def test_without_declared_time_servers_the_guest_has_its_own_time_service(racks: Racks) -> None:
    document, active = racks.cli.document, "systemctl is-active chrony systemd-timesyncd"
    for settings, states in (({}, ["inactive", "active"]), (document["settings"], ["active", "inactive"])):
        racks.cli.declare(document | {"settings": settings})
        racks.cli.run("converge", "--node", VIRTUAL, "--role", "base")
        assert racks.company.console(GUEST, active).split() == states


def test_without_its_mirror_the_guest_keeps_a_time_service(racks: Racks) -> None:
    racks.company.console(GUEST, "mv /srv/packages /srv/away")
    done = racks.cli.run("down", "--purge", "--yes", check=False)
    racks.company.console(GUEST, "mv /srv/away /srv/packages")
    assert done.returncode == 3 and f"not released: {VIRTUAL}" in done.stdout
    assert racks.company.console(GUEST, "systemctl is-active chrony") == "active"


def test_after_a_purge_the_servers_are_as_they_were_found(racks: Racks) -> None:
    racks.cli.run("down", "--purge", "--yes")
    differences = {node: sorted(racks.company.state(node) ^ first) for node, first in racks.first.items()}
    assert not any(differences.values()), differences
    for node in racks.first:
        racks.company.console(node, f"test ! -e {STATE}")
