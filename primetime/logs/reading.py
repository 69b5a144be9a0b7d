"""Reads the journals of many hosts at once, merged by time or as lines arrive."""

from __future__ import annotations

import heapq
import re
import signal
import subprocess
import threading
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from itertools import repeat
from queue import SimpleQueue
from typing import NamedTuple, TypeVar

from primetime.core import notices, ssh
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.logs.line import Line, parse
from primetime.logs.query import STORE_STATE, Query

NO_MATCH = 1  # journalctl's exit code when --grep finds nothing
NO_UNIT = "Failed to add filter for units: No data available"  # with that code, if no unit matches a pattern
# Every healthy host logs these as errors or warnings, so they count as `info`: a test of the ssh port, as by `up` and
# `verify`, and a limit that a container cannot raise.
HARMLESS = re.compile(
    r"ssh: error: kex_exchange_identification: (read: Connection reset by peer|Connection closed by remote host)"
    r"|dbus: .* Failed to set fd limit to \d+: Operation not permitted"
)

Item = TypeVar("Item")


class Lost(NamedTuple):
    """The end of a followed journal, through a failure."""

    node: str
    reason: str
    is_store: bool


def merge_copies(stored: Iterable[Line], own: Iterable[Line]) -> Iterator[Line]:
    """Merge the log store's lines with the hosts' own by time. A line that both have is yielded once."""
    both = heapq.merge(zip(stored, repeat(True)), zip(own, repeat(False)), key=lambda pair: pair[0].at_us)
    at_us, texts = 0, set[tuple[str, str]]()
    early = Counter[int]()  # the hosts' lines that came first, since the store's are not exactly in order
    for line, is_stored in both:  # of equal times, the store's come first
        if line.at_us != at_us:
            at_us, texts = line.at_us, set()
        key = hash((at_us, line.unit, line.message))
        if is_stored and early[key]:
            early[key] -= 1
        elif is_stored:
            texts.add((line.unit, line.message))
            yield line
        elif (line.unit, line.message) not in texts:
            early[key] += 1
            yield line


def as_they_come(*streams: Iterable[Item]) -> Iterator[Item]:
    """Yield the items of several streams as they arrive."""
    came: SimpleQueue[Item | None] = SimpleQueue()

    def listen(stream: Iterable[Item]) -> None:
        try:
            for item in stream:
                came.put(item)
        finally:
            came.put(None)

    for stream in streams:
        threading.Thread(target=listen, args=(stream,), daemon=True).start()
    for _ in streams:
        yield from iter(came.get, None)


class Journals:
    """The journals of some hosts. After the last line, `silent` has {node: reason} for those that could not be read."""

    def __init__(self, ssh_configs: Mapping[str, str], query: Query) -> None:
        self.silent: dict[str, str] = {}
        self._query = query
        self._is_closed = False
        self._processes = {
            node: subprocess.Popen(
                dies_with_parent(ssh.command(config, node, query.command(), connect_s=ssh.login_limit())),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
            )
            for node, config in ssh_configs.items()
        }

    def lines(self) -> Iterator[Line]:
        """Yield the lines of all hosts by time."""
        return heapq.merge(*map(self._read_node, self._processes))

    def follow(self) -> Iterator[Line | Lost]:
        """Yield the lines of all hosts as they arrive, and each failure after its host's last line.

        Ctrl-C ends the ssh clients too, so `silent` then names healthy hosts. The main thread is interrupted before it
        can take such a failure from here.
        """
        return as_they_come(*map(self._follow_node, self._processes))

    def close(self) -> None:
        """Stop all remaining processes."""
        self._is_closed = True
        for process in self._processes.values():
            process.kill()
            process.wait()
            for pipe in (process.stdout, process.stderr):
                if pipe:
                    pipe.close()

    def _follow_node(self, node: str) -> Iterator[Line | Lost]:
        try:
            yield from self._read_node(node)
        except ValueError:  # another thread has closed the pipe
            if not self._is_closed:
                raise
        has_had_ctrl_c = self._processes[node].returncode == -signal.SIGINT  # ssh can get it before this process
        if node in self.silent and not has_had_ctrl_c:
            yield Lost(node, self.silent[node], is_store=self._query.of_hosts is not None)

    def _read_node(self, node: str) -> Iterator[Line]:
        for text in self.texts(node):
            if text.startswith(STORE_STATE.encode()):
                state = text.decode(errors="replace").strip()
                notices.send(f"warning: {node}: {state}, so new records of log files are missing until it runs again")
            if not (line := parse(text, node)):
                continue
            if self._query.of_hosts is None:  # servers and instances have host names of their own
                line = replace(line, node=node)
            if not HARMLESS.fullmatch(f"{line.unit}: {line.message}"):
                yield line
            elif self._query.severity in ("", "info", "debug"):
                yield replace(line, severity="info")

    def texts(self, node: str) -> Iterator[bytes]:
        """Yield one host's lines as journalctl prints them."""
        process = self._processes[node]
        assert process.stdout and process.stderr
        yield from process.stdout
        error_lines = process.stderr.read().decode(errors="replace").strip().splitlines()
        if process.wait() and (set(error_lines) - {NO_UNIT} or process.returncode != NO_MATCH):
            self.silent[node] = error_lines[-1] if error_lines else f"exit code {process.returncode}"
