"""Reads usual votes and counts receipts with core/native/votes.c. Without its library, Python does both more slowly."""

from __future__ import annotations

import secrets
from array import array
from itertools import pairwise
from typing import NamedTuple

from primetime.core.event import digest
from primetime.core.native import loops
from primetime.data.storage.polls.records import Poll, Window
from primetime.data.storage.polls.tally import Tally

PARTITIONS = 1024  # with a million votes, one fits in the CPU cache
UNVERIFIED_MASK = (1 << 64) - 1
_KEY_MASK = (1 << 30) - 1  # Python compares integers of 30 bits fastest
# These sizes are those of votes.c.
_NAME_BYTES = 65
_VOTE_WORDS = 12
_RECEIPT_WORDS = 22
_ROW_BYTES = 200
_UNCOUNTED = ("invalid", "early", "late", "unverified", "replaced")  # likewise


class Events(NamedTuple):
    """Events with a newline each, their digests as `events` has them, and their times of receipt.

    With `are_masks`, `digests` has 0 for a verified event and UNVERIFIED_MASK for another, until a usual vote is taken.
    """

    lines: bytes
    digests: array[int]
    times_ms: array[int]
    are_masks: bool = False


class UsualVotes:
    """A reader for one count of a poll, with its own random order of voters."""

    def __init__(self, poll: Poll) -> None:
        self._salt = secrets.token_bytes(8)
        self._choices = list(poll.window.choices)
        self._names = [name.encode(errors="surrogatepass") for name in (poll.name, *self._choices, poll.show)]
        do_names_fit = all(len(name) < _NAME_BYTES and 0 not in name for name in self._names)
        self._is_compiled = bool(loops.library()) and do_names_fit
        self.set_times(poll.window)

    def set_times(self, window: Window) -> None:
        times = max(0, window.opened_ms), max(0, window.closed_ms)
        rounds = window.first_round, window.previous_ms
        numbers = array("Q", [*times, window.votes_per_viewer, len(self._choices), *rounds])
        names = [name.ljust(_NAME_BYTES, b"\0") for name in self._names]
        self._poll = b"".join([self._salt, numbers.tobytes(), *names])

    def voter_key(self, user: str) -> int:
        """The number that orders voters. Its remainder by PARTITIONS is their partition."""
        if self._is_compiled:
            return int.from_bytes(digest(self._salt + user.encode()), "little") & _KEY_MASK
        return hash((self._salt, user)) & _KEY_MASK

    def take(self, events: Events, blocks: list[bytearray], counts: array[int]) -> tuple[int, bytearray]:
        """Add the usual votes to their partitions.

        Returns their number, and a 1 for each event that Python must read. Others resemble no vote.
        """
        size = len(events.times_ms)
        all_left = bytearray(b"\1") * size
        if not self._is_compiled:
            return 0, all_left
        room = loops.zeros(_VOTE_WORDS * size)
        are_left = bytearray(size)
        ends = loops.zeros(PARTITIONS)
        out = bytearray(2 * len(events.lines))
        columns = events.lines, array("Q", [len(events.lines)]), events.digests, events.times_ms
        are_masks = array("Q", [events.are_masks])
        taken = loops.call("read_votes", size, *columns, are_masks, self._poll, room, are_left, counts, ends, out)
        if taken < 0:
            return 0, all_left
        receipts = memoryview(out)
        for block, (start, end) in zip(blocks, pairwise([0, *ends]), strict=True):
            if start < end:
                block += receipts[start:end]
        return taken, are_left

    def count(
        self, size: int, receipts: bytes, voters: int, tally: Tally, unverified: dict[str, int], as_table: bool
    ) -> tuple[bytearray, int] | None:
        """Add a partition's `size` receipts to the tally and the unverified voters.

        Returns their rows of the ballots or the table, and the number of voters so far. None if Python must count them.
        """
        if not self._is_compiled:
            return None
        numbers = array("Q", [voters]) + loops.zeros(len(_UNCOUNTED) + 2 * len(self._choices))
        room = loops.zeros(_RECEIPT_WORDS * size)
        rows = bytearray(_ROW_BYTES * size + (len(receipts) if as_table else 0))
        written = loops.call("count_receipts", size, receipts, self._poll, array("Q", [as_table]), numbers, room, rows)
        if written < 0:
            return None
        added = iter(numbers[1:])
        for kind in _UNCOUNTED:
            setattr(tally, kind, getattr(tally, kind) + next(added))
        for choice in self._choices:
            tally.votes[choice] += next(added)
            unverified[choice] += next(added)
        return rows[:written], numbers[0]
