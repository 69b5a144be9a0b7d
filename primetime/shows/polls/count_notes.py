"""Records how far the count of a closed round has come, so that every desk shows the same state.

A note is a record like any other, and the one with the highest number counts. It describes one opening and one closing,
so a correction of either ends it. No result depends on a note.
"""

from __future__ import annotations

from contextlib import suppress

import msgspec
from msgspec.structs import replace

from primetime.data.storage.polls.records import Poll, Records
from primetime.shows.polls.results import Standing
from primetime.shows.polls.stores import NoStore, Stores

# States. Desks go on counting in the first two.
REQUESTED = "requested"
PREVIEWED = "previewed"
HELD = "held"

# Causes of a hold.
DOUBTS = "doubts"
LOSS = "loss"
TIMES = "times"


class CountNote(msgspec.Struct, frozen=True):
    """`by` has requested the count, whose result may be recorded from `final_from_ms` on. `reason` is in English."""

    state: str
    opened: tuple[int, int]  # the time and the revision of the mark
    closed: tuple[int, int]
    by: str = ""
    final_from_ms: int = 0
    votes: dict[str, int] | None = None
    cause: str = ""
    reason: str = ""

    @property
    def is_pending(self) -> bool:
        return self.state in (REQUESTED, PREVIEWED)


def latest(records: Records, poll: Poll) -> CountNote | None:
    """The note about a round's present times. A closing that asks for its count stands for the first one."""
    if poll.result or not poll.closed:
        return None
    blank = _blank(poll)
    of_closing = [note for _, note in _numbered(records, poll) if note.closed == blank.closed]
    if of_closing:
        return of_closing[-1] if of_closing[-1].opened == blank.opened else None
    if poll.closed.final_from_ms:
        return replace(blank, by=poll.closed.by, final_from_ms=poll.closed.final_from_ms)
    return None


def add_request(stores: Stores, poll: Poll, by: str, final_from_ms: int) -> None:
    """Ask the desks for the final result of a closed round. Raises NoStore."""
    present = latest(stores.records, poll)
    pending = present if present and present.is_pending else _blank(poll)
    _add(stores, poll, replace(pending, by=by, final_from_ms=final_from_ms))


def add_outcome(stores: Stores, standing: Standing) -> None:
    """Note a preview or a hold, unless the round has changed or gone during its count."""
    counted = standing.poll
    with suppress(NoStore):  # the count is repeated
        stores.load()
        rounds = stores.poll(counted.name, counted.spec).rounds
        poll = next((each for each in rounds if each.round == counted.round), None)
        if not (poll and poll.closed) or poll.result or poll.marks != counted.marks:
            return
        present = latest(stores.records, poll) or _blank(poll)
        note = replace(present, state=PREVIEWED, votes=standing.tally.votes, cause="", reason="")
        if not standing.is_preview:
            note = replace(note, state=HELD, cause=_find_cause(standing), reason="; ".join(standing.verdict.reasons))
        _add(stores, poll, note)


def _find_cause(standing: Standing) -> str:
    if standing.verdict.is_failed or standing.verdict.compared[1:]:
        return LOSS
    return DOUBTS if standing.doubts_could_decide and standing.poll.opened_ms else TIMES


def _add(stores: Stores, poll: Poll, note: CountNote) -> None:
    if note != latest(stores.records, poll):
        last = max((number for number, _ in _numbered(stores.records, poll)), default=0)
        stores.save(poll.record(f"count-{last + 1}", note))


def _blank(poll: Poll) -> CountNote:
    opened, closed = ((mark.at_ms, mark.revision) if mark else (0, 0) for mark in (poll.opened, poll.closed))
    return CountNote(REQUESTED, opened, closed)


def _numbered(records: Records, poll: Poll) -> list[tuple[int, CountNote]]:
    """A round's notes, oldest first."""
    [prefix] = poll.record("count-", None)
    notes = {}
    for key, text in records.items():
        number = key.removeprefix(prefix)
        if number.isdecimal():
            notes[int(number)] = msgspec.json.decode(text, type=CountNote)
    return sorted(notes.items())
