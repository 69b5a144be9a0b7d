"""Reads the rows of a CSV file in any encoding of Excel, a line at a time."""

from __future__ import annotations

import codecs
import csv
import io
from collections.abc import Generator, Iterator
from contextlib import closing
from functools import partial
from typing import BinaryIO

from primetime.core.errors import UsageError

MAX_ROW_LETTERS = 1_000_000
WINDOWS = "cp1252"
_BLOCK = 1 << 20
_PADDING = "\0\x1a"  # some programs pad a file, or mark its end
_END = "\0"  # an added last line: an unclosed quote swallows it, as it would silently swallow all rows after it

Row = tuple[int, list[str]]  # line, cells


def encoding_of(file: BinaryIO) -> str:
    """UTF-16, or UTF-8 if the whole file is valid, or else WINDOWS.

    charset-normalizer cannot serve: it needs all 5 GB in memory, and takes UTF-8 with Arabic names for WINDOWS.
    """
    file.seek(0)
    start = file.read(2)
    if start in (b"\xff\xfe", b"\xfe\xff"):
        return "utf-16"
    if b"\0" in start:
        return "utf-16-be" if start[0] == 0 else "utf-16-le"
    file.seek(0)
    try:
        for _ in codecs.iterdecode(iter(partial(file.read, _BLOCK), b""), "utf-8"):
            pass
    except UnicodeDecodeError:
        return WINDOWS
    return "utf-8"


def lines(file: BinaryIO, encoding: str, where: str) -> Generator[str]:
    """Yield the lines from the start, with their endings. One that is too long is cut. UsageError for binary data."""
    file.seek(0)
    text = io.TextIOWrapper(file, encoding, errors="replace", newline="")
    try:
        for number, line in enumerate(iter(partial(text.readline, MAX_ROW_LETTERS + 1), ""), 1):
            if "\0" in line or line[-1] in _PADDING:
                line = line.rstrip(_PADDING)
                if "\0" in line or text.read(_BLOCK).strip(_PADDING) or text.read(1):
                    hint = "save the table again, as CSV or .xlsx"
                    raise UsageError(f"{where}:{number}: a NUL character is not text", hint=hint)
            yield line.lstrip("\ufeff") if number == 1 else line
    finally:
        if not file.closed:
            text.detach()  # or it would close the file


def rows(file: BinaryIO, encoding: str, separator: str, where: str) -> Iterator[Row]:
    """Yield the non-empty rows with stripped cells. Raises UsageError."""
    number, letters = 1, 0  # of the row that is being read

    def bounded(source: Iterator[str]) -> Iterator[str]:
        nonlocal letters
        for line in source:
            letters += len(line)
            if letters > MAX_ROW_LETTERS:
                problem = f"a row has more than {MAX_ROW_LETTERS:,} characters"
                raise UsageError(f"{where}:{number}: {problem}", hint="choose a table, or close its open quote")
            yield line
        yield _END

    with closing(lines(file, encoding, where)) as source:
        reader = csv.reader(bounded(source), delimiter=separator, skipinitialspace=True)
        try:
            for cells in reader:
                if cells and cells[-1].endswith(_END):
                    if reader.line_num == number:
                        return
                    break
                if any(stripped := list(map(str.strip, cells))):
                    yield number, stripped
                number, letters = reader.line_num + 1, 0
        except csv.Error:
            problem = f"a cell has more than {csv.field_size_limit():,} characters"
            hint = "shorten it" if reader.line_num == number else "look for a quote that is never closed, or shorten it"
            raise UsageError(f"{where}:{number}: {problem}", hint=hint) from None
    raise UsageError(f"{where}:{number}: a quote is never closed", hint="close or remove it")
