"""The probe of a sandbox, without privileges, in a network namespace that leads nowhere."""

import json
import shlex
import subprocess
from ast import literal_eval

import pytest

from primetime.verify.sandbox import DNS_PORT, OUTSIDE_ADDRESS, PROBE
from tests.support.suite.capabilities import require

# Without IPv6 and ARP, the link carries only what a test sends.
LINK = (
    "ip link add one type veth peer name other; sysctl -qe net.ipv6.conf.all.disable_ipv6=1; ip link set lo up; "
    "ip address add 10.9.9.9/24 dev one; ip link set one arp off up; ip link set other up"
)
ROUTER = f"{LINK}; ip route add default via 10.9.9.1; sysctl -q net.ipv4.ip_forward=1"
CHAIN = "{ type filter hook output priority 0; policy drop; oif lo accept; }"
FILTER = f"nft 'add table inet t; add chain inet t out {CHAIN}'"
OPEN = [f"may send to any address at port {DNS_PORT}"]
ASKED = {
    "system": [],
    "others": [],
    "connect": [],
    "send": [[OUTSIDE_ADDRESS, DNS_PORT]],
    "beyond": [[OUTSIDE_ADDRESS, DNS_PORT]],
}


def run_in(network, program):
    """Return the program's output, and the number of packets that left through the link."""
    require("namespaces")
    python = shlex.join(["setpriv", "--reuid=65534", "/usr/bin/python3", "-IS", "-c", program])
    script = f"{network}; {python}; ip -j -s link"
    *output, links = subprocess.check_output(["unshare", "--net", "sh", "-ec", script], text=True).splitlines()
    return "".join(output), sum(
        link["stats64"]["tx"]["packets"] for link in json.loads(links) if link["ifname"] != "lo"
    )


@pytest.mark.parametrize(
    ("network", "did", "beyond"),
    [(LINK, OPEN, OPEN), (ROUTER, OPEN, OPEN), (f"{ROUTER}; {FILTER}", [], OPEN), ("ip link set lo up", [], [])],
    ids=["no default route", "open", "only a firewall", "no network"],
)
def test_the_probe_finds_missing_filters_and_sends_nothing_out(network, did, beyond):
    output, packets = run_in(network, f"asked = {ASKED}{PROBE}")
    assert literal_eval(output)[:2] == (did, beyond)
    assert packets == 0


def test_the_link_counts_an_ordinary_packet():
    assert run_in(ROUTER, "import socket; socket.socket(type=2).sendto(b'0', ('10.9.9.1', 9))")[1] == 1
