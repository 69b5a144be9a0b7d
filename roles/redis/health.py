"""The state of Redis that a roll waits for between two hosts."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing

from primetime.core.errors import PrimetimeError
from primetime.inventory.model import Inventory


def before_next_host(inventory: Inventory) -> Iterator[str]:
    if not inventory.topology.in_group("redis_sentinel"):  # then its hosts are independent
        return
    # imported late: the client of Redis takes long to load
    from primetime.data.storage.counts.replication import describe_broken_link
    from primetime.inventory.clients.redis import client_on, translate_redis_errors

    for node in inventory.topology.in_group("redis"):
        try:
            with translate_redis_errors(), closing(client_on(inventory, node)) as client:
                problem = describe_broken_link(client.info("replication"))
        except PrimetimeError as error:
            problem = error.message
        if problem:
            yield f"{node.name}: {problem}"
