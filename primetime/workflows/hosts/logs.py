"""Reads the logs of a cluster's hosts, merged by time."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from contextlib import closing, suppress
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from typing import NamedTuple

from primetime.core import notices
from primetime.inventory.availability import mark_silent_hosts
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.records import maintenance
from primetime.inventory.selection import Selection
from primetime.logs.files import JournalFiles
from primetime.logs.line import Line
from primetime.logs.query import Query
from primetime.logs.reading import Journals, Lost, as_they_come, merge_copies
from primetime.logs.units import require_known_units
from primetime.topology import Topology
from primetime.topology.logs import files_of
from primetime.topology.secrets.quoting import HostMask


class LogsRead(NamedTuple):
    lines: int
    not_read: dict[str, str]  # host → reason
    is_complete: bool  # except for hosts in maintenance


@dataclass
class _Result:
    """The number of lines, and the reason for each journal that could not be read to its end."""

    lines: int = 0
    lost_hosts: dict[str, str] = field(default_factory=dict)
    lost_stores: dict[str, str] = field(default_factory=dict)


def read_logs(
    topology: Topology, selection: Selection, query: Query, on_line: Callable[[Line], None], *, checks_units: bool
) -> LogsRead:
    """Pass each matching line to `on_line`. With `checks_units`, no lines of an unknown unit are a UsageError."""
    inventory = live(topology)
    asked = selection.names(inventory.topology)
    nodes = [node for node in inventory.topology.nodes if node.name in asked]
    files = {name for node in nodes for name in files_of(node.groups, inventory.settings(node))}
    needs_store = _selects_any(query, files)  # the records of files are only there
    stores = inventory.topology.in_group("logs_store") if needs_store or not query.follow else ()
    inventory = mark_silent_hosts(inventory, [*nodes, *(node for node in stores if node not in nodes)])
    store_names = [node.name for node in stores]

    # The store has older lines, and those of hosts that are down. Only a host itself is sure to have its latest ones.
    store = _ssh_configs(inventory, store_names)
    has_copy = bool(store) and not query.follow
    stored = Journals(store, replace(query, of_hosts=tuple(asked) if selection else (), checks_store=needs_store))
    local = [node for node in map(inventory.processes, asked) if node]
    own: Journals | JournalFiles
    if local:
        own = JournalFiles(local, query)
    else:
        own = Journals(_ssh_configs(inventory, asked), replace(query, only_unsent=has_copy))
    stores_down = _reasons_of_down(inventory, store_names)
    for node, reason in stores_down.items():
        notices.send(f"warning: {node}: the log store does not answer, so only the hosts' journals are read: {reason}")

    mask = HostMask(topology, inventory.topology.all_groups())

    def quote(line: Line) -> None:
        on_line(replace(line, message=mask(line.message)))

    with closing(stored), closing(own):
        result = _follow(stored, own, quote) if query.follow else _read(stored, own, has_copy, quote)

    not_read = result.lost_hosts if local else _reasons_of_down(inventory, asked) | result.lost_hosts
    if has_copy:
        for node, reason in not_read.items():
            notices.send(f"warning: {node}: only the log store's copy was read, which may be behind: {reason}")
        not_read = result.lost_stores
    elif needs_store:
        not_read |= result.lost_stores | stores_down
    if not result.lines and not not_read and query.units and checks_units:
        require_known_units(inventory, asked, query.units, files)
    is_complete = not not_read or not_read.keys() <= maintenance.windows(topology).keys()
    return LogsRead(result.lines, not_read, is_complete)


def _read(stored: Journals, own: Journals | JournalFiles, has_copy: bool, on_line: Callable[[Line], None]) -> _Result:
    result = _Result(lost_hosts=own.silent, lost_stores=stored.silent)
    for line in merge_copies(stored.lines(), own.lines()) if has_copy else own.lines():
        result.lines += 1
        on_line(line)
    return result


def _follow(stored: Journals, own: Journals | JournalFiles, on_line: Callable[[Line], None]) -> _Result:
    result = _Result()
    with suppress(KeyboardInterrupt):  # the normal end
        for item in as_they_come(stored.follow(), own.follow()):
            if isinstance(item, Lost):
                lost = result.lost_stores if item.is_store else result.lost_hosts
                lost[item.node] = item.reason
                what = "the log store" if item.is_store else "its journal"
                notices.send(f"warning: {item.node}: {what} is no longer followed: {item.reason}")
            else:
                result.lines += 1
                on_line(item)
    return result


def _selects_any(query: Query, units: Collection[str]) -> bool:
    patterns = [unit.removesuffix(".service") for unit in query.units] or ["*"]
    return any(fnmatchcase(unit, pattern) for unit in units for pattern in patterns)


def _ssh_configs(inventory: Inventory, names: Iterable[str]) -> dict[str, str]:
    return {name: inventory.located[name].ssh_config for name in names if name not in inventory.down}


def _reasons_of_down(inventory: Inventory, names: Iterable[str]) -> dict[str, str]:
    return {name: f"it {inventory.down[name]}" for name in names if name in inventory.down}
