"""Counts a poll from HBase, and writes its ballots without names or ids (docs/formats/polls.md)."""

from __future__ import annotations

from array import array
from collections import Counter
from collections.abc import Iterable, Sequence
from hashlib import sha256

from isal import isal_zlib

from primetime.data.storage.hbase import Hbase
from primetime.data.storage.hbase.encoding import Period
from primetime.data.storage.polls import erased_votes
from primetime.data.storage.polls.records import NEVER_MS, Poll
from primetime.data.storage.polls.tally import EARLY, INVALID, MALFORMED, MISNAMED, STRAY, FaultyVotes, Tally
from primetime.data.storage.tables import ledger
from primetime.shows.polls.count.ballots import FaultyVote, IsOpen, Part, Receipt, Sample, Scan, series_of

HEADER = "voter,recency,choice,received_ms,verified"
PIECE_BYTES = 1024 * 1024  # HBase refuses cells above 10 MiB
ALL_TIME = ((0, NEVER_MS),)

# A distinct vote: the number of its voter, its recency, its best receipt, and why it does not count (empty if it does).
Judged = tuple[int, int, Receipt, str]


class Judge:
    """Decides which of a poll's votes count, by the same rules as votes.c, and keeps their tally."""

    def __init__(self, poll: Poll) -> None:
        self.tally = Tally(dict.fromkeys(poll.spec.choices, 0))
        self.unverified_voters = dict.fromkeys(poll.spec.choices, 0)  # places without a counted vote, by last choice
        self._opened_ms = poll.window.opened_ms
        self._voters = 0

    def add_compiled(self, scan: Scan, part: Part, *, as_table: bool = False) -> bytearray | None:
        """Count a part with votes.c, and return its rows. None if `add` must count it."""
        counted = scan.usual.count(part.size, part.encoded, self._voters, self.tally, self.unverified_voters, as_table)
        if not counted:
            return None
        rows, self._voters = counted
        return rows

    def add(self, receipts: Iterable[Receipt]) -> list[Judged]:
        """Count the votes of some voters."""
        # The loop runs for each vote, and local names are faster than attributes.
        tally = self.tally
        votes = self.tally.votes
        voter = self._voters
        judged = []
        last_user = None
        last_place = 0
        last_digest = b""
        recency = 0
        has_voted = False
        unverified: dict[tuple[int, int], str] = {}  # (voter, place) → choice
        for receipt in receipts:
            _, user, place, _, _, choice, digest, in_time, received_ms, verified = receipt
            if user != last_user:
                voter += 1
                last_user = user
                last_place = place
                recency = 1
                has_voted = False
            elif place != last_place:
                last_place = place
                recency = 1
                has_voted = False
            elif digest == last_digest:  # the phone has repeated it
                continue
            else:
                recency += 1
            last_digest = digest
            if not choice:
                reason = INVALID
            elif not in_time:
                reason = "early" if received_ms < self._opened_ms else "late"
            elif not verified:
                reason = "unverified"
                if not has_voted:
                    unverified.setdefault((voter, place), choice)
            elif has_voted:
                reason = "replaced"
            else:
                reason = ""
                votes[choice] += 1
                has_voted = True
                if unverified:
                    unverified.pop((voter, place), None)
            if reason:
                setattr(tally, reason, getattr(tally, reason) + 1)
            judged.append((voter, recency, receipt, reason))
        for choice in unverified.values():
            self.unverified_voters[choice] += 1
        self._voters = voter
        return judged


class Count:
    """A poll's tally, read from HBase on creation. `pieces`: the compressed ballots.csv. Raises HbaseUnavailable.

    Without `is_open` it does not look for faulty votes. With `only_votes`, `identities` may lack other events.
    A `scan` has some of the votes already, and gets those of the `periods` too.
    """

    def __init__(
        self,
        hbase: Hbase,
        poll: Poll,
        periods: Sequence[Period] = ALL_TIME,
        is_open: IsOpen | None = None,
        *,
        only_votes: bool = False,
        scan: Scan | None = None,
    ) -> None:
        scan = scan or Scan(poll, is_open, only_votes=only_votes)
        self.parts = scan.parts_again
        judge = Judge(poll)
        faults = Counter[str]()
        places = poll.spec.votes_per_viewer
        self.tally = judge.tally
        self.faulty = FaultyVotes()
        self.unverified_voters = judge.unverified_voters
        self.identities = scan.identities
        self._fields = {choice: csv_field(choice) for choice in ("", *poll.spec.choices)}
        columns = [f",{place}" if places > 1 else "" for place in range(places + 1)]
        self._row_ends = [(f",0{column}\n", f",1{column}\n") for column in columns]  # by place and `verified`
        header = f"{HEADER}{',place' if places > 1 else ''}\n".encode()
        digest = sha256(header)
        compressor = isal_zlib.compressobj(1)
        packed = bytearray(compressor.compress(header))
        other_shows = other_broadcasts(hbase, poll) if is_open else ()
        for part in scan.parts(hbase, periods, other_shows):
            if part.faulty:
                faults.update(fault for *_, fault, _ in part.faulty)
                _weigh(mistakes(part), part.receipts(), self.faulty)
            compiled = judge.add_compiled(scan, part)
            rows = self._format(judge.add(part.receipts())) if compiled is None else compiled
            digest.update(rows)
            packed += compressor.compress(rows)
        packed += compressor.flush()
        self.sha256 = digest.hexdigest()
        self.pieces = [bytes(packed[at : at + PIECE_BYTES]) for at in range(0, len(packed), PIECE_BYTES)]
        erased = count_erased(poll, read_erased(hbase, poll), self.identities)  # last: a vote is noted, then deleted
        self.tally.erased = erased["erased"]
        self.tally.early += erased["early"] + faults[EARLY]
        self.tally.late += erased["late"]
        if is_open:
            self.tally.misnamed = faults[MISNAMED]
            self.tally.stray = faults[STRAY]
            self.tally.malformed = faults[MALFORMED]

    def _format(self, votes: Iterable[Judged]) -> bytes:
        fields = self._fields
        ends = self._row_ends
        rows = [
            f"{voter},{recency},{fields[choice]},{received_ms}{ends[place][verified]}"
            for voter, recency, (_, _, place, _, _, choice, _, _, received_ms, verified), _ in votes
        ]
        return "".join(rows).encode()


def read_erased(hbase: Hbase, poll: Poll) -> dict[int, list[int]]:
    """Digest → times of receipt, for the votes of forgotten viewers."""
    erased = erased_votes.read(hbase, poll.show, poll.name)
    return {array("Q", digest)[0]: times_ms for digest, times_ms in erased.items()}


def count_erased(poll: Poll, erased: dict[int, list[int]], identities: bytearray) -> Counter[str]:
    """Reason → the `erased` votes, except those that a scan has still found."""
    reasons = Counter[str]()
    if not erased:
        return reasons
    window = poll.window
    for digest in set(erased).difference(array("Q", identities)):
        if any(map(window.includes, erased[digest])):
            reasons["erased"] += 1
        elif max(erased[digest]) < window.opened_ms:
            reasons["early"] += 1
        else:
            reasons["late"] += 1
    return reasons


def sample_faulty(hbase: Hbase, poll: Poll, is_open: IsOpen, sample: Sample) -> tuple[Tally, FaultyVotes, bool]:
    """The votes and the faulty votes so far, and whether they are projected from a part. Raises HbaseUnavailable."""
    scan = Scan(poll, is_open, sample)
    votes = Counter(dict.fromkeys(poll.spec.choices, 0))
    faulty = FaultyVotes()
    for part in scan.parts(hbase, [poll.window[:2]], other_broadcasts(hbase, poll)):
        receipts = part.receipts()
        votes.update(choice for _, _, choice in _counted_votes(receipts).values())
        _weigh(mistakes(part), receipts, faulty)

    def project(numbers: dict[str, int]) -> dict[str, int]:
        return {choice: round(number / scan.share) for choice, number in numbers.items()}

    return Tally(project(votes)), FaultyVotes(project(faulty.gains), project(faulty.losses)), scan.share < 1


def mistakes(part: Part) -> list[FaultyVote]:
    """The faulty votes, without those of earlier rounds."""
    return [vote for vote in part.faulty if vote[6] != EARLY]


def _counted_votes(receipts: Sequence[Receipt]) -> dict[tuple[str, int], tuple[int, str, str]]:
    """(user, place) → (pos_ms, id, choice)."""
    return {
        (user, place): (pos_ms, event_id, choice)
        for _, user, place, pos_ms, event_id, choice, _, in_time, _, verified in reversed(receipts)
        if choice and in_time and verified
    }


def _weigh(faulty: Iterable[FaultyVote], receipts: Sequence[Receipt], into: FaultyVotes) -> None:
    """Add the effect that the faulty votes of some voters would have had without their mistakes."""
    counted = _counted_votes(receipts)
    # A vote without a valid place could have had any free one.
    for vote in {(vote[0], vote[1] or vote[3]): vote for vote in sorted(faulty)}.values():
        user, place, pos_ms, event_id, choice, *_ = vote
        if standing := counted.get((user, place)):
            if standing[:2] >= (pos_ms, event_id) or standing[2] == choice:
                continue
            into.losses[standing[2]] = into.losses.get(standing[2], 0) + 1
        into.gains[choice] = into.gains.get(choice, 0) + 1


def other_broadcasts(hbase: Hbase, poll: Poll) -> list[str]:
    """The series' bare name and its other broadcasts, if they have got events since the poll was opened."""
    if not poll.opened_ms or poll.opened_ms >= poll.window.closed_ms:
        return []
    series = series_of(poll.show)
    cells = hbase.scan(ledger.TABLE, b"", b"", prefix=f"stored:{series}".encode())
    shows = {name.decode().removeprefix("stored:") for _, name, _, written_ms in cells if written_ms >= poll.opened_ms}
    return sorted(show for show in shows - {poll.show} if series_of(show) == series)


def csv_field(text: str) -> str:
    return '"{}"'.format(text.replace('"', '""')) if set(text) & set('",\r\n') else text
