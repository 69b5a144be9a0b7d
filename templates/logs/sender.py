#!/usr/bin/python3
# Managed by primetime (roles/logs); edits are lost
"""sender URL CURSOR_FILE BATCH_KB WAIT_MS: sends this host's journal to the log store.

The journal is the queue: the cursor is saved only after the store has confirmed all entries up to it, so after an
interruption the sender continues there. While everything is sent, it touches a file, which tells when this host may be
stopped. Before it stops itself, it sends everything that has been logged.
"""

import os
import random
import re
import select
import signal
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from itertools import chain
from pathlib import Path
from typing import IO

PAUSE_S = (1.0, 30.0)  # shortest and longest pause between attempts while the store is unreachable
TOLD_S = 1.0  # how often the file for "everything is sent" is touched
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))  # a server may give all units a proxy
SEQUENCE = re.compile(rb"s=([0-9a-f]+);i=([0-9a-f]+)")


ending = False


def end(*_: object) -> None:
    global ending
    ending = True


def entries(stream: "Stream") -> Iterator[tuple[bytes, bytes] | None]:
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


def send(url: str, batch: bytes) -> None:
    """Send a batch; retry until the store has it."""
    pause_s = PAUSE_S[0]
    while True:
        request = urllib.request.Request(url, batch, {"Content-Type": "application/vnd.fdo.journal"})
        try:
            with DIRECT.open(request, timeout=30) as answer:
                answer.read()
            return
        except (OSError, urllib.error.HTTPError) as error:
            print(f"<5>the log store accepts nothing ({error}): retrying", flush=True)
        if ending:
            sys.exit(0)
        time.sleep(pause_s * random.uniform(0.5, 1.0))
        pause_s = min(pause_s * 2, PAUSE_S[1])


def remember(file: Path, cursor: bytes) -> None:
    new = file.with_suffix(".new")
    with new.open("wb") as written:
        written.write(cursor)
        written.flush()
        os.fsync(written.fileno())
    new.rename(file)


def say_so(caught_up: Path | None) -> None:
    """Touch the file that means: everything logged so far is in the store."""
    if caught_up and (not caught_up.exists() or time.time() > caught_up.stat().st_mtime + TOLD_S):
        caught_up.touch()


def forward(url: str, file: Path, most: int, wait_s: float, follow: bool) -> None:
    """Send the entries after the saved cursor: with `follow` until SIGTERM, or else up to the journal's end."""
    folder = os.environ.get("RUNTIME_DIRECTORY")
    caught_up = Path(folder, "caught-up") if folder else None
    last = file.read_bytes() if file.exists() else b""
    # --follow alone reads only this boot, and would lose entries from before a reboot; --merge reads all
    command = ["journalctl", "--output=export", "--no-tail", "--merge", "--all", "--quiet"]
    command += ["--follow"] if follow else []
    command += [f"--after-cursor={last.decode()}"] if last else ["--since=-1h"]
    journal = subprocess.Popen(command, stdout=subprocess.PIPE, bufsize=0)
    assert journal.stdout
    stream, batch, cursor, due = Stream(journal.stdout, wait_s), bytearray(), last, 0.0
    for found in chain(entries(stream), [] if follow else [None]):
        is_idle = found is None and not batch  # for all of wait_s
        if found:
            if last and (lost := count_missed(last, found[0])) > 0:
                print(f"<4>{lost} lines were deleted before they were sent", flush=True)
            last = cursor = found[0]
            due = due if batch else time.monotonic() + wait_s
            batch += found[1]
        if batch and (found is None or len(batch) >= most or time.monotonic() >= due):
            send(url, bytes(batch))
            remember(file, cursor)
            batch.clear()
        stream.wait_s = max(0.0, due - time.monotonic()) if batch else wait_s
        if is_idle and follow:
            say_so(caught_up)
        if ending and follow and not batch:
            journal.kill()
            return
    if journal.wait() or follow:
        sys.exit(f"journalctl ended with exit code {journal.returncode}")


def main(url: str, cursor_file: str, batch_kb: str, wait_ms: str) -> None:
    signal.signal(signal.SIGTERM, end)
    for follow in (True, False):  # on a busy host, a pause of --follow is not the journal's end
        forward(url, Path(cursor_file), int(batch_kb) << 10, int(wait_ms) / 1000, follow)


if __name__ == "__main__":
    main(*sys.argv[1:])
