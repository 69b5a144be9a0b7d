"""Builds plans for other load generators. Their code is imported late, for a quick start of the other exports."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from primetime.core import notices
from primetime.core.errors import UsageError
from primetime.topology import Topology

if TYPE_CHECKING:
    from primetime.shows.rehearsal.load_plans import Load


def load_plan(
    topology: Topology, tool: str, show: str | None, people: int, phases_s: tuple[float, float, float], to: str | None
) -> tuple[str, Load]:
    """The text of a tool's plan, and its load. Without the URL `to`, the topology's hosts must be up."""
    from primetime.inventory import phones
    from primetime.shows.rehearsal import load_plans
    from primetime.shows.rehearsal.plan import undeclared_poll
    from primetime.topology.shows import series

    show = show or series.rehearsal_show(topology)
    series.require_show(topology, show)
    targets, https = _parse_target(to) if to else _phone_targets(topology)
    if phones.settings(topology).checks_tokens:
        notices.send(
            "warning: this plan sends no viewer tokens, so its events are refused or unverified: "
            f"{topology.command('rehearse')} sends tokens"
        )
    join_s, answer_s, tail_s = phases_s
    crowd = load_plans.Load(
        show=show,
        people=people,
        targets=targets,
        https=https,
        name=load_plans.new_name(time.time_ns() // 1_000_000),
        join_s=join_s,
        answer_s=answer_s,
        tail_s=tail_s,
        poll=undeclared_poll(topology.polls),
    )
    return load_plans.plan(tool, crowd), crowd


def _phone_targets(topology: Topology) -> tuple[list[tuple[str, int]], bool]:
    """The addresses to which phones connect, and whether they use HTTPS."""
    from primetime.inventory import phones
    from primetime.inventory.live import live

    if public := phones.public_addresses(topology):
        return public[:1], phones.has_https(topology)
    targets, trust = phones.way_in(live(topology))
    return targets, trust is not None


def _parse_target(url: str) -> tuple[list[tuple[str, int]], bool]:
    """The target in a URL, and whether it uses HTTPS. Raises UsageError for an invalid URL."""
    try:
        parts = urlsplit(url)
        port = parts.port or {"http": 80, "https": 443}[parts.scheme]
        if parts.hostname and parts.path in ("", "/"):
            return [(parts.hostname, port)], parts.scheme == "https"
    except (ValueError, KeyError):
        pass
    raise UsageError(f"--to {url}: not a URL of a host", hint="write it like https://collector.example")
