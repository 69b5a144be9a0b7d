"""The name servers of hosts: those of this machine that a host can reach."""

from __future__ import annotations

import contextlib
from ipaddress import IPv4Address, ip_address
from pathlib import Path

from primetime.core.files import write_text
from primetime.drivers.nspawn.state import Network

HOST_FILE = "etc/resolv.conf"
# If the first only names a cache on the loopback, the program of that cache lists its own servers in one of the others.
FILES = (
    Path("/etc/resolv.conf"),
    Path("/run/systemd/resolve/resolv.conf"),
    Path("/run/NetworkManager/no-stub-resolv.conf"),
    Path("/run/dnsmasq/resolv.conf"),
)


def nameservers(resolv_conf: str) -> list[IPv4Address]:
    """The IPv4 resolvers in a resolv.conf that hosts can reach, so none on this machine's loopback."""
    servers = []
    for line in resolv_conf.splitlines():
        with contextlib.suppress(ValueError, IndexError):
            keyword, address = line.split()[:2]
            server = ip_address(address)
            if keyword == "nameserver" and isinstance(server, IPv4Address) and not server.is_loopback:
                servers.append(server)
    return servers


def host_resolv_conf() -> str:
    """A resolv.conf for hosts. Lists no unreachable resolver, because that would add 30 s to each boot."""
    for path in FILES:
        with contextlib.suppress(OSError):
            text = path.read_text()
            if servers := nameservers(text):
                search = [line for line in text.splitlines() if line.startswith(("search ", "options "))]
                return "\n".join([*(f"nameserver {server}" for server in servers), *search]) + "\n"
    return "# the controlling machine has no resolver that a host could reach\n"


def refresh(network: Network) -> None:
    """Give the hosts this machine's current name servers, for a laptop that has moved. Edited files are kept."""
    record, current = network.folder / "resolv.conf", host_resolv_conf()
    previous = record.read_text() if record.exists() else None  # older versions kept no record
    if previous == current:
        return
    for node in network.records():
        path = network.node(node.name) / "upper" / HOST_FILE
        if path.is_file() and path.resolve() == network.nodes.resolve() / path.relative_to(network.nodes):  # no link
            text = path.read_text(errors="replace")
            if text != current and previous in (None, text):
                path.write_text(current)  # in place: a running host's overlay would not see a new file
    write_text(record, current)
