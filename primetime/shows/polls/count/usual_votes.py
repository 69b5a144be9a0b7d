"""Reads usual votes and counts receipts with core/native/votes.c. Without its library, Python does both more slowly."""

from __future__ import annotations

import secrets
from array import array
from itertools import compress, pairwise

from primetime.core.event import digest
from primetime.core.native import loops
from primetime.data.storage.hbase.key_values import KeyValues
from primetime.data.storage.polls.records import Poll
from primetime.data.storage.polls.tally import Tally

PARTITIONS = 1024  # with a million votes, one fits in the CPU cache
_KEY_MASK = (1 << 30) - 1  # Python compares integers of 30 bits fastest
# These sizes are those of votes.c.
_NAME_BYTES = 65
_VOTE_WORDS = 12
_RECEIPT_WORDS = 22
_ROW_BYTES = 200
_UNCOUNTED = ("invalid", "early", "late", "unverified", "replaced")  # likewise


class UsualVotes:
    """A reader for one count of a poll, with its own random order of voters."""

    def __init__(self, poll: Poll) -> None:
        self._salt, window = secrets.token_bytes(8), poll.window
        self._choices = list(window.choices)
        names = [name.encode(errors="surrogatepass") for name in (poll.name, *self._choices)]
        self._is_compiled = bool(loops.library()) and all(len(name) < _NAME_BYTES and 0 not in name for name in names)
        times = max(0, window.opened_ms), max(0, window.closed_ms)
        rounds = window.first_round, window.previous_ms
        numbers = array("Q", [*times, window.votes_per_viewer, len(window.choices), *rounds])
        self._poll = b"".join([self._salt, numbers.tobytes(), *(name.ljust(_NAME_BYTES, b"\0") for name in names)])

    def voter_key(self, user: str) -> int:
        """The number that orders voters. Its remainder by PARTITIONS is their partition."""
        if self._is_compiled:
            return int.from_bytes(digest(self._salt + user.encode()), "little") & _KEY_MASK
        return hash((self._salt, user)) & _KEY_MASK

    def take(self, page: KeyValues, blocks: list[bytearray], counts: array[int]) -> int:
        """Move the usual votes from a page to their partitions, and return their number.

        Events that resemble no vote leave the page too.
        """
        if not self._is_compiled:
            return 0
        lines, room, are_left = page.lines(), loops.zeros(_VOTE_WORDS * len(page)), bytearray(len(page))
        ends, out = loops.zeros(PARTITIONS), bytearray(2 * len(lines))
        given = lines, array("Q", [len(lines)]), *page.digests_and_times(), self._poll
        taken = loops.call("read_votes", len(page), *given, room, are_left, counts, ends, out)
        if taken < 0:
            return 0
        page.starts = array("Q", compress(page.starts, are_left) if 1 in are_left else ())
        receipts = memoryview(out)
        for block, (start, end) in zip(blocks, pairwise([0, *ends]), strict=True):
            if start < end:
                block += receipts[start:end]
        return taken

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
