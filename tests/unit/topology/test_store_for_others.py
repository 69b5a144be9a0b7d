"""The topologies of docs/run/store.md: clusters without shows, and ports for other clients."""

from dataclasses import replace

import pytest
import yaml

from primetime.core.errors import UsageError
from primetime.inventory.firewall import by_base_allow
from primetime.inventory.records.contents import topology_values
from primetime.providers.ec2.resources.traffic import ingress
from primetime.providers.plan_warnings import plan_warnings
from primetime.topology import cloud_of, load, parse
from primetime.topology.shows import series
from tests.support.docs.documented import texts

PROPERTIES, PORTS, LAB = texts("docs/run/store.md", "yaml")


@pytest.mark.parametrize("settings", [PROPERTIES, PORTS], ids=["properties", "ports"])
def test_a_store_without_shows_takes_the_settings_of_the_page(settings):
    topology = parse(LAB + settings, "lab.yml")
    assert (topology.shows, series.rehearsal_show(topology)) == ((), "drill")
    assert topology.settings.items() >= yaml.safe_load(settings)["settings"].items()
    named = [f"further access: base_allow has the rule {rule}" for rule in topology.settings.get("base_allow", ())]
    assert topology_values(yaml.safe_load(LAB)) and plan_warnings(topology) == named


def test_a_collector_still_needs_shows():
    with pytest.raises(UsageError, match="shows is missing"):
        parse(LAB + "  edge: {roles: [collector, shipper, redis], count: 1, memory_mb: 512}\n", "lab.yml")


def test_security_groups_get_the_incoming_rules_as_aws_writes_them():
    before = load("production")
    rules = ["in tcp 2181 from 192.0.2.7", "in udp 161 from 192.0.2.7/24", "out udp 514 to 192.0.2.9"]
    after = replace(before, settings={**before.settings, "base_allow": rules})
    added = {*ingress(after, cloud_of(after))["store"]} - {*ingress(before, cloud_of(before))["store"]}
    assert added == {("tcp", 2181, "192.0.2.7/32"), ("udp", 161, "192.0.2.0/24")}


def test_verify_expects_a_packet_only_if_both_firewalls_allow_it():
    hosts = {
        "10.0.0.2": {"base_allow": ["in tcp 81 from 10.0.0.0/24"]},
        "10.0.0.3": {"base_allow": ["out tcp 81 to 10.0.0.2"]},
        "10.0.0.4": {},
    }
    assert [flow.sources for flow in by_base_allow(hosts, "10.0.0.1")] == [("10.0.0.3",), ("10.0.0.1",)]
