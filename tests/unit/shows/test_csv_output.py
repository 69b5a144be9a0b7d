"""Text from phones stays text in CSV: no formula, and no split row."""

import csv
import io

import pytest

from primetime.core import notices
from primetime.data.storage.warehouse.csv_output import Writer, parse

FORMULAS = ["=1+1", "+1+1", "-1+1", "@SUM(A1)", " =1", "\t=1", "\r=1", "a;=1", 'a;"=1', "a\n=1", "a\t=1", "\uff1d1"]


def lines(rows, *, exact):
    return Writer(exact=exact).lines(rows)


@pytest.mark.parametrize("separator", ",;\t")
@pytest.mark.parametrize("text", FORMULAS)
def test_no_cell_is_a_formula_at_whichever_separator_a_spreadsheet_splits(text: str, separator: str) -> None:
    content = b"\n".join(lines([[text], ["id", text, "x"]], exact=False)).decode()
    cells = [cell for row in csv.reader(io.StringIO(content, newline=""), delimiter=separator) for cell in row]
    assert [cell for cell in cells if cell.lstrip().startswith(tuple("=+-@\uff1d"))] == []


def test_numbers_and_ordinary_text_are_unchanged() -> None:
    row = ["-5", "+4917012345", "O'Brien", "'t Hooft", "-1.5e-07", "u-17", "a=b", "me@example.org", ""]
    assert list(lines([row, [""]], exact=False)) == [",".join(row).encode(), b'""']


@pytest.mark.parametrize("exact", [True, False])
def test_no_character_splits_a_row(exact: bool) -> None:
    rows = [[f"a{character}b", "c"] for character in '\r\n\x0b\x0c\x1c\x85\u2028,"']
    assert list(parse(b"\n".join(lines(rows, exact=exact)))) == rows


def test_exact_csv_keeps_formulas() -> None:
    assert list(parse(b"\n".join(lines([FORMULAS], exact=True)))) == [FORMULAS]


def test_two_names_never_become_one() -> None:
    names = ["=a", "'=a", "''=a", "+49", "'+49", "a;=b", "a;'=b", " =a", "' =a", " '=a"]
    assert len(set(lines([[name] for name in names], exact=False))) == len(names)


@pytest.mark.parametrize(("exact", "start", "notes"), [(False, b"\xef\xbb\xbf", 1), (True, b"", 0)])
def test_a_table_for_spreadsheets_has_a_byte_order_mark_and_says_what_it_has_changed(exact, start, notes, monkeypatch):
    monkeypatch.setattr(notices, "send", (sent := []).append)
    header, *_ = Writer(exact=exact).table([["city"], ["Köln"], ["=1;=2"], ["@a"]])
    assert header == start + b"city"
    assert [note.startswith("2 cells have got an apostrophe") for note in sent] == [True] * notes
