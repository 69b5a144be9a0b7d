"""Drains a collector before it is removed: it accepts no new events, and its acknowledged events are stored.

On EC2 the guard does this by itself for members of scaling groups (primetime/agents/guard).
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from primetime.converge.removal import drains, record
from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.ssh import Host
from primetime.rolespec.settings import value

DRAINED_S = 900.0


def drain(host: Host, settings: Mapping[str, Any], progress: Callable[[str], None]) -> None:
    """Stop a host's collector once its spool is stored. If that stalls, it serves again, and PrimetimeError is raised.

    The spool is the one in the host's record, since the topology may already declare another folder or other roles.
    """
    output = host.run(f"set +e; {record.READ_COMMAND}")
    recorded = record.parse(output, host.name, (), settings)
    if not recorded.spool:
        return
    if "shipper" not in recorded.roles and host.run(drains.stuck_segment(recorded.spool)):
        hint = "give it the roles collector and shipper, converge, and try again"
        raise PrimetimeError(f"{host.name} has events in its spool, and no shipper that could store them", hint)
    kept_s = float(value("shipper", "redis_keep_s", settings))
    if host.run(drains.segment_without_shipper(recorded.spool)).strip():
        notices.send(
            f"{host.name}: its spool has events, but its shipper does not run: waiting at least "
            f"{drains.STALL_TIMEOUT_S + kept_s:.0f} s for you to run systemctl start primetime-shipper there"
        )
    progress(f"{host.name}: waiting until its spool is stored")
    host.run(f"set +e; {drains.drain_spool(recorded.spool, kept_s)}", DRAINED_S + kept_s)


def refuse_events(host: Host) -> None:
    """Let a running collector refuse new events. It keeps running, as its guard expects."""
    host.run(f"! systemctl -q is-active primetime-collector || touch {drains.DRAIN_FLAG_FILE}")


def accept_events(host: Host) -> None:
    """Undo `refuse_events` or `drain`."""
    host.run(f"rm -f {drains.DRAIN_FLAG_FILE}; systemctl start primetime-collector")
