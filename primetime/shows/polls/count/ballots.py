"""Reads a poll's votes from HBase, and groups them by voter."""

from __future__ import annotations

import math
import re
import time
import weakref
from array import array
from collections.abc import Callable, Collection, Generator, Iterator, Sequence, Set
from contextlib import closing, suppress
from itertools import compress, groupby
from operator import eq, itemgetter, not_
from tempfile import TemporaryFile
from typing import Annotated, Any, NamedTuple

import msgspec

from primetime.core.event import SALTS, rows_of_show
from primetime.core.native import loops
from primetime.core.paths import home
from primetime.core.poll_spec import place_of
from primetime.core.processes.allocator import keep_freed_memory
from primetime.data.storage.classify import (
    MAX_USER,
    Data,
    Rejected,
    are_utf8,
    kind,
    poll_and_choice,
    select,
    short,
    stated_place,
    stated_round,
)
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.hbase.encoding import NO_HINT, Hint, Period, text_pattern
from primetime.data.storage.hbase.key_values import KeyValues
from primetime.data.storage.polls.records import Poll
from primetime.data.storage.polls.tally import EARLY, INVALID, MALFORMED, MISNAMED, STRAY
from primetime.data.storage.tables.arrivals import Arrival
from primetime.data.storage.tables.slices import ORDER, SMALL_SCANS, read_slices
from primetime.shows.polls.count import arrived_events, lookalikes
from primetime.shows.polls.count.partitions import Partitions
from primetime.shows.polls.count.usual_votes import PARTITIONS, UNVERIFIED_MASK, Events, UsualVotes

CHUNK_EVENTS = 250  # parsed together: more do not fit in the CPU cache


class _Event(msgspec.Struct, gc=False):
    """The fields that a count needs. The shipper has validated them."""

    id: str
    pos_ms: int
    user: Annotated[str, msgspec.Meta(max_length=MAX_USER)] | None = None
    type: str | None = None
    data: Data | str | list[msgspec.Raw] | float | bool | None = None


# One receipt of a vote: a random hash of the user, the user, the place, pos_ms, id, choice, the cell's digest, whether
# it came in time, received_ms, and whether it had a valid token. The choice is empty if the vote is invalid.
Receipt = tuple[int, str, int, int, str, str, bytes, bool, int, bool]
# A vote that came in time, but with a mistake: the user, the place, pos_ms, id, the choice that it seems to mean (empty
# if that is unknown), the cell's digest, its kind in the tally, and received_ms.
FaultyVote = tuple[str, int, int, str, str, bytes, str, int]
IsOpen = Callable[[str, object, int], bool]  # whether a vote for this poll and choice at this time is that poll's
_Cell = tuple[bytes, _Event, bytes, int]  # the event as stored and as decoded, its digest, received_ms
_Columns = tuple[Sequence[Any], ...]  # those four, of many cells
_Page = tuple[str, int, KeyValues]  # show, salt, cells
_ReadSalt = Callable[[Hbase, int], Iterator[_Page]]

NO_USER = "\0"  # begins the voter of a vote without a user

_DATE_SUFFIX = re.compile(r"-[12]\d{7}$")
_LOOKALIKES = Hint(lookalikes.PATTERN)
_decode_event = msgspec.json.Decoder(_Event).decode
_decode_receipts = msgspec.msgpack.Decoder(list[Receipt]).decode
_decode_faulty = msgspec.msgpack.Decoder(list[FaultyVote]).decode
_encode = msgspec.msgpack.Encoder().encode
_ARRAY_MARKER = b"\xdd"  # MessagePack: four bytes with the number of items follow


class Sample(NamedTuple):
    """Limits a scan: it begins no further salt after so many events or seconds."""

    events: int
    seconds: float


class Part(NamedTuple):
    """The votes of some voters. `encoded` has `size` receipts in MessagePack.

    `later_opening_ms` is the opening of a round that follows another one, and otherwise 0.
    """

    size: int
    encoded: bytes
    faulty: Collection[FaultyVote]
    later_opening_ms: int = 0

    def receipts(self) -> list[Receipt]:
        """Voters have a random order. The latest vote of each voter and place, and its best receipt, come first."""
        receipts = sorted(_decode_receipts(_as_array(self.size, self.encoded)), reverse=True)
        return _date_back(receipts, self.later_opening_ms) if self.later_opening_ms else receipts


def by_voter(hbase: Hbase, poll: Poll, periods: Sequence[Period]) -> Iterator[list[Receipt]]:
    """The receipts of `Scan.parts`."""
    return (part.receipts() for part in Scan(poll, only_votes=True).parts(hbase, periods))


class Scan:
    """One reading of a poll's votes. It finds faulty votes only with `is_open`, which tells them from other polls'.

    With `only_votes`, HBase may leave out the events that cannot concern the poll. With `wanted`, `identities` has only
    those digests, and does not grow with the show.
    """

    def __init__(
        self,
        poll: Poll,
        is_open: IsOpen | None = None,
        sample: Sample | None = None,
        only_votes: bool = False,
        wanted: Set[int] | None = None,
    ) -> None:
        self.identities = bytearray()  # the digest of each event of the show that was read
        self._wanted = wanted
        self.share = 1.0  # of the events that were read: below 1 for a sample
        self._poll = poll
        self._window = poll.window
        self._is_open = is_open
        self._sample = sample
        self.usual = UsualVotes(poll)
        self._only_votes = only_votes
        self._last_digests: dict[int, array[int]] = {}  # one for each salt
        self._receipts = Partitions()
        self._faulty = Partitions()
        keep_freed_memory()
        home().mkdir(parents=True, exist_ok=True)
        self._file = TemporaryFile(dir=home())  # noqa: SIM115 - it lives as long as the scan
        weakref.finalize(self, self._file.close)

    def parts(self, hbase: Hbase, periods: Sequence[Period], other_shows: Sequence[str] = ()) -> Iterator[Part]:
        """Read `events`, and yield the votes of some voters at a time. Those for the `other_shows` are faulty."""
        scans = [(self._poll.show, *part) for period in periods for part in self._with_hints(period)]
        scans += [(show, self._window[:2], _LOOKALIKES) for show in other_shows]
        if scans:
            with closing(self._read_pages(hbase, scans)) as pages:
                for page in pages:
                    self._add_page(*page)
                    self._spill()
        yield from self.parts_again()

    def parts_again(self) -> Iterator[Part]:
        """The votes that were read so far."""
        self._file.flush()
        for receipts, faulty in zip(self._receipts.read(self._file), self._faulty.read(self._file), strict=True):
            if receipts[0] or faulty[0]:
                yield self._part(*receipts, _without_repeats(_decode_faulty(_as_array(*faulty))))

    def move_closing(self, poll: Poll) -> None:
        """Go on with another closing. All events so far must be from before both."""
        self._poll = poll
        self._window = poll.window
        self.usual.set_times(self._window)

    def add_arrivals(self, records: Sequence[Arrival]) -> None:
        events = arrived_events.join_records([record for record in records if self._may_concern_poll(record)])
        if not events.lines:
            return
        are_left = self._take_usual(events) if are_utf8([events.lines]) else bytearray(b"\1") * len(events.digests)
        self.identities += loops.difference(events.digests, (0, UNVERIFIED_MASK))
        for show, cells in arrived_events.group_by_show(events, are_left):
            lines, digests, times_ms = zip(*cells, strict=True)
            if show == self._poll.show:
                self.identities += b"".join(digests)
            if series_of(show) == series_of(self._poll.show):
                self._add_cells(show, lines, digests, times_ms)
        self._spill()

    def _may_concern_poll(self, record: Arrival) -> bool:
        """By the rule of `_with_hints`."""
        if self._window.includes(record.received_ms):
            return record.events > 0
        return self._poll.name.encode(errors="replace") in record.lines or b"\\" in record.lines

    def _take_usual(self, events: Events) -> bytearray:
        taken, are_left = self.usual.take(events, self._receipts.blocks, self._receipts.counts)
        self._receipts.in_blocks += taken
        return are_left

    def _spill(self) -> None:
        self._receipts.spill(self._file)
        self._faulty.spill(self._file)

    def _part(self, size: int, encoded: bytes, faulty: list[FaultyVote]) -> Part:
        """A vote of an earlier round that has also arrived there is known by that receipt."""
        window = self._window
        part = Part(size, encoded, faulty, window.opened_ms if window.previous_ms else 0)
        if all(kind != EARLY for *_, kind, _ in faulty):
            return part
        received = {digest for *_, digest, _, _, _ in part.receipts()}
        return part._replace(faulty=[vote for vote in faulty if vote[6] != EARLY or vote[5] not in received])

    def _with_hints(self, period: Period) -> list[tuple[Period, Hint]]:
        """Split a period, since faulty votes count only within the window, and other votes name the poll."""
        if not self._only_votes:
            return [(period, NO_HINT)]
        named = Hint(text_pattern(self._poll.name) + r"|\\")
        (start, end), (opened_ms, closed_ms) = period, self._window[:2]
        first, last = max(start, opened_ms), min(end, closed_ms)
        if not self._is_open or first >= last:
            return [(period, named)]
        parts = ((start, first), named), ((first, last), _LOOKALIKES), ((last, end), named)
        return [(part, hint) for part, hint in parts if part[0] < part[1]]

    def _read_pages(self, hbase: Hbase, scans: Sequence[tuple[str, Period, Hint]]) -> Generator[_Page, None, None]:
        def read(client: Hbase, salt: int) -> Iterator[_Page]:
            for show, period, hint in scans:
                for page in client.versions("events", *rows_of_show(salt, show), *period, hint):
                    yield show, salt, page

        if self._sample:
            yield from self._read_sample(hbase, read, self._sample)
        else:
            yield from read_slices(hbase, read)

    def _read_sample(self, hbase: Hbase, read: _ReadSalt, sample: Sample) -> Iterator[_Page]:
        """The first salt shows how many are needed."""
        until_s = time.monotonic() + sample.seconds
        begun = [ORDER[0]]
        events = 0

        def read_unless_enough(client: Hbase, salt: int) -> Iterator[_Page]:
            if events < sample.events and time.monotonic() < until_s:
                begun.append(salt)
                yield from read(client, salt)

        for page in read(hbase, ORDER[0]):
            events += len(page[2])
            yield page
        wanted = math.ceil(sample.events / events) if events else SALTS
        for page in read_slices(hbase, read_unless_enough, ORDER[1:wanted], SMALL_SCANS):
            events += len(page[2])
            yield page
        self.share = len(begun) / SALTS

    def _add_page(self, show: str, salt: int, page: KeyValues) -> None:
        if show == self._poll.show:
            stored, times_ms = page.digests_and_times()
            digests = array("Q", stored)
            self._add_identities(salt, digests)
            are_left = self._take_usual(Events(page.lines(), digests, times_ms))
            page.starts = array("Q", compress(page.starts, are_left) if 1 in are_left else ())
        for first in range(0, len(page), CHUNK_EVENTS):
            self._add_cells(show, *page.columns(slice(first, first + CHUNK_EVENTS)))

    def _add_cells(self, show: str, lines: Sequence[bytes], digests: Sequence[bytes], times_ms: Sequence[int]) -> None:
        votes = self._select_votes(show, (lines, _decode(lines), digests, times_ms))
        if show == self._poll.show:
            self._add_votes(*votes)
        else:
            for cell in zip(*votes, strict=True):
                self._check_vote(show, cell)

    def _add_identities(self, salt: int, digests: array[int]) -> None:
        """The versions of a cell follow each other, also from one page to the next."""
        if self._wanted is not None:
            digests = array("Q", filter(self._wanted.__contains__, digests) if self._wanted else ())
        self.identities += loops.difference(digests, self._last_digests.get(salt, ()))
        self._last_digests[salt] = digests[-1:]

    def _select_votes(self, show: str, columns: _Columns) -> _Columns:
        """The events of the type `vote`. The others are checked for votes with a wrong type."""
        types = [event.type for event in columns[1]]
        if types.count("vote") == len(types):
            return columns
        are_votes = [type_ == "vote" for type_ in types]
        others = compress(columns[0], map(not_, are_votes))
        if self._is_open and lookalikes.may_have_any(b"".join(others), set(types) - {"vote"}):
            for cell in compress(zip(*columns, strict=True), map(not_, are_votes)):
                if lookalikes.may_have_any(cell[0], [cell[1].type]):
                    self._check_lookalike(show, cell)
        return tuple(list(compress(column, are_votes)) for column in columns)

    def _add_votes(
        self, lines: Sequence[bytes], events: Sequence[_Event], digests: Sequence[bytes], times_ms: Sequence[int]
    ) -> None:
        # An unverified event is stored under another digest than its own.
        stored = b"".join(digests)
        own = loops.Texts(lines).digests()
        are_verified = [True] * len(lines) if stored == own else map(eq, array("Q", stored), array("Q", own))
        # The loop runs for each vote, and local names are faster than attributes.
        window = self._window
        opened_ms, closed_ms, choices, places, first_round, previous_ms = window
        show = self._poll.show
        name = self._poll.name
        buffers = self._receipts.buffers
        voter_key = self.usual.voter_key
        for line, event, digest, at_ms, verified in zip(lines, events, digests, times_ms, are_verified, strict=True):
            data = event.data
            in_time = opened_ms <= at_ms < closed_ms
            if type(data) is not Data or type(data.poll) is not str or type(data.choice) is not str:
                data = event.data = _as_text(data, line)
            if data.poll == name:
                if first_round > 1 and previous_ms <= at_ms < closed_ms and window.is_earlier_round(data.poll_round):
                    self._add_faulty(show, (line, event, digest, at_ms), EARLY, data.choice, data.place)
                    continue
                user = event.user
                choice = data.choice
                place = 1 if places == 1 else place_of(data.place, places)
                if not (user and place and choice in choices):
                    user = _voter_of(event)
                    choice = ""
                    self._check_vote(show, (line, event, digest, at_ms))
                key = voter_key(user)
                receipt = key, user, place, event.pos_ms, event.id, choice, digest, in_time, at_ms, verified
                buffers[key % PARTITIONS].append(_encode(receipt))
            elif in_time and self._concerns_poll(data.poll, data.choice, at_ms):
                self._check_vote(show, (line, event, digest, at_ms))

    def _concerns_poll(self, name: object, choice: object, at_ms: int) -> bool:
        """Whether to count a faulty vote for the poll of this name: it came in time, and is not another poll's."""
        if not self._is_open:
            return False
        if type(name) is str and name != self._poll.name and self._is_open(name, choice, at_ms):
            return False
        return self._window.includes(at_ms)

    def _check_vote(self, show: str, cell: _Cell) -> None:
        """Check an event of the type `vote` that is no valid vote of the poll."""
        line, event, _, at_ms = cell
        data = _as_text(event.data, line)
        if data.poll is None:
            self._check_lookalike(show, cell)
        elif self._concerns_poll(data.poll, data.choice, at_ms):
            self._add_faulty(show, cell, INVALID if data.poll == self._poll.name else STRAY, data.choice, data.place)

    def _check_lookalike(self, show: str, cell: _Cell) -> None:
        line, _, _, at_ms = cell
        intent = lookalikes.read_intent(line) if self._window.includes(at_ms) else None
        if intent and self._concerns_poll(intent.poll, intent.choice, at_ms):
            self._add_faulty(show, cell, MALFORMED, intent.choice, intent.place)

    def _add_faulty(self, show: str, cell: _Cell, fault: str, choice: object, place: object) -> None:
        _, event, digest, at_ms = cell
        user = _voter_of(event)
        place = place_of(place, self._window.votes_per_viewer)
        if choice not in self._window.choices:
            choice = ""
        if show != self._poll.show:
            fault = MISNAMED
        buffer = self._faulty.buffers[self.usual.voter_key(user) % PARTITIONS]
        buffer.append(_encode((user, place, event.pos_ms, event.id, choice, digest, fault, at_ms)))


def series_of(show: str) -> str:
    return _DATE_SUFFIX.sub("", show)


def _as_array(size: int, items: bytes) -> bytes:
    return _ARRAY_MARKER + size.to_bytes(4) + items


def _date_back(receipts: list[Receipt], opened_ms: int) -> list[Receipt]:
    """Give a vote that came before the opening its first time in all receipts. It was cast in an earlier round."""
    dated: list[Receipt] = []
    for _, copies in groupby(receipts, itemgetter(slice(5))):  # also those with another token
        of_vote = list(copies)
        first_ms = min(receipt[8] for receipt in of_vote)
        if first_ms < opened_ms:
            of_vote = [(*receipt[:7], False, first_ms, receipt[9]) for receipt in of_vote]
        dated += of_vote
    return dated


def _without_repeats(receipts: list[FaultyVote]) -> list[FaultyVote]:
    """The last receipt of each faulty vote."""
    return list({vote[:-1]: vote for vote in sorted(receipts)}.values())


def _voter_of(event: _Event) -> str:
    """Each vote without a user has a voter of its own."""
    return event.user or NO_USER + event.id


def _decode(lines: Sequence[bytes]) -> list[_Event]:
    with suppress(msgspec.MsgspecError, RecursionError, UnicodeDecodeError):
        return list(map(_decode_event, lines))
    return list(map(_decode_leniently, lines))


def _decode_leniently(line: bytes) -> _Event:
    fields = select(line)
    if isinstance(fields, Rejected):
        return _Event("", 0)
    user = short(fields.get("user"), MAX_USER)
    data = Data(*poll_and_choice(fields, line), stated_place(fields), stated_round(fields))
    return _Event(fields["id"], fields["pos_ms"], user, kind(fields), data)


def _as_text(data: object, line: bytes) -> Data:
    if type(data) is not Data:
        return Data()
    poll, choice = poll_and_choice({"data": {"poll": data.poll, "choice": data.choice}}, line)
    return Data(poll, choice, data.place, data.poll_round)
