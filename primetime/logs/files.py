"""Reads the journals of nodes that are processes of this machine."""

from __future__ import annotations

import heapq
import re
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import suppress
from fnmatch import fnmatchcase

from primetime.core.errors import UsageError
from primetime.core.waiting import pause
from primetime.drivers.processes.node import JOURNAL, OLD_JOURNAL, ProcessNode
from primetime.logs.line import OURS, SEVERITIES, Line, parse
from primetime.logs.query import FOLLOWED, Query

POLL_S = 0.25


class JournalFiles:
    """Answers a query like `reading.Journals`. No node is `silent`, since a stopped one keeps its files."""

    def __init__(self, nodes: Sequence[ProcessNode], query: Query) -> None:
        self.silent: dict[str, str] = {}
        self._readers, self._query = [_Reader(node) for node in nodes], query
        self._units = [unit.removeprefix(OURS).removesuffix(".service") for unit in query.units] or ["*"]
        try:
            self._pattern = re.compile(query.pattern, re.IGNORECASE if query.pattern.islower() else 0)
        except re.error as error:
            raise UsageError(f"--grep {query.pattern}: {error}", hint="write a regular expression") from None

    def lines(self) -> Iterator[Line]:
        return self._read_new()

    def follow(self) -> Iterator[Line]:
        yield from self._read_new(FOLLOWED)
        while self._readers:
            pause(POLL_S)
            yield from self._read_new()

    def close(self) -> None:
        self._readers = []

    def _read_new(self, last: int | None = None) -> Iterator[Line]:
        """Yield the lines that were added, by time, and at most the `last` ones of each node."""
        by_node = [deque(filter(self._matches, reader.read()), last) for reader in self._readers]
        return heapq.merge(*by_node)

    def _matches(self, line: Line) -> bool:
        query = self._query
        return (
            (query.follow or query.since <= line.at <= (query.until or line.at))
            and SEVERITIES.index(line.severity) <= SEVERITIES.index(query.severity or "debug")
            and any(fnmatchcase(line.unit, unit) for unit in self._units)
            and bool(self._pattern.search(line.message))
        )


def last_lines(node: ProcessNode, count: int, unit: str = "") -> list[Line]:
    """Return the end of a node's journal, or of one unit's lines."""
    return list(deque((line for line in _Reader(node).read() if unit in ("", line.unit)), count))


class _Reader:
    def __init__(self, node: ProcessNode) -> None:
        self._node = node
        self._offsets: dict[bytes, int] = {}  # by a file's first line, which stays when the file is renamed

    def read(self) -> Iterator[Line]:
        """Yield the complete lines that were added since the last call."""
        for name in (OLD_JOURNAL, JOURNAL):
            with suppress(FileNotFoundError), (self._node.folder / name).open("rb") as file:
                first = file.readline()
                file.seek(self._offsets.get(first, 0))
                while (text := file.readline()).endswith(b"\n"):
                    self._offsets[first] = file.tell()
                    if line := parse(text, self._node.name):
                        yield line
