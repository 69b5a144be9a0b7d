"""Finds the addresses for phones and of HBase while a cluster is partly as before a change, and partly as after it."""

from collections.abc import Iterable
from contextlib import suppress
from typing import Any

from primetime.certificates import own_authority
from primetime.certificates.trust import Trust
from primetime.core import connections
from primetime.core.errors import PrimetimeError
from primetime.data.storage.hbase import Hbase
from primetime.drivers.nspawn.state import Network
from primetime.inventory import phones
from primetime.project.upgrade_trial.local_copy import SHOW, Copy
from primetime.rolespec.settings import from_data, settings_classes
from primetime.shows.rehearsal.probe import Entrance
from primetime.topology import NodeSpec, Topology

GATEWAY = "hbase/thrift"
CONNECT_S = 2.0
HBASE_S = 15.0


def entrances(copies: Iterable[Copy]) -> list[Entrance]:
    """The public endpoints of any version. Raises PrimetimeError if there is none."""
    targets: dict[tuple[str, int, bool], None] = {}  # an ordered set of (address, port, whether it has TLS)
    token = ""
    for copy in copies:
        role = "balancer" if copy.hosts("balancer") else "collector"
        settings = _settings(copy, role)
        port = settings.https_port if settings.certificate else settings.port
        targets |= dict.fromkeys((*address, bool(settings.certificate)) for address in _not_dropped(copy, role, port))
        token = token or _token(copy)
    if not targets:
        raise PrimetimeError("no collector can be reached")
    return [
        Entrance(host, port, Trust(own_authority.authority().pem) if tls else None, token)
        for host, port, tls in targets
    ]


def hbase(copies: Iterable[Copy]) -> Hbase:
    """A client for the gateways of any version. Raises PrimetimeError if there is none."""
    gateways = []
    for copy in copies:
        network, port = Network(copy.data["name"]), _settings(copy, GATEWAY).port
        for record in network.records():
            if record.name in copy.hosts(GATEWAY):  # only this port, since phones must pass the firewall
                connections.set_route((record.address, port), connections.Route(str(network.ssh_config), record.name))
        gateways += _not_dropped(copy, GATEWAY, port)
    if not gateways:
        raise PrimetimeError("no gateway of HBase can be reached")
    first, *others = dict.fromkeys(gateways)
    return Hbase(*first, HBASE_S, others)


def _settings(copy: Copy, role: str) -> Any:
    return from_data(settings_classes()[role.replace("/", "_")], copy.settings_of(role))


def _token(copy: Copy) -> str:
    mode = {"collector_tokens": _settings(copy, "collector").tokens}
    with suppress(PrimetimeError):  # `up` has not generated the key yet
        for name in copy.hosts("collector")[:1]:
            node = NodeSpec(name, ("collector",), 0)
            return phones.token(Topology(copy.data["name"], "nspawn", "", (SHOW,), (node,), mode), SHOW)
    return ""


def _not_dropped(copy: Copy, role: str, port: int) -> list[tuple[str, int]]:
    """A firewall drops packets to the ports of the other version, and waiting for them would count as a pause."""
    addresses = []
    for record in Network(copy.data["name"]).records():
        if record.name in copy.hosts(role):
            with suppress(OSError):
                with suppress(ConnectionRefusedError):  # its service restarts
                    connections.connect((record.address, port), CONNECT_S).close()
                addresses.append((record.address, port))
    return addresses
