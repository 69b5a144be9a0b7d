"""The refusals, and the order of steps, that stand before a host is removed. test_decommission.py has further ones."""

import json
from dataclasses import replace
from unittest.mock import Mock

import pytest

from primetime.cli.failures import report
from primetime.converge.removal import members
from primetime.converge.removal.record import Record, Resources
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.terminal.console import Console
from primetime.inventory.model import HostAccess, HostsDown, Inventory
from primetime.inventory.records import datanode_removal, member_record
from primetime.maintenance import datanodes, handover, health, leaving_members, retirement, silences
from primetime.maintenance.drain import drain
from primetime.providers import decommission
from primetime.providers.local import changes, hosts
from primetime.topology import parse
from primetime.topology.membership import ZOOKEEPER, Membership
from tests.support.steps import Refused, Steps

TOPOLOGY = parse(
    """\
name: rack
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
groups:
  name: {roles: [hdfs/namenode], count: 1, memory_mb: 1024}
  store: {roles: [zookeeper, hdfs/datanode, hbase/regionserver], count: 3, memory_mb: 2048}
""",
    "t.yml",
)
NAMES = [node.name for node in TOPOLOGY.nodes]
LEAVING = TOPOLOGY.in_group("hdfs_datanode")[-1]
LOCATED = dict.fromkeys(NAMES, HostAccess("127.0.0.1", "", "", ""))
INVENTORY = Inventory(TOPOLOGY, LOCATED, "127.0.0.0/24", ())
ORDER = ["require_spare", "take_over", "hand_over", "drain", "stop HBase", "decommission", "strike_off", "stop all"]


@pytest.fixture
def steps(monkeypatch: pytest.MonkeyPatch) -> Steps:
    """A healthy cluster, in which each step succeeds."""
    steps = Steps(monkeypatch)

    def run(script: str, *_: object) -> None:
        steps.note("stop HBase" if "regionserver" in script else "stop all")

    machine = Mock()
    machine.name = LEAVING.name
    driver = Mock(list_nodes=lambda: [machine], destroy_node=steps.function("destroy"))
    monkeypatch.setattr(Inventory, "host", lambda *_: Mock(run=run))
    monkeypatch.setattr(decommission, "live", lambda _: INVENTORY)
    steps.replace(decommission, "driver_for", driver)
    steps.replace(hosts, "existing_states", dict.fromkeys(NAMES, "running"))
    steps.replace(changes, "read_records", dict.fromkeys(NAMES, Record(dict.fromkeys(LEAVING.groups, Resources()))))
    steps.replace(changes, "find_unstarted", {})
    steps.replace(member_record, "present", Membership())
    steps.replace(health, "await_health", "")
    for owner, names in (
        (decommission, ["resume"]),
        (leaving_members, ["require_spare"]),
        (members, ["take_over"]),
        (handover, ["hand_over"]),
        (retirement, ["drain", "_forget_regionserver"]),
        (silences, ["silence"]),
        (datanodes, ["require_lists", "decommission", "strike_off"]),
        (datanode_removal, ["begin", "end"]),
    ):
        for name in names:
            steps.replace(owner, name)
    return steps


def leave() -> None:
    decommission.leave(TOPOLOGY, [LEAVING.name], lambda _: None)


def test_a_host_is_deleted_after_all_its_steps(steps: Steps) -> None:
    leave()
    assert steps.among(*ORDER, "destroy") == [*ORDER, "destroy"]


@pytest.mark.parametrize("step", ORDER)
def test_a_host_stays_if_a_step_fails(steps: Steps, step: str) -> None:
    steps.refused = step
    with pytest.raises(Refused):
        leave()
    assert "destroy" not in steps.begun


@pytest.mark.parametrize(("down", "refusal"), [(LEAVING.name, "cannot be drained"), ("store-1", "store-1")])
def test_a_host_stays_while_it_or_a_peer_is_down(steps: Steps, down: str, refusal: str) -> None:
    inventory = replace(INVENTORY, down={down: "is stopped"})
    steps.monkeypatch.setattr(decommission, "live", lambda _: inventory)
    with pytest.raises(HostsDown, match=refusal) as raised:
        leave()
    assert report(raised.value, ["down"], [], Console()) == 3
    assert steps.among("await_health", "drain") == []  # it is refused at once


def test_no_host_is_removed_while_an_undeclared_one_has_unknown_roles(steps: Steps) -> None:
    steps.replace(hosts, "list_undeclared", ["old-1"])
    with pytest.raises(HostsDown, match="its roles are unknown"):
        leave()
    assert "drain" not in steps.begun


@pytest.mark.parametrize(("known", "may_leave"), [(2, 0), (3, 1), (4, 1), (5, 2), (6, 2)])
def test_more_than_half_of_a_quorum_must_stay(known: int, may_leave: int) -> None:
    names = tuple(f"store-{number}" for number in range(known))
    present = Membership(names, {ZOOKEEPER: names})
    leaving_members.require_spare(TOPOLOGY, present, names[:may_leave], names)
    with pytest.raises(UsageError, match=f"of its {known} hosts left"):
        leaving_members.require_spare(TOPOLOGY, present, names[: may_leave + 1], names)


@pytest.mark.parametrize(
    "report",
    [
        {"NumberOfMissingBlocks": 1},
        {"NumberOfMissingBlocks": 0, "LiveNodes": json.dumps({f"{LEAVING.name}:9866": {}})},
        {},
    ],
    ids=["a block is missing", "its stop is not noticed yet", "no NameNode reports"],
)
def test_a_stopped_datanode_stays_until_hdfs_has_all_blocks_without_it(monkeypatch, report: dict) -> None:
    reports = [{"NumberOfMissingBlocks": 0}, report]
    monkeypatch.setattr(handover, "is_active_namenode", lambda *_: True)
    monkeypatch.setattr(health, "read_bean", lambda *_: reports.pop(0))
    datanodes.require_unneeded(INVENTORY, LEAVING)
    with pytest.raises(PrimetimeError, match="may have the last copy"):
        datanodes.require_unneeded(INVENTORY, LEAVING)


def test_outdated_copies_are_reported_before_a_datanode_is_excluded(monkeypatch: pytest.MonkeyPatch) -> None:
    steps = Steps(monkeypatch)
    steps.replace(datanodes, "_read_property", "2")
    order = ["_lower_minimum", "_report_blocks", "_edit_lists", "_await_decommissioned"]
    for name in (*order, "_require_no_last_copy"):
        steps.replace(datanodes, name)
    datanodes.decommission(INVENTORY, LEAVING, lambda _: None)
    assert steps.among(*order) == order


@pytest.mark.parametrize("waiting", ["", "a.sealed"])
def test_a_drain_says_that_it_waits_for_a_stopped_shipper(monkeypatch: pytest.MonkeyPatch, waiting: str) -> None:
    monkeypatch.setattr("primetime.core.notices.send", (sent_notices := []).append)
    recorded = Record({"collector": Resources(), "shipper": Resources()}, spool="/var/spool/primetime")
    drain(Mock(run=Mock(side_effect=[recorded.text(), waiting, ""])), {}, lambda _: None)
    assert ["systemctl start primetime-shipper" in text for text in sent_notices] == [True] * bool(waiting)


def test_a_collector_stays_while_its_spool_has_events_and_no_shipper() -> None:
    recorded = Record({"collector": Resources()}, spool="/var/spool/primetime")
    host = Mock(run=Mock(side_effect=[recorded.text(), "a.sealed", ""]))
    with pytest.raises(PrimetimeError, match="no shipper"):
        drain(host, {}, lambda _: None)
