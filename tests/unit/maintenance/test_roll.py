"""The order of hosts in a roll, where it stops, and how it is resumed and reverted. The hosts are a model."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from primetime.converge.engine.report import ConvergeReport
from primetime.core import notices
from primetime.core.errors import Interrupted, NotAsDeclared, PrimetimeError, UsageError
from primetime.drivers.nspawn import state
from primetime.inventory.model import HostAccess, Inventory
from primetime.maintenance import handover
from primetime.maintenance import roll as roll_fixed
from primetime.topology import Topology, load

HA = load("ha")


class Hosts:
    """A cluster in which store-1 leads, and whose `ill` host is never well again once it was rolled."""

    def __init__(self) -> None:
        self.files = {node.name: "old" for node in HA.nodes}
        self.saved: dict[str, str] = {}
        self.serving = set(self.files)
        self.starting: set[str] = set()  # restarted since the last check of the cluster's health
        self.ill = ""

    def find_leaders(self, _: Inventory, node: Any) -> list[str]:
        return {"store-1": ["hdfs_namenode"], "third-1": ["zookeeper"]}.get(node.name, [])

    def hand_over(self, _: Inventory, node: Any) -> None:
        if "hbase_regionserver" in node.groups:
            self.serving.discard(node.name)

    def return_regions(self, _: Inventory, node: Any) -> None:
        assert node.name not in self.starting, "HBase does not know its RegionServer yet"
        self.serving.add(node.name)

    def save_files(self, _: Inventory, node: Any) -> None:
        self.saved[node.name] = self.files[node.name]

    def bring_back_files(self, _: Inventory, node: Any) -> None:
        self._restart(node.name, self.saved[node.name])

    def converge(self, _: object, limit: list[str], **more: Any) -> ConvergeReport:
        self._restart(limit[0], "new")
        return ConvergeReport(1, 1, (), ())

    def troubles(self, asked: Inventory) -> Iterator[str]:
        self.starting.clear()
        if self.ill in self.changed() & {node.name for node in asked.topology.nodes}:
            yield f"{self.ill} is ill"

    def changed(self) -> set[str]:
        return {name for name, files in self.files.items() if files == "new"}

    def _restart(self, name: str, files: str) -> None:
        without_regions = {name} & {node.name for node in HA.in_group("hbase_regionserver")}
        assert self.files.keys() - self.serving == without_regions, "only the restarted host hands over its regions"
        self.starting.add(name)
        self.files[name] = files


@pytest.fixture
def hosts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Hosts:
    monkeypatch.setattr(state, "STATE", tmp_path)
    found = Hosts()
    located = {node.name: HostAccess(node.name, "", "", "") for node in HA.nodes}
    monkeypatch.setattr(roll_fixed, "live", lambda topology: Inventory(topology, located, "10.0.0.0/24", ()))
    monkeypatch.setattr(roll_fixed, "handover", found)
    monkeypatch.setattr(roll_fixed.health, "find_problems", found.troubles)
    monkeypatch.setattr(roll_fixed, "converge", found.converge)
    monkeypatch.setattr(roll_fixed, "RECOVERY_TIMEOUT_S", 0.0)
    return found


def roll(topology: Topology = HA, group: str = "store", **how: bool) -> list[str]:
    return roll_fixed.roll(topology, group, lambda _: None, **how)


def test_the_leader_is_the_last_host_and_hands_over_before_its_change(hosts: Hosts) -> None:
    assert roll() == ["store-2", "store-1"]
    assert hosts.changed() == {"store-1", "store-2"} <= hosts.serving


def test_without_a_group_every_host_is_rolled(hosts: Hosts) -> None:
    assert sorted(roll(group="")) == sorted(node.name for node in HA.nodes)


def test_it_stops_at_the_first_unhealthy_host(hosts: Hosts) -> None:
    hosts.ill = "store-2"
    with pytest.raises(PrimetimeError, match="after store-2: store-2 is ill"):
        roll()
    assert hosts.changed() == {"store-2"}
    with pytest.raises(NotAsDeclared, match="stopped at store-2"):
        roll()


def test_a_stopped_roll_continues_where_it_stopped(hosts: Hosts) -> None:
    hosts.ill = "store-2"
    with pytest.raises(PrimetimeError):
        roll()
    hosts.ill = ""
    assert roll(resume=True) == ["store-2", "store-1"]
    roll(back=True)
    assert not hosts.changed()


def test_an_interrupted_roll_names_the_commands_that_continue_and_undo_it(hosts: Hosts) -> None:
    def press_ctrl_c(text: str) -> None:
        if text.startswith("after store-2"):
            raise KeyboardInterrupt

    commands = r"roll .*--yes --resume.* roll .*--yes --back"
    with pytest.raises(Interrupted, match=commands):
        roll_fixed.roll(HA, "store", press_ctrl_c)
    with pytest.raises(NotAsDeclared, match=commands):
        roll()
    assert roll(resume=True) == ["store-2", "store-1"]


def test_a_roll_that_a_host_refuses_names_the_commands_that_continue_and_undo_it(hosts, monkeypatch):
    told = []
    monkeypatch.setattr(roll_fixed.notices, "send", told.append)
    monkeypatch.setattr(roll_fixed, "converge", Mock(side_effect=UsageError("Unrecognized VM option")))
    with pytest.raises(UsageError, match="VM option"):
        roll()
    assert re.search(r"roll stopped at store-\d.* --yes --resume.* --yes --back", told[-1])


def test_a_roll_is_reverted_in_reverse_order(hosts: Hosts) -> None:
    roll()
    assert roll(back=True) == ["store-1", "store-2"]
    assert not hosts.changed()
    with pytest.raises(UsageError, match="no earlier roll"):
        roll(back=True)


def test_a_dry_run_lists_the_hosts_of_the_next_roll(hosts: Hosts) -> None:
    assert roll_fixed.list_hosts(HA, "store") == ["store-1", "store-2"] and not hosts.changed()
    hosts.ill = "store-1"
    with pytest.raises(PrimetimeError):
        roll()
    with pytest.raises(NotAsDeclared, match="stopped at store-1"):
        roll_fixed.list_hosts(HA, "store")
    assert roll_fixed.list_hosts(HA, "", resume=True) == ["store-1"]
    assert roll_fixed.list_hosts(HA, "", back=True) == roll(back=True)


def test_an_unknown_group_is_refused(hosts: Hosts) -> None:
    with pytest.raises(UsageError, match="it has collector, store, third, redis"):
        roll(group="sotre")


def test_regions_that_do_not_return_are_left_to_the_balancer() -> None:
    inventory = Mock(topology=HA)
    inventory.host.return_value.run.side_effect = PrimetimeError("store-1: exit code 1")
    sent: list[str] = []
    with notices.copied_to(sent.append):
        handover.return_regions(inventory, HA.in_group("hbase_regionserver")[0])
    assert sent == ["not all regions have returned to store-1 (store-1: exit code 1): HBase's balancer spreads them"]
