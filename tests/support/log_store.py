"""Stand-ins for the files of the log store, and for the journalctl that reads them.

A file has the header of systemd's "Journal File Format". Unlike a real one, it has its entries as lines of JSON.
tests/wire/logs/ runs the same programs on real files.
"""

import hashlib
import json
import struct
from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from primetime.core.files import write_text
from primetime.data.archive import logs
from primetime.data.archive.log_lines import Entry
from primetime.data.archive.places import Destination
from primetime.inventory.model import HostAccess, Inventory
from primetime.topology import NodeSpec, load

HEADER_BYTES = 256
DAMAGED = "DAMAGED"
HOUR = datetime(2026, 11, 28, 20, tzinfo=UTC)
HOUR_US = int(HOUR.timestamp()) * 1_000_000
JOURNALCTL = f"""#!/bin/sh
entries=$(tail -c +{HEADER_BYTES + 1} /dev/stdin | tr -d '\\0')
case $entries in *{DAMAGED}*) exit 1;; esac
printf '%s\\n' "$entries"
"""


def file_id(name: str) -> str:
    return hashlib.sha256(name.encode()).hexdigest()[:32]


def write_journal(path: Path, messages: Sequence[str], size: int = 0, first: int = 1) -> None:
    """Write a file whose entries have the numbers from `first` on, and fill `size` bytes."""
    text = ""
    for number, message in enumerate(messages, first):
        fields = {
            "__CURSOR": f"s=0;i={number:x}",
            "__REALTIME_TIMESTAMP": str(HOUR_US + number),
            "_HOSTNAME": "web-1",
            "MESSAGE": message,
        }
        text += json.dumps(fields) + "\n"
    size = max(size, HEADER_BYTES + len(text))
    header = bytearray(HEADER_BYTES)
    header[24:40] = bytes.fromhex(file_id(path.name))
    struct.pack_into("<5Q", header, 104, HEADER_BYTES, 0, HEADER_BYTES, 0, size)
    struct.pack_into("<3Q", header, 152, len(messages), first + len(messages) - 1, first)
    path.write_bytes((header + text.encode()).ljust(size, b"\0"))


def write_positions(path: Path, last_by_name: dict[str, int]) -> None:
    """Write the archive job's record."""
    files = {file_id(name): last for name, last in last_by_name.items()}
    path.write_text(json.dumps({"format": 1, "place": ["/srv/archive", ""], "files": files}))


def install_journalctl(folder: Path) -> None:
    """It prints all entries of the file on its input, and fails if a message is DAMAGED."""
    write_text(folder / "journalctl", JOURNALCTL, mode=0o755)


def archive_lines(entries: Iterable[Entry], to: Destination, host: str = "store-1") -> list[logs.ArchivedPart]:
    hours = logs.Hours(to)
    for entry in entries:
        hours.add(host, entry)
    return hours.write()


def inventory(**down: str) -> Inventory:
    """A log store and another host, which declare the file `shop`."""
    nodes = NodeSpec("watch-1", ("logs_store",), 256), NodeSpec("redis-1", ("redis",), 256)
    demo = load("demo")
    files = {"logs_sender_files": {"shop": {"path": "/var/log/shop.log"}}}
    topology = replace(demo, nodes=nodes, settings={**demo.settings, **files})
    located = {node.name: HostAccess("127.0.0.9", "", "", "config") for node in nodes}
    return Inventory(topology, located, "", (), down=down)
