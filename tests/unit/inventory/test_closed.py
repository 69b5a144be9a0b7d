"""Services without a login admit only operators and the roles that need them, without any key or certificate."""

import pytest

from primetime.core.errors import UsageError
from primetime.core.paths import REPO
from primetime.inventory.firewall import ANY
from primetime.inventory.model import HostAccess, Inventory
from primetime.providers.plan_warnings import plan_warnings
from primetime.topology import parse

DEMO = (REPO / "inventories/demo.yml").read_text()
CONTROLLER = "127.0.9.1"


def flows_of(topology):
    located = {node.name: HostAccess(f"127.0.9.{n}", "", "", "") for n, node in enumerate(topology.nodes, 2)}
    return Inventory(topology, located, "127.0.9.0/24", (CONTROLLER,)).flows


@pytest.mark.parametrize("text", [DEMO, DEMO.replace("  collector_certificate: own", "#")], ids=["HTTPS", "HTTP"])
def test_the_control_machine_reaches_only_ssh_and_public_ports(text):
    flows = flows_of(parse(text, "t.yml"))
    assert {flow.name for flow in flows if flow.open_to(CONTROLLER) and ANY not in flow.sources} == {"base ssh"}
    assert [bool(flow.users) for flow in flows if flow.name.startswith("monitoring ")] == [True] * 2


def test_plan_names_an_exception():
    warnings = plan_warnings(parse(f"{DEMO}  hbase_thrift_users: [reports]\n", "t.yml"))
    assert [text for text in warnings if "access" in text] == ["further access: hbase_thrift_users admits reports"]


@pytest.mark.parametrize("value", ["true", "strict"])
def test_hardened_only_refuses_plain_http(value):
    assert parse(f"{DEMO}hardened: {value}\n", "t.yml").settings["collector_plain"] is False
    assert parse(f"{DEMO}  collector_plain: off\nhardened: {value}\n", "t.yml").hardened is True
    with pytest.raises(UsageError, match="plain HTTP"):
        parse(f"{DEMO}  collector_plain: on\nhardened: {value}\n", "t.yml")


@pytest.mark.parametrize(
    ("settings", "is_public"), [("own", True), ("given", False), ("given\n  collector_plain: on", True)]
)
def test_a_certificate_for_real_phones_closes_plain_http(settings, is_public):
    topology = parse(DEMO.replace("collector_certificate: own", f"collector_certificate: {settings}"), "t.yml")
    [plain] = [flow for flow in flows_of(topology) if flow.name == "collector http"]
    assert (ANY in plain.sources) == is_public


@pytest.mark.parametrize(("setting", "days"), [("", 330), ("logs_store_max_days: 0", 0)])
def test_keep_days_limits_the_log_store_unless_it_has_its_own_limit(setting, days):
    assert parse(f"{DEMO}  {setting}\nkeep_days: 330\n", "t.yml").settings["logs_store_max_days"] == days
