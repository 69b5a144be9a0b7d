"""Chooses the order in which the shows of a backup are restored, and the sample of a restore test."""

from __future__ import annotations

import random
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime

from primetime.core.plurals import plural
from primetime.core.shows.latest_shows import DATED, CalendarEntry, Past, rank, start_of
from primetime.data.backup import polls
from primetime.data.backup.cells import Digest, packed, unpacked
from primetime.data.backup.manifest import Backup, Part
from primetime.data.backup.vault import PIECES, Damaged, Vault

SAMPLE_PIECES = 32  # of 16 MiB each, which is about two million events


@dataclass(frozen=True)
class Sample:
    """The extent of a restore test that has left out events."""

    backup: str
    whole_show: str
    pieces: int  # of the other shows
    of_pieces: int

    def __str__(self) -> str:
        return f"all of {self.whole_show}, and {self.pieces} of the {plural(self.of_pieces, 'file')} of other shows"


def newest_first(vault: Vault, backup: Backup, calendar: Sequence[CalendarEntry]) -> Backup:
    """The backup with its latest broadcast first. Tests and mistakes come last."""
    shows = []
    for show, part in backup.shows.items():
        time_ms = 0 if start_of(show, calendar) else _time_ms(vault, show, part)
        shows.append(Past(show, part.cells, time_ms))
    ranked = rank(shows, calendar, datetime.now(UTC))
    order = sorted(ranked, key=lambda past: not ranked[past])
    return replace(backup, shows={past.show: backup.shows[past.show] for past in order})


def draw_sample(vault: Vault, backup: Backup) -> tuple[Backup, Sample | None]:
    """The backup's first show, and random pieces of the others. A small backup stays whole. Raises Damaged."""
    other_parts = list(backup.shows.values())[1:]
    pieces = [piece for part in other_parts for piece in part.pieces]
    if len(pieces) <= SAMPLE_PIECES:
        return backup, None
    if missing := backup.pieces() - vault.place.sizes(PIECES).keys():
        raise Damaged(min(missing), "is missing")
    drawn = set(random.sample(pieces, SAMPLE_PIECES))
    newest, *others = backup.shows
    shows = {newest: backup.shows[newest]}
    for show in others:
        drawn_of_show = tuple(piece for piece in backup.shows[show].pieces if piece in drawn)
        if drawn_of_show:
            shows[show] = _read_part(vault, drawn_of_show)
    tables = {}
    for name, part in backup.tables.items():
        _, show_of_polls = polls.source(name) or ("", "")
        if show_of_polls not in others:
            tables[name] = part
    sample = Sample(backup.name, newest, len(drawn), len(pieces))
    return replace(backup, shows=shows, tables=tables), sample


def _read_part(vault: Vault, pieces: tuple[str, ...]) -> Part:
    digest = Digest()
    for piece in pieces:
        digest.add(packed(list(unpacked(vault.get(piece)))))
    return Part(digest.cells, digest.text(), pieces)


def _time_ms(vault: Vault, show: str, part: Part) -> int:
    """The date in a show's name, or else the time of one of its events."""
    with suppress(ValueError):
        if match := DATED.fullmatch(show):
            return int(datetime.fromisoformat(match[2]).replace(tzinfo=UTC).timestamp()) * 1000
    with suppress(Damaged):  # the restore reports it
        for piece in part.pieces:
            for _, _, _, at_ms in unpacked(vault.get(piece)):
                return at_ms
    return 0
