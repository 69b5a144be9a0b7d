"""Archives the logs of all hosts, one file per host and hour."""

from __future__ import annotations

from contextlib import closing
from dataclasses import dataclass
from datetime import UTC, datetime

from primetime.core import ssh
from primetime.core.messages.progress import Reporter
from primetime.data.archive import log_lines, logs
from primetime.data.archive.known_folders import writing_to
from primetime.data.archive.places import Destination
from primetime.inventory.availability import mark_silent_hosts
from primetime.inventory.model import Inventory
from primetime.logs.query import STORE_FOLDER, Query, parse_time
from primetime.logs.reading import Journals

DEFAULT_SINCE = "24h"


@dataclass(frozen=True)
class ArchivedLogs:
    """Counts, and the reason for each host whose journal was not read."""

    hosts: int
    lines: int
    files: int
    changed: int
    not_read: dict[str, str]


def archive_logs(inventory: Inventory, start: str | None, to: Destination, reporter: Reporter) -> ArchivedLogs:
    """Archive the logs since `start`, from the log store if it answers, else from each host."""
    since = parse_time(start or DEFAULT_SINCE, None, datetime.now(UTC))
    stores = inventory.topology.in_group("logs_store")
    asked: dict[str, tuple[str, tuple[str, ...] | None]]  # host → (node with its journal, name there)
    inventory = mark_silent_hosts(inventory, stores)
    if stores and not inventory.down_among(stores):
        config = inventory.located[stores[0].name].ssh_config
        names = sorted(ssh.Host(config, stores[0].name).run(f"journalctl -D {STORE_FOLDER} -F _HOSTNAME").split())
        asked = {name: (stores[0].name, (name,)) for name in names}
    else:
        # All at once, since they are read one after the other.
        inventory = mark_silent_hosts(inventory, inventory.topology.nodes)
        asked = {node.name: (node.name, None) for node in inventory.topology.nodes}
    files = new = lines = 0
    hours, unread = logs.Hours(to), dict[str, str]()
    with reporter.stage("archive"), writing_to(to):
        for host, (node, of_hosts) in asked.items():
            if node in inventory.down:
                unread[host] = f"it {inventory.down[node]}"
                continue
            reporter.progress(f"reading logs of {host}")
            query = Query(since=since, of_hosts=of_hosts, whole=True)
            with closing(Journals({node: inventory.located[node].ssh_config}, query)) as journals:
                for text in journals.texts(node):
                    if entry := log_lines.from_journal(text, is_original=of_hosts is None):
                        hours.add(host.partition(".")[0], entry)
            for kept in hours.write():
                files, new, lines = files + 1, new + kept.is_new, lines + kept.lines
            if node in journals.silent:
                unread[host] = journals.silent[node]
    return ArchivedLogs(len(asked), lines, files, new, unread)
