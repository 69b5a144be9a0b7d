"""Reads the sheets of an Excel workbook (.xlsx) as text, like the CSV that a spreadsheet would save."""

from __future__ import annotations

import warnings
import zipfile
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime, time, timedelta
from functools import cached_property
from typing import Any, BinaryIO
from xml.parsers import expat

from primetime.core.errors import UsageError
from primetime.core.parsing.inputs import require_size
from primetime.shows.spreadsheets.csv_text import Row

MAX_XML_BYTES = 500_000_000  # a full sheet of friends has about 250 MB. Its distinct texts are all in memory.
_ZIP, _OLD_EXCEL = b"PK\x03\x04", b"\xd0\xcf\x11\xe0"


class Sheet:
    """One of openpyxl's read-only sheets. Its methods raise UsageError if the file is damaged."""

    def __init__(self, sheet: Any, where: str) -> None:
        self._sheet = sheet
        self._where = where

    def rows(self) -> Iterator[Row]:
        """Yield the non-empty rows that the editor sees."""
        hidden = set(self.hidden_rows)
        with _refusing_damage(self._where):
            self._sheet.reset_dimensions()  # some programs write wrong ones
            for number, row in enumerate(self._sheet.iter_rows(), 1):
                cells = [_text(cell.value, cell.number_format or "") for cell in row]
                if any(cells) and number not in hidden:
                    yield number, cells

    @cached_property
    def hidden_rows(self) -> list[int]:
        """The numbers of the hidden rows with a value. openpyxl tells them only if the whole sheet is in memory."""
        numbers: dict[int, None] = {}
        number, is_hidden = 0, False

        def start(element: str, attributes: dict[str, str]) -> None:
            nonlocal number, is_hidden
            name = element.rpartition(":")[2]
            if name == "row":
                number = int(float(attributes.get("r", number + 1)))
                is_hidden = attributes.get("hidden") in ("1", "true")
            elif is_hidden and name in ("v", "is"):
                numbers[number] = None

        parser = expat.ParserCreate()
        parser.StartElementHandler = start
        with _refusing_damage(self._where), self._sheet._get_source() as source:
            parser.ParseFile(source)
        return list(numbers)


def is_workbook(file: BinaryIO) -> bool:
    """Whether the file is in a spreadsheet's own format, even one that `read` refuses."""
    file.seek(0)
    return file.read(len(_ZIP)) in (_ZIP, _OLD_EXCEL)


def read(file: BinaryIO, where: str) -> dict[str, Sheet]:
    """The visible sheets by their names. Raises UsageError for other formats."""
    import openpyxl  # imported late: CSV files do not need it

    warnings.filterwarnings("ignore", module="openpyxl")  # about styles and extensions, which do not matter here
    with _refusing_damage(where), zipfile.ZipFile(file) as archive:
        unpacked = sum(part.file_size for part in archive.infolist() if part.filename.endswith((".xml", ".rels")))
    require_size(unpacked, f"{where}, unpacked,", "a smaller workbook, or save the table as CSV", MAX_XML_BYTES)
    with _refusing_damage(where):
        sheets = openpyxl.load_workbook(file, read_only=True, data_only=True).worksheets
    return {sheet.title: Sheet(sheet, where) for sheet in sheets if sheet.sheet_state == "visible"}


@contextmanager
def _refusing_damage(where: str) -> Iterator[None]:
    try:
        yield
    except MemoryError:
        raise
    except Exception as error:  # openpyxl passes on whatever its ZIP and XML parsers raise
        raise UsageError(
            f"{where} is not an .xlsx workbook, or is damaged or encrypted",
            hint="save it as .xlsx without a password, or as CSV",
        ) from error


def _text(value: object, number_format: str) -> str:
    if isinstance(value, datetime):
        rounded = value + timedelta(milliseconds=500)
        return f"{rounded:%Y-%m-%d %H:%M:%S}" if "h" in number_format.lower() else f"{rounded:%Y-%m-%d}"
    if isinstance(value, time):
        value = timedelta(hours=value.hour, minutes=value.minute, seconds=value.second, microseconds=value.microsecond)
    if isinstance(value, timedelta):
        minutes, seconds = divmod(round(value.total_seconds()), 60)
        # Excel takes a typed 5:00 for five hours. It stays as it is shown, since the editor may have meant minutes.
        shown = f"{minutes // 60}:{minutes % 60:02}"
        return f"{shown}:{seconds:02}" if seconds or "s" in number_format.lower() else shown
    return "" if value is None else str(value).strip()
