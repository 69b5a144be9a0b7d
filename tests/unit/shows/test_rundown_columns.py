"""Rundowns as editors keep them: the header decides, and what is ambiguous is refused with its cause."""

import io
from datetime import datetime, time, timedelta
from typing import Any

import openpyxl
import pytest

from primetime.core.errors import UsageError
from primetime.shows.audience.rundown import Part, read

START_S = 20 * 3600 + 15 * 60
PARTS = [Part(0, 300_000, "Welcome"), Part(300_000, 1_800_000, "Round"), Part(1_800_000, 3_600_000, "Finale")]
CELLS = {
    "title": ("Welcome", "Round", "Finale"),
    "from": ("20:15", "20:20", "20:45"),
    "to": ("20:20", "20:45", "21:15"),
    "h:mm": ("0:05", "0:25", "0:30"),
    "m:ss": ("5:00", "25:00", "30:00"),
    "h:mm:ss": ("00:05:00", "00:25:00", "00:30:00"),
    "minutes": ("5", "25", "30"),
    "seconds": ("300", "1500", "1800"),
    "spelled": ("5 min", "25'00", "0 h 30 min"),
    "position": ("0:00", "5:00", "30:00"),
    "hours": ("00:00", "00:05", "00:30"),
    "tc-in": ("20:15:00:00", "20:20:00:12", "20:45:00:00"),
    "drop-in": ("00:00:00;00", "00:05:00;12", "00:30:00;00"),
    "drop-out": ("00:05:00;12", "00:30:00;00", "01:00:00;29"),
    "stamp": ("2026-11-14 20:15:00", "2026-11-14T20:20:00", "11/14/2026 8:45 PM"),
    "number": ("1", "2", "3"),
    "date": ("14.11.2026",) * 3,
    "short-date": ("14.11.26",) * 3,
    "who": ("Ann", "", "Bo"),
    "empty": ("",) * 3,
}


def table(header: str, columns: str) -> bytes:
    rows = zip(*(CELLS[name] for name in columns.split()), strict=True)
    return "\n".join([header, *map(",".join, rows)]).encode()


@pytest.mark.parametrize(
    ("header", "columns"),
    [
        ("name,to,from", "title to from"),
        ("Duration,Start,End,Name", "h:mm from to title"),
        ("Start,Dauer,Titel", "from h:mm:ss title"),
        ("Start,Duration,Item", "position m:ss title"),
        *(("Start,Duration,Title", f"from {unit} title") for unit in ("h:mm", "m:ss", "minutes", "seconds", "spelled")),
        ("Title,Duration", "title m:ss"),
        ("Title,Duration (min)", "title minutes"),
        ("Start (hh:mm),Duration,Title", "hours h:mm title"),
        ("Nr,Von,Bis,Titel", "number from to title"),
        ("Item,Presenter name,Segment,Start date,Start time,End time", "number who title date from to"),
        ("Date,From,To,Name,End", "short-date from to title empty"),
        ("TC In,TC Out,Name", "drop-in drop-out title"),
        ("TC In,Length,Name", "tc-in m:ss title"),
        ("From,To,Name", "stamp to title"),
        ("Heure de fin,Heure de début,Séquence", "to from title"),
        ("Duración,Hora,Título", "h:mm from title"),
        ("Titolo,Fine,Inizio", "title to from"),
        ("Eindtijd,Onderdeel,Begintijd", "to title from"),
        ("Czas trwania,Początek,Tytuł", "m:ss from title"),
        ("Längd,Från,Inslag", "m:ss from title"),
        ("Από,Έως,Τίτλος", "from to title"),
        ("Start,Through,What", "from to title"),
        ("", "number date from to title"),
        ("", "short-date from to title"),
        ("Quiz night,,\nOn air,20:15,\n,,\nFrom,To,Name", "from to title"),
    ],
)
def test_the_header_decides_which_column_is_which(header: str, columns: str) -> None:
    assert read(table(header, columns), "r.csv", START_S).parts == PARTS


def test_the_used_columns_are_described() -> None:
    rundown = read(table("Nr,Name,Start,Dauer", "number title from m:ss"), "r.csv", START_S)
    assert rundown.columns == "title in column 2 (Name), start in column 3 (Start), duration in column 4 (Dauer)"


def test_headings_totals_and_repeated_headers_are_no_parts() -> None:
    content = b"From;To;Name\n20:15;20:20;Welcome\n;;BLOCK 2\n"
    content += b"From;To;Name\n20:20;20:45;Round\n20:45;21:15;Finale\nTotal;1:00;"
    assert read(content, "r.csv", START_S)[:2] == (PARTS, ["r.csv: skipped as headings or totals: line 3, 7"])


def test_overlapping_parts_are_reported() -> None:
    notes = read(b"from,to,name\n20:15,20:30,One\n20:20,20:40,Two\n", "r.csv", START_S).notes
    assert notes == ["r.csv:3: Two overlaps One, so some events count in both"]


def test_the_user_can_say_what_short_times_mean() -> None:
    content = table("start,duration,name", "hours h:mm title")
    assert read(content, "r.csv", None, "h:mm").parts == PARTS
    assert read(content, "r.csv", None, "m:ss").parts[-1] == Part(30_000, 60_000, "Finale")


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (table("start,duration,name", "hours h:mm title"), "0:30 could be hours and minutes or minutes and seconds"),
        (table("title,duration", "title minutes"), "r.csv:2: the unit of the duration 5 is not clear: add --times"),
        (b"start,duration,title\n20:15,1:30,All", "r.csv:2: the unit of the duration 1:30 is not clear"),
        (table("", "from h:mm title"), "columns 1, 2 have times, which could be ends or durations: add a header"),
        (table("", "h:mm from to title"), "columns 1, 2, 3 have times"),
        (table("Planned start,Actual start,Name", "from to title"), "and column 2 (Actual start) could be the start"),
        (table("End,Duration,Name", "to m:ss title"), "no column has the start"),
        (table("Nr,From,To", "number from to"), "no column has the titles"),
        (b"TC In;TC Out;Name\n00:00:00;00;00:05:00;12;Welcome", "r.csv:2: '00' in column 2 (TC Out) is not a time"),
        (
            b"from,to,name\n20:15,20:20,One\n20:20,open,Two",
            "r.csv:3: '20:20, open, Two' is not a part of a show, because its end",
        ),
        (b"from,to,name\n20:15,20:20,One\n20:20,20:30,", "because it has no title"),
        (b"from,to,name\n0:00:00,25:00:00,One", "r.csv:2: One ends more than 24 hours into the show"),
        (b"from,to,name\n19:30,20:00,Before", "no part is within the show"),
        (b"20:15,20:20,One\n20:20,20:30,T\0wo", "r.csv:2: a NUL character is not text"),
        (b'20:15,20:20,"One\n20:20,20:30,Two\n', "r.csv:1: a quote is never closed"),
        (b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", "is not an .xlsx workbook"),
    ],
)
def test_what_is_ambiguous_or_invalid_is_refused_with_its_cause(content: bytes, message: str) -> None:
    with pytest.raises(UsageError) as refused:
        read(content, "r.csv", START_S)
    assert message in str(refused.value)


def workbook(**sheets: list[list[Any]]) -> bytes:
    book, file = openpyxl.Workbook(), io.BytesIO()
    for name, rows in sheets.items():
        sheet = book.create_sheet(name)
        for row in rows:
            sheet.append(row)
    book.save(file)
    return file.getvalue()


TYPED: list[list[Any]] = [
    ["Quiz night"],
    [],
    ["Nr", "Start", "Duration", "Title"],
    [1, time(20, 15), timedelta(minutes=5), "Welcome"],
    [2, datetime(2026, 11, 14, 20, 19, 59, 999_000), time(0, 25), "Round"],
    [3, "20:45", "30 min", "Finale"],
]


def test_a_workbook_is_read_with_excel_s_own_times() -> None:
    assert read(workbook(Notes=[["Bring cake"]], Tonight=TYPED), "r.xlsx", START_S).parts == PARTS


def test_of_several_rundowns_in_a_workbook_one_must_be_named() -> None:
    content = workbook(Old=TYPED[:4], New=TYPED)
    with pytest.raises(UsageError, match="has several tables: Old, New: choose one with --sheet"):
        read(content, "r.xlsx", START_S)
    with pytest.raises(UsageError, match="has no sheet Newest"):
        read(content, "r.xlsx", START_S, sheet="Newest")
    assert read(content, "r.xlsx", START_S, sheet="New").parts == PARTS


def test_a_hidden_row_is_skipped_and_named_so_that_later_parts_do_not_shift() -> None:
    book, file = openpyxl.Workbook(), io.BytesIO()
    for row in (["Title", "Duration"], ["Opening", "0:05:00"], ["Interview", "0:12:00"], [], ["Vote", "0:10:00"]):
        book.active.append(row)
    book.active.row_dimensions[3].hidden = book.active.row_dimensions[4].hidden = True
    book.save(file)
    parts, notes, _ = read(file.getvalue(), "tonight.xlsx", None)
    assert [(part.name, part.from_ms) for part in parts] == [("Opening", 0), ("Vote", 300_000)]
    assert notes == ["tonight.xlsx: skipped 1 hidden row: line 3"]
