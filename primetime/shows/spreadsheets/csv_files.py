"""Reads tables from spreadsheets: CSV with any common separator and in any encoding of Excel, or a workbook."""

from __future__ import annotations

import csv
import io
import re
import unicodedata
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass, field
from itertools import islice
from typing import BinaryIO

from primetime.core.errors import UsageError
from primetime.core.plurals import plural
from primetime.shows.spreadsheets import csv_text, workbooks
from primetime.shows.spreadsheets.csv_text import Row

SEPARATORS = ",;\t|"
SAMPLE_ROWS, SAMPLE_LETTERS = 1000, 1_000_000  # decide the separator
SHEET_ROWS = 100_000  # decide whether a sheet has data
MAX_LISTED = 10
KIND = "a CSV or .xlsx file"


@dataclass(frozen=True)
class Table:
    """Non-empty rows as (line, stripped cells), and `notes` about assumptions. Rows are read when they are needed."""

    rows: Iterator[Row]
    notes: list[str] = field(default_factory=list)


def read(content: bytes | BinaryIO, where: str, score: Callable[[list[str]], int], sheet: str | None = None) -> Table:
    """Open a table. `score` rates a row, with 0 for one without data. The separator with the best total is chosen.

    This and the rows raise UsageError if the file is not a table; `where` is its name in messages.
    """
    file = io.BytesIO(content) if isinstance(content, bytes) else content
    if workbooks.is_workbook(file):
        chosen = _choose_sheet(workbooks.read(file, where), where, score, sheet)
        return Table(chosen.rows(), _describe_hidden(chosen.hidden_rows, where)) if chosen else Table(iter(()))
    if sheet is not None:
        raise UsageError(f"{where} is not a workbook, so it has no sheets", hint="remove --sheet")
    encoding = csv_text.encoding_of(file)
    sample = _sample(file, encoding, where)
    declared = re.match(r'"?sep=(.)"?[,;]*(?:\r\n|\r|\n)', sample, re.IGNORECASE)  # for Excel
    separators = declared[1] if declared else SEPARATORS
    separator = max(separators, key=lambda separator: _sample_score(sample, separator, score))
    note = f"{where} is not UTF-8, so it was read as Windows-1252, Excel's encoding in Western Europe"
    rows = islice(csv_text.rows(file, encoding, separator, where), bool(declared), None)
    return Table(rows, [note] if encoding == csv_text.WINDOWS else [])


def words(label: str) -> list[str]:
    """The words of a column's label, in lower case and without accents: `Durée (min)` has `duree` and `min`."""
    split = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", label)
    letters = "".join(char for char in unicodedata.normalize("NFKD", split) if not unicodedata.combining(char))
    return re.findall(r"[^\W_]+", letters.casefold().replace("ł", "l").replace("ø", "o").replace("æ", "ae"))


def cell(cells: list[str], column: int | None) -> str:
    """A row's cell; empty if the row is shorter, or there is no such column."""
    return cells[column] if column is not None and column < len(cells) else ""


def describe_column(header: list[str], column: int) -> str:
    """A column in a message: its number, and its label if it has one."""
    return f"column {column + 1}" + (f" ({label})" if (label := " ".join(cell(header, column).split())) else "")


def _choose_sheet(
    sheets: dict[str, workbooks.Sheet], where: str, score: Callable[[list[str]], int], name: str | None
) -> workbooks.Sheet | None:
    if name is not None:
        if name not in sheets:
            raise UsageError(f"{where} has no sheet {name}", hint=f"choose from {', '.join(sheets)}")
        return sheets[name]

    def has_data(rows: Iterator[Row]) -> bool:
        return any(score(cells) for _, cells in islice(rows, SHEET_ROWS))

    with_data = [title for title, sheet in sheets.items() if has_data(sheet.rows())]
    if len(with_data) > 1:
        raise UsageError(f"{where} has several tables: {', '.join(with_data)}", hint="choose one with --sheet NAME")
    return sheets[with_data[0]] if with_data else None


def _describe_hidden(lines: list[int], where: str) -> list[str]:
    listed = ", ".join(map(str, lines[:MAX_LISTED])) + (", ..." if lines[MAX_LISTED:] else "")
    return [f"{where}: skipped {plural(len(lines), 'hidden row')}: line {listed}"] if lines else []


def _sample(file: BinaryIO, encoding: str, where: str) -> str:
    sample = io.StringIO(newline="")
    with closing(csv_text.lines(file, encoding, where)) as lines:
        for line in lines:
            sample.write(line)
            if sample.tell() >= SAMPLE_LETTERS:
                break
    return sample.getvalue()


def _sample_score(text: str, separator: str, score: Callable[[list[str]], int]) -> int:
    reader, total = csv.reader(io.StringIO(text, newline=""), delimiter=separator, skipinitialspace=True), 0
    try:
        for _, cells in zip(range(SAMPLE_ROWS), reader, strict=False):
            total += score([value.strip() for value in cells])
    except csv.Error:  # reported if this separator is chosen
        pass
    return total
