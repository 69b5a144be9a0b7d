"""by_sender.py FOLDER NAMES JOURNALCTL...: prints lines of the log store as JSON, each with the host that sent it.

Runs on the log store's host, with Python's standard library only. NAMES selects hosts, separated by commas; empty
selects all. A sender can claim any `_HOSTNAME`, but the receiver names each file after the sender's address. So lines
of a host in /etc/hosts are selected and named by their file. Other senders are members of scaling groups or deleted
hosts. They keep the name that they claim, unless it belongs to a host in /etc/hosts.

A line that was sent again is printed once. With --follow, only the sender's own entries are printed, such as the
records of log files: all others can be followed on their hosts.
"""

from __future__ import annotations

import heapq
import json
import os
import re
import select
import struct
import subprocess
import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple

HOSTS = Path("/etc/hosts")
FILE = re.compile(r"remote-([^@]+?)(@.*)?\.journal~?")
AT, NUMBER, OWN = "__REALTIME_TIMESTAMP", "PRIMETIME_SEQNUM", "primetime"  # OWN is a value of _TRANSPORT
DISORDER_S = 60  # journalctl expects entries in the order of time, but a record of a file can precede older lines
REMEMBERED = 200_000  # lines between a line and its repetition
POLL_MS = 500


class Header(NamedTuple):
    """Of a journal file: an id that survives renaming, the id of its sequence, and the number of its last entry."""

    id: str
    sequence: str
    last: int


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
    claims = [f"_HOSTNAME={name}" for name in selected if name not in _known(names)]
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


def once(lines: Iterable[dict[str, Any]]) -> Iterator[dict[str, Any]]:
    """Leave out repetitions. Those of a sender of version 0.8.0 stay, since they look like equal lines."""
    recent, older = set[int](), set[int]()
    for entry in lines:
        if NUMBER in entry or entry.get("_TRANSPORT") == OWN:
            key = hash(
                str([entry.get(name) for name in (AT, NUMBER, "_HOSTNAME", "_SYSTEMD_UNIT", "__MONOTONIC_TIMESTAMP")])
            )
            if key in recent or key in older:
                continue
            recent.add(key)
            if len(recent) >= REMEMBERED:
                recent, older = set(), recent
        yield entry


def address_of(file: Path) -> str:
    return match[1] if (match := FILE.fullmatch(file.name)) else ""


def read_header(file: BinaryIO) -> Header:
    """By systemd's "Journal File Format". The count grows only when an entry is complete, unlike the last number."""
    header = os.pread(file.fileno(), 176, 0).ljust(176, b"\0")
    count, _, first = struct.unpack_from("<QQQ", header, 152)
    return Header(header[24:40].hex(), header[72:88].hex(), first + count - 1 if count else 0)


def read_after(
    file: BinaryIO, header: Header, number: int, journalctl: Sequence[str], names: dict[str, list[str]]
) -> Iterator[dict[str, Any]]:
    """Yield a file's entries after a number, up to the header's last one. ChildProcessError if they cannot be read."""
    if number >= header.last:
        return
    command = [*journalctl, "--file=-", *([f"--cursor=s={header.sequence};i={number + 1:x}"] if number else [])]
    node = names.get(address_of(Path(file.name)), [""])[0]
    with subprocess.Popen(command, stdin=file, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        for entry in entries(process.stdout or (), node, _known(names)):
            if (entry_number := int(entry["__CURSOR"].split(";")[1][2:], 16)) > header.last:
                return
            if entry_number > number:
                yield entry
    if process.returncode:
        raise ChildProcessError(f"journalctl cannot read {file.name}")


def follow(folder: Path, selected: list[str], journalctl: Sequence[str]) -> Iterator[dict[str, Any]]:
    """Yield new entries until the output is closed. journalctl's own --follow would miss new files, or late lines."""
    first = [*(word for word in journalctl if word != "--follow"), f"_TRANSPORT={OWN}"]
    later = [word for word in first if not word.startswith("--lines=")]
    positions, command, output = dict[str, int](), first, select.poll()
    output.register(sys.stdout, select.POLLERR)
    while command is first or not output.poll(POLL_MS):
        names = read_names(HOSTS.read_text())
        wanted = {*selected, *(aliases[0] for aliases in names.values() if set(aliases) & set(selected))}
        for path in sorted(filter(address_of, folder.iterdir()), key=lambda path: ("@" not in path.name, path)):
            # journalctl also fails if nothing matches
            with suppress(FileNotFoundError, ChildProcessError), path.open("rb") as file:
                header = read_header(file)
                number, positions[header.id] = positions.get(header.id, 0), header.last
                if command is later or "@" not in path.name:
                    new_lines = read_after(file, header, number, command, names)
                    yield from (e for e in new_lines if not wanted or e["_HOSTNAME"].partition(".")[0] in wanted)
        sys.stdout.flush()
        command = later


def _known(names: dict[str, list[str]]) -> set[str]:
    return {name for aliases in names.values() for name in aliases}


def main(folder: str, selection: str, *journalctl: str) -> int:
    names, selected = read_names(HOSTS.read_text()), selection.split(",") if selection else []
    period, command = {"--since": 0.0, "--until": float("inf")}, list(journalctl)
    for index, (option, _, seconds) in enumerate(word.partition("=@") for word in journalctl):
        if option in period and seconds:
            period[option] = float(seconds)
            margin_s = DISORDER_S if option == "--until" else -DISORDER_S
            command[index] = f"{option}=@{max(0, float(seconds) + margin_s):.6f}"
    processes, streams = [], []
    if "--follow" in command:
        streams.append(follow(Path(folder), selected, command))
    else:
        for node, options in queries(sorted(Path(folder).iterdir()), names, selected):
            processes.append(subprocess.Popen([*command, *options], stdout=subprocess.PIPE))
            streams.append(entries(processes[-1].stdout or (), node, _known(names)))
    for entry in once(heapq.merge(*streams, key=lambda entry: int(entry[AT]))):
        if period["--since"] <= int(entry[AT]) / 1e6 <= period["--until"]:
            print(json.dumps(entry))
    return max((abs(process.wait()) for process in processes), default=0)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
