"""Redis client for the controlling machine."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import redis

from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.inventory.model import Inventory
from primetime.storage.counts.client import Login, connect, through_sentinels
from primetime.topology.secrets import topology as secrets


def client_of(inventory: Inventory, timeout_s: float | None = None) -> redis.Redis | None:
    """A client for the topology's Redis; None if it has none. Nothing is sent before the first command.

    `timeout_s`: limit for each answer.
    """
    if not inventory.topology.in_group("redis"):
        return None
    login = Login("controller", lambda: secrets.value(inventory.topology, "redis_controller").text)
    if inventory.topology.in_group("redis_sentinel"):
        client = through_sentinels(login, inventory.every_endpoint("redis_sentinel", "sentinel"))
    else:
        host, port = inventory.endpoint("redis", "redis")
        client = connect(login, host=host, port=port)
    if timeout_s is not None:
        client.connection_pool.connection_kwargs.update(socket_timeout=timeout_s, socket_connect_timeout=timeout_s)
    return client


@contextmanager
def saying_what_failed() -> Iterator[None]:
    """Raise Redis' errors as PrimetimeError."""
    try:
        yield
    except redis.RedisError as error:
        raise PrimetimeError(
            f"Redis: {error}: check {program.command('status')} and Redis' log, then run the command again"
        ) from error
