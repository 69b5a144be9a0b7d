"""Writes CSV in two forms: exact for programs, and escaped for spreadsheets, which would run a viewer's formula."""

from __future__ import annotations

import codecs
import csv
import io
import re
import sys
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime
from functools import lru_cache
from itertools import islice
from typing import BinaryIO

from primetime.core import notices
from primetime.core.plurals import plural

# A formula starts with one of these signs, or their full-width forms. A spreadsheet that splits at another separator
# than the comma ignores our quotes, so a cell may also begin after a semicolon, a tab or a line break.
# Text that has an apostrophe there already gets another one, so that two names never become one.
_FORMULA = re.compile("(^|[;\t\r\n])(?=[\\s\0\ufeff\"']*[=+\\-@\uff1d\uff0b\uff0d\uff20])")
_HARMLESS = re.compile(r"-[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?|\+[0-9]+")  # a negative number, or a phone number
_NEEDS_QUOTES = re.compile('[,;\t\r\n"]')


class _Echo:
    """A file for `csv.writer` that makes `writerow` return the line."""

    @staticmethod
    def write(line: str) -> str:
        return line


def exact_lines(rows: Iterable[Sequence[object]]) -> Iterator[str]:
    """Yield each row as CSV, without a line ending. A CSV reader gets back exactly these cells."""
    writer = csv.writer(_Echo, lineterminator="\r\n")  # it quotes only the line breaks that are in its terminator
    return (writer.writerow(row)[:-2] for row in rows)


class Writer:
    """Writes one table. Unless it is `exact`, text that a spreadsheet could take for a formula gets an apostrophe."""

    def __init__(self, *, exact: bool) -> None:
        self._is_exact = exact
        self._changed_cells = 0

    def table(self, rows: Iterable[Sequence[str]]) -> Iterator[bytes]:
        """Yield the lines of a table whose first row is its header, without their endings."""
        rest = iter(rows)
        for columns in islice(rest, 1):
            yield self.header(columns)
        yield from self.lines(rest)

    def header(self, columns: Sequence[str]) -> bytes:
        """Excel needs the byte order mark to read UTF-8, and DuckDB and pandas skip it."""
        return (b"" if self._is_exact else codecs.BOM_UTF8) + self._line(columns)

    def lines(self, rows: Iterable[Sequence[str]]) -> Iterator[bytes]:
        """Yield all rows after the header, and then report the changed cells."""
        yield from map(self._line, rows)
        self.report_changes()

    def cell(self, text: str) -> str:
        if text.isalnum() or _HARMLESS.fullmatch(text):
            return text
        if not self._is_exact:
            text, apostrophes = _FORMULA.subn(r"\1'", text)
            self._changed_cells += bool(apostrophes)
        return '"' + text.replace('"', '""') + '"' if _NEEDS_QUOTES.search(text) else text

    def report_changes(self) -> None:
        if self._changed_cells:
            cells = plural(self._changed_cells, "cell has", "cells have")
            notices.send(f"{cells} got an apostrophe, so that no spreadsheet runs a formula: --exact leaves it out")

    def _line(self, row: Sequence[str]) -> bytes:
        return (",".join(map(self.cell, row)) or '""').encode(errors="replace")


def write(lines: Iterable[bytes], file: BinaryIO) -> int:
    """Write lines with their endings, and return their number."""
    number = 0
    for line in lines:
        file.write(line + b"\n")
        number += 1
    return number


def parse(content: bytes | BinaryIO) -> Iterator[list[str]]:
    """Yield the rows of exact CSV."""
    csv.field_size_limit(sys.maxsize)
    file = io.BytesIO(content) if isinstance(content, bytes) else content
    return csv.reader(map(bytes.decode, file))


def time_cell(at_ms: int) -> str:
    """A time in UTC. Spreadsheets take one with a zone for text."""
    return f"{_format_second(at_ms // 1000)}.{at_ms % 1000:03d}"


@lru_cache(4096)
def _format_second(at_s: int) -> str:
    return f"{datetime.fromtimestamp(at_s, UTC):%Y-%m-%d %H:%M:%S}"
