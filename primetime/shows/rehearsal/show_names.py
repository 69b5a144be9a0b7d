"""Asks collectors whether they accept a show's name."""

from __future__ import annotations

import http.client
from collections.abc import Iterator
from contextlib import closing, suppress

from primetime.core.errors import PrimetimeError
from primetime.core.terminal.visible import visible
from primetime.core.waiting import stretch
from primetime.inventory import phones
from primetime.inventory.model import Inventory
from primetime.shows.rehearsal.probe import RESPONSE_TIMEOUT_S, Entrance

# Collectors keep an invalid batch that begins like this out of the counters for alerts (intake.lua).
CHECK = '[{"id":"01ARZ3NDEKTSV4RRFFQ69G5FAV","pos_ms":0'
# A collector refuses this event only after it has accepted the show's name, so nothing is stored.
_INVALID_EVENT = CHECK.encode() + b',"show":"%b","pos_ms":0}]'
_NAME_WAS_ACCEPTED = ("has id, show or pos_ms twice", "has another show than its token")


def refusal(entrance: Entrance, show: str) -> str:
    """The status and text of the answer, or nothing if the name is accepted. Raises OSError or HTTPException."""
    with closing(entrance.connection(stretch(RESPONSE_TIMEOUT_S))) as connection:
        status, text = connection.post_events(_INVALID_EVENT % show.encode(), entrance.headers)
    return "" if any(part in text for part in _NAME_WAS_ACCEPTED) else f"{status} {visible(text[:200])}"


def is_accepted(inventory: Inventory, show: str) -> bool:
    """Whether any collector that answers accepts events of a show."""
    with suppress(PrimetimeError):  # none runs
        return bool(inventory.topology.in_group("collector")) and "" in _refusals(inventory, show)
    return False


def _refusals(inventory: Inventory, show: str) -> Iterator[str]:
    """`refusal` of the collectors that answer. A balancer chooses the collector, so it is asked twice for each one."""
    (addresses, trust) = phones.way_in(inventory)
    token = phones.token(inventory.topology, show)
    attempts = range(max(1, 2 * len(inventory.topology.in_group("collector")) // max(1, len(addresses))))
    for host, port in addresses:
        with suppress(OSError, http.client.HTTPException):
            yield from (refusal(Entrance(host, port, trust, token), show) for _ in attempts)
