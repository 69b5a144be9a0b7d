"""The polls of a report. They agree with `poll result`."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls.records import Mark, Poll, parse_polls
from primetime.shows.polls.count.completeness import periods_with_votes
from primetime.shows.polls.count.counting import Count
from primetime.shows.polls.stores import HBASE, Stores
from primetime.shows.polls.vote_results import Result, spec_of
from primetime.topology import Topology

Period = tuple[int | None, int | None]  # from and until, in epoch ms


def settle(
    live: Sequence[Result],
    stores: Stores,
    topology: Topology,
    period: Period,
    count: Callable[[Poll], dict[str, int]] | None = None,
) -> list[Result]:
    """Replace Redis' tallies if they have a gap, or where times decide: a poll's own, or the requested ones."""
    results = {result.poll: result for result in live}
    recorded = {poll.name: poll for poll in parse_polls(stores.records).values()}
    for name in {*results, *recorded}:
        spec = recorded[name].spec if name in recorded else spec_of(topology, name)
        if spec is None:
            continue
        result = replace(results.get(name, Result(name, {}, {})), question=spec.question, labels=spec.choices)
        opened, closed = (Mark(at_ms, spec) if at_ms else None for at_ms in period)
        poll = recorded.get(name) or Poll(stores.show, name, spec, opened, closed)
        if poll.result:
            result = replace(result, votes=poll.result.tally.votes, basis="final", gap="")
        elif (poll.opened or poll.closed or result.gap) and HBASE not in stores.failures:
            with stores.recording_failure(HBASE):
                votes = count(poll) if count else votes_in_window(stores.hbase, poll)
                unrecorded = "period" if any(period) else "stored"
                result = replace(result, votes=votes, basis="provisional" if name in recorded else unrecorded, gap="")
        results[name] = replace(result, basis="rehearsal") if poll.is_rehearsal else result
    return [results[name] for name in sorted(results)]


def votes_in_window(hbase: Hbase, poll: Poll) -> dict[str, int]:
    """The choices that have votes so far."""
    periods = [poll.window[:2]] if poll.window.opened_ms < poll.window.closed_ms else []
    if poll.earlier:  # a repeated vote is known by its first receipt
        periods = list(periods_with_votes(hbase, poll))
    tally = Count(hbase, poll, periods, only_votes=True).tally
    return {choice: votes for choice, votes in tally.votes.items() if votes}
