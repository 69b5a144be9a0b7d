"""Reads the logs of a cluster's hosts, merged by time."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from dataclasses import replace
from fnmatch import fnmatchcase
from typing import NamedTuple

from primetime.core import notices
from primetime.inventory import maintenance
from primetime.inventory.availability import mark_silent_hosts
from primetime.inventory.live import live
from primetime.inventory.selection import Selection
from primetime.logs.files import JournalFiles
from primetime.logs.line import Line
from primetime.logs.query import Query
from primetime.logs.reading import Journals, as_they_come, merge_copies
from primetime.logs.units import require_known_units
from primetime.topology import Topology
from primetime.topology.logs import files_of


class LogsRead(NamedTuple):
    lines: int
    not_read: dict[str, str]  # host → reason
    is_complete: bool  # except for hosts in maintenance


def read_logs(
    topology: Topology, selection: Selection, query: Query, on_line: Callable[[Line], None], *, checks_units: bool
) -> LogsRead:
    """Pass each matching line to `on_line`. With `checks_units`, no lines of an unknown unit are a UsageError."""
    inventory = live(topology)
    asked = selection.names(inventory.topology)
    nodes = [node for node in inventory.topology.nodes if node.name in asked]
    files = {name for node in nodes for name in files_of(node.groups, inventory.settings(node))}
    # The records of files are only in the store.
    stores = [node.name for node in inventory.topology.in_group("logs_store") if files or not query.follow]
    inventory = mark_silent_hosts(
        inventory, [node for node in inventory.topology.nodes if node.name in (*asked, *stores)]
    )
    local = [node for node in map(inventory.processes, asked) if node]
    down = {node: f"it {inventory.down[node]}" for node in asked if node in inventory.down and not local}
    configs = {node: inventory.located[node].ssh_config for node in asked if node not in down}
    # The store has older lines, and those of hosts that are down. Only a host itself is sure to have its latest ones.
    store = {node: inventory.located[node].ssh_config for node in stores if node not in inventory.down}
    stored = Journals(store, replace(query, of_hosts=tuple(asked) if selection else ()))
    has_copy, merge = bool(store) and not query.follow, as_they_come if query.follow else merge_copies
    own = JournalFiles(local, query) if local else Journals(configs, replace(query, only_unsent=has_copy))
    number = 0
    with closing(stored), closing(own):
        try:
            for line in merge(stored.lines(), own.lines()) if store else own.lines():
                number += 1
                on_line(line)
        except KeyboardInterrupt:
            if not query.follow:
                raise  # with --follow, Ctrl-C is the normal end
    not_read = down | own.silent
    if has_copy:
        for node, reason in not_read.items():
            notices.send(f"warning: {node}: only the log store's copy was read, which may be behind: {reason}")
        not_read = stored.silent
    elif any(fnmatchcase(name, unit.removesuffix(".service")) for name in files for unit in query.units or "*"):
        not_read |= stored.silent | {node: f"it {inventory.down[node]}" for node in stores if node not in store}
    if not number and not not_read and query.units and checks_units:
        require_known_units(inventory, asked, query.units, files)
    return LogsRead(number, not_read, not not_read or not_read.keys() <= maintenance.windows(topology).keys())
