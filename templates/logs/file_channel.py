# Managed by primetime (roles/logs); edits are lost
"""Sends the records of log files as journal entries, and saves how far the store has confirmed them.

The saved file has a line of JSON with the positions, followed by the request that leads to them. The request is cut off
when the store has confirmed it. After a crash it is sent again with the same times, by which readers know a repetition.
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Callable
from pathlib import Path

from log_files import RECORD_BYTES, LogFile, LogFiles, Source

TYPE_CHECKING = False
if TYPE_CHECKING:
    from sender import Report

FORMAT = 1
SCAN_S = 0.2  # the least time between two scans while records wait
BEHIND_S = 10.0  # a backlog is exported from this age on
MAX_REQUEST_BYTES = 4 << 20  # readers remember enough entries to recognize such a request
WARNING, INFO = 4, 6


class FileChannel:
    def __init__(
        self,
        declared: Path,
        saved: Path,
        most: int,
        send: Callable[[bytearray, Callable[[], None]], None],
        report: Report,
    ) -> None:
        self._files = LogFiles([Source(name, **keys) for name, keys in json.loads(declared.read_bytes()).items()])
        self._saved, self._most, self._send, self._report = saved, min(most, MAX_REQUEST_BYTES), send, report
        self._boot = Path("/proc/sys/kernel/random/boot_id").read_bytes().strip().replace(b"-", b"")
        self._positions, self._problems = b"", dict[str, str]()
        self._scan_at, self._caught_up_at, self._next_us = 0.0, time.monotonic(), 0
        self.unsent_bytes = self._files.unsent_bytes

    def resume(self) -> None:
        """Load the positions, and repeat an unconfirmed request."""
        try:
            with self._saved.open("rb") as saved:
                self._positions, request = saved.readline(), bytearray(saved.read())
            state = json.loads(self._positions)
        except (FileNotFoundError, ValueError) as error:
            if isinstance(error, ValueError):
                print(f"<4>{self._saved} is damaged: the log files are sent again", flush=True)
            state, request = {"since_s": {}, "files": []}, bytearray()
        for source in self._files.sources:
            source.since_s = state["since_s"].get(source.path, source.since_s)
        for fields in state["files"]:
            if owner := next((source for source in self._files.sources if source.covers(fields["path"])), None):
                self._files.files.append(file := LogFile(owner, fields["path"]))
                vars(file).update(fields)
        self.scan()
        self._deliver(request)

    def scan(self) -> None:
        self._files.scan()
        self._scan_at = time.monotonic() + SCAN_S
        self._publish()

    def forward(self) -> bool:
        """Send one request, and return whether it was full."""
        if time.monotonic() >= self._scan_at or not self.unsent_bytes():
            self._files.scan()
            self._scan_at = time.monotonic() + SCAN_S
        request, before = bytearray(), -1
        while before < len(request) < self._most:
            before = len(request)
            for file, records, is_part in self._files.take():
                request += self._encode(file, records, INFO, is_part)
                if len(request) >= self._most:
                    break
        self._deliver(request)
        if not (is_full := len(request) >= self._most):
            self._caught_up_at = time.monotonic()
        self._publish()
        return is_full

    def is_behind(self) -> bool:
        """Whether more waits than an unfinished record, which a busy file always has."""
        return any(file.size - file.offset > RECORD_BYTES for file in self._files.files)

    def finish(self, until: float) -> None:
        """Send the rest before a time of the monotonic clock, or else a warning."""
        self.scan()
        while self.unsent_bytes() and time.monotonic() < until:
            if not self.forward():
                time.sleep(SCAN_S)
        request = bytearray()
        for file in self._files.files:
            if (unsent := file.size - file.offset) > 0:
                text = f"the sender stops before the last {unsent} bytes of {file.path}: they follow if it starts again"
                request += self._encode(file, [os.fsencode(text)], WARNING)
        self._deliver(request)

    def _publish(self) -> None:
        problems = self._files.problems
        for path in problems.keys() - self._problems.keys():
            print(f"<4>cannot send {path!a}: {problems[path]}", flush=True)
        self._problems = dict(problems)
        self._report.write("unreadable.json", json.dumps(problems, sort_keys=True))
        self._report.export("primetime_logs_unreadable_files", len(problems))
        is_late = time.monotonic() - self._caught_up_at > BEHIND_S
        self._report.export("primetime_logs_unsent_bytes", self.unsent_bytes() if is_late else 0)
        for file, _ in self._files.gaps:  # also while the store is away
            self._report.note_loss(f"lines of {file.source.name}")

    def _deliver(self, request: bytearray) -> None:
        if self._files.gaps:
            self._publish()
            request += b"".join(self._encode(f, [os.fsencode(f"gap: {text}")], WARNING) for f, text in self._files.gaps)
            self._files.gaps.clear()
        state = {
            "format": FORMAT,
            "since_s": {source.path: source.since_s for source in self._files.sources},
            "files": [{name: getattr(file, name) for name in file.SAVED} for file in self._files.files],
        }
        positions = json.dumps(state).encode() + b"\n"
        if request or positions != self._positions:
            self._save(positions, request)
        if request:
            self._send(request, self.scan)
            os.truncate(self._saved, len(positions))

    def _save(self, positions: bytes, request: bytearray) -> None:
        new = self._saved.with_suffix(".new")
        with new.open("wb") as file:
            file.writelines((positions, request))
            file.flush()
            os.fsync(file.fileno())
        new.rename(self._saved)
        folder = os.open(self._saved.parent, os.O_RDONLY)
        try:
            os.fsync(folder)  # from earlier positions, records would be sent again with other times
        finally:
            os.close(folder)
        self._positions = positions

    def _encode(self, file: LogFile, records: list[bytes], priority: int, is_part: bool = False) -> bytes:
        """Records in the journal's export format. Each gets a microsecond of its own, which keeps their order."""
        now_us, up_us = time.time_ns() // 1000, time.monotonic_ns() // 1000
        first_us = self._next_us if 0 < self._next_us - now_us < 1_000_000 else now_us
        self._next_us, boot_us = first_us + len(records), now_us - up_us
        path = os.fsencode(file.path)
        shared = b"_BOOT_ID=%b\n_HOSTNAME=%b\n_TRANSPORT=primetime\n" % (self._boot, os.fsencode(os.uname().nodename))
        shared += b"_SYSTEMD_UNIT=%b.service\nPRIORITY=%d\n" % (file.source.name.encode(), priority)
        shared += b"PRIMETIME_FILE\n%b%b\n" % (len(path).to_bytes(8, "little"), path)
        shared += b"PRIMETIME_CONTINUES=1\n" if is_part else b""
        entry = b"__REALTIME_TIMESTAMP=%d\n__MONOTONIC_TIMESTAMP=%d\n%bMESSAGE\n%b%b\n\n"
        return b"".join(
            entry % (at_us, at_us - boot_us, shared, len(record).to_bytes(8, "little"), record)
            for at_us, record in enumerate(records, first_us)
        )
