"""Finds the listening sockets of a server, and their services."""

from __future__ import annotations

import json

from primetime.drivers.ssh.packaged_services import Listener, listeners_command
from primetime.verify.host import Host


def listeners(host: Host) -> list[Listener]:
    """(transport, address, port, unit or program) of each listening socket."""
    return [tuple(socket) for socket in json.loads(host.check_output(listeners_command()))]


def listeners_of_others(host: Host) -> list[Listener]:
    """The listening sockets that belong to no service of primetime."""
    return [socket for socket in listeners(host) if not socket[3].startswith("primetime-")]
