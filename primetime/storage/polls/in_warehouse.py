"""The warehouse's table `poll_results`, a copy of the final results."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from primetime.storage.polls.records import Records, parse_polls

if TYPE_CHECKING:
    import psycopg

_INSERT = """INSERT INTO poll_results
VALUES (%s, %s, %s, %s, %s, to_timestamp(%s::bigint / 1000.0), to_timestamp(%s::bigint / 1000.0), %s)
ON CONFLICT DO NOTHING"""


def copy_results(postgres: psycopg.Connection[Any], records: Records) -> bool:
    """Store each poll's latest final result. False for a warehouse of version 0.3.0, which lacks the table."""
    if not _has_table(postgres):
        return False
    with postgres.transaction():
        for (show, name), latest in parse_polls(records).items():
            poll = next((poll for poll in reversed(latest.rounds) if poll.result), latest)
            if poll.result:
                postgres.execute("DELETE FROM poll_results WHERE show_id = %s AND poll = %s", [show, name])
                common = poll.opened_ms, poll.closed_ms, poll.result.ballots_sha256
                for choice, votes in poll.result.tally.votes.items():
                    postgres.execute(_INSERT, [show, name, choice, poll.spec.choices[choice], votes, *common])
    return True


def remove_show(postgres: psycopg.Connection[Any], show: str) -> None:
    if _has_table(postgres):
        postgres.execute("DELETE FROM poll_results WHERE show_id = %s", [show])


def _has_table(postgres: psycopg.Connection[Any]) -> bool:
    return postgres.execute("SELECT to_regclass('poll_results')").fetchone() != (None,)
