"""Decides whether a poll's result is due, records it, and gives the votes so far while it is not."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, tzinfo
from typing import Any, NamedTuple

import msgspec

from primetime.core import program
from primetime.core.records.verdict import Verdict
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.polls.records import REHEARSED, RESULT, FinalResult, Poll
from primetime.data.storage.polls.tally import KINDS, FaultyVotes, Tally
from primetime.shows.ledger.shipped import ShippingCheck
from primetime.shows.polls import doubts, live_counts
from primetime.shows.polls.clocks import Clocks
from primetime.shows.polls.count import receivers
from primetime.shows.polls.count.completeness import Arrived, count_and_compare, count_so_far
from primetime.shows.polls.count.counting import Count
from primetime.shows.polls.stores import HBASE, REDIS, Conflict, NoStore, Stores
from primetime.shows.polls.times import format_time, utc

AS_COUNTED = "--as-counted"
REHEARSAL = "this round is a rehearsal"
PREVIEW = "the closing can still be undone"


class Circumstances(NamedTuple):
    """The `doubts` about a round that its votes do not show. `read_spool` narrows those that concern one collector.

    The result of a preview is never recorded.
    """

    doubts: Sequence[doubts.Doubt] = ()
    read_spool: receivers.ReadSpool | None = None
    is_preview: bool = False


@dataclass(frozen=True)
class Standing:
    """A final or provisional result. If its `source` is Redis, the numbers of uncounted votes are unknown."""

    poll: Poll
    tally: Tally
    verdict: Verdict
    state: str
    clocks: dict[str, int]
    source: str = HBASE
    unverified_voters: dict[str, int] | None = None  # those without a counted vote, by choice
    faulty: FaultyVotes | None = None
    is_held: bool = False  # it is complete, and provisional until the operator acts
    doubts: str | None = None  # None if they were not weighed
    doubts_could_decide: bool | None = None

    @property
    def faulty_could_decide(self) -> bool | None:
        """None if that is unknown."""
        return self.faulty.could_decide(self.tally) if self.faulty else None

    @property
    def unverified_could_decide(self) -> bool:
        """Whether unverified votes could change the winner. An older result only has their number."""
        at_most = dict.fromkeys(self.tally.votes, self.tally.unverified)
        return self.tally.could_change_with(self.unverified_voters or at_most)

    @property
    def is_final(self) -> bool:
        return self.poll.is_final

    @property
    def is_preview(self) -> bool:
        """Whether it is provisional only because its closing can still be undone."""
        return self.verdict.reasons == (PREVIEW,)

    def to_json(self) -> dict[str, Any]:
        poll, tally = self.poll, self.tally
        return {
            **times_as_json(poll),
            "state": self.state,
            "final": self.is_final,
            "question": poll.spec.question,
            "labels": poll.spec.choices,
            "votes": tally.votes,
            "leaders": tally.leaders,
            "ties": tally.ties,
            **dict.fromkeys(KINDS),
            **(tally.uncounted if self.source == HBASE else {}),
            "unverified_voters": self.unverified_voters,
            "unverified_could_decide": self.unverified_could_decide,
            "faulty": msgspec.to_builtins(self.faulty),
            "faulty_could_decide": self.faulty_could_decide,
            "doubts": self.doubts,
            "doubts_could_decide": self.doubts_could_decide,
            "source": self.source.lower(),
            "clocks_off_ms": self.clocks,
            "recorded_ms": poll.result.at_ms if poll.result else None,
            "ballots_sha256": poll.result.ballots_sha256 if poll.result else None,
            "verdict": self.verdict.to_json(),
        }


def times_as_json(poll: Poll) -> dict[str, Any]:
    return {
        "show": poll.show,
        "poll": poll.name,
        "opened_ms": poll.opened_ms,
        "closed_ms": poll.closed_ms,
        "round": poll.round,
        "rehearsal": poll.is_rehearsal,
        "votes_per_viewer": poll.spec.votes_per_viewer,
        "authenticated": poll.is_authenticated,
        "corrections": [correction._asdict() for correction in poll.corrections],
    }


def why_not_due(stores: Stores, poll: Poll, now_ms: int, zone: tzinfo | None = UTC) -> str:
    """The reason why the poll's window is not settled and over; empty if it is."""
    if HBASE in stores.failures:
        return f"HBase does not answer: {stores.failures[HBASE]}"
    if not stores.has_all_records:
        if not poll.closed or not poll.closed.is_certain:
            return _why_redis_is_needed(stores, poll, "closing", "close")
        if not poll.opened or (not poll.opened.is_certain and REDIS in poll.closed.unread):
            return _why_redis_is_needed(stores, poll, "opening", "open")
    if not poll.closed:
        return "the poll is not closed"
    if poll.closed.at_ms < poll.window.opened_ms:  # each store had only one of the two
        return f"the poll was closed before it was opened: correct that with {_set_time_command(stores, poll, 'close')}"
    return f"votes count until {format_time(poll.closed.at_ms, zone)}" if now_ms < poll.closed.at_ms else ""


def _why_redis_is_needed(stores: Stores, poll: Poll, mark: str, action: str) -> str:
    return (
        f"Redis may have the time of the {mark} ({stores.failures[REDIS]}): "
        f"start it, or state the time with {_set_time_command(stores, poll, action)}"
    )


def _set_time_command(stores: Stores, poll: Poll, action: str) -> str:
    return _command(stores, poll, action, "--at", "TIME")


def _command(stores: Stores, poll: Poll, action: str, *options: str) -> str:
    return program.command("poll", action, stores.argument, poll.name, "--round", str(poll.round), *options)


def record_result(
    stores: Stores,
    poll: Poll,
    clocks: Clocks,
    shipped: ShippingCheck,
    circumstances: Circumstances,
    *,
    as_counted: bool,
    arrived: Arrived | None = None,
) -> tuple[Verdict, Standing | None]:
    """Count a poll that is due, and record the result if no vote is missing. Raises HbaseUnavailable.

    Also returns a count that is held back. Doubts and accepted losses do not hold back one `as_counted`.
    """
    assert poll.opened and poll.closed
    if not (arrived or shipped.verdict.is_proved):
        return shipped.verdict, None
    count, verdict = count_and_compare(stores.hbase, poll, shipped, stores.open_polls(poll), arrived)
    if stores.copies[HBASE].keys() - in_hbase.read(stores.hbase, poll.show).keys():
        return Verdict.failed("the poll was deleted during the count"), None
    if not verdict.is_proved:
        return verdict, None
    off_ms = _clocks_off(poll, clocks)
    judgement = _judge(stores, poll, count, shipped, circumstances)
    objection = _why_times_are_wrong(stores, poll)
    if not (objection or as_counted):
        objection = _why_in_doubt(stores, poll, judgement, verdict.compared[1:], circumstances)
    if circumstances.is_preview:
        objection = objection or PREVIEW
    uncounted = count.unverified_voters, count.faulty
    if objection:
        verdict = Verdict.not_proved(objection, compared=verdict.compared)
        weighed = judgement.sentence, judgement.could_decide
        return verdict, Standing(poll, count.tally, verdict, "closed", off_ms, HBASE, *uncounted, True, *weighed)
    evidence = count.sha256, verdict.compared, off_ms, poll.marks, *uncounted, judgement.sentence
    result = FinalResult(poll.opened, poll.closed, count.tally, clocks.now_ms(), *evidence, judgement.could_decide)
    in_hbase.add_ballots(stores.hbase, poll.show, count.sha256, count.pieces)
    try:
        stores.decide(poll, poll.record(REHEARSED if poll.is_rehearsal else RESULT, result))
    except Conflict as conflict:
        return Verdict.not_proved(conflict.message), None
    return verdict, None


def _judge(
    stores: Stores, poll: Poll, count: Count, shipped: ShippingCheck, circumstances: Circumstances
) -> doubts.Judgement:
    def digests_of(doubt: doubts.Doubt) -> set[bytes] | None:
        if not circumstances.read_spool:
            return None
        return receivers.find_digests(stores.hbase, poll, shipped, circumstances.read_spool, doubt.node, doubt.periods)

    return doubts.judge(count, circumstances.doubts, digests_of)


def _why_times_are_wrong(stores: Stores, poll: Poll) -> str:
    """The reason why a round can have no result until one of its times is stated, with that command."""
    if not poll.opened_ms:
        return f"the poll was never opened: state the time with {_set_time_command(stores, poll, 'open')}"
    for later in stores.poll(poll.name, poll.spec).rounds:
        if later.round > poll.round and later.opened_ms and later.opened_ms < poll.window.closed_ms:
            move = _set_time_command(stores, poll, "close")
            return f"round {later.round} has taken over votes of this round: move the closing before it with {move}"
    return ""


def _why_in_doubt(
    stores: Stores, poll: Poll, judgement: doubts.Judgement, reservations: Sequence[str], circumstances: Circumstances
) -> str:
    """The reason why a complete count must wait for the operator, with the next steps. Empty if it need not."""
    reasons = list(_describe_losses(reservations))
    if judgement.could_decide:
        reasons.insert(0, judgement.sentence)
    if not reasons:
        return ""
    steps = [f"to record the result as counted, run {_command(stores, poll, 'result', AS_COUNTED)}"]
    for doubt in circumstances.doubts:
        _, end_ms = doubt.periods[0]
        if doubt.kind == doubts.OFF_AIR and doubt.kind in judgement.kinds and end_ms < poll.window.closed_ms:
            move = _command(stores, poll, "open", "--at", utc(end_ms))
            steps.insert(0, f"to leave out the votes from before it, run {move}")
    return f"{', and '.join(reasons)}: {'; '.join(steps)}"


def final_standing(poll: Poll, *unknowns: str) -> Standing:
    """The standing of a recorded result. It is not proved if votes may be missing, nor for a rehearsal."""
    assert poll.result
    result = poll.result
    rehearsal = (REHEARSAL,) if poll.is_rehearsal else ()
    verdict = Verdict(result.compared, unknowns=(*rehearsal, *_describe_losses(result.reservations), *unknowns))
    return Standing(
        poll,
        result.tally,
        verdict,
        poll.state(result.at_ms),
        result.clocks,
        HBASE,
        result.unverified_voters,
        result.faulty,
        is_held=poll.is_rehearsal,
        doubts=result.doubts,
        doubts_could_decide=result.doubts_could_decide,
    )


def _describe_losses(reservations: Sequence[str]) -> tuple[str, ...]:
    return tuple(f"votes may be missing: {why}" for why in reservations)


def provisional_standing(stores: Stores, poll: Poll, clocks: Clocks, verdict: Verdict) -> Standing:
    """The votes so far. `verdict` says why they are not final."""
    state, off_ms = poll.state(clocks.now_ms()), _clocks_off(poll, clocks)
    if HBASE not in stores.failures:
        with stores.recording_failure(HBASE):
            count = count_so_far(stores.hbase, poll, stores.open_polls(poll))
            return Standing(poll, count.tally, verdict, state, off_ms, HBASE, count.unverified_voters, count.faulty)
    if stores.client and poll.round == stores.poll(poll.name, poll.spec).round:
        with stores.recording_failure(REDIS):
            votes, unverified = (live_counts.read(stores.client, poll, verified=kind) for kind in (True, False))
            return Standing(poll, Tally(votes), verdict, state, off_ms, REDIS, unverified)
    raise NoStore(f"the votes cannot be counted: {stores.failures[HBASE]}")


def _clocks_off(poll: Poll, clocks: Clocks) -> dict[str, int]:
    return clocks.off_ms | {node: off_ms for _, mark in poll.marks for node, off_ms in mark.clocks.items()}
