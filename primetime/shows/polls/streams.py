"""Asks the reader of streams whether it has delivered a poll's votes, and whether it did so in time."""

from __future__ import annotations

import http.client
from collections.abc import Iterator
from typing import NamedTuple

import msgspec

from primetime.core import http_client
from primetime.core.processes.job_calls import on_controller
from primetime.data.storage.polls.records import Window
from primetime.inventory.model import Inventory
from primetime.shows.polls.doubts import DELAYED, Doubt
from primetime.shows.polls.times import format_length
from primetime.topology.flows import stream_of

RESPONSE_S = 5.0


class _Progress(msgspec.Struct):
    """primetime/agents/stream_reader/FORMAT.md"""

    read_until_ms: int = 0
    delays: list[tuple[int, int, int]] = []


class Deliveries(NamedTuple):
    """`waiting` has a sentence for each flow that may still have votes."""

    waiting: tuple[str, ...] = ()
    doubts: tuple[Doubt, ...] = ()


def check(inventory: Inventory, window: Window) -> Deliveries:
    """Call this before the spools are read, because a vote moves from a stream to a spool."""
    topology = inventory.topology
    flows = [flow.name for flow in topology.flows if stream_of(flow.source)]
    readers = topology.in_group("stream")
    if not flows or not readers:
        return Deliveries()
    node = readers[0].name
    answer, trouble = _ask(inventory, node)
    if trouble:
        repair = f"start it, or converge it with {topology.command('converge')}"
        return Deliveries((f"{node}: the reader of streams does not say how far it has read ({trouble}): {repair}",))
    by_flow = msgspec.json.decode(answer, type=dict[str, _Progress])
    waiting = []
    doubts: list[Doubt] = []
    for flow in flows:
        progress = by_flow.get(flow, _Progress())
        if progress.read_until_ms < window.closed_ms:
            waiting.append(f"{node}: the flow {flow} has not been read up to the closing")
        doubts += _find_doubts(flow, node, progress, window)
    return Deliveries(tuple(waiting), tuple(doubts))


def _find_doubts(flow: str, node: str, progress: _Progress, window: Window) -> Iterator[Doubt]:
    """A vote gets its time when the reader posts it, so one from before the opening or closing may have a later one."""
    for border, border_ms in (("opening", window.opened_ms), ("closing", window.closed_ms)):
        ends_ms = [
            min(until_ms, border_ms + longest_ms)
            for since_ms, until_ms, longest_ms in progress.delays
            if since_ms < border_ms < until_ms
        ]
        if ends_ms:
            end_ms = max(ends_ms)
            cause = f"the flow {flow} was up to {format_length(end_ms - border_ms)} behind at the {border}"
            yield Doubt(DELAYED, ((border_ms, end_ms),), cause, node)


@on_controller
def _ask(inventory: Inventory, node: str) -> tuple[bytes, str]:
    """Return the reader's answer, or the reason why there is none."""
    if node in inventory.down:
        return b"", "its host is down"
    [(address, port)] = inventory.endpoints_on(inventory.topology.in_group("stream"), "stream", "metrics")
    try:
        with http_client.urlopen(f"http://{address}:{port}/delays", RESPONSE_S) as response:
            return response.read(), ""
    except (OSError, http.client.HTTPException) as error:
        return b"", str(error) or type(error).__name__
