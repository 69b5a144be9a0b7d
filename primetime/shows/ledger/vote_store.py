"""Stores votes on disk, partitioned by a hash of the user, because they may not fit in memory.

For 100 million users, a partition has 400,000 users and needs 150 MB.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

import orjson

from primetime.data.storage.counts.encoding import Ballot
from primetime.data.storage.counts.keys import vote_keys
from primetime.shows.ledger.disk_partitions import DiskPartitions


class Vote(NamedTuple):
    """A user's vote for a place of a poll: the value in Redis, and the correct value from HBase. None: missing.

    Votes without a valid token are stored separately. One counts only if its place has no vote with a valid token.
    """

    show: str
    poll: str
    user: str
    verified: bool
    place: int
    redis: str | None
    hbase: str | None

    @property
    def keys(self) -> tuple[str, str]:
        """The Redis keys of the poll's votes and of their tally."""
        return vote_keys(self.show, self.poll, self.verified, self.place)

    @property
    def choice(self) -> str | None:
        """The choice according to HBase."""
        return None if self.hbase is None else self.hbase.split(":", 2)[2]


class Ballots:
    """Collects votes on disk until all are known."""

    def __init__(self, parts: DiskPartitions) -> None:
        self._parts = parts

    def cast(self, show: str, poll: str, user: str, ballot: Ballot, *, verified: bool = True, place: int = 1) -> None:
        """Add a vote from HBase."""
        self._record(user, (show, poll, user, verified, place, ballot))

    def counted(self, show: str, poll: str, user: str, text: str, *, verified: bool = True, place: int = 1) -> None:
        """Add a vote from Redis."""
        self._record(user, (show, poll, user, verified, place, text))

    def _record(self, user: str, entry: tuple[str, str, str, bool, int, Ballot | str]) -> None:
        self._parts.keep(user.encode(), orjson.dumps(entry))

    def votes(self) -> Iterator[list[Vote]]:
        """All votes, each once, one partition of users at a time."""
        for lines in self._parts:
            redis: dict[tuple[str, str, str, bool, int], str] = {}
            hbase: dict[tuple[str, str, str, bool, int], Ballot] = {}
            for show, poll, user, verified, place, vote in map(orjson.loads, lines):
                key = show, poll, user, verified, place
                if type(vote) is str:
                    redis[key] = vote
                else:
                    hbase[key] = max(tuple(vote), hbase.get(key, (-1, "", "")))
            for show, poll, user, verified, place in list(hbase):
                if verified:
                    hbase.pop((show, poll, user, False, place), None)
            yield [Vote(*key, redis.get(key), _redis_value(hbase.get(key))) for key in sorted(redis.keys() | hbase)]


def _redis_value(ballot: Ballot | None) -> str | None:
    """A vote in Redis' format."""
    return None if ballot is None else f"{ballot[0]}:{ballot[1]}:{ballot[2]}"
