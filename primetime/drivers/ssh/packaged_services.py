"""Roles run programs in their own units, and stop the services of the packages. Those of a server's owner stay."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from primetime.drivers.ssh import facts
from primetime.rolespec.endpoints import Endpoint
from primetime.rolespec.settings import from_data, packages, settings_classes

Listener = tuple[str, str, int, str]  # transport, address, port, unit or program

_EVERY_ADDRESS = ("0.0.0.0", "*", "::")
# Service → its packages, if it does not have the name of its only one.
_PACKAGES = {
    "collectd": ("collectd-core",),
    "nagios4": ("nagios4-core",),
    "postgresql": ("postgresql", "postgresql-common"),
    "systemd-journal-remote.socket": ("systemd-journal-remote",),
}


def comes_with(service: str, names: Iterable[str]) -> bool:
    return not set(_PACKAGES.get(service, (service,))).isdisjoint(names)


def is_of_owner(service: str, before: Mapping[str, Any]) -> bool:
    """Whether the server had the service at its claim, and no converge has taken it over."""
    return comes_with(service, before["packages"]) and service not in before["units"]


def service_of(listener: Listener) -> str:
    """`postgresql` also stops its instances, such as `postgresql@15-main`."""
    return "postgresql" if listener[3].startswith("postgresql@") else listener[3]


def has_java(groups: Iterable[str], release: str) -> bool:
    return any("-jre" in name or "-jdk" in name for name in packages(groups, release))


def endpoints(groups: Iterable[str], data: Any) -> list[Endpoint]:
    """The ports of all roles in these groups."""
    classes = [settings_classes()[group] for group in groups if group in settings_classes()]
    return [endpoint for cls in classes for endpoint in from_data(cls, data).exposes()]


def in_the_way(listeners: Iterable[Listener], wanted: Iterable[Endpoint], address: str) -> list[Listener]:
    """The sockets of others that keep a role on this address from listening."""
    needed = set()
    for endpoint in wanted:
        if endpoint.protocol != "ssh":
            own_address = "127.0.0.1" if endpoint.loopback else address
            needed |= {(endpoint.transport, bound, endpoint.port) for bound in (*_EVERY_ADDRESS, own_address)}
    return [socket for socket in listeners if tuple(socket[:3]) in needed and not socket[3].startswith("primetime-")]


def listeners_command() -> str:
    """A command that prints a server's listeners as JSON."""
    program = f"{Path(facts.__file__).read_text()}\nimport json\nprint(json.dumps(listeners()))"
    return shlex.join(["python3", "-IS", "-c", program])
