"""With a host stopped or gone, no command takes a further one away, erases only a part, or overlooks its data.

tests/fault/ha/test_hosts_down.py runs the commands on hosts that hang.
"""

from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from primetime.core.messages.progress import SILENT
from primetime.data.backup.imported import FRIENDS
from primetime.inventory.model import MISSING, STOPPED, HostAccess, HostsDown, Inventory
from primetime.inventory.selection import Selection
from primetime.shows.ledger import spool_survey
from primetime.topology import parse
from primetime.workflows.data import erasure, forget, restore
from primetime.workflows.guards.policy import NO_OVERRIDES
from primetime.workflows.hosts import patch, roll
from tests.support.backups import STORE_TOPOLOGY

GROUPS = """\
  collector: {roles: [collector, shipper], count: 2, memory_mb: 512}
  redis: {roles: [redis], count: 1, memory_mb: 512}
  warehouse: {roles: [warehouse], count: 1, memory_mb: 2048}
"""
TOPOLOGY = parse(STORE_TOPOLOGY + GROUPS, "t.yml")

pytestmark = [pytest.mark.usefixtures("no_local_hosts"), pytest.mark.parametrize("state", [STOPPED, MISSING])]


def inventory_with(down):
    located = {node.name: HostAccess("127.0.0.1", "", "", "") for node in TOPOLOGY.nodes if node.name not in down}
    return Inventory(TOPOLOGY, located, "", (), down=down)


def fail_as_begun(*_, **__):
    pytest.fail("the command has begun")


def give_cluster(monkeypatch, workflow, down):
    """All other hosts answer, and no guard objects."""
    monkeypatch.setattr(workflow, "live", lambda _: inventory_with(down))
    monkeypatch.setattr(workflow, "changing", lambda *_, **__: nullcontext(Mock(applying=nullcontext)))
    monkeypatch.setattr("primetime.inventory.availability._is_reachable", lambda *_: True)


def test_a_roll_takes_no_further_host(state, monkeypatch):
    give_cluster(monkeypatch, roll, {"collector-1": state})
    monkeypatch.setattr(roll.roll_fixed, "roll", fail_as_begun)
    with pytest.raises(HostsDown, match=f"collector-1 {state}"):
        roll.roll(TOPOLOGY, "collector", resume=False, back=False, overrides=NO_OVERRIDES, reporter=SILENT)


def test_a_patch_takes_no_further_host(state, monkeypatch):
    give_cluster(monkeypatch, patch, {"collector-1": state})
    monkeypatch.setattr(patch.patch, "survey", fail_as_begun)
    with pytest.raises(HostsDown, match=f"collector-1 {state}"):
        patch.install(TOPOLOGY, Selection(("collector-2",)), Mock(), NO_OVERRIDES, SILENT)


@pytest.mark.parametrize("host", ["collector-1", "redis-1", "warehouse-1"])
def test_forget_needs_each_host_that_may_have_the_viewer(state, host, monkeypatch):
    give_cluster(monkeypatch, forget, {host: state})
    monkeypatch.setattr(forget, "_announce_and_remove", fail_as_begun)
    with pytest.raises(HostsDown, match=f"{host} {state}"):
        forget.forget(TOPOLOGY, "anna")


def test_no_erasure_skips_the_warehouse(state, monkeypatch):
    monkeypatch.setattr(erasure, "hbase_of", Mock())
    monkeypatch.setattr(erasure, "client_of", Mock())
    inventory = inventory_with({"warehouse-1": state})
    with pytest.raises(HostsDown, match=f"warehouse-1 {state}"), erasure.connected(inventory):
        fail_as_begun()


def test_a_restore_without_the_friends_fails(state):
    backup = SimpleNamespace(warehouse={FRIENDS: SimpleNamespace(cells=1)})
    [failure] = restore._restore_warehouse(inventory_with({"warehouse-1": state}), Mock(), backup, SILENT)
    assert "not restored" in failure and f"warehouse-1 {state}" in failure


def test_the_ledger_and_archives_get_the_spools_as_unread(state):
    down = dict.fromkeys(("collector-1", "collector-2"), state)
    spools = spool_survey.survey(inventory_with(down), {})
    assert [spool.node for spool in spools if state in spool.trouble] == list(down)
