"""Reads CSV files from spreadsheets, with commas, semicolons or tabs and in any encoding of Excel."""

from __future__ import annotations

import csv
import io
from collections.abc import Callable
from dataclasses import dataclass, field

from primetime.core.errors import UsageError
from primetime.core.text_files import decoded

SEPARATORS = ",;\t|"


@dataclass(frozen=True)
class Table:
    """Non-empty rows as (line, stripped cells), and `notes` about assumptions."""

    rows: list[tuple[int, list[str]]]
    notes: list[str] = field(default_factory=list)


def read(content: bytes, where: str, is_data: Callable[[list[str]], bool]) -> Table:
    """Parse a table. The separator is the one for which `is_data` accepts most rows.

    Raises UsageError if there is none; `where` is the file's name in the message.
    """
    text, notes = _text(content, where)
    lines = text.splitlines(keepends=True)
    named = lines[0].strip().lower() if lines else ""
    told = named[4:] if named.startswith("sep=") and len(named) == 5 else ""  # for Excel
    found = [_rows(text, separator) for separator in (told or SEPARATORS)]
    rows = max(found, key=lambda rows: sum(is_data(cells) for _, cells in rows))
    if told:
        rows = rows[1:]
    if not any(is_data(cells) for _, cells in rows):
        raise UsageError(f"{where}: no valid row")
    return Table(rows, notes)


def _text(content: bytes, where: str) -> tuple[str, list[str]]:
    if b"\0" in content[:2] and not content.startswith((b"\xff\xfe", b"\xfe\xff")):
        return content.decode("utf-16-be" if content[:1] == b"\0" else "utf-16-le", errors="replace"), []
    try:
        return decoded(content, where), []
    except UsageError:
        note = f"{where} is not UTF-8, so it was read as Windows-1252, Excel's encoding in Western Europe"
        return content.decode("cp1252", errors="replace"), [note]


def _rows(text: str, separator: str) -> list[tuple[int, list[str]]]:
    reader, rows = csv.reader(io.StringIO(text, newline=""), delimiter=separator), []
    before = 0
    try:
        for cells in reader:
            plain = [" ".join(cell.split()) for cell in cells]
            if any(plain):
                rows.append((before + 1, plain))
            before = reader.line_num
    except csv.Error:  # a field above 131,072 characters, from an unclosed quote
        return []
    return rows
