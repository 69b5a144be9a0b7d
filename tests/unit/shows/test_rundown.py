"""A rundown gives the same parts, however editors save the file."""

import csv

import pytest

from primetime.core.errors import UsageError
from primetime.shows.audience.rundown import Part, clock, read

EVENING = "from,to,part\n20:15,20:20,Begrüßung\n20:20,21:05:30,Erste Runde\n21:05:30,21:45,Finale\n"
PARTS = [
    Part(0, 300_000, "Begrüßung"),
    Part(300_000, 3_030_000, "Erste Runde"),
    Part(3_030_000, 5_400_000, "Finale"),
]
START_S = 20 * 3600 + 15 * 60


@pytest.mark.parametrize(
    "content",
    [
        EVENING.encode(),
        EVENING.encode("utf-8-sig"),
        EVENING.encode("utf-16"),
        EVENING.encode("utf-16-le"),
        EVENING.encode("utf-16-be"),
        EVENING.encode("cp1252"),
        EVENING.replace("\n", "\r\n").replace(",", ";").encode(),
        EVENING.replace("\n", "\r").replace(",", "\t").encode(),
        EVENING.replace(",", " , ").replace("\n", "\n\n,,\n").encode(),
        EVENING.replace("20:15,", '"20:15",').replace("Begrüßung", '"Begrüßung"').encode(),
        EVENING.replace("20:20", "\u200f20:20\u200e").encode(),
        f"sep=;\n{EVENING.replace(',', ';')}".encode(),
        f"Ablauf 21. November\n\n{EVENING}".encode(),
        EVENING.removeprefix("from,to,part\n").encode(),
        EVENING.replace("20:15", "20:15 Uhr").replace("20:20", "20.20").encode(),
        EVENING.replace("20:15", "8:15 PM").replace("20:20", "08:20 p.m.").encode(),
        b"0:00,5:00,Begr\xc3\xbc\xc3\x9fung\n5:00,50:30,Erste Runde\n50:30,90:00,Finale\n",
        b"0:00:00,0:05:00,Begr\xc3\xbc\xc3\x9fung\n0:05:00,0:50:30,Erste Runde\n0:50:30,1:30:00,Finale\n",
    ],
)
def test_a_rundown_is_read_as_people_save_it(content: bytes) -> None:
    assert read(content, "r.csv", START_S)[0] == PARTS


def test_a_part_ends_where_the_next_one_begins_when_only_starts_are_written() -> None:
    parts, *_ = read(b"20:15;Hello\n20:20;Round\n", "r.csv", START_S)
    assert parts == [Part(0, 300_000, "Hello"), Part(300_000, 86_400_000, "Round")]


def test_a_show_may_go_on_after_midnight() -> None:
    parts, *_ = read(b"23:30,0:10,Late\n0:10,0:40,Later\n", "r.csv", 23 * 3600 + 30 * 60)
    assert [part.to_ms for part in parts] == [2_400_000, 4_200_000]


def test_positions_need_no_start() -> None:
    assert read(b"0:00,1:30,Hello\n", "r.csv", None)[0] == [Part(0, 90_000, "Hello")]


def test_an_assumed_encoding_is_reported() -> None:
    assert read(EVENING.encode("cp1252"), "r.csv", START_S)[1] == [
        "r.csv is not UTF-8, so it was read as Windows-1252, Excel's encoding in Western Europe"
    ]


@pytest.mark.parametrize(
    ("content", "says"),
    [
        (b"", "r.csv: no valid row: write a line for each part, as in 20:15,20:27,First round"),
        (b"PK\x03\x04\x00\x00\xff", "r.csv is not an .xlsx workbook"),
        (
            b"20:15,20:27,One\nlater,21:00,Two\n",
            "r.csv:2: 'later, 21:00, Two' is not a part of a show, because its start is not a time",
        ),
        (b"20:15,20:27,One\n\n20:27,20:20,Two\n", "r.csv:3: Two ends before it begins"),
        (b"20:15,20:27,One\n20:15,20:30,Two\n", "two parts begin at the same time"),
        (b"18:00,18:20,One\n", "r.csv:1: the first part begins at 18:00, which is neither near the show's start"),
    ],
)
def test_an_invalid_line_is_reported_with_its_number(content: bytes, says: str) -> None:
    with pytest.raises(UsageError) as refused:
        read(content, "r.csv", START_S)
    assert says in str(refused.value)


def test_a_clock_s_time_has_24_hours() -> None:
    assert (clock("20:15"), clock("24:15"), clock("now")) == (START_S, None, None)


def test_a_huge_table_is_refused_before_its_end_is_read() -> None:
    with pytest.raises(UsageError, match="more than 100,000 rows"):
        read(b"0:00,0:01,Part\n" * 100_001 + b'"never closed', "huge.csv", None)


@pytest.mark.parametrize(
    ("start", "written"),
    [
        ("20:15", "8:15,8:20,8:45,9:15"),
        ("20:15", "08:15:00,08:20:00,08:45:00,09:15:00"),
        ("20:15", "8:15 pm,8:20,8:45,9:15"),
        ("23:45", "11:45,11:50,12:15,12:45"),
        ("12:30", "12:30,12:35,1:00,1:30"),
        ("0:30", "12:30,12:35,1:00,1:30"),
    ],
)
def test_times_of_day_need_no_am_or_pm(start: str, written: str) -> None:
    parts, notes, _ = read("".join(f"{time},Song\n" for time in written.split(",")).encode(), "r.csv", clock(start))
    assert [part.from_ms // 60_000 for part in parts] == [0, 5, 30, 60]
    assert "12-hour clock" in notes[0]


@pytest.mark.parametrize(("start_s", "unit", "notes"), [(START_S, "m:ss", 0), (None, None, 1), (15 * 3600, None, 1)])
def test_positions_that_could_be_times_of_day_get_a_note(start_s: int | None, unit: str | None, notes: int) -> None:
    rundown = read(b"8:15,One\n9:15,Two\n", "r.csv", start_s, unit)
    assert ([part.from_ms for part in rundown.parts], len(rundown.notes)) == ([495_000, 555_000], notes)


def test_a_title_that_begins_like_a_total_is_a_part_unless_it_adds_up() -> None:
    content = b"Title,Duration\nIntro,5:00\nSum 41,4:00\nTotal act 1,9:00\nTotal Eclipse,6:00\nTotal time,20:00\n"
    parts, notes, _ = read(content, "r.csv", None)
    assert [(part.name, part.to_ms // 60_000) for part in parts] == [("Intro", 5), ("Sum 41", 9), ("Total Eclipse", 15)]
    assert [note.rpartition("line ")[2] for note in notes] == ["3, 5", "4, 6"]


def test_a_long_cell_is_not_blamed_on_a_quote() -> None:
    csv.field_size_limit(131_072)  # Python's default, which an export of another test lifts for the whole process
    assert len(read(b"0:00,6:00," + b"x" * 131_072, "r.csv", None).parts) == 1
    with pytest.raises(UsageError, match=r"r\.csv:2: a cell has more than 131,072 characters: shorten it"):
        read(b"0:00,6:00,One\n6:00,9:00," + b"x" * 131_073, "r.csv", None)


@pytest.mark.parametrize(
    "durations", [("0:05:00", "0:10:00", "0:15:00"), ("5:00", "10:00", "15:00"), ("0:05", "0:10", "0:15")]
)
def test_a_part_without_a_start_begins_where_the_one_before_it_ends(durations):
    text = "Title,Start,Duration\nOpening,20:15,{}\nRound,,{}\nMusic,,{}\nVote,20:45,{}\n".format(
        *durations, durations[1]
    )
    parts = read(text.encode(), "r.csv", clock("20:15")).parts
    assert [(part.from_ms // 60_000, part.to_ms // 60_000) for part in parts] == [(0, 5), (5, 15), (15, 30), (30, 40)]


def test_a_part_without_a_start_needs_the_end_of_the_one_before_it():
    with pytest.raises(UsageError, match=r"r.csv:3: Round has no start, and the part before it has no end"):
        read(b"Title,Start,Duration\nOpening,20:15,\nRound,,0:05:00\n", "r.csv", clock("20:15"))
