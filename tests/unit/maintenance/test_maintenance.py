"""The order of a patch, where it stops, and what it refuses. The hosts only record the steps."""

import json
import time
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from subprocess import CompletedProcess
from typing import Any

import pytest

from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.drivers.nspawn import state
from primetime.inventory import phones
from primetime.inventory.model import STOPPED, HostAccess, Inventory
from primetime.inventory.records import maintenance
from primetime.inventory.records.maintenance import Window
from primetime.inventory.selection import Selection
from primetime.maintenance import handover, health, maintain, patch, updates
from primetime.maintenance.updates import Pending, Update
from primetime.rolespec.block_copies import TOO_FEW
from primetime.topology import NodeSpec, Topology, load
from primetime.topology.shows.declared_shows import Show
from primetime.workflows.guards.changing import require_off_air
from primetime.workflows.hosts.selected_hosts import selected
from tests.support.unit_states import list_asked, verdict

HA = load("ha")
NODES = {node.name: node for node in HA.nodes}
CLUSTER = Inventory(HA, {name: HostAccess(name, "", "", "") for name in NODES}, "10.0.0.0/24", ())
WORK = Pending((Update("openssl", "1", "2", True),))


@pytest.fixture(autouse=True)
def records(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(state, "STATE", tmp_path)


class Hosts:
    """A cluster in which store-1 leads. A host in `harmed` fails a check once its update is installed."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.steps: list[str] = []
        self.harmed: set[str] = set()
        for module, name, result in (
            *((updates, "download", None), (updates, "install", None), (updates, "reboot", None)),
            *((maintain, "begin", (None, "")), (maintain, "end", "")),
        ):
            monkeypatch.setattr(module, name, self._recorder(name, result))
        monkeypatch.setattr(updates, "reboot_reason", lambda _, node: "a kernel" if node.name == "store-1" else "")
        monkeypatch.setattr(
            handover, "find_leaders", lambda _, node: ["hdfs_namenode"] if node.name == "store-1" else []
        )
        monkeypatch.setattr(health, "find_problems", lambda _: iter(()))
        monkeypatch.setattr(patch, "_failures", self._failures)
        monkeypatch.setattr(patch, "CHECKED_S", 0.0)

    def _recorder(self, name: str, result: Any) -> Any:
        def record(_: Inventory, node: NodeSpec, *more: Any) -> Any:
            self.steps.append(f"{name} {node.name}")
            return result

        return record

    def _failures(self, _: Inventory, node: NodeSpec) -> dict[str, str]:
        is_harmed = node.name in self.harmed and f"install {node.name}" in self.steps
        return {"base: disks have free space": "as before"} | ({"hbase: answers": "refused"} if is_harmed else {})


@pytest.fixture
def hosts(monkeypatch: pytest.MonkeyPatch) -> Hosts:
    return Hosts(monkeypatch)


def run_patch(work: dict[str, Pending]) -> list[tuple[str, str]]:
    return list(patch.patch(CLUSTER, work, updates.Scope(), lambda _: None, lambda: None))


def test_the_leader_is_last_and_a_host_without_updates_is_left_alone(hosts: Hosts) -> None:
    assert run_patch({"store-1": WORK, "store-2": WORK, "third-1": Pending()}) == [
        ("store-2", ""),
        ("store-1", "a kernel"),
    ]
    assert hosts.steps == [
        *(f"{step} store-2" for step in ("download", "begin", "install", "end")),
        *(f"{step} store-1" for step in ("download", "begin", "install", "reboot", "end")),
    ]


def test_an_update_that_breaks_a_check_does_not_spread_by_a_second_attempt(hosts: Hosts) -> None:
    hosts.harmed = {"store-2"}
    for work in (WORK, Pending()):
        with pytest.raises(PrimetimeError, match=r"stopped at store-2: 1 check fails .*: hbase: answers \(refused\)"):
            run_patch({"store-1": WORK, "store-2": work})
    assert not [step for step in hosts.steps if "store-1" in step]
    hosts.harmed = set()
    assert [name for name, _ in run_patch({"store-1": WORK, "store-2": Pending()})] == ["store-2", "store-1"]
    assert run_patch({"store-1": Pending(), "store-2": Pending()}) == []


def test_an_unhealthy_cluster_is_not_patched(hosts: Hosts, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(health, "find_problems", lambda _: iter(["HBase has 2 of 3 RegionServers"]))
    monkeypatch.setattr(patch, "RECOVERY_TIMEOUT_S", 0.0)
    with pytest.raises(PrimetimeError, match="2 of 3 RegionServers"):
        run_patch({"store-2": WORK})
    assert hosts.steps == []


def test_an_interrupted_patch_ends_the_maintenance(hosts: Hosts, monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupt(*_: Any) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(updates, "install", interrupt)
    with pytest.raises(KeyboardInterrupt):
        run_patch({"store-2": WORK})
    assert hosts.steps[-1] == "end store-2"


def with_show(in_minutes: int) -> Topology:
    """A show of an hour, with half an hour each of lead and overrun."""
    start = datetime.now(UTC).replace(tzinfo=None) + timedelta(minutes=in_minutes)
    lengths = {"lasts_s": 3600, "overrun_s": 1800, "lead_s": 1800}
    show = Show(name="quiz", start=start, time_zone="UTC", updates=1, within_s=1, batch=1, phones=0, **lengths)
    return replace(HA, timed=(show,))


@pytest.mark.parametrize("in_minutes", [85, 10, -30, -80])
def test_a_patch_is_refused_near_a_show(in_minutes: int) -> None:
    with pytest.raises(PrimetimeError, match=r"the show quiz begins at .* add --during-show"):
        require_off_air(with_show(in_minutes), "patch")


@pytest.mark.parametrize("in_minutes", [120, -95])
def test_a_show_is_not_near_outside_of_its_margins(in_minutes: int) -> None:
    assert require_off_air(with_show(in_minutes), "patch") is None


def test_a_show_that_comes_near_stops_the_patch_between_two_hosts(hosts: Hosts) -> None:
    topologies = iter([with_show(120), with_show(85)])
    work = {"store-1": WORK, "store-2": WORK}
    with pytest.raises(PrimetimeError, match="the show quiz"):
        list(
            patch.patch(
                CLUSTER, work, updates.Scope(), lambda _: None, lambda: require_off_air(next(topologies), "patch")
            )
        )
    assert hosts.steps[-1] == "end store-2"


@pytest.mark.parametrize(
    ("update", "is_refused"),
    [
        (Update("postgresql-17", "", "17.6-1", False), True),
        (Update("postgresql-15", "15.13-0", "15.14-0", True), False),
        (Update("base-files", "12.4+deb12u11", "13.8", False), True),
        (Update("base-files", "12.4+deb12u11", "12.4+deb12u12", False), False),
    ],
)
def test_new_major_versions_are_refused(update: Update, is_refused: bool) -> None:
    try:
        updates.require_same_majors(CLUSTER, NodeSpec("data-1", ("base", "warehouse"), 512), Pending((update,)))
    except NotAsDeclared as error:
        assert is_refused and update.package in error.message
    else:
        assert not is_refused


@pytest.mark.parametrize(("host", "away"), [("store-1", "third-1"), ("collector-1", "collector-2")])
def test_the_last_host_of_a_role_or_of_its_majority_cannot_be_spared(host: str, away: str) -> None:
    with pytest.raises(NotAsDeclared, match=f"needs {host}, because {away} is stopped"):
        maintain.begin(replace(CLUSTER, down={away: STOPPED}), NODES[host], 60, lambda _: None, Window(0))
    assert maintenance.windows(HA) == {}


def test_a_host_that_is_down_is_only_recorded() -> None:
    cluster = replace(CLUSTER, down={"store-1": STOPPED, "store-2": STOPPED})
    window, _ = maintain.begin(cluster, NODES["store-1"], 60, lambda _: None, Window(0, "broken"))
    assert (maintenance.windows(HA), window.paused) == ({"store-1": window}, ())
    maintain.end(cluster, NODES["store-1"], lambda _: None)
    assert maintenance.windows(HA) == {}


def test_a_host_in_maintenance_is_selected_only_by_its_name_until_its_time_ends() -> None:
    maintenance.record(HA, "store-2", Window(time.time() + 3600))
    maintenance.record(HA, "store-1", Window(time.time() - 1))
    assert [line.partition(" until")[0] for line in maintenance.status_lines(HA)] == ["store-2 is in maintenance"]
    assert selected(HA, Selection()) == [name for name in NODES if name != "store-2"]
    assert selected(HA, Selection(("store",))) == ["store-1"]
    assert selected(HA, Selection(("store-2",))) == ["store-2"]
    with pytest.raises(NotAsDeclared, match="all selected hosts are in maintenance"):
        selected(HA, Selection(("store",), excepted=("store-1",)))


def test_phones_avoid_a_collector_in_maintenance() -> None:
    maintenance.record(HA, "collector-1", Window(time.time() + 3600, paused=(maintain.PAUSED["collector"],)))
    assert [address for address, _ in phones.way_in(CLUSTER, plain=True)[0]] == ["collector-2"]


@pytest.mark.parametrize(
    ("hdfs", "masters", "trouble"),
    [
        ({}, [(True, 0, 0), (False, 3, 0)], ""),
        ({"FSState": "safeMode"}, [(True, 0, 0)], "safe mode"),
        ({"NumLiveDataNodes": len(HA.in_group("hdfs_datanode")) - 1}, [(True, 0, 0)], "DataNodes"),
        ({"UnderReplicatedBlocks": 1}, [(True, 0, 0)], "too few copies"),
        ({"log": "an open log has 1 of 2 copies"}, [(True, 0, 0)], "1 of 2 copies"),
        ({}, [(True, 1, 0)], "RegionServers"),
        ({}, [(True, 0, 1)], "in transition"),
        *(({}, [(is_active, 0, 0)] * 2, "masters are active") for is_active in (False, True)),
    ],
)
def test_a_store_that_lacks_one_of_anything_is_not_healthy(monkeypatch, hdfs, masters, trouble):
    """A master is (whether it is active, missing RegionServers, regions in transition)."""
    hosts = len(HA.in_group("hdfs_datanode"))
    state = {"FSState": "Operational", "NumLiveDataNodes": hosts, "UnderReplicatedBlocks": 0} | hdfs
    answers = (health.Master(is_active, hosts - missing, moving) for is_active, missing, moving in masters)
    monkeypatch.setattr(health, "_check_services", lambda *_: ())
    monkeypatch.setattr("roles.redis.health.before_next_host", lambda: ())
    monkeypatch.setattr(health, "read_bean", lambda *_: state)
    counted = CompletedProcess("", TOO_FEW if "log" in hdfs else 0, b"", hdfs.get("log", "").encode())
    monkeypatch.setattr("primetime.core.ssh.Host.attempt", lambda *_: counted)
    monkeypatch.setattr(health, "read_master_state", lambda *_: next(answers, None))
    assert {trouble in text for text in health.find_problems(CLUSTER)} == ({True} if trouble else set())


def test_a_patch_says_once_what_it_waits_for(monkeypatch):
    problems, lines = iter([["safe mode"], ["safe mode"], ["too few copies"], []]), []
    monkeypatch.setattr(health, "find_problems", lambda _: iter(next(problems)))
    monkeypatch.setattr(health, "RETRY_S", 0)
    patch._require_health(CLUSTER, (), lines.append)
    assert lines[1:] == ["waiting: safe mode", "waiting: too few copies"]


def test_sshd_that_a_socket_starts_is_no_stopped_service(monkeypatch):
    def states(_, command):
        stopped = dict.fromkeys(("ssh", "primetime-firewall"), "ActiveState=inactive")
        names = list_asked(command) or ()
        return json.dumps([verdict(name, stopped.get(name, "ActiveState=active")) for name in names])

    monkeypatch.setattr("primetime.core.ssh.Host.run", states)
    assert list(health._check_services(CLUSTER, NODES["store-1"])) == ["store-1: primetime-firewall is inactive"]


def test_a_host_can_be_spared_while_exactly_enough_others_remain():
    maintain.require_spare(CLUSTER, replace(NODES["store-2"], groups=("hdfs_datanode",)), {"store-1": "is down"})


@pytest.mark.parametrize(
    ("unit", "advice"),
    [
        ("running LoadState=not-found ActiveState=inactive UnitFileState= Job=", "converge"),
        ("degraded LoadState=loaded ActiveState=failed UnitFileState=enabled Job=", "start primetime-firewall"),
        ("starting LoadState=loaded ActiveState=inactive UnitFileState=enabled Job=", ""),
        ("running LoadState=loaded ActiveState=inactive UnitFileState=enabled Job=7", ""),
    ],
)
def test_only_a_service_that_can_start_by_itself_is_awaited(monkeypatch, unit, advice):
    system, _, shown = unit.partition(" ")
    waits = []

    def run(_, script):
        names = list_asked(script)
        return json.dumps([verdict(name, shown) for name in names]) if names else system

    monkeypatch.setattr("primetime.core.ssh.Host.run", run)
    assert advice in health.await_health(CLUSTER, 0, waits.append)
    assert bool(waits) != bool(advice)
