"""Counts a poll from HBase, and writes its ballots without names or ids (docs/formats/polls.md)."""

from __future__ import annotations

import re
from array import array
from collections.abc import Iterable, Sequence
from dataclasses import replace
from hashlib import sha256

from isal import isal_zlib

from primetime.shows.polls.ballots import Receipt, by_voter
from primetime.storage.hbase import Hbase
from primetime.storage.hbase.encoding import Period
from primetime.storage.polls import erased_votes
from primetime.storage.polls.records import NEVER_MS, Poll, Tally
from primetime.storage.tables import ledger

HEADER = "voter,recency,choice,received_ms,verified\n"
PIECE_BYTES = 1024 * 1024  # HBase refuses cells above 10 MiB
ALL_TIME = ((0, NEVER_MS),)
_DATE_SUFFIX = re.compile(r"-[12]\d{7}$")


class Count:
    """A poll's tally, read from HBase on creation. `pieces`: the compressed ballots.csv. Raises HbaseUnavailable."""

    def __init__(self, hbase: Hbase, poll: Poll, periods: Sequence[Period] = ALL_TIME) -> None:
        self.tally = Tally(dict.fromkeys(poll.spec.choices, 0))
        self.unverified_voters = dict.fromkeys(poll.spec.choices, 0)  # without a counted vote, by their last choice
        self.identities = bytearray()  # the digests of all events that were read
        self._opened_ms, self._voters = poll.window.opened_ms, 0
        self._fields = {choice: csv_field(choice) for choice in ("", *poll.spec.choices)}
        digest, compressor = sha256(HEADER.encode()), isal_zlib.compressobj(1)
        packed = bytearray(compressor.compress(HEADER.encode()))
        for receipts in by_voter(hbase, poll, periods, self.identities):
            rows = self._add(receipts).encode()
            digest.update(rows)
            packed += compressor.compress(rows)
        packed += compressor.flush()
        self.sha256 = digest.hexdigest()
        self.pieces = [bytes(packed[at : at + PIECE_BYTES]) for at in range(0, len(packed), PIECE_BYTES)]
        self._add_erased(hbase, poll)  # after the scan: a vote is noted before it is deleted
        self.tally.misnamed = _count_misnamed(hbase, poll)

    def _add_erased(self, hbase: Hbase, poll: Poll) -> None:
        votes = {
            array("Q", digest)[0]: times for digest, times in erased_votes.read(hbase, poll.show, poll.name).items()
        }
        tally, window = self.tally, poll.window
        tally.erased = 0
        for digest in set(votes).difference(array("Q", self.identities)) if votes else ():
            if any(map(window.includes, votes[digest])):
                tally.erased += 1
            elif max(votes[digest]) < window.opened_ms:
                tally.early += 1
            else:
                tally.late += 1

    def _add(self, receipts: Iterable[Receipt]) -> str:
        """Count the votes of some voters, and return their rows."""
        tally, votes, fields, voter, rows = self.tally, self.tally.votes, self._fields, self._voters, []
        last_user, last_digest, recency, has_voted = None, b"", 0, False
        unverified: dict[int, str] = {}  # voter → choice
        for _, user, _, _, choice, digest, in_time, received_ms, verified in receipts:
            if digest == last_digest:  # the phone has repeated it
                continue
            if user != last_user:
                last_user, recency, has_voted = user, 0, False
                voter += 1
            last_digest, recency = digest, recency + 1
            rows.append(f"{voter},{recency},{fields[choice]},{received_ms},{'1' if verified else '0'}\n")
            if not choice:
                tally.invalid += 1
            elif not in_time and received_ms < self._opened_ms:
                tally.early += 1
            elif not in_time:
                tally.late += 1
            elif not verified:
                tally.unverified += 1
                if not has_voted:
                    unverified.setdefault(voter, choice)
            elif has_voted:
                tally.replaced += 1
            else:
                votes[choice] += 1
                has_voted = True
                if unverified:
                    unverified.pop(voter, None)
        for choice in unverified.values():
            self.unverified_voters[choice] += 1
        self._voters = voter
        return "".join(rows)


def _count_misnamed(hbase: Hbase, poll: Poll) -> int:
    """The distinct votes that came while the poll was open, for the series' bare name or another of its broadcasts."""
    if not poll.opened_ms or poll.opened_ms >= poll.window.closed_ms:
        return 0
    series = _DATE_SUFFIX.sub("", poll.show)
    cells = hbase.scan(ledger.TABLE, b"", b"", prefix=f"stored:{series}".encode())
    shows = {name.decode().removeprefix("stored:") for _, name, _, written_ms in cells if written_ms >= poll.opened_ms}
    return sum(
        len({receipt[5] for receipt in receipts})
        for show in shows - {poll.show}
        if _DATE_SUFFIX.sub("", show) == series
        for receipts in by_voter(hbase, replace(poll, show=show), [poll.window[:2]], bytearray())
    )


def csv_field(text: str) -> str:
    return '"{}"'.format(text.replace('"', '""')) if set(text) & set('",\r\n') else text
