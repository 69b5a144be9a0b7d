"""For checks: the services and settings of a server's owner, which are not checked."""

from __future__ import annotations

import json
from collections.abc import Iterable
from typing import Any

from primetime.drivers.ssh import on_server, packaged_services
from primetime.verify.collect import Skipped
from primetime.verify.fact_cache import once
from primetime.verify.host import Host


def before(host: Host) -> on_server.Before:
    """The recorded state of the server before primetime changed it."""
    state: on_server.Before = once(host, "before", lambda: json.loads(host.check_output(on_server.READ_BEFORE)))
    return state


def replaced(host: Host, node: Any, *services: str) -> Iterable[str]:
    """Those services of packages that a role must have stopped. Raises Skipped if all are the owner's."""
    if not node.data.get("is_guest"):
        return services
    ours = [service for service in services if not packaged_services.is_of_owner(service, before(host))]
    if ours:
        return ours
    raise Skipped(f"the server had {', '.join(services)} before")


def require_stopped(host: Host, node: Any, *services: str, is_masked: bool = False) -> None:
    """Check that these services of packages do not run, unless they are the owner's."""
    for service in replaced(host, node, *services):
        assert not host.service(service).is_running, f"{service} is running"
        assert not is_masked or host.service(service).is_masked, f"{service} is not masked"
