"""Asks the Sentinels which host is Redis' primary, for `status`."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, NamedTuple

from primetime.core.errors import PrimetimeError
from primetime.inventory.model import Inventory
from primetime.inventory.service_health import RESPONSE_S, Health

GROUP = "redis_sentinel"


class Primary(NamedTuple):
    """The primary's node, or else why it is unknown."""

    node: str = ""
    unknown: str = ""

    def describe(self) -> str:
        return f"Redis' primary: {self.node or f'unknown ({self.unknown})'}"


def find(inventory: Inventory, nodes: Iterable[Health]) -> Primary | None:
    """None without Sentinels, since Redis has no replicas then."""
    sentinels = [health for health in nodes if GROUP in health.node.groups]
    if not sentinels:
        return None
    if all(health.problem_of(GROUP) for health in sentinels):
        return Primary(unknown="no Sentinel answers")
    from primetime.inventory.clients import (
        redis as redis_client,  # with the library, whose import would slow down every status
    )

    try:
        with redis_client.translate_redis_errors():
            client: Any = redis_client.client_of(inventory, RESPONSE_S)
            address, _ = client.connection_pool.get_master_address()
    except PrimetimeError as error:
        return Primary(unknown=error.message)
    names = {located.address: name for name, located in inventory.located.items()}
    return Primary(names.get(address, address))
