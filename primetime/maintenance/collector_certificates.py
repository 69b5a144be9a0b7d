"""Reads which certificate each collector and web host serves, and installs another one without a converge."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from cryptography import x509

from primetime.certificates import serving
from primetime.certificates.pem import Bundle
from primetime.core import ssh
from primetime.core.messages.progress import Progress
from primetime.core.parallel import in_parallel
from primetime.core.waiting import wait_for
from primetime.inventory import phones
from primetime.inventory.live import live
from primetime.inventory.model import NoHostUp
from primetime.topology import Topology

AT_ONCE = 16
RELOAD_S = 60.0
SetUp = Callable[[str], str | None]  # converges a collector, and returns its error


@dataclass(frozen=True)
class Collector:
    """A collector, and the chain that it serves; empty if it does not answer. A missing host has no address."""

    name: str
    address: str
    port: int
    ssh_config: str
    chain: list[x509.Certificate]
    group: str = "collector"  # or app_web, whose proxy serves the same certificate

    @property
    def served(self) -> x509.Certificate | None:
        return next(iter(self.chain), None)


def collectors(topology: Topology) -> list[Collector]:
    """The hosts that serve the certificate, also stopped ones. Empty if none is up: new hosts get the stored one."""
    try:
        inventory = live(topology)
    except NoHostUp:
        return []
    ports = phones.tls_ports(topology)

    def read_chain(server: tuple[str, str]) -> Collector:
        name, group = server
        port = ports[group]
        host = inventory.located.get(name)
        if not host:
            return Collector(name, "", port, "", [], group)
        chain = serving.served_chain(host.address, port)
        return Collector(name, host.address, port, host.ssh_config, chain, group)

    servers = [(node.name, group) for group in ports for node in inventory.topology.in_group(group)]
    return in_parallel(read_chain, servers, AT_ONCE)


def install(targets: list[Collector], bundle: Bundle, set_up_https: SetUp, progress: Progress) -> dict[str, str]:
    """Install a certificate on one collector after the other. Return the error of each that does not serve it then."""
    failures = {}
    for collector in targets:
        progress(collector.name)
        error = _copy(collector, bundle, set_up_https) or _wait_until_served(collector, bundle)
        if error:
            failures[collector.name] = error
    return failures


def _copy(collector: Collector, bundle: Bundle, set_up_https: SetUp) -> str | None:
    """Write the file and reload the server, or converge a host that has no HTTPS yet. Return the error, if any."""
    if not collector.address:
        return "the host does not exist"
    host = ssh.Host(collector.ssh_config, collector.name)
    try:
        result = host.attempt(f"set +e; {serving.install_script(collector.group)}", RELOAD_S, bundle.text)
    except ssh.TimedOut:
        return f"no answer in {RELOAD_S:.0f} s"
    if result.returncode == serving.NOT_CONVERGED:
        return set_up_https(collector.name)
    return ssh.failure(result) if result.returncode else None


def _wait_until_served(collector: Collector, bundle: Bundle) -> str | None:
    def is_served() -> bool:
        return serving.served(collector.address, collector.port) == bundle.certificates[0]

    if not wait_for(is_served, RELOAD_S, 0.2):
        return f"it does not serve the certificate {RELOAD_S:.0f} s after its reload"
    return None
