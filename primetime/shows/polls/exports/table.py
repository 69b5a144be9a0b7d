"""A poll's votes as CSV. The code of the result decides for each row whether it counts."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator

from primetime.core.plurals import plural
from primetime.core.records.verdict import Verdict
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls.records import Poll
from primetime.data.storage.polls.tally import INVALID
from primetime.data.storage.warehouse import csv_output
from primetime.shows.polls.count.ballots import NO_USER, IsOpen, Part, Scan
from primetime.shows.polls.count.completeness import periods_with_votes
from primetime.shows.polls.count.counting import Judge, count_erased, other_broadcasts, read_erased
from primetime.shows.polls.results import final_standing

COLUMNS = ("received_utc", "viewer", "choice", "counted", "reason", "place", "pos_ms", "id")
_MARKED_CELL = re.compile(rb"\xff([^\xfe]*)\xfe")  # votes.c leaves the escaping of these to Python


class VoteTable:
    """One reading of a poll's table. `votes` and `verdict` are known when `blocks` has ended."""

    def __init__(self, hbase: Hbase, poll: Poll, is_open: IsOpen, *, exact: bool = False) -> None:
        self.poll = poll
        self._hbase = hbase
        self._is_open = is_open
        self._writer = csv_output.Writer(exact=exact)
        self._judge = Judge(poll)
        self.votes = self._judge.tally.votes

    def blocks(self) -> Iterator[bytes]:
        """The header, and then many rows at a time. Voters have a random order. Raises HbaseUnavailable."""
        hbase, poll = self._hbase, self.poll
        erased = read_erased(hbase, poll)
        scan = Scan(poll, self._is_open, only_votes=True, wanted=erased.keys())
        periods = periods_with_votes(hbase, poll)
        yield self._writer.header(COLUMNS) + b"\n"
        for part in scan.parts(hbase, periods, other_broadcasts(hbase, poll)):
            yield self._format_votes(scan, part) + self._format_faulty(part)
        if rows := self._format_erased(count_erased(poll, erased, scan.identities)):
            yield rows
        self._writer.report_changes()

    @property
    def verdict(self) -> Verdict:
        """The verdict of "counting the table gives the announced result"."""
        result = self.poll.result
        if not result:
            return Verdict.not_proved(f"poll {self.poll.name} has no final result yet, so its table may change")
        differences = [
            f"the table has {plural(self.votes[choice], 'vote')} for {choice}, and the result has {votes:,}"
            for choice, votes in result.tally.votes.items()
            if self.votes[choice] != votes
        ]
        comparison = Verdict(("the table with the recorded result",), tuple(differences))
        return Verdict.combine([comparison, final_standing(self.poll).verdict])

    def _format_votes(self, scan: Scan, part: Part) -> bytes:
        compiled = self._judge.add_compiled(scan, part, as_table=True)
        if compiled is not None:
            return _MARKED_CELL.sub(lambda match: self._cell(match[1].decode()).encode(), compiled)
        judged = self._judge.add(part.receipts())
        rows = [
            self._row(received_ms, user, choice, reason, place, pos_ms, event_id)
            for _, _, (_, user, place, pos_ms, event_id, choice, _, _, received_ms, _), reason in judged
        ]
        return "".join(rows).encode()

    def _format_faulty(self, part: Part) -> bytes:
        rows = [
            self._row(received_ms, user, choice, fault, place, pos_ms, event_id)
            for user, place, pos_ms, event_id, choice, _, fault, received_ms in part.faulty
            if fault != INVALID  # it has a receipt too
        ]
        return "".join(rows).encode()

    def _format_erased(self, reasons: Counter[str]) -> bytes:
        """Rows without viewer and time for the votes of forgotten viewers. Those in a recorded result still count."""
        counted = Counter[str]()
        if result := self.poll.result:
            lacking = Counter(result.tally.votes) - Counter(self.votes)
            if lacking.total() <= reasons["erased"] - (result.tally.erased or 0):
                counted = lacking
        for choice, votes in counted.items():
            self.votes[choice] += votes
        reasons["erased"] -= counted.total()
        rows = [f",,{self._cell(choice)},1,,,,\n" for choice in counted.elements()]
        rows += [f",,,0,{reason},,,\n" for reason in reasons.elements()]
        return "".join(rows).encode()

    def _row(self, at_ms: int, user: str, choice: str, reason: str, place: int, pos_ms: int, event_id: str) -> str:
        vote = f"{csv_output.time_cell(at_ms)},{self._cell(user)},{self._cell(choice)}"
        return f"{vote},{int(not reason)},{reason},{place},{pos_ms},{self._cell(event_id)}\n"

    def _cell(self, text: str) -> str:
        if text.startswith(NO_USER):
            return ""
        return self._writer.cell(text)
