"""Computes the live counts of a show from HBase."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from operator import itemgetter

from primetime.core.event import DIGEST_LENGTH, SALTS, digest, rows_of_show
from primetime.core.poll_spec import place_of
from primetime.data.storage.classify import Rejected, kind, select, stated_place, stated_round
from primetime.data.storage.counts.encoding import places_in, vote_of
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls.records import Windows
from primetime.shows.ledger.uncounted_events import UndecidedEvents
from primetime.shows.ledger.vote_store import Ballots


@dataclass
class Counts:
    """Number of events by second and type, computed like in apply.lua, each identity once. Votes go to `ballots`."""

    show: str
    ballots: Ballots
    windows: Windows = field(default_factory=dict)
    events: Counter[str] = field(default_factory=Counter)
    void: set[bytes] = field(default_factory=set)  # identities of votes that do not count in their poll

    def add(self, event: bytes, identity: bytes) -> None:
        """Count an event. `identity` is its digest, which tells whether it came with a valid token."""
        selected = select(event)
        if isinstance(selected, Rejected):
            return
        type_ = kind(selected)
        self.events[f"{selected['pos_ms'] // 1000}:{type_}"] += 1
        if identity in self.void:
            self.void.remove(identity)
        elif type_ == "vote" and (vote := vote_of(selected, event)):
            poll, user, ballot = vote
            place = place_of(stated_place(selected), places_in(self.windows, self.show, poll))
            self.ballots.cast(self.show, poll, user, ballot, verified=identity == digest(event), place=place)

    def keys(self) -> dict[str, dict[str, str] | str]:
        """The correct value of each key in Redis. Keys that should not exist are left out."""
        values: dict[str, dict[str, str] | str] = {}
        if self.events:
            values[f"count:{self.show}"] = {field: str(count) for field, count in self.events.items()}
            values[f"total:{self.show}"] = str(self.events.total())
        return values


def recount(
    hbase: Hbase,
    show: str,
    pending: Container[bytes],
    since_ms: int,
    ballots: Ballots,
    undecided: UndecidedEvents,
    windows: Windows,
    past_since_ms: int | None = None,
) -> Counts:
    """Count a show's events.

    Events whose digest is in `pending`, or that were received since `since_ms`, go to `undecided` instead, because
    Redis may not have counted them yet.
    """
    counts = Counts(show, ballots, windows)
    for salt in range(SALTS):
        start, stop = rows_of_show(salt, show)
        cells = (cell for page in hbase.versions("events", start, stop) for cell in page.cells())
        for (_, qualifier, event), versions in groupby(cells, itemgetter(0, 1, 2)):
            identity = qualifier[-DIGEST_LENGTH:]
            receipts_ms = [cell[3] for cell in versions]
            if is_void(show, event, receipts_ms, windows, past_since_ms):
                counts.void.add(identity)
            if identity in pending or receipts_ms[0] >= since_ms:
                undecided.keep(show, identity, event)
            else:
                counts.add(event, identity)
    return counts


def is_void(show: str, event: bytes, receipts_ms: Sequence[int], windows: Windows, past_since_ms: int | None) -> bool:
    """Whether the event came too late for the tallies of a past show, or is a vote that its poll does not take."""
    if past_since_ms is not None and min(receipts_ms) >= past_since_ms:
        return True
    if not windows:
        return False
    selected = select(event)
    if isinstance(selected, Rejected):
        return False
    vote = vote_of(selected, event)
    if not vote:
        return False
    poll, _, (_, _, choice) = vote
    window = windows.get((show, poll))
    if not window:
        return False
    place = place_of(stated_place(selected), window.votes_per_viewer)
    is_taken = place and choice in window.choices and any(map(window.includes, receipts_ms))
    return not is_taken or window.is_earlier_round(stated_round(selected))
