"""Hosts work behind the firewalls of ordinary machines, or `up` stops with the fix."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.drivers.nspawn.packet_probe import BETWEEN_HOSTS, TO_HOST, TO_OUTSIDE
from tests.support.hosts.isolated_machine import IsolatedMachine, isolated_machine

BRIDGES_FILTERED = Path("/proc/sys/net/bridge/bridge-nf-call-iptables")  # with the module br_netfilter
DOCKER = """
dockerd --storage-driver vfs --data-root /run/docker-data >/run/docker.log 2>&1 &
until grep -q 'API listen' /run/docker.log; do kill -0 $! || { tail -3 /run/docker.log; exit 1; }; sleep 0.2; done
"""
FIREWALLS = {
    "docker": DOCKER,
    "docker with legacy iptables": f"update-alternatives --set iptables /usr/sbin/iptables-legacy\n{DOCKER}",
    "ufw that denies outgoing connections": "ufw default deny outgoing; ufw --force enable",
    "firewalld": """
dbus-daemon --system --fork
firewalld --nofork --nopid >/run/firewalld.log 2>&1 &
until firewall-cmd --state; do kill -0 $! || { cat /run/firewalld.log; exit 1; }; sleep 0.2; done
""",
}
OWN_CHAIN = "nft 'add table inet mine; add chain inet mine {0} {{ type filter hook {0} priority 0; policy drop; }}'"


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[IsolatedMachine]:
    with isolated_machine(tmp_path) as made:
        yield made


def rules(machine: IsolatedMachine) -> str:
    listed = machine.run("nft -s list ruleset; ! grep -q filter /proc/net/ip_tables_names || iptables-legacy -S")
    return re.sub(r"counter packets \d+ bytes \d+", "counter", listed)


@pytest.mark.release
@pytest.mark.parametrize("firewall", FIREWALLS)
def test_a_network_opens_its_way_through_a_firewall_and_closes_it_again(
    machine: IsolatedMachine, firewall: str
) -> None:
    machine.install_firewalls()
    machine.run(FIREWALLS[firewall])
    before = rules(machine)
    assert machine.forwarding()["verdict"] == "ok"
    blocked = machine.python(
        "driver.ex_create_network(); firewalls.close_for(network); print(packet_probe.run(network))"
    )
    assert TO_OUTSIDE in blocked
    assert machine.python("driver.ex_repair_network(); print(packet_probe.run(network))") == "None"
    opened = rules(machine)
    assert machine.python("driver.ex_repair_network(); print(len([*firewalls.exceptions(network)]))") == "1"
    assert rules(machine) == opened
    assert machine.primetime("down")["left"] == []
    assert [line for line in rules(machine).splitlines() if "pt-" in line] == []
    assert firewall == "firewalld" or rules(machine) == before  # it keeps the chains of a zone that was used


@pytest.mark.release
def test_forwarding_stays_on_for_a_docker_that_started_later(machine: IsolatedMachine) -> None:
    machine.install_firewalls()
    machine.python("driver.ex_create_network()")
    machine.run(DOCKER)
    down = machine.primetime("down")
    assert down["left"] == [] and "ip_forward stays on, because it may be needed by docker0" in down["stderr"]
    assert machine.run("cat /proc/sys/net/ipv4/ip_forward") == "1\n"


@pytest.mark.parametrize(("earlier", "later", "forwarding"), [("virbr0", "", "0"), ("", "virbr0", "1")])
def test_forwarding_only_stays_on_for_a_bridge_that_came_later(
    machine: IsolatedMachine, earlier: str, later: str, forwarding: str
) -> None:
    add = "import os; {0!r} and os.system('ip link add {0} type bridge')".format
    machine.python(f"{add(earlier)}; driver.ex_create_network(); {add(later)}; driver.ex_destroy_network()")
    assert machine.run("cat /proc/sys/net/ipv4/ip_forward; ls -A /var/lib").split() == [forwarding]


def test_up_stops_at_an_administrator_s_own_rules_with_a_fix_that_works(machine: IsolatedMachine) -> None:
    machine.run(OWN_CHAIN.format("input"))
    error = machine.primetime("up")["error"]
    assert error["message"].endswith(f"firewall blocks connections {TO_HOST}")
    assert machine.run("ls -A /var/lib; ip -br link | cut -d' ' -f1 | grep -E '^(pt|vb)-' || true") == ""
    machine.run(error["hint"])
    assert machine.forwarding()["verdict"] == "ok"


@pytest.mark.release
def test_doctor_and_up_name_the_paths_that_an_own_forward_chain_blocks(machine: IsolatedMachine) -> None:
    machine.run(OWN_CHAIN.format("forward"))
    if BRIDGES_FILTERED.exists():
        machine.run(f"echo 1 >{BRIDGES_FILTERED}")
        assert f"{BETWEEN_HOSTS} and {TO_OUTSIDE}" in machine.primetime("up")["error"]["message"]
        machine.run(f"echo 0 >{BRIDGES_FILTERED}")
    finding = machine.forwarding()
    assert (finding["verdict"], finding["found"].partition("connections ")[2]) == ("broken", TO_OUTSIDE)
    assert machine.python("driver.ex_repair_network()") == f"{finding['found']}: {finding['mend']}"  # only a notice
    machine.run(finding["mend"])
    assert machine.forwarding()["verdict"] == "ok"


@pytest.mark.release
def test_a_flushed_ruleset_is_noticed_and_repaired(machine: IsolatedMachine) -> None:
    machine.python("driver.ex_create_network()")
    machine.run("nft flush ruleset")
    finding = machine.forwarding()
    assert finding["verdict"] == "broken" and " up " in finding["mend"]
    machine.python("driver.ex_repair_network()")
    assert machine.forwarding()["verdict"] == "ok"
