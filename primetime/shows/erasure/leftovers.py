"""Clears deleted data from the files of Redis and PostgreSQL, and names the copies that remain."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from contextlib import ExitStack, closing

import redis

from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.paths import program_beside
from primetime.core.waiting import wait_until
from primetime.inventory.clients.redis import client_on
from primetime.inventory.model import Inventory

REDIS_S = 600.0
POSTGRES_S = 86_400.0  # only for a connection that hangs: it is enough for billions of rows
CLEAR_POSTGRES = program_beside(__file__, "clear_postgres.sql")


class _NotReached(PrimetimeError):
    """Some servers do not answer."""


def clear(inventory: Inventory, progress: Progress) -> list[str]:
    """Clear the files of Redis and the warehouse. Returns a sentence for each of them that failed."""
    failures = []
    for name, group, action in (("Redis", "redis", _clear_redis), ("PostgreSQL", "warehouse", _clear_postgres)):
        if inventory.topology.in_group(group):
            progress(f"clearing {name}'s files")
            try:
                action(inventory)
            except _NotReached as error:
                failures.append(f"not cleared from {name}'s files {error}: run this command again when it is back")
            except (PrimetimeError, redis.RedisError) as error:
                again = f"run {inventory.topology.command('converge')}, then this command again"
                failures.append(f"not cleared from {name}'s files: {error}: {again}")
    return failures


def remaining(inventory: Inventory) -> list[str]:
    """The copies outside of backups that an erasure does not reach, and until when they stay."""
    return [
        "HBase's files: hidden, until its next major compaction, within 11 days",
        "HBase's snapshots: erased again by a return to one; until hbase_snapshot_days (default: 7) after that",
        "spools: until their segments are shipped; `ledger` lists those that are kept as corrupt or gated",
        *(f"stream {flow.stream}: until its retention ends" for flow in inventory.topology.flows),
        "collectors' logs: addresses of failed requests, with their tokens; until the logs are dropped",
        "archives, exports and reports: until you write them again or delete them",
    ]


def rewrite_append_only_files(servers: Sequence[redis.Redis]) -> None:
    """Have a primary and its replicas write their files anew, from their current data."""
    # The offsets of servers that do not replicate are unrelated.
    offsets = [server.info()["master_repl_offset"] for server in servers]
    offset = max(offsets) if any(server.info()["role"] == "slave" for server in servers) else 0
    for server in servers:
        _wait_until_idle(server, offset)  # a rewrite that is already running may have begun before the deletion
        server.bgrewriteaof()
        _wait_until_idle(server, offset)
        if server.info()["aof_last_bgrewrite_status"] != "ok":
            raise PrimetimeError("a server could not rewrite its file")


def _wait_until_idle(server: redis.Redis, offset: int) -> None:
    def is_idle() -> bool:
        info = server.info()
        is_rewriting = info["aof_rewrite_in_progress"] or info["aof_rewrite_scheduled"]
        return info["master_repl_offset"] >= offset and not is_rewriting

    wait_until(is_idle, REDIS_S, lambda: "a server is behind its primary, or still rewrites its file")


def _clear_redis(inventory: Inventory) -> None:
    """Clear the servers that answer, and then raise an error that names the others."""
    topology, servers, silent = inventory.topology, {}, []
    with ExitStack() as stack:
        for node in topology.in_group("redis"):
            server = stack.enter_context(closing(client_on(inventory, node)))
            try:
                server.ping()
                servers[node.name] = server
            except redis.RedisError as error:
                silent.append(f"on {node.name} ({error})")
        rewrite_append_only_files(list(servers.values()))
    if topology.in_group("redis_sentinel"):  # a replica keeps the copy that it first got, and never reads it again
        for name in servers:
            inventory.host(name).run("rm -f /var/lib/primetime-redis/dump.rdb")
    if silent:
        raise _NotReached(", ".join(silent))


def _clear_postgres(inventory: Inventory) -> None:
    node, (_, port) = inventory.topology.in_group("warehouse")[0].name, inventory.endpoint("warehouse", "postgresql")
    psql = f"runuser -u postgres -- psql -X -q -v ON_ERROR_STOP=1 -h /run/primetime-warehouse -p {port} -d warehouse"
    script = f"cd /; printf %s {shlex.quote(CLEAR_POSTGRES)} | {psql} >/dev/null"
    inventory.host(node).run(script, POSTGRES_S)
