"""by_sender.py FOLDER NAMES JOURNALCTL...: prints lines of the log store as JSON, each with the host that sent it.

Runs on the log store's host, with Python's standard library only. NAMES selects hosts, separated by commas; empty
selects all. A sender can claim any `_HOSTNAME`, but the receiver names each file after the sender's address. So lines
of a host in /etc/hosts are selected and named by their file. Other senders are members of scaling groups or deleted
hosts. They keep the name that they claim, unless it belongs to a host in /etc/hosts.
"""

from __future__ import annotations

import heapq
import json
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

HOSTS = Path("/etc/hosts")
FILE = re.compile(r"remote-([^@]+?)(@.*)?\.journal~?")


def read_names(hosts: str) -> dict[str, list[str]]:
    """Parse /etc/hosts into address → names, with the node's name first."""
    names: dict[str, list[str]] = {}
    for words in (line.partition("#")[0].split() for line in hosts.splitlines()):
        if len(words) > 1:  # on a server, its owner's lines follow ours
            names.setdefault(words[0], []).extend(words[1:])
    return names


def queries(files: Iterable[Path], names: dict[str, list[str]], selected: list[str]) -> Iterator[tuple[str, list[str]]]:
    """Yield (node, options of journalctl) for the files of each known sender, and ("", options) for all others."""
    by_address: dict[str, list[str]] = {}
    for file in files:
        if match := FILE.fullmatch(file.name):
            by_address.setdefault(match[1] if match[1] in names else "", []).append(f"--file={file}")
    known = {name for aliases in names.values() for name in aliases}
    claims = [f"_HOSTNAME={name}" for name in selected if name not in known]
    for address, options in by_address.items():
        aliases = names.get(address, [""])
        if not selected or set(aliases) & set(selected):
            yield aliases[0], options
        elif claims:
            yield aliases[0], options + claims


def entries(lines: Iterable[bytes], node: str, known: set[str]) -> Iterator[dict[str, Any]]:
    """Parse the lines of one query, and correct their host names."""
    for line in lines:
        try:
            entry = json.loads(line)
        except ValueError:  # cut off
            continue
        claimed = str(entry.get("_HOSTNAME", "")).partition(".")[0]
        is_plain = re.fullmatch(r"[\w-]+", claimed)  # a repeated or binary field is a list
        if node:
            entry["_HOSTNAME"] = node
        elif claimed in known or not is_plain:
            entry["_HOSTNAME"] = f"unverified-{claimed}" if is_plain else "unverified"
        yield entry


def main(folder: str, selection: str, *journalctl: str) -> int:
    names = read_names(HOSTS.read_text())
    known = {name for aliases in names.values() for name in aliases}
    processes, streams = [], []
    for node, options in queries(sorted(Path(folder).iterdir()), names, selection.split(",") if selection else []):
        processes.append(subprocess.Popen([*journalctl, *options], stdout=subprocess.PIPE))
        streams.append(entries(processes[-1].stdout or (), node, known))
    for entry in heapq.merge(*streams, key=lambda entry: int(entry["__REALTIME_TIMESTAMP"])):
        print(json.dumps(entry))
    return max((abs(process.wait()) for process in processes), default=0)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
