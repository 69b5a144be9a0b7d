#!/usr/bin/python3
# Managed by primetime (roles/logs); edits are lost
"""sender URL CURSOR_FILE BATCH_KB WAIT_MS: sends this host's journal and declared log files to the log store.

The journal is the queue: the cursor is saved only after the store has confirmed all entries up to it, so after an
interruption the sender continues there. While everything is sent, it touches a file, which tells when this host may be
stopped. Before it stops itself, it sends everything that has been logged.

The store searches a sender's entries by time, so they must arrive nearly in order. The records of files get the time at
which they are read, and therefore wait while the journal has a backlog.
"""

from __future__ import annotations

import os
import re
import select
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial
from itertools import chain
from pathlib import Path
from urllib.parse import urlsplit

TYPE_CHECKING = False  # the module typing would take a megabyte
if TYPE_CHECKING:
    from typing import IO

    from file_channel import FileChannel

PAUSE_S = (1.0, 30.0)  # shortest and longest pause between attempts while the store is unreachable
TOLD_S = 1.0  # how often the file for "everything is sent" is touched
SEQUENCE = re.compile(rb"s=([0-9a-f]+);i=([0-9a-f]+)")
DECLARED = Path(__file__).with_name("files.json")
CURRENT_S = 1.0  # the journal has no backlog if its last entry is this young, or was read this long ago
DISORDER_S = 30.0  # the most by which a record precedes older entries; primetime/logs/by_sender.py allows for it
STOP_S = 7.0  # time for the files after SIGTERM, within the unit's TimeoutStopSec
SUPPRESSED = re.compile(rb"\nMESSAGE=Suppressed (\d+) messages from (\S+)\n")
UNARCHIVED = b" before they were archived\n"  # the end of a warning of the store's sweep


ending = False


def end(*_: object) -> None:
    global ending
    ending = True


def entries(stream: Stream) -> Iterator[tuple[bytes, bytes] | None]:
    """Yield (cursor, bytes) of each entry of `journalctl -o export`, and None after some time without entries."""
    entry, cursor = bytearray(), b""
    while True:
        if not entry and not stream.ready():
            yield None
            continue
        line = stream.line()
        if not line:
            return
        entry += line
        if line == b"\n":
            if cursor:
                yield cursor, bytes(entry)
            entry, cursor = bytearray(), b""
        elif line.startswith(b"__CURSOR="):
            cursor = line[9:-1]
        elif b"=" not in line:  # a binary field: its length, its bytes, a newline
            size = stream.exactly(8)
            entry += size + stream.exactly(int.from_bytes(size, "little") + 1)


class Stream:
    """A pipe that can be checked for waiting data."""

    def __init__(self, pipe: IO[bytes], wait_s: float) -> None:
        self.pipe, self.wait_s, self.buffer = pipe, wait_s, b""

    def ready(self) -> bool:
        return bool(self.buffer) or bool(select.select([self.pipe], [], [], self.wait_s)[0])

    def _more(self) -> bytes:
        came = os.read(self.pipe.fileno(), 1 << 16)
        self.buffer += came
        return came

    def line(self) -> bytes:
        while (end := self.buffer.find(b"\n")) < 0:
            if not self._more():
                return b""
        found, self.buffer = self.buffer[: end + 1], self.buffer[end + 1 :]
        return found

    def exactly(self, number: int) -> bytes:
        while len(self.buffer) < number:
            if not self._more():
                raise EOFError("the journal ended within an entry")
        found, self.buffer = self.buffer[:number], self.buffer[number:]
        return found


def count_missed(before: bytes, after: bytes) -> int:
    """Return the number of entries between two cursors of a journal, which were deleted before they were read."""
    old, new = SEQUENCE.match(before), SEQUENCE.match(after)
    return int(new[2], 16) - int(old[2], 16) - 1 if old and new and old[1] == new[1] else 0


def is_deleted(cursor: bytes) -> bool:
    """Whether the journal lacks an entry. Its numbers also skip without a loss, as after a reboot."""
    command = ["journalctl", "--output=export", "--merge", "--quiet", f"--cursor={cursor.decode()}"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as journal:
        return next(iter(journal.stdout or ()), b"") != b"__CURSOR=%b\n" % cursor


class Report:
    """Files for the guard, the host's exporter and `verify`."""

    def __init__(self) -> None:
        self._folder = os.environ.get("RUNTIME_DIRECTORY", "")
        self._texts: dict[str, str] = {}
        metrics = Path(self._folder, "losses.prom")
        lines = metrics.read_text().splitlines() if self._folder and metrics.exists() else []
        self._metrics = dict(line.rsplit(" ", 1) for line in lines)
        self.export("primetime_logs_unsent_bytes", 0)

    def write(self, name: str, text: str) -> None:
        if self._folder and self._texts.get(name) != text:
            Path(self._folder, "new").write_text(text)
            Path(self._folder, "new").rename(Path(self._folder, name))
            self._texts[name] = text

    def export(self, series: str, value: int) -> None:
        self._metrics[series] = str(value)
        self.write("losses.prom", "".join(f"{name} {text}\n" for name, text in sorted(self._metrics.items())))

    def note_loss(self, what: str) -> None:
        self.export(f'primetime_logs_lost_timestamp_seconds{{what="{what}"}}', int(time.time()))

    def note_progress(self, is_caught_up: bool) -> None:
        """Touch the file that means: everything logged so far is in the store. Without it, the guard does not wait."""
        file, new = Path(self._folder, "caught-up"), Path(self._folder, "new")
        if self._folder and not file.exists():  # it must not have the present time even for a moment
            new.write_text("")
            os.utime(new, (0, 0))
            new.rename(file)
        if self._folder and is_caught_up and abs(time.time() - file.stat().st_mtime) > TOLD_S:
            file.touch()


def annotate(cursor: bytes, entry: bytes, report: Report) -> bytes:
    """Add the entry's number, which tells a repeated request from equal lines, and a warning if it reports a gap."""
    if number := SEQUENCE.match(cursor):
        entry = b"%sPRIMETIME_SEQNUM=%d\n\n" % (entry[:-1], int(number[2], 16))
    if UNARCHIVED in entry and b"\n_SYSTEMD_UNIT=primetime-logs-store.service\n" in entry:
        report.note_loss("lines that were not archived yet")
    if b"\n_TRANSPORT=driver\n" in entry and (gap := SUPPRESSED.search(entry)):  # journald logs this only as info
        report.note_loss("lines above the journal's rate limit")
        entry += b"".join(re.findall(rb"(?m)^(?:__\w+_TIMESTAMP|_BOOT_ID|_HOSTNAME)=.*\n", entry))
        entry += b"_TRANSPORT=primetime\nPRIORITY=4\n_SYSTEMD_UNIT=%s\n" % gap[2]
        entry += b"MESSAGE=gap: the journal dropped %s lines above base_journal_burst\n\n" % gap[1]
    return entry


def post(url: str, batch: bytes | bytearray) -> None:
    """Raise OSError unless the store confirms. urllib would double this program's memory, with TLS and e-mail."""
    store = urlsplit(url)
    head = f"POST {store.path} HTTP/1.0\r\nContent-Type: application/vnd.fdo.journal\r\nContent-Length: {len(batch)}"
    with socket.socket() as connection, connection.makefile("rb") as answer:
        connection.settimeout(30)
        connection.connect((store.hostname, store.port))
        connection.sendall(f"{head}\r\n\r\n".encode())
        connection.sendall(batch)
        status = answer.read(4096).partition(b"\r")[0].decode("latin-1")
    if not re.match(r"HTTP/1\.[01] 2\d\d", status):
        raise OSError(status or "no answer")


def send(url: str, batch: bytes | bytearray, meanwhile: Callable[[], None] | None = None) -> None:
    """Send a batch; retry until the store has it."""
    pause_s = PAUSE_S[0]
    while True:
        try:
            return post(url, batch)
        except OSError as error:
            print(f"<5>the log store accepts nothing ({error}): retrying", flush=True)
        if ending:
            sys.exit(0)
        until = time.monotonic() + pause_s * (0.5 + os.urandom(1)[0] / 512)  # hosts must not return all at once
        while time.monotonic() < until and not ending:
            if meanwhile:
                meanwhile()
            time.sleep(0.5)
        pause_s = min(pause_s * 2, PAUSE_S[1])


def remember(file: Path, cursor: bytes) -> None:
    new = file.with_suffix(".new")
    with new.open("wb") as written:
        written.write(cursor)
        written.flush()
        os.fsync(written.fileno())
    new.rename(file)


def age_of(cursor: bytes) -> float:
    logged = re.search(rb";t=([0-9a-f]+)", cursor)
    return time.time() - (int(logged[1], 16) / 1e6 if logged else 0)


def forward(
    url: str, file: Path, most: int, wait_s: float, follow: bool, report: Report, files: FileChannel | None = None
) -> None:
    """Send the entries after the saved cursor: with `follow` until SIGTERM, or else up to the journal's end."""
    last = file.read_bytes() if file.exists() else b""
    # --follow alone reads only this boot, and would lose entries from before a reboot; --merge reads all
    command = ["journalctl", "--output=export", "--no-tail", "--merge", "--all", "--quiet"]
    command += ["--follow"] if follow else []
    command += [f"--after-cursor={last.decode()}"] if last else ["--since=-1h"]
    journal = subprocess.Popen(command, stdout=subprocess.PIPE, bufsize=0)
    assert journal.stdout
    stream, batch, due = Stream(journal.stdout, wait_s), bytearray(), 0.0
    read_at, is_current, files_wait = time.monotonic(), True, bool(files)
    for found in chain(entries(stream), [] if follow else [None]):
        now = time.monotonic()
        if found:
            if last and (lost := count_missed(last, found[0])) > 0 and is_deleted(last):
                print(f"<4>gap: {lost} lines were deleted before they were sent", flush=True)
                report.note_loss("lines that its journal deleted unsent")
            last, read_at, is_current = found[0], now, age_of(found[0]) < CURRENT_S
            due = due if batch else now + wait_s
            batch += annotate(*found, report)
        is_current = is_current or now - read_at > CURRENT_S
        is_idle = not batch and now - read_at >= wait_s
        if batch and (found is None or len(batch) >= most or now >= due):
            send(url, bytes(batch), files.scan if files else None)
            remember(file, last)
            batch.clear()
        stream.wait_s = max(0.0, due - time.monotonic()) if batch else wait_s
        if files and follow and is_current and not batch and time.monotonic() - now < DISORDER_S:
            files_wait = files.forward()
        if files_wait and follow and is_current:
            stream.wait_s = 0
        if follow and not batch:
            report.note_progress(is_idle and not (files and (files_wait or files.is_behind())))
        if ending and follow and not batch:
            journal.kill()
            return
    if journal.wait() or follow:
        sys.exit(f"journalctl ended with exit code {journal.returncode}")


def main(url: str, cursor_file: str, batch_kb: str, wait_ms: str) -> None:
    signal.signal(signal.SIGTERM, end)
    cursor, most, wait_s, report, files = Path(cursor_file), int(batch_kb) << 10, int(wait_ms) / 1000, Report(), None
    report.note_progress(False)
    if DECLARED.exists():
        from file_channel import FileChannel  # imported late: other hosts do not have it

        files = FileChannel(DECLARED, cursor.with_name("files"), most, partial(send, url), report)
        files.resume()
    # On a busy host, a pause of --follow is not the journal's end.
    for follow in (False, True) if files else (True,):
        forward(url, cursor, most, wait_s, follow, report, files)
    until = time.monotonic() + STOP_S
    forward(url, cursor, most, wait_s, False, report, files)
    if files:
        files.finish(until)


if __name__ == "__main__":
    main(*sys.argv[1:])
