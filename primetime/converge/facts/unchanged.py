"""Detects that nothing has changed since the last converge, if that one had nothing to change.

The result of a converge depends on files on this machine, on facts about the hosts, and on the tables of HBase. A
converge without changes saves a record of all three. The next converge compares this record first, which takes a fifth
of the time of a full converge. It does a full one if anything differs, or if the record is missing or too old.

A project's code may read anything, so no record is used if any of it takes part.
"""

from __future__ import annotations

import json
import os
import re
import socket
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from hashlib import sha256
from pathlib import Path
from typing import Any

from primetime.converge.dry_run import saved_plan
from primetime.core import connections, files, program, ssh
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO, cache, home, project
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.rolespec.dependencies import role
from primetime.rolespec.group_data import group_data
from primetime.topology import Topology, inheritance

FORMAT = 1
MAX_AGE_S = 12 * 3600  # certificates and secrets expire
RESPONSE_TIMEOUT_S = 20.0
THRIFT_TIMEOUT_S = 5.0
SSH_PORT = 22
VARIABLES = ("PRIMETIME_", "AWS_ENDPOINT_URL")  # prefixes of those that built-in roles depend on
# HBase's Thrift2 call getTableNamesByPattern(regex=".*", includeSysTables=false), in the binary protocol.
LIST_TABLES = b"".join(
    (
        b"\x80\x01\x00\x01\x00\x00\x00\x16getTableNamesByPattern\x00\x00\x00\x00",
        b"\x0b\x00\x01\x00\x00\x00\x02.*\x02\x00\x02\x00\x00",
    )
)
IS_DISABLED = b"\x80\x01\x00\x01\x00\x00\x00\x0fisTableDisabled\x00\x00\x00\x00\x0c\x00\x01%b\x00"
TABLE_NAME = re.compile(rb"(?s)default(\x0b\x00\x02\x00\x00\x00.[\w.-]+\x00)")  # in the response, after its namespace

Stamp = list[int] | None  # mtime, inode and size of a file; None if it does not exist
Address = tuple[str, int]


class Reads:
    """The files that this process opens, and the addresses that it connects to."""

    def __init__(self) -> None:
        self.files: dict[str, Stamp] = {}
        self.addresses: set[Address] = set()
        # Python itself, caches of earlier converges, and the source, which has its own stamp
        ours = [cache() / "templates", home() / "questions", home() / "operations.json", *saved_plan.folders()]
        self._ignored = tuple(map(str, ("/proc", "/dev", sys.prefix, Path(os.__file__).parent, *ours)))

    def begin(self) -> None:
        """Record from now on, which slows the process down a little."""
        sys.addaudithook(self._note)

    def _note(self, event: str, given: tuple[Any, ...]) -> None:
        if event == "open" and isinstance(given[0], str) and given[2] & os.O_ACCMODE == os.O_RDONLY:
            path = str(Path(given[0]).absolute())
            if path not in self.files and not path.startswith(self._ignored) and not path.endswith(".pyc"):
                self.files[path] = _stamp(path)
        elif event == "socket.connect" and isinstance(given[1], tuple):
            self.addresses.add(given[1][:2])


class Dependencies:
    """Everything except the source that the result of a converge depends on."""

    def __init__(self, inventory: Inventory, reads: Reads) -> None:
        self.topology = inventory.topology.name
        self._reads = reads
        has_gateway = "hbase_thrift" in inventory.cluster and not inventory.down
        self._gateway = inventory.endpoint("hbase_thrift", "thrift") if has_gateway else None
        self._tables = ""
        with suppress(OSError):  # HBase is not installed yet
            self._tables = hash_tables(self._gateway)

    def to_record(self, hosts: Mapping[str, tuple[str, str]] | None) -> dict[str, Any] | None:
        """The record for `remember`, or None if the converge also read other sources.

        `hosts` has the digest command of each host, and its output.
        """
        others = {address for address in self._reads.addresses if address[1] != SSH_PORT} - {self._gateway}
        if hosts is None or others:
            return None
        return {"files": self._reads.files, "hosts": hosts, "gateway": self._gateway, "tables": self._tables}


def has_only_built_in_roles(topology: Topology) -> bool:
    """Whether only built-in roles take part in a converge."""
    has_deploy = project() != REPO and (project() / "deploy.py").exists()
    used = {role(group) for group in topology.all_groups()}
    return not has_deploy and not any(
        (project() / "roles" / name).is_dir() and not (REPO / "roles" / name).is_dir() for name in used
    )


def stamp_sources(topology: Topology) -> str:
    """A hash of the source, the topology, the environment variables of roles, and what group_data has computed."""
    stamps = sorted(each for top in (topology.file, *saved_plan.folders()) for each in _stamps(str(top)))
    inherited = inheritance.text_of(Path(topology.file))
    settings = sorted(
        (name, value)
        for name, value in os.environ.items()
        if name.startswith(VARIABLES) and name != program.NAME_VARIABLE
    )
    return sha256(
        repr((sys.version, settings, stamps, inherited, replace(topology, given=""), group_data())).encode()
    ).hexdigest()


def remember(topology: Topology, sources: str, operations: int, depends_on: Mapping[str, Any] | None) -> None:
    """Save the record of a converge without changes, or delete it if `depends_on` is None.

    `sources` is from `stamp_sources`, called before the converge.
    """
    if depends_on is None:
        _file(topology).unlink(missing_ok=True)
        return
    content = {"format": FORMAT, "at": time.time(), "sources": sources, "operations": operations, **depends_on}
    _file(topology).parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    files.write_text(_file(topology), json.dumps(content), mode=0o600)


def operations(topology: Topology, sources: str) -> int | None:
    """The number of operations of the last converge, or None if something may have changed since."""
    record = files.read_json(_file(topology)) or {}
    if (
        record.get("format") != FORMAT
        or record["sources"] != sources
        or not 0 <= time.time() - record["at"] < MAX_AGE_S
    ):
        return None
    if any(_stamp(path) != stamp for path, stamp in record["files"].items()):
        return None
    inventory = live(topology)
    located = inventory.located
    if inventory.down or located.keys() != record["hosts"].keys():
        return None

    def is_same(node: str) -> bool:
        command, printed = record["hosts"][node]
        script = f"set +e; {command}"  # as in the converge: a command that fails is part of the digest
        return ssh.Host(located[node].ssh_config, node).run(script, RESPONSE_TIMEOUT_S) == str(printed)

    with ThreadPoolExecutor(len(located) + 1) as pool:
        tables = pool.submit(hash_tables, record["gateway"])
        try:
            same = all(pool.map(is_same, located)) and tables.result() == record["tables"]
        except (PrimetimeError, OSError):  # a full converge reports the error
            return None
    return int(record["operations"]) if same else None


def forget(name: str) -> None:
    """Delete all that converges remember of a topology's hosts. For temporary hosts."""
    for folder in ("unchanged", "questions"):
        (home() / folder / f"{name}.json").unlink(missing_ok=True)


def hash_tables(gateway: Sequence[Any] | None) -> str:
    """A hash of the names and states of HBase's tables; empty without a gateway. OSError if it does not respond."""
    if gateway is None:
        return ""
    names = _call(gateway, LIST_TABLES)
    states = _call(gateway, b"".join(IS_DISABLED % name for name in TABLE_NAME.findall(names)))
    return sha256(names + states).hexdigest()


def _call(gateway: Sequence[Any], requests: bytes) -> bytes:
    with connections.connect((gateway[0], gateway[1]), THRIFT_TIMEOUT_S) as connection:
        connection.sendall(requests)
        connection.shutdown(socket.SHUT_WR)  # the gateway closes the connection after its response
        return b"".join(iter(lambda: connection.recv(65536), b""))


def _file(topology: Topology) -> Path:
    return home() / "unchanged" / f"{topology.name}.json"


def _stamps(top: str) -> Iterator[tuple[str, Stamp]]:
    """The stamp of a file, or of each source file in a folder. It avoids pathlib, which is slow for so many."""
    if not Path(top).is_dir():
        yield top, _stamp(top)
    for folder, _, names in os.walk(top):
        if not folder.endswith("/__pycache__"):
            yield from ((f"{folder}/{name}", _stamp(f"{folder}/{name}")) for name in names if not files.is_litter(name))


def _stamp(path: str | Path) -> Stamp:
    try:
        found = os.stat(path)  # noqa: PTH116
    except OSError:
        return None
    return [found.st_mtime_ns, found.st_ino, found.st_size]
