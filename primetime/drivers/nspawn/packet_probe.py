"""Tests this machine's firewall with real TCP connections, on the three paths that hosts use.

Two network namespaces on the bridge stand for hosts. A third one, behind a link of its own, stands for the outside, so
no packet leaves this machine. Each namespace belongs to a process that ends with this one, and takes its link along.
"""

from __future__ import annotations

import contextlib
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Interface

from primetime.core.errors import PrimetimeError
from primetime.core.filesystem import file_lock
from primetime.core.waiting import load_factor, wait_for
from primetime.drivers.nspawn import commands, firewalls, network, state
from primetime.drivers.nspawn.state import Network

TO_HOST, BETWEEN_HOSTS, TO_OUTSIDE = "from this machine to a host", "between hosts", "from a host to the outside"
TIMEOUT_S = 2.0  # a new port of a bridge may need a second
_ATTEMPT_S = 0.2
_PORT = 22
_HOOKS = {TO_HOST: {"input", "output"}, BETWEEN_HOSTS: {"forward"}, TO_OUTSIDE: {"forward"}}
_SCRATCH = Network("packet-probe")  # stands for a network that does not exist yet
# Reads commands for `ip` in one line, then an address per line, and prints whether it could connect to it.
_PEER = f"""
import socket, subprocess, sys
server = socket.create_server(("", {_PORT}), backlog=1024)
print(flush=True)
subprocess.run(["ip", "-batch", "-"], input=sys.stdin.readline().replace(";", "\\n"), text=True, check=True)
print(flush=True)
for address in sys.stdin:
    with socket.socket() as client:
        client.settimeout({_ATTEMPT_S})
        print(client.connect_ex((address.strip(), {_PORT})) == 0, flush=True)
"""


@dataclass(frozen=True)
class Blocked:
    """The paths on which a connection failed, and the command that opens them."""

    paths: tuple[str, ...]
    fix: str

    def __str__(self) -> str:
        return f"this machine's firewall blocks connections {' and '.join(self.paths)}"


def run(wanted: Network | None) -> Blocked | None:
    """Probe a network as it is; without one or its bridge, a temporary one that is made in the same way. Needs root."""
    with file_lock.locked(_SCRATCH.command_lock, "probing the firewall", state.LOCK_TIMEOUT_S):
        if wanted and wanted.cidr() and network.bridge_exists(wanted):
            paths = _blocked_paths(wanted)
        else:
            try:
                network.ensure(_SCRATCH)
                paths = _blocked_paths(_SCRATCH)
            finally:
                network.destroy(_SCRATCH)
    hooks = {hook for path in paths for hook in _HOOKS[path]}
    return Blocked(paths, firewalls.fix(firewalls.foreign_chains(), hooks)) if paths else None


def _blocked_paths(probed: Network) -> tuple[str, ...]:
    cidr, outer = probed.cidr(), network.free_subnet(f"outside of {probed.name}")
    assert cidr
    one, two = (IPv4Interface((cidr[number], cidr.prefixlen)) for number in (8, 9))  # no node gets these
    outside = IPv4Interface((outer[2], 30))
    uplink = probed.tap("0")  # systemd-networkd removes the addresses of links that are named like those of hosts
    with (
        _peer(probed.link(str(one.ip)), one, cidr[1], probed.bridge) as connects,
        _peer(probed.link(str(two.ip)), two, cidr[1], probed.bridge),
        _peer(uplink, outside),  # without a route to the hosts, so it only answers translated addresses
    ):
        commands.run("ip", "addr", "add", f"{outer[1]}/30", "dev", uplink)
        attempts = {
            TO_HOST: lambda: _connects(one.ip),
            BETWEEN_HOSTS: lambda: connects(two.ip),
            TO_OUTSIDE: lambda: connects(outside.ip),
        }
        return tuple(path for path, attempt in attempts.items() if not wait_for(attempt, TIMEOUT_S * load_factor()))


def _connects(address: IPv4Address) -> bool:
    with socket.socket() as client:
        client.settimeout(_ATTEMPT_S)
        return client.connect_ex((str(address), _PORT)) == 0


@contextlib.contextmanager
def _peer(
    link: str, address: IPv4Interface, gateway: IPv4Address | None = None, bridge: str = ""
) -> Iterator[Callable[[IPv4Address], bool]]:
    """A listening namespace at the other end of a new link. Yields a function that connects from there."""
    command, pipe = ["unshare", "--net", sys.executable, "-I", "-S", "-c", _PEER], subprocess.PIPE
    with subprocess.Popen(
        command, stdin=pipe, stdout=pipe, stderr=pipe, text=True, bufsize=1, env=commands.environment()
    ) as process:

        def request(line: str | None) -> str:
            assert process.stdin and process.stdout and process.stderr
            if line is not None:
                process.stdin.write(f"{line}\n")
            if not (response := process.stdout.readline()):
                raise PrimetimeError(f"The firewall cannot be probed: {commands.last_output(process.stderr.read(), 1)}")
            return str(response).strip()

        request(None)
        # The same hardware address each time, because this machine remembers it from the last probe.
        mac = "02:00:" + address.ip.packed.hex(":")
        ends = (link, "type", "veth", "peer", "name", "host0", "address", mac, "netns", str(process.pid))
        commands.run("ip", "link", "add", *ends)
        try:
            commands.run("ip", "link", "set", link, *(("master", bridge) if bridge else ()), "up")
            route = f";route add default via {gateway}" if gateway else ""
            request(f"addr add {address} dev host0;link set host0 up{route}")
            yield lambda target: request(str(target)) == "True"
        finally:
            commands.attempt("ip", "link", "delete", link)  # the kernel would only do it after a delay
