"""The warehouse's table `poll_results`, a copy of the final results."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from primetime.data.storage.polls.records import Records, parse_polls

if TYPE_CHECKING:
    import psycopg

_INSERT = """INSERT INTO poll_results
VALUES (%s, %s, %s, %s, %s, to_timestamp(%s::bigint / 1000.0), to_timestamp(%s::bigint / 1000.0), %s)
ON CONFLICT DO NOTHING"""
_SET_NUMBER = "UPDATE poll_results SET votes_per_viewer = %s WHERE show_id = %s AND poll = %s"
_HAS_NUMBER = "SELECT 1 FROM pg_attribute WHERE attrelid = 'poll_results'::regclass AND attname = 'votes_per_viewer'"


def copy_results(postgres: psycopg.Connection[Any], records: Records) -> bool:
    """Store each poll's latest final result. Return False if the warehouse is too old for one of them."""
    if not _has_table(postgres):
        return False
    has_votes_per_viewer = postgres.execute(_HAS_NUMBER).fetchone()
    is_complete = True
    with postgres.transaction():
        for (show, name), latest in parse_polls(records).items():
            poll = next((poll for poll in reversed(latest.rounds) if poll.is_final), latest)
            if not (poll.result and poll.is_final):
                continue
            if poll.spec.votes_per_viewer > 1 and not has_votes_per_viewer:
                is_complete = False
                continue
            postgres.execute("DELETE FROM poll_results WHERE show_id = %s AND poll = %s", [show, name])
            poll_columns = poll.opened_ms, poll.closed_ms, poll.result.ballots_sha256
            for choice, votes in poll.result.tally.votes.items():
                postgres.execute(_INSERT, [show, name, choice, poll.spec.choices[choice], votes, *poll_columns])
            if poll.spec.votes_per_viewer > 1:
                postgres.execute(_SET_NUMBER, [poll.spec.votes_per_viewer, show, name])
    return is_complete


def remove_show(postgres: psycopg.Connection[Any], show: str) -> None:
    if _has_table(postgres):
        postgres.execute("DELETE FROM poll_results WHERE show_id = %s", [show])


def _has_table(postgres: psycopg.Connection[Any]) -> bool:
    return postgres.execute("SELECT to_regclass('poll_results')").fetchone() != (None,)
