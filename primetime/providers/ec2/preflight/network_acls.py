"""Finds traffic with the internet that a subnet's network ACL blocks completely."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from ipaddress import IPv4Network
from typing import Any

from primetime.inventory.firewall import ANY
from primetime.topology.parsing.validate_values import PRIVATE

HTTPS = 443
CLIENT_PORT = 50000  # among the ephemeral ports of Linux, Android and iOS
_TCP = ("6", "-1")  # protocol numbers; -1 is any
Entry = Mapping[str, Any]


def blocked(entries: Sequence[Entry], listening: Sequence[int] | None) -> Iterator[str]:
    """The blocked traffic of hosts, or of a load balancer with the ports `listening`.

    An ACL tracks no connections, so responses need a rule of their own.
    """
    if listening is None:
        needed = [(True, HTTPS, f"outbound TCP {HTTPS}"), (False, CLIENT_PORT, "inbound responses (TCP 1024-65535)")]
    else:
        needed = [(False, port, f"inbound TCP {port}") for port in listening if port in (80, HTTPS)]
        needed += [(True, CLIENT_PORT, "outbound responses (TCP 1024-65535)")] if listening else []
    return (traffic for is_outbound, port, traffic in needed if not _allows(entries, is_outbound, port))


def _allows(entries: Sequence[Entry], is_outbound: bool, port: int) -> bool:
    """Whether some public address is allowed before a rule denies all."""
    for entry in sorted(entries, key=lambda entry: entry["RuleNumber"]):
        ports, cidr = entry.get("PortRange") or {}, entry.get("CidrBlock")
        if entry["Egress"] != is_outbound or entry["Protocol"] not in _TCP or not cidr:
            continue
        if entry["Protocol"] != "-1" and not ports.get("From", 0) <= port <= ports.get("To", 65535):
            continue
        if entry["RuleAction"] == "allow" and not any(map(IPv4Network(cidr).subnet_of, PRIVATE)):
            return True
        if entry["RuleAction"] == "deny" and cidr == ANY:
            return False
    return False
