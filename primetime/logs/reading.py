"""Reads the journals of many hosts at once, merged by time or as lines arrive."""

from __future__ import annotations

import heapq
import re
import subprocess
import threading
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from itertools import repeat
from queue import SimpleQueue

from primetime.core import ssh
from primetime.core.subprocesses import dies_with_parent
from primetime.logs.line import Line, parse
from primetime.logs.query import Query

NO_MATCH = 1  # journalctl's exit code when --grep finds nothing
NO_UNIT = "Failed to add filter for units: No data available"  # with that code, if no unit matches a pattern
# Every healthy host logs these as errors or warnings, so they count as `info`: a test of the ssh port, as by `up` and
# `verify`, and a limit that a container cannot raise.
HARMLESS = re.compile(
    r"ssh: error: kex_exchange_identification: (read: Connection reset by peer|Connection closed by remote host)"
    r"|dbus: .* Failed to set fd limit to \d+: Operation not permitted"
)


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


def as_they_come(*streams: Iterable[Line]) -> Iterator[Line]:
    """Yield the lines of several streams as they arrive."""
    came: SimpleQueue[Line | None] = SimpleQueue()

    def listen(stream: Iterable[Line]) -> None:
        for line in stream:
            came.put(line)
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
        """Yield the lines of all hosts by time, or as they arrive if the query follows the logs."""
        streams = map(self._read_node, self._processes)
        return as_they_come(*streams) if self._query.follow else heapq.merge(*streams)

    def close(self) -> None:
        """Stop all remaining processes."""
        for process in self._processes.values():
            process.kill()
            process.wait()
            for pipe in (process.stdout, process.stderr):
                if pipe:
                    pipe.close()

    def _read_node(self, node: str) -> Iterator[Line]:
        for text in self.texts(node):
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
        said = process.stderr.read().decode(errors="replace").strip().splitlines()
        if process.wait() and (set(said) - {NO_UNIT} or process.returncode != NO_MATCH):
            self.silent[node] = said[-1] if said else f"exit code {process.returncode}"
