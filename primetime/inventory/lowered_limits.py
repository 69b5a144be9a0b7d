"""Finds size limits that a change would lower below what a host uses now."""

from __future__ import annotations

import re
import shlex
import subprocess
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from typing import Any, NamedTuple

from primetime.core import notices
from primetime.core.errors import PrimetimeError, Problem
from primetime.core.guards.confirmation import Answer
from primetime.core.parallel import in_parallel
from primetime.inventory import protection
from primetime.inventory.locator import locator_of
from primetime.inventory.model import Inventory
from primetime.rolespec.settings import from_data, settings_classes, value
from primetime.topology import NodeSpec, Topology
from primetime.topology.collector_defaults import budget_on_disk_mb, disk_size_command

AT_ONCE = 32


class Limit(NamedTuple):
    """A setting in MiB. The patterns find its applied value and the data's folder in `file`."""

    group: str
    setting: str
    effect: str
    file: str
    applied: str
    folder: str = ""  # empty for Redis, which is asked
    file_of_process: str = ""


LIMITS = (
    Limit(
        "redis",
        "maxmemory_mb",
        "live counts would stop",
        "/etc/primetime/redis/redis.conf",
        r"\nmaxmemory (\d+)mb",
        file_of_process="redis.conf",
    ),
    Limit(
        "collector",
        "spool_budget_mb",
        "phones would get a 503",
        "/etc/primetime/collector/lua/collector/config.lua",
        r"budget_bytes = (\d+)",
        r' spool = "(.+)"',
        "lua/collector/config.lua",
    ),
    Limit(
        "logs_store",
        "max_mb",
        "the oldest logs would be deleted",
        "/etc/primetime/logs/sweep",
        r"max_kb=\$\(\((\d+)",
        r"store=(/\S+)",
    ),
    Limit(
        "monitoring",
        "retention_mb",
        "the oldest metrics would be deleted",
        "/etc/systemd/system/primetime-prometheus.service",
        r"retention\.size=(\d+)MB",
        r"tsdb\.path=(\S+)",
    ),
)


def confirm(topology: Topology, names: Collection[str] = (), *, dry: bool = False, yes: bool = False) -> None:
    """Ask before a limit falls below its use, on the hosts in `names` or on all. A `dry` run only warns."""
    if not any(limit.group in topology.all_groups() for limit in LIMITS):
        return
    try:
        inventory = locator_of(topology).inventory(False)
    except PrimetimeError:  # no host runs, or the change itself reports this
        return
    nodes = [node for node in inventory.topology.nodes if not names or node.name in names]
    running = [node for node in nodes if node.name not in inventory.down]
    for problems in in_parallel(lambda node: list(_find_problems(inventory, node)), running, AT_ONCE):
        for problem in problems:
            if dry:
                notices.send(f"warning: {problem}")
            else:
                protection.confirm(topology, problem.message, problem.hint, yes=yes, option=Answer.LOWER_LIMIT.option)


def has_any(inventory: Inventory, node: NodeSpec, read_file: Callable[[str], str]) -> bool:
    """Whether a limit of this host falls at all. Otherwise `confirm` has nothing to say about it."""
    return any(_find_fall(inventory, node, limit, read_file(limit.file)) for limit in _limits_of(node))


def _limits_of(node: NodeSpec) -> list[Limit]:
    return [limit for limit in LIMITS if limit.group in node.groups]


def _find_fall(inventory: Inventory, node: NodeSpec, limit: Limit, text: str) -> tuple[int, int] | None:
    """The MiB in the text of the limit's file and the declared ones, if these are fewer."""
    applied = re.search(limit.applied, text)
    declared_mb = _declared_mb(inventory, node, limit)
    if applied and 0 < declared_mb < int(applied[1]):
        return int(applied[1]), declared_mb
    return None


def _find_problems(inventory: Inventory, node: NodeSpec) -> Iterator[Problem]:
    process = inventory.processes(node.name)

    def output(*command: str) -> str:
        with suppress(PrimetimeError, OSError):
            if process:
                return subprocess.run(command, cwd=process.folder, capture_output=True, text=True).stdout
            return inventory.host(node.name).attempt(shlex.join(command)).stdout.decode(errors="replace")
        return ""

    for limit in _limits_of(node):
        text = output("cat", limit.file_of_process if process else limit.file)
        fall = _find_fall(inventory, node, limit, text)
        if not fall:
            continue
        applied_mb, declared_mb = fall
        if _follows_disk(inventory, node, limit):
            command = disk_size_command(value("collector", "spool_path", inventory.settings(node)))
            declared_mb = budget_on_disk_mb(declared_mb, output("sh", "-c", command))
            if declared_mb >= applied_mb:
                continue
        used_mb = _folder_mb(output, limit, text) if limit.folder else _redis_mb(inventory, node)
        key = f"{limit.group}_{limit.setting}"
        change = f"{node.name}: {key} falls from {applied_mb} to {declared_mb} MiB"
        if used_mb is None:
            notices.send(f"warning: {change}, and the present use could not be read")
        elif used_mb > declared_mb:
            yield Problem(f"{change}, but {used_mb:.1f} MiB are in use, so {limit.effect}", f"raise {key}")


def _follows_disk(inventory: Inventory, node: NodeSpec, limit: Limit) -> bool:
    """Whether the limit is a server's default budget, for which `_declared_mb` has only the least value."""
    is_default = limit.group == "collector" and "collector_spool_budget_mb" not in inventory.settings(node)
    return is_default and not inventory.processes(node.name) and not inventory.located[node.name].image_root


def _declared_mb(inventory: Inventory, node: NodeSpec, limit: Limit) -> int:
    classes = settings_classes()
    settings: Any = from_data(classes[limit.group], inventory.settings(node))
    if limit.group == "redis":  # its default follows from the host's memory
        has_jvms = any(classes[group].heap_weight for group in node.groups if group in classes)
        return int(settings.bound_mb(node.memory_mb, has_jvms))
    return int(getattr(settings, limit.setting))


def _folder_mb(output: Callable[..., str], limit: Limit, text: str) -> float | None:
    folder = re.search(limit.folder, text)
    words = output("du", "-sk", f"{folder[1]}/").split() if folder else []
    return int(words[0]) / 1024 if words else None


def _redis_mb(inventory: Inventory, node: NodeSpec) -> float | None:
    from redis import RedisError  # imported late: few changes need it

    from primetime.inventory.clients.redis import client_on

    with suppress(RedisError, PrimetimeError), client_on(inventory, node) as client:
        memory: Any = client.info("memory")
        return float(memory["used_memory"] - memory["mem_not_counted_for_evict"]) / (1 << 20)
    return None
