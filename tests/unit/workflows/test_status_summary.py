"""The JSON of `status` keeps its fields while a host is stopped or gone."""

from primetime.inventory.model import MISSING, STOPPED, HostAccess, Inventory
from primetime.topology import load
from primetime.workflows.diagnosis.status import summary


def summary_with(down):
    topology = load("demo")
    located = {
        node.name: HostAccess(f"127.0.0.{number}", "", "", "")
        for number, node in enumerate(topology.nodes, 2)
        if down.get(node.name) != MISSING
    }
    return summary(Inventory(topology, located, "", (), down=down))


def test_a_stopped_host_keeps_its_endpoints():
    assert summary_with({"store-1": STOPPED}) == summary_with({})


def test_a_host_that_is_gone_is_left_out():
    whole, rest = summary_with({}), summary_with({"store-1": MISSING})
    assert rest["nodes"] == [node for node in whole["nodes"] if node["name"] != "store-1"]
    assert "thrift" in whole["endpoints"].keys() - rest["endpoints"].keys()
    assert rest["endpoints"]["collector"] == whole["endpoints"]["collector"]
