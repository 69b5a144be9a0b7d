"""Redis client for the controlling machine."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

import redis

from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.core.processes.job_calls import once_on_controller
from primetime.core.waiting import stretch
from primetime.data.storage.counts.client import Login, connect, through_sentinels
from primetime.inventory.clients import passwords
from primetime.inventory.model import HostsDown, Inventory
from primetime.inventory.records import member_record
from primetime.rolespec.settings import value
from primetime.topology import NodeSpec

SECRET: passwords.Name = "redis_controller"


def client_of(inventory: Inventory, timeout_s: float | None = None) -> redis.Redis | None:
    """A client for the topology's Redis; None if it has none. Nothing is sent before the first command.

    `timeout_s`: limit for each answer. Without it, the client also waits while the Sentinels replace a primary.
    """
    if not inventory.topology.in_group("redis"):
        return None
    login = _login(inventory)
    sentinels = inventory.topology.in_group("redis_sentinel")
    needed = sentinels or [counting_host(inventory)]
    if len(down := inventory.down_among(needed)) == len(needed):
        return _failing(HostsDown(inventory.topology, down))
    if sentinels:
        election_s = _election_s(inventory) if timeout_s is None else 0
        client = through_sentinels(
            login, inventory.running_endpoints("redis_sentinel", "sentinel"), election_s=election_s
        )
    else:
        [(host, port)] = inventory.endpoints_on(needed, "redis", "redis")
        client = connect(login, host=host, port=port)
    if timeout_s is not None:
        timeout_s = stretch(timeout_s)
        client.connection_pool.connection_kwargs.update(socket_timeout=timeout_s, socket_connect_timeout=timeout_s)
    return client


def counting_host(inventory: Inventory) -> NodeSpec:
    """Without Sentinels, only the oldest host of Redis counts."""
    nodes = inventory.topology.in_group("redis")
    return nodes[_find_oldest(inventory) if len(nodes) > 1 else 0]


@once_on_controller
def _find_oldest(inventory: Inventory) -> int:
    nodes = inventory.topology.in_group("redis")
    oldest = member_record.with_order(inventory).membership.oldest_first("redis", nodes)[0]
    return [node.name for node in nodes].index(oldest)


def client_on(inventory: Inventory, node: NodeSpec) -> redis.Redis:
    """A client for the Redis of one host, be it the primary or a replica."""
    if down := inventory.down_among([node]):
        return _failing(HostsDown(inventory.topology, down))
    [(host, port)] = inventory.endpoints_on([node], "redis", "redis")
    return connect(_login(inventory), host=host, port=port)


@once_on_controller
def _election_s(inventory: Inventory) -> float:
    """The longest time in which the Sentinels replace a primary."""
    settings = inventory.settings(inventory.topology.in_group("redis_sentinel")[0])
    return sum(int(value("redis_sentinel", name, settings)) for name in ("down_after_ms", "failover_timeout_ms")) / 1000


def _login(inventory: Inventory) -> Login:
    return Login(
        "controller",
        partial(passwords.read_current, inventory, SECRET),
        partial(passwords.read_earlier, inventory, SECRET),
    )


def _failing(cause: HostsDown) -> redis.Redis:
    """A client whose commands fail at once, so that callers treat a host that is down like a Redis that is down."""

    class Down(redis.Connection):
        def connect(self) -> None:
            raise redis.ConnectionError(cause.message) from cause

    return redis.Redis(connection_pool=redis.ConnectionPool(connection_class=Down))


@contextmanager
def translate_redis_errors() -> Iterator[None]:
    """Raise Redis' errors as PrimetimeError, or as HostsDown if that is their cause."""
    try:
        yield
    except redis.AuthenticationError as error:
        hint = f"a converge gives it the secret {SECRET} (as processes: up)"
        raise PrimetimeError(f"Redis: {error}", hint=hint) from error
    except redis.RedisError as error:
        if isinstance(error.__cause__, HostsDown):
            raise error.__cause__ from None
        raise PrimetimeError(
            f"Redis: {error}", hint=f"check {program.command('status')} and Redis' log, then run the command again"
        ) from error
