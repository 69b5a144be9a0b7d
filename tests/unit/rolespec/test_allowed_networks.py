"""A rule of `base_allow` opens the sandbox of its port's service, and of no other."""

import pytest

from primetime.rolespec import allowed_networks

RULES = [
    "in tcp 9091 from 192.0.2.7",
    "in tcp 9091 from 10.0.0.9",
    "in tcp 6379 from 198.51.100.9/24",
    "out tcp 9091 to 203.0.113.5",
]


@pytest.mark.parametrize(
    ("ports", "outgoing", "networks"),
    [
        ([9091], False, ["192.0.2.7/32"]),
        ([6379, 26379], False, ["198.51.100.0/24"]),
        ([9091], True, ["192.0.2.7/32", "203.0.113.5/32"]),
        ([5432], False, []),
    ],
)
def test_a_service_gets_the_outside_networks_of_its_own_rules(ports, outgoing, networks):
    assert allowed_networks.for_service({"base_allow": RULES}, ports, outgoing, "10.0.0.0/24") == networks


def test_an_address_is_included_only_by_a_rule_s_network():
    assert allowed_networks.includes({"base_allow": RULES}, "198.51.100.1")
    assert not allowed_networks.includes({"base_allow": RULES}, "192.0.2.8")
