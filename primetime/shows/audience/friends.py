"""Reads pairs of friends from a CSV file or a workbook, and stores them in the warehouse."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from itertools import chain, islice
from typing import TYPE_CHECKING, Any, BinaryIO, NamedTuple

from primetime.core.errors import UsageError
from primetime.core.messages.progress import SILENT, Progress
from primetime.core.plurals import plural
from primetime.data.backup.imported import drop_forgotten_friends
from primetime.shows.spreadsheets import csv_files
from primetime.shows.spreadsheets.csv_files import cell, describe_column
from primetime.shows.spreadsheets.csv_text import Row

if TYPE_CHECKING:
    import psycopg

VIEWER, FRIEND = "viewer", "friend"
MAX_NAME_BYTES = 256  # of an event's `user`
MAX_BYTES = 5_000_000_000  # 100 million pairs of e-mail addresses
FIRST_ROWS = 100  # decide the columns
COPY_PAIRS, PROGRESS_PAIRS = 25_000, 1_000_000
HEADER_ROWS = 20  # a title may stand above the header
TWO_COLUMNS = "write two columns, a viewer and a friend, for example u-17,u-42"
ADD_HEADER = "add a header with the labels viewer and friend"
_LABELS = {
    VIEWER: "viewer user userid username member follower source from zuschauer nutzer benutzer spectateur "
    "telespectateur utilisateur espectador usuario utilizador spettatore utente kijker gebruiker tittare anvandare "
    "seer bruger bruker katsoja kayttaja widz uzytkownik divak uzivatel nezo felhasznalo utilizator",
    FRIEND: "friend friends friendid followee follows target to freund freunde freundin ami amie amis amigo "
    "amiga amico vriend van ven venn ystava kaveri znajomy przyjaciel pritel priatel barat prieten",
}
_ROLES = {word: role for role, labels in _LABELS.items() for word in labels.split()}
_FILLERS = {"id", "name", "nr", "s"}
_ROUNDED = re.compile(r"\d[.,]\d+[eE]\+\d\d")  # a long number, after a spreadsheet has opened the file
_LACKS_REVERSE = (
    "SELECT FROM given WHERE NOT EXISTS "
    "(SELECT FROM friends WHERE friends.viewer = given.friend AND friends.friend = given.viewer) LIMIT 1"
)

Pair = tuple[str, str]


class Friends(NamedTuple):
    """The (viewer, friend) pairs, notes about assumptions, and a description of the columns that were used.

    The pairs are read when they are needed, and may repeat. An invalid row then raises UsageError.
    """

    pairs: Iterator[Pair]
    notes: list[str]
    columns: str


class Imported(NamedTuple):
    """The numbers of distinct pairs. `one_way` is the first pair, if any pair lacks its reverse."""

    stored: int
    forgotten: int
    one_way: Pair | None


def read(content: bytes | BinaryIO, where: str, sheet: str | None = None) -> Friends:
    """Open a file of friends. Raises UsageError with the line and the cause if its start is invalid or ambiguous."""
    table = csv_files.read(content, where, _score, sheet)
    header, rows = _split_at_header(list(islice(table.rows, FIRST_ROWS)))
    if not header and not any(sum(map(bool, cells)) > 1 for _, cells in rows):
        raise UsageError(f"{where}: no valid row", hint=TWO_COLUMNS)
    viewer, friend = _columns(header, rows, where)
    is_labelled = {VIEWER, FRIEND} <= set(map(_role, header))

    def pairs(some: Iterable[Row]) -> Iterator[Pair]:
        for line, cells in some:
            if cells == header:  # of another file that was appended
                continue
            pair = cell(cells, viewer), cell(cells, friend)
            if not all(pair):
                raise UsageError(f"{where}:{line}: not a pair", hint=TWO_COLUMNS)
            if not is_labelled and len(cells) - cells.count("") > 2:
                _columns(header, [*rows, (line, cells)], where)  # names the ambiguity
            if header and any(cells[len(header) :]):
                raise UsageError(f"{where}:{line}: more cells than the header has", "write each pair on its own line")
            for name in pair:
                if len(name) * 4 > MAX_NAME_BYTES or "+" in name:  # others cannot be invalid
                    _check_name(name, f"{where}:{line}")
            yield pair

    columns = f"viewer in {describe_column(header, viewer)}, friend in {describe_column(header, friend)}"
    return Friends(chain(list(pairs(rows)), pairs(table.rows)), table.notes, columns)


def store(
    postgres: psycopg.Connection[Any],
    pairs: Iterable[Pair],
    allow_fewer: bool = False,
    mutual: bool = False,
    progress: Progress = SILENT.progress,
) -> Imported:
    """Replace all stored pairs in one transaction, leaving out forgotten viewers. `mutual` adds each reverse pair.

    Raises UsageError if fewer than half as many would remain, because the file is then probably incomplete.
    """
    reverse = "UNION ALL SELECT friend, viewer FROM given" if mutual else ""
    with postgres.transaction(), postgres.cursor() as cursor:
        cursor.execute("CREATE TEMPORARY TABLE given (LIKE friends)")
        first = _copy(cursor, iter(pairs), progress)
        before = cursor.execute("DELETE FROM friends").rowcount
        # In the order of the index, which then needs no random writes.
        insert = f"INSERT INTO friends SELECT DISTINCT * FROM (TABLE given {reverse}) AS pairs ORDER BY 1, 2"
        distinct = cursor.execute(insert).rowcount
        if distinct * 2 < before and not allow_fewer:
            raise UsageError(
                f"the file has {plural(distinct, 'pair')} of friends, and would replace {before:,}",
                hint="check that it is complete, or add --allow-fewer",
            )
        is_one_way = not mutual and cursor.execute(_LACKS_REVERSE).rowcount > 0
        cursor.execute("DROP TABLE given")
        forgotten = drop_forgotten_friends(cursor)
    return Imported(distinct - forgotten, forgotten, first if is_one_way else None)


def _copy(cursor: psycopg.Cursor[Any], pairs: Iterator[Pair], progress: Progress) -> Pair | None:
    """Fill the table `given`, and return the first pair. One long COPY would queue in memory on a slow connection."""
    first, count = None, 0
    while batch := list(islice(pairs, COPY_PAIRS)):
        with cursor.copy("COPY given FROM STDIN") as copy:
            for pair in batch:
                copy.write_row(pair)
        first, count = first or batch[0], count + len(batch)
        if count % PROGRESS_PAIRS == 0:
            progress(f"{count:,} pairs read")
    if count >= PROGRESS_PAIRS:
        progress("sorting and storing them")
    return first


def _score(cells: list[str]) -> int:
    """Rate a row for the choice of the separator. Names contain commas more often than semicolons or tabs."""
    if sum(map(bool, cells)) < 2:
        return 0
    return 1 if any(";" in text or "\t" in text for text in cells) else 2


def _role(label: str) -> str | None:
    """The role that a label like `Viewer ID` names. Other words make it another column, like `friend since`."""
    roles = {_ROLES.get(word) for word in csv_files.words(label) if word not in _FILLERS}
    return None if None in roles or not roles else FRIEND if FRIEND in roles else VIEWER


def _split_at_header(rows: list[Row]) -> tuple[list[str], list[Row]]:
    """Return the header, or an empty list, and the rows below it."""
    for index, (_, cells) in enumerate(rows[:HEADER_ROWS]):
        if {VIEWER, FRIEND} <= set(map(_role, cells)):
            return cells, rows[index + 1 :]
    if rows and sum(map(bool, rows[0][1])) > 1 and any(map(_role, rows[0][1])):
        return rows[0][1], rows[1:]
    return [], rows


def _columns(header: list[str], rows: list[Row], where: str) -> tuple[int, int]:
    """The columns of the viewer and the friend. Without a label, a column must be the only possible one."""
    labelled = {}
    for role in _LABELS:
        columns = [column for column, text in enumerate(header) if _role(text) == role]
        if len(columns) > 1:
            candidates = " and ".join(describe_column(header, column) for column in columns[:2])
            raise UsageError(f"{where}: both {candidates} could be the {role}", hint="rename or remove one of them")
        if columns:
            labelled[role] = columns[0]
    filled = {column for column, text in enumerate(header) if text}
    for _, cells in rows:
        filled.update(column for column, text in enumerate(cells) if text)
    other_columns = sorted(filled - set(labelled.values()))
    other_roles = [role for role in _LABELS if role not in labelled]
    if other_roles and len(other_columns) != len(other_roles):
        line = next((f":{line}" for line, cells in rows if sum(map(bool, cells)) > 2), "")
        raise UsageError(
            f"{where}{line}: it is not clear which of {plural(len(filled), 'column')} are the pair", hint=ADD_HEADER
        )
    chosen = labelled | dict(zip(other_roles, other_columns, strict=False))
    return chosen[VIEWER], chosen[FRIEND]


def _check_name(name: str, where: str) -> None:
    if len(name.encode()) > MAX_NAME_BYTES:
        raise UsageError(f"{where}: a name has more than {MAX_NAME_BYTES} bytes", hint="write it as it is in events")
    if _ROUNDED.fullmatch(name):
        raise UsageError(
            f"{where}: {name} is a number that a spreadsheet has rounded", hint="export the column as text"
        )
