"""Decides which columns of a rundown have the start, duration, end and title: by its header, or else by their cells."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import pairwise, product

from primetime.core.errors import UsageError
from primetime.shows.audience import times
from primetime.shows.audience.times import HOURS_MINUTES, MINUTES_SECONDS, UNITS
from primetime.shows.spreadsheets.csv_files import cell, describe_column, words
from primetime.shows.spreadsheets.csv_text import Row

START = "start"
DURATION = "duration"
END = "end"
TITLE = "title"
OTHER = "other"
ADD_HEADER = "add a header such as start,end,title or start,duration,title"

# Labels in lower case and without accents, the most telling first: `Heure de fin` is an end, and `Start date` a start
# only if it has times. Languages: en, de, fr, es, pt, it, nl, sv, da, no, fi, pl, cs, sk, hu, ro.
_LABELS = (
    (
        DURATION,
        "duration dur length runtime running dauer lange laenge sendelange duree duracion duracao durata duur "
        "tijdsduur lengte langd varaktighet varighed laengde varighet lengde kesto trwania dlugosc delka trvani "
        "dlzka trvanie idotartam hossz",
    ),
    (
        START,
        "start starts starttime begin begins beginning beginn anfang startzeit anfangszeit debut inicio comienzo "
        "inizio aanvang starttijd begintijd starttid borjan alku alkaa alkuaika poczatek rozpoczecia zacatek zaciatok "
        "kezdes kezdet inceput",
    ),
    (
        END,
        "end ends endtime stop finish ende endzeit schluss fin final fim termino fine einde eind eindtijd slut sluttid "
        "slutt loppu paattyy loppuaika koniec zakonczenia konec vege befejezes sfarsit",
    ),
    (TITLE, "title titel titre titulo titolo tittel otsikko tytul nazev nazov cim titlu slug"),
    (TITLE, "name bezeichnung nom intitule nombre nome naam namn navn nimi nazwa nev megnevezes nume denumire"),
    (
        TITLE,
        "part item segment story programme program teil beitrag programmpunkt programm thema partie sequence sujet "
        "rubrique parte segmento bloque tema onderdeel onderwerp inslag indslag innslag osio czesc cast resz",
    ),
    (TITLE, "description content inhalt beschreibung contenu descripcion descricao descrizione omschrijving opis"),
    (OTHER, "date datum fecha data dato paiva nr no num number nummer numero lp page"),
    (START, "from in von ab de desde da dalle van vanaf fran fra od"),
    (END, "to out until bis a hasta ate alle tot till til do"),
    (
        START,
        "time tc timecode position zeit uhrzeit sendezeit heure horaire hora orario ora tijd tid aika czas cas ido",
    ),
)
_RANKS = {word: (rank, role) for rank, (role, labels) in enumerate(_LABELS) for word in labels.split()}
_NOT_A_TITLE = re.compile(rf"[\d\s.,:#-]*|{times.DATE.pattern}")


@dataclass(frozen=True)
class Columns:
    """The rows below the header, and the column of each role. A rundown has a title, and a start or a duration."""

    header: list[str]
    rows: list[Row]
    roles: dict[str, int]

    def text(self, cells: list[str], role: str) -> str:
        return " ".join(cell(cells, self.roles.get(role)).split())

    def unit(self, role: str) -> str | None:
        """The unit that a column's label names, as in `Start (mm:ss)` or `Duration (min)`."""
        label = set(words(cell(self.header, self.roles.get(role))))
        if "hh" in label or {"h", "mm"} <= label:
            return HOURS_MINUTES
        if label & {"ss", "s", "sec", "sek", "seconds", "sekunden", "secondes"}:
            return MINUTES_SECONDS
        if label & {"min", "mins", "minutes", "minuten", "minutos", "minuti"}:
            has_colons = any(":" in self.text(cells, role) for _, cells in self.rows)
            return MINUTES_SECONDS if has_colons else HOURS_MINUTES
        return None

    def __str__(self) -> str:
        used = sorted(self.roles.items(), key=lambda pair: pair[1])
        return ", ".join(f"{role} in {describe_column(self.header, column)}" for role, column in used)


def score(cells: list[str]) -> int:
    """Rate a row for the choice of the separator: its number of times and known labels."""
    return sum(bool(times.parse(text) or _label(text)) for text in cells) if len(cells) > 1 else 0


def find(rows: list[Row], where: str) -> Columns:
    """Find the header and the columns. Raises UsageError if they are missing or ambiguous."""
    header, body = _split_at_header(rows)
    body = [(line, cells) for line, cells in body if cells != header]  # repeated on each printed page
    roles = _labelled(header, body, where)
    width = max((len(cells) for _, cells in body), default=0)
    unlabelled = [column for column in range(width) if not _label(cell(header, column))]
    with_times = [column for column in unlabelled if _has_times(_values(body, column))]
    _infer_times(roles, with_times, body, where)
    if START not in roles and DURATION not in roles:
        raise UsageError(f"{where}: no valid row", hint="write a line for each part, as in 20:15,20:27,First round")
    if START not in roles and END in roles:
        raise UsageError(f"{where}: no column has the start of the parts", hint=ADD_HEADER)
    if TITLE not in roles:
        time_column = roles.get(START, roles.get(DURATION))
        timed = [row for row in body if times.duration_s(cell(row[1], time_column), UNITS[0]) is not None]
        unused = [column for column in unlabelled if column not in roles.values()]
        titles = [column for column in unused if _has_titles(_values(timed or body, column))]
        if not titles:
            raise UsageError(f"{where}: no column has the titles of the parts", hint=ADD_HEADER)
        roles[TITLE] = titles[0]
    return Columns(header, body, roles)


def _label(text: str) -> tuple[int, str] | None:
    """The rank and role of a column's label; None if it is unknown."""
    label = words(text)
    if len(label) > 5:
        return None
    known = [_RANKS[word] for word in label if word in _RANKS]
    if not known:
        return None
    rank, role = min(known)
    is_bare = all(word in _RANKS for word in label)
    if role == TITLE and not is_bare:  # `Item` comes before `Presenter name`
        rank += len(_LABELS)
    return rank, role


def _has_time(cells: list[str]) -> bool:
    return len(cells) > 1 and any(map(times.parse, cells))


def _split_at_header(rows: list[Row]) -> tuple[list[str], list[Row]]:
    """Return the header, or an empty list, and the rows below it. Headings above it may have times too."""
    first = next((index for index, (_, cells) in enumerate(rows) if _has_time(cells)), len(rows))
    best = None
    best_roles = 0
    for index, (_, cells) in enumerate(rows):
        labels = filter(None, map(_label, cells))
        roles = {role for _, role in labels} - {OTHER}
        if _has_time(cells) or sum(map(bool, cells)) < 2 or not roles:
            continue
        is_complete = len(roles) > 1 and bool(roles & {START, DURATION})
        if index > first and not (is_complete and index + 1 < len(rows)):
            continue
        if len(roles) > best_roles and (is_complete or index == first - 1):
            best = index
            best_roles = len(roles)
        if is_complete:
            break
    if best is None:
        return [], rows[first:]
    _, header = rows[best]
    return header, rows[best + 1 :]


def _labelled(header: list[str], body: list[Row], where: str) -> dict[str, int]:
    """The column of each role that the header names. A column counts only if its cells fit the role."""
    fits: dict[str, Callable[[list[str]], bool]] = {
        START: _has_times,
        END: _has_times,
        DURATION: lambda values: any(times.duration_s(value, UNITS[0]) is not None for value in values),
        TITLE: _has_titles,
    }
    roles = {}
    for role, is_fitting in fits.items():
        named = _columns_labelled_as(header, role)
        filled = sorted((rank, column) for rank, column in named if _values(body, column))
        fitting = [(rank, column) for rank, column in filled if is_fitting(_values(body, column))]
        if len(fitting) > 1 and fitting[0][0] == fitting[1][0]:
            candidates = " and ".join(describe_column(header, column) for _, column in fitting[:2])
            raise UsageError(f"{where}: both {candidates} could be the {role}", hint="rename or remove one of them")
        if fitting:
            roles[role] = fitting[0][1]
        elif role != TITLE:
            for _, column in filled:
                _refuse_plain_label(header, body, column, where)
    return roles


def _columns_labelled_as(header: list[str], role: str) -> Iterator[tuple[int, int]]:
    """Yield the rank and the column of each label of this role."""
    for column, text in enumerate(header):
        label = _label(text)
        if label and label[1] == role:
            yield label[0], column


def _refuse_plain_label(header: list[str], body: list[Row], column: int, where: str) -> None:
    """Raise UsageError if this filled column without times has a label that can only mean times."""
    label = words(header[column])
    if len(label) == 1 or "tc" in label:
        line, cells = next(row for row in body if cell(row[1], column))
        raise UsageError(
            f"{where}:{line}: {cells[column][:40]!r} in {describe_column(header, column)} is not a time",
            hint="write times like 20:15, 0:05:30 or 20:15:00:12, in quotes if they contain the separator",
        )


def _infer_times(roles: dict[str, int], columns: list[int], body: list[Row], where: str) -> None:
    """Add the start and the end from `columns`, which have times and no known label."""
    if START in roles:
        ends = [column for column in columns if _is_contiguous(body, roles[START], column)]
        if ends and END not in roles and DURATION not in roles:
            roles[END] = ends[0]
        return
    if not columns:
        return
    roles[START] = columns[0]
    if len(columns) == 1 or END in roles:
        return
    start, second = columns[:2]
    if not _is_contiguous(body, start, second) and (len(columns) > 2 or _could_be_durations(body, start, second)):
        numbers = ", ".join(str(column + 1) for column in columns)
        raise UsageError(f"{where}: columns {numbers} have times, which could be ends or durations", hint=ADD_HEADER)
    roles[END] = second


def _pairs(body: list[Row], start: int, other: int) -> list[tuple[times.Time, times.Time, times.Time]]:
    """For each part but the last: its start, its time in the column `other`, and the next start."""
    timed = []
    for _, cells in body:
        if time := times.parse(cell(cells, start)):
            timed.append((time, cells))
    pairs = []
    for (time, cells), (following, _) in pairwise(timed):
        if value := times.parse(cell(cells, other)):
            pairs.append((time, value, following))
    return pairs


def _is_contiguous(body: list[Row], start: int, end: int) -> bool:
    pairs = _pairs(body, start, end)
    return bool(pairs) and all(value.seconds() == following.seconds() for _, value, following in pairs)


def _could_be_durations(body: list[Row], start: int, other: int) -> bool:
    """Whether the times in `other` lead to the next start more often as durations than as ends."""
    pairs = _pairs(body, start, other)
    as_ends = sum(value.seconds() == following.seconds() for _, value, following in pairs)
    for start_unit, duration_unit in product(UNITS, UNITS):
        as_durations = sum(
            time.seconds(start_unit) + value.seconds(duration_unit) == following.seconds(start_unit)
            for time, value, following in pairs
        )
        if as_durations > as_ends:
            return True
    return False


def _values(body: list[Row], column: int) -> list[str]:
    texts = (cell(cells, column) for _, cells in body)
    return [text for text in texts if text]


def _has_times(values: list[str]) -> bool:
    is_date = len(values) > 1 and len(set(values)) <= len(values) // 2 and all(map(times.DATE.fullmatch, values))
    return not is_date and any(map(times.parse, values))  # 14.11.26 is also a time


def _has_titles(values: list[str]) -> bool:
    return any(not _NOT_A_TITLE.fullmatch(value) and not times.parse(value) for value in values)
