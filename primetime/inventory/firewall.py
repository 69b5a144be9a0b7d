"""Allowed connections between hosts, derived from every `Endpoint`. Used for the hosts' firewalls and to verify them.

All addresses are IPv4. A flow is one TCP or UDP port on one host.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from ipaddress import IPv4Network
from typing import Any, NamedTuple

from primetime.rolespec.endpoints import Endpoint
from primetime.rolespec.settings import from_data, settings_classes

ANY = "0.0.0.0/0"
CLOSED = 4  # a port that no role declares (unassigned by IANA): it must be closed


@dataclass(frozen=True)
class Flow:
    """`sources` may connect to `port` on `address`. Sources are addresses, networks, or ANY.

    With `users`, only root and these users may connect, except from the sources in `any_user_from`.
    """

    name: str
    address: str
    port: int
    transport: str
    sources: tuple[str, ...]
    users: tuple[str, ...] = ()
    any_user_from: tuple[str, ...] = ()

    def seen_from(self, address: str) -> Flow:
        """Return the flow as the firewall of the host with this address applies it."""
        is_exempt = any(source == address or _within(address, source) for source in self.any_user_from)
        return replace(self, users=() if is_exempt else self.users, any_user_from=())

    def open_to(self, address: str) -> bool:
        return address in self.sources or any(_within(address, source) for source in self.sources)


class Probe(NamedTuple):
    """A connection to test: does a packet to `port` on `address` get through? `wanted`: whether it should."""

    transport: str
    address: str
    port: int
    wanted: bool


def flows(
    exposed: Mapping[str, Iterable[tuple[str, Endpoint]]],
    members: Mapping[str, Sequence[str]],
    controllers: Sequence[str],
    ssh_only: Sequence[str] = (),
) -> list[Flow]:
    """Every allowed flow in a cluster.

    `exposed`: address → (group, endpoint) of each endpoint on that host. `members`: group → addresses, or the network
    of members that will join. `controllers`: addresses or networks of the controlling machines. Those that are also in
    `ssh_only` get no other port.
    """
    trusted = [controller for controller in controllers if controller not in ssh_only]

    def flow_to(address: str, group: str, endpoint: Endpoint) -> Flow:
        admitted_controllers = controllers if endpoint.protocol == "ssh" else trusted
        return Flow(
            name=f"{group} {endpoint.name}",
            address=address,
            port=endpoint.port,
            transport=endpoint.transport,
            sources=_sources(endpoint, members, admitted_controllers),
            users=tuple(endpoint.users),
            any_user_from=_reaching_as(endpoint, members) if endpoint.users else (),
        )

    allowed = []
    for address, endpoints in exposed.items():
        allowed += [flow_to(address, group, endpoint) for group, endpoint in endpoints if not endpoint.loopback]
    return allowed


def _sources(endpoint: Endpoint, members: Mapping[str, Sequence[str]], controllers: Sequence[str]) -> tuple[str, ...]:
    if "public" in endpoint.open_to:
        return (ANY,)
    sources = {address for name in endpoint.open_to for address in members.get(name, ())}
    sources |= set(_reaching_as(endpoint, members))
    sources |= {name for name in endpoint.open_to if "/" in name}  # an external network
    if "controller" in endpoint.open_to:
        sources |= set(controllers)

    def is_covered(source: str) -> bool:
        return any(_within(source, other) for other in sources if other != source)

    return tuple(sorted(source for source in sources if not is_covered(source)))


def _reaching_as(endpoint: Endpoint, members: Mapping[str, Sequence[str]]) -> tuple[str, ...]:
    """Return the hosts of roles that reach the port through `reaches_as`. Their users are unknown."""
    groups = [group for group, cls in settings_classes().items() if cls.reaches_as in endpoint.open_to]
    return tuple(sorted({address for group in groups for address in members.get(group, ())}))


def _within(source: str, network: str) -> bool:
    """Whether an address or a network is in a network; False for names."""
    if "/" not in network:
        return False
    try:
        return IPv4Network(source).subnet_of(IPv4Network(network))
    except ValueError:
        return False


def admitted(settings: Mapping[str, Any]) -> list[tuple[str, int, str]]:
    """(transport, port, network) for each incoming rule of a host's `base_allow`."""
    base: Any = from_data(settings_classes()["base"], settings)
    rules = [rule for rule in base.allowed() if rule.direction == "in"]
    return [(rule.transport, rule.port, str(IPv4Network(rule.network, strict=False))) for rule in rules]


def by_base_allow(hosts: Mapping[str, Mapping[str, Any]], controller: str) -> list[Flow]:
    """The flows that `base_allow` adds among hosts (address → settings), and from the controller.

    Another host's own firewall must let the packet out, too.
    """

    def sends(source: str, transport: str, port: int, address: str) -> bool:
        base: Any = from_data(settings_classes()["base"], hosts.get(source, {}))
        networks = [rule.network for rule in base.allowed() if rule[:3] == ("out", transport, port)]
        is_allowed = any(_within(address, str(IPv4Network(each, strict=False))) for each in networks)
        return source == controller or is_allowed

    allowed = []
    for address, settings in hosts.items():
        for transport, port, network in admitted(settings):
            for source in (*hosts, controller):
                if _within(source, network) and sends(source, transport, port, address):
                    allowed.append(Flow("base_allow", address, port, transport, (source,)))
    return allowed


def into(every: Iterable[Flow], address: str) -> list[Flow]:
    """The flows to a host."""
    return [flow.seen_from(address) for flow in every if flow.address == address]


def out_of(every: Iterable[Flow], address: str) -> list[Flow]:
    """The flows from a host to others. Connections to itself use the loopback, which is open."""
    return [flow.seen_from(address) for flow in every if flow.address != address and flow.open_to(address)]


def probes(
    every: Sequence[Flow], source: str, targets: Iterable[str], listening: Iterable[tuple[str, int]] = ()
) -> list[Probe]:
    """The connections that `source` should test to each other one of `targets`: all ports that any host declares, those
    on which something listens (`listening`: transport, port), and one closed port."""
    ports = {(flow.transport, flow.port) for flow in every} | set(listening) | {("tcp", CLOSED), ("udp", CLOSED)}
    allowed = {(flow.transport, flow.address, flow.port) for flow in every if flow.open_to(source)}
    others = [address for address in targets if address != source]
    return [
        Probe(transport, address, port, (transport, address, port) in allowed)
        for address in others
        for transport, port in sorted(ports)
    ]
