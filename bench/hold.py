"""Holds idle TLS connections on one collector, lets all vote at once, and compares the spool by id.

The collector has its role's configuration for this `collector_connections`, and checks tokens. It is paused while the
phones send, so all votes wait for it together, however slow the senders are.
"""

import argparse
import os
import re
import resource
import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from bench import accept, servers
from bench.handshake_client import paused
from bench.hold_client import burst_of
from primetime.core.errors import PrimetimeError
from primetime.core.parsing.quantities import count, seconds
from primetime.core.paths import REPO
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.terminal.console import table
from primetime.data.storage.spool import record
from primetime.data.storage.spool.directory import Spool
from primetime.providers.doctor import prerequisites
from primetime.shows.rehearsal.browsers import Browsers
from primetime.shows.rehearsal.environment import machine
from primetime.shows.rehearsal.ids import event_id, new_run
from primetime.topology.shows.capacity_data import HELD_CONNECTIONS
from roles.collector.settings import Collector

PHONES_PER_PROCESS = 4500
SOCKET_SLABS = ("TCP", "sock_inode_cache", "dentry", "filp")  # the kernel has one of each for a socket
EPOLL_BYTES = 256  # at most, for the three small objects of a watched socket


class Memory(NamedTuple):
    """Bytes. `nginx` is the highest so far, with its page tables. `buffers` are those of all TCP on this machine."""

    nginx: int
    sockets: int
    buffers: int


@dataclass(frozen=True)
class Held:
    """`stored` votes are in the spool with a verified token. `repeated` ones were sent again after a refusal."""

    connections: int
    stored: int
    repeated: int
    idle: Memory
    peak: Memory

    def __str__(self) -> str:
        rows = [
            (name, *(f"{size / 1e6:,.0f}" for size in (*used, sum(used))), f"{sum(used) / self.connections:,.0f}")
            for name, used in (("idle", self.idle), ("all vote", self.peak))
        ]
        return (
            f"{table(rows, ('connections', 'nginx MB', 'sockets MB', 'TCP buffers MB', 'total MB', 'bytes each'))}\n"
            f"{self.connections:,} connections held and votes acknowledged, {self.repeated:,} repeated, "
            f"{self.connections - self.stored:,} missing by id"
        )


def measure(connections: int, idle_s: float, https: bool = True, **overrides: Any) -> Held:
    """PrimetimeError if a connection is closed, or a vote is never acknowledged."""
    settings: dict[str, Any] = {"connections": connections, "workers": Collector.workers, "tokens": "marked"}
    settings |= {"certificate": "own" if https else "", "origins": (Browsers.origin,), **overrides}
    _allow_open_files(Collector(**settings))
    burst, parts = burst_of(new_run(time.time_ns() // 1_000_000), connections), -(-connections // PHONES_PER_PROCESS)
    with servers.collector(None, **settings) as server, ExitStack() as stack:
        for thread in (task for pid in server.pids() for task in Path(f"/proc/{pid}/task").iterdir()):
            os.setpriority(os.PRIO_PROCESS, int(thread.name), Collector.nice)
        port, scheme = (server.https_port, "https") if https else (server.port, "http")
        crowd = [_start(stack, port, part, parts, connections, burst.run, scheme) for part in range(parts)]
        opened = _read_total(crowd)
        time.sleep(idle_s)
        idle = _read_memory(server, opened)
        with paused(server.pids()):
            _run_step(crowd)
            queued = _read_memory(server, opened)
        repeated = _run_step(crowd)
        peak = Memory(*map(max, queued, _read_memory(server, opened), strict=True))
        sent = {event_id(burst.run_bytes, number) for number in range(connections)}
        return Held(opened, len(sent & _read_verified_ids(Spool(server.data))), repeated, idle, peak)


def _allow_open_files(settings: Collector) -> None:
    """Take the role's limit, which nginx inherits, as far as this machine allows."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if most <= settings.worker_connections:
        raise PrimetimeError(
            f"a worker needs over {settings.worker_connections:,} open files, and may have {most:,}",
            hint="add --workers, or raise `ulimit -Hn`",
        )
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(settings.open_files, most), most))


def _start(stack: ExitStack, *arguments: object) -> subprocess.Popen[bytes]:
    command, pipe = dies_with_parent([sys.executable, "-m", "bench.hold_client", *map(str, arguments)]), subprocess.PIPE
    process = stack.enter_context(subprocess.Popen(command, 0, stdin=pipe, stdout=pipe, cwd=REPO))
    stack.callback(process.kill)
    return process


def _run_step(crowd: Sequence[subprocess.Popen[bytes]]) -> int:
    for process in crowd:
        assert process.stdin
        process.stdin.write(b"\n")
    return _read_total(crowd)


def _read_total(crowd: Sequence[subprocess.Popen[bytes]]) -> int:
    lines = [process.stdout.readline() for process in crowd if process.stdout]
    if not all(lines):
        raise PrimetimeError("a phone has lost its connection or its vote", hint="see its error above")
    return sum(map(int, lines))


def _read_memory(server: servers.Server, connections: int) -> Memory:
    status = "".join(Path(f"/proc/{pid}/status").read_text() for pid in server.pids())
    slabs = [line.split() for line in Path("/proc/slabinfo").read_text().splitlines()]
    [pages] = re.findall(r"TCP:.* mem (\d+)", Path("/proc/net/sockstat").read_text())
    return Memory(
        sum(int(kb) * 1024 for kb in re.findall(r"Vm(?:HWM|PTE):\s+(\d+)", status)),
        connections * (EPOLL_BYTES + sum(int(slab[3]) for slab in slabs if slab[0] in SOCKET_SLABS)),
        int(pages) * os.sysconf("SC_PAGE_SIZE"),
    )


def _read_verified_ids(spool: Spool) -> set[bytes]:
    """The ids in records with a correct checksum."""
    ids = set[bytes]()
    for segment in spool.scan():
        with os.fdopen(spool.open(segment), "rb") as file:
            written, offset, number = file.read().partition(b"\0")[0], 0, 1
        while isinstance(found := record.parse(written, offset, 0, number), record.Record):
            ids.update(re.findall(rb'"id":"(\w+)"', b"".join(found.events[: found.number - found.unverified])))
            offset, number = found.end, number + 1
    return ids


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/hold", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--connections", type=count, default=HELD_CONNECTIONS, help="phones (default: %(default)s)")
    parser.add_argument("--workers", type=count, default=Collector.workers, help="of nginx (default: %(default)s)")
    parser.add_argument("--idle", type=seconds, default="30s", help="wait after the last handshake (default: 30s)")
    arguments = parser.parse_args()
    prerequisites.require_root("bench hold")
    accept.ready()
    held = measure(arguments.connections, arguments.idle, workers=arguments.workers)
    print(", ".join(f"{name}: {value}" for name, value in machine().items()))
    print(f"{arguments.workers} workers; P-256 for the key exchange and the certificate\n{held}")
    if held.stored < held.connections:
        raise PrimetimeError("acknowledged votes are not in the spool")


if __name__ == "__main__":
    main()
