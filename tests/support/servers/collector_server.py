"""A real collector on 127.0.0.1 for the wire tests: nginx with the role's own templates, and a spool.

A separate reader of the spool, written from data/storage/spool/FORMAT.md alone, checks it, so that the shipper's
reader does not check itself.
"""

import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import zlib
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from bench.ports import free_port
from bench.servers import NOBODY, render
from primetime.artifacts.programs import NGINX_MODULES
from primetime.core.event import ULID, ulid
from primetime.core.paths import REPO
from roles.collector.settings import Collector
from tests.support.servers.programs import nginx_folder
from tests.support.waiting import wait_for

SHOW = "quiz-20261121"
VIEWER = "ann+tv@example.org"
AS_COLLECTOR = {} if os.geteuid() else {"user": NOBODY, "group": NOBODY, "extra_groups": []}  # for Popen
SEGMENT_NAME = re.compile(rf"({ULID.pattern})-w(\d\d)-(\d{{10}})\.(open|sealed|closed)")
HEADER = re.compile(rb"(P([12]) ([1-9]\d*) (\d+) ([1-9]\d*) (\d+) (?:([1-9]\d*) )?)([0-9a-f]{8})\n")
TIMEOUT_S = 60  # with a machine that has other things to do
LAST_LINE = re.compile(rb"E1 (\d+) (\d+) (\d+)\n")


@dataclass(frozen=True)
class Response:
    """A response of the collector."""

    status: int
    text: str
    headers: dict[str, str]


@dataclass(frozen=True)
class Record:
    """One committed group."""

    received_ms: int
    events: list[bytes]
    unverified: int = 0  # how many of them, the last ones, came without a valid token


@dataclass(frozen=True)
class Segment:
    """A segment file: its records, and whether it ends correctly with `E1`."""

    worker: int
    number: int
    state: str
    size: int
    records: list[Record]
    torn: bytes = b""

    @property
    def events(self) -> list[bytes]:
        return [event for record in self.records for event in record.events]

    @property
    def unverified(self) -> list[bytes]:
        return [event for record in self.records for event in record.events[len(record.events) - record.unverified :]]


def read_segment(path: Path) -> Segment:
    """Read a segment as the contract has it; AssertionError when it is not as it should be."""
    match = SEGMENT_NAME.fullmatch(path.name)
    assert match, f"{path.name} is no segment's name"
    content, offset, records = path.read_bytes(), 0, list[Record]()
    while header := HEADER.match(content, offset):
        _, kind, seq, length, count, received_ms, unverified, crc = header.groups(b"0")
        length, count, seq = int(length), int(count), int(seq)
        assert (kind == b"2") == (0 < int(unverified) <= count), f"{path.name}: {header[1]!r}"
        lines = content[header.end() : header.end() + length]
        if len(lines) < length or zlib.crc32(header[1] + lines) != int(crc, 16):
            break
        assert seq == len(records) + 1, f"{path.name}: seq {seq} at {offset}"
        events = lines.split(b"\n")
        assert events.pop() == b"" and len(events) == count, f"{path.name}: {count} events announced at {offset}"
        records.append(Record(int(received_ms), events, int(unverified)))
        offset = header.end() + length
    rest = content[offset:]
    if match[4] == "sealed":
        last = LAST_LINE.fullmatch(rest)
        assert last, f"{path.name}: {rest[:80]!r} is not the last line"
        assert [int(value) for value in last.groups()] == [len(records), sum(len(r.events) for r in records), offset]
    torn = b"" if match[4] == "sealed" else rest.rstrip(b"\0")
    return Segment(int(match[2]), int(match[3]), match[4], len(content), records, torn)


def is_alive(pid: int) -> bool:
    """Whether any thread of a process is left: its first one may be gone while another still writes."""
    try:
        states = [stat.read_text().rpartition(")")[2].split()[0] for stat in Path(f"/proc/{pid}/task").glob("*/stat")]
    except FileNotFoundError, ProcessLookupError:
        return is_alive(pid)  # one has gone just now
    return any(state not in "ZX" for state in states)


def kill_group(leader: subprocess.Popen) -> None:
    """Kill a process group, and wait until none of its members can write any more."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(leader.pid, signal.SIGKILL)
    leader.wait()
    for pid in (int(path.name) for path in Path("/proc").iterdir() if path.name.isdigit()):
        with contextlib.suppress(ProcessLookupError):
            if os.getpgid(pid) == leader.pid:
                wait_for(lambda pid=pid: not is_alive(pid), "killed processes to end")


_made = 0


def new_id() -> str:
    """A ULID that this test run has not used."""
    global _made
    _made += 1
    return ulid(int(time.time() * 1000), _made)


def event(**changes: Any) -> dict[str, Any]:
    """A valid event; a change to None leaves its key out."""
    base: dict[str, Any] = {"id": new_id(), "show": SHOW, "pos_ms": 1500, "user": VIEWER, "type": "answer"}
    return {key: value for key, value in {**base, **changes}.items() if value is not None}


def compact(value: Any) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode()


@dataclass
class Server:
    """One nginx master with its workers."""

    root: Path
    spool: Path
    settings: Collector
    process: subprocess.Popen[bytes] | None = None
    shows: tuple[str, ...] = (SHOW, "news")
    log: Path = field(init=False)

    def __post_init__(self) -> None:
        self.log = self.root / "error.log"
        render(self.root, self.settings, list(self.shows), modules_path=nginx_folder() / NGINX_MODULES)
        for path in (self.root, self.root / "run", self.spool) if AS_COLLECTOR else ():
            os.chown(path, NOBODY, NOBODY)

    def start(self) -> None:
        """Start nginx, and wait until it is ready."""
        self.launch()
        wait_for(self.is_ready, f"the collector to be ready; {self.log} says why it is not")

    def launch(self) -> None:
        """Start nginx, however ready it will be."""
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                [nginx_folder() / "bin/nginx", "-c", str(self.root / "nginx.conf"), "-e", "stderr"],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                **AS_COLLECTOR,
                umask=0o027,
                restore_signals=False,  # SIGXFSZ stays ignored: a failed write is an error then, and not a signal
            )

    def is_ready(self) -> bool:
        with contextlib.suppress(OSError, http.client.HTTPException):
            return self.get("/ready").status == 200
        return False

    def stop(self) -> None:
        """Stop as systemd does: gracefully."""
        assert self.process
        self.process.send_signal(signal.SIGQUIT)
        self.process.wait(TIMEOUT_S)
        self.process = None

    def reload(self) -> str:
        """Reload as the unit does. Returns the message of a failure."""
        command = [
            sys.executable,
            REPO / "primetime/agents/standalone/collector/reload.py",
            "127.0.0.1",
            str(self.settings.metrics_port),
        ]
        done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S)
        assert bool(done.returncode) == bool(done.stderr)
        return done.stderr

    def files(self) -> dict[str, os.stat_result]:
        """A consistent list of the spool's files. Retries while a segment is being renamed."""
        while True:
            try:
                return {path.name: path.stat() for path in self.spool.iterdir()}
            except FileNotFoundError:
                continue

    def kill(self) -> None:
        """Kill -9 of the master and every worker."""
        assert self.process
        workers = self.workers()
        for pid in [self.process.pid, *workers]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.process.wait(TIMEOUT_S)
        self.process = None
        wait_for(lambda: not any(map(is_alive, workers)), "killed workers to let go of their files")

    def workers(self) -> list[int]:
        assert self.process
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text()
        return [int(pid) for pid in children.split()]

    def connect(self, timeout: float = TIMEOUT_S) -> socket.socket:
        return socket.create_connection(("127.0.0.1", self.settings.port), timeout)

    def request(self, method: str, path: str, body: bytes | None = None, **headers: str) -> Response:
        """Send a request on a new connection."""
        connection = http.client.HTTPConnection("127.0.0.1", self.settings.port, timeout=TIMEOUT_S)
        try:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            text = response.read().decode()
            return Response(response.status, text, dict(response.getheaders()))
        finally:
            connection.close()

    def get(self, path: str) -> Response:
        return self.request("GET", path)

    def post(self, body: bytes | list[Any]) -> Response:
        """Post a batch, as bytes or as JSON values."""
        return self.request("POST", "/events", body if isinstance(body, bytes) else compact(body))

    def exchange(self, raw: bytes) -> bytes:
        """Send bytes as they are; what comes back until the collector closes or has answered once."""
        with self.connect() as connection:
            with contextlib.suppress(ConnectionError):
                connection.sendall(raw)
            with contextlib.suppress(ConnectionError):
                return connection.recv(65536)
        return b""

    def segments(self) -> list[Segment]:
        """Every segment, by worker and number; read again when one was renamed in the meantime."""
        while True:
            paths = self._segment_paths()
            with contextlib.suppress(FileNotFoundError):
                found = [read_segment(path) for path in paths]
                if paths == self._segment_paths():
                    return sorted(found, key=lambda segment: (segment.worker, segment.number))

    def _segment_paths(self) -> set[Path]:
        return {path for path in self.spool.iterdir() if path.suffix in (".open", ".sealed")}

    def stored(self) -> list[bytes]:
        """The bytes of every event in the spool."""
        return [event for segment in self.segments() for event in segment.events]


@contextlib.contextmanager
def collector(spool: Path | None = None, shows=Server.shows, **overrides: Any) -> Iterator[Server]:
    """A running collector, small unless `overrides` change that. It is stopped and removed afterwards."""
    root = Path(tempfile.mkdtemp(prefix="primetime-collector-"))
    root.chmod(0o755)
    if spool is None:
        spool = root / "spool"
        spool.mkdir()
    small: dict[str, Any] = {
        "workers": 1,
        "worker_connections": 512,
        "segment_mb": 1,
        "segment_age_s": 3600,  # open until a test wants it sealed
        "commit_deadline_ms": 20_000,  # where it is not the test's matter, a slow disk is waited for
        "port": free_port(),
        "metrics_port": free_port(),
        "spool_path": str(spool),
    }
    settings = replace(Collector(), **small | overrides)
    server = Server(root, spool, settings, shows=shows)
    try:
        server.start()
        yield server
    finally:
        if server.process:
            server.kill()
        shutil.rmtree(root)
