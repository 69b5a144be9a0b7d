"""Reads how far Redis has counted. It is a witness of events that HBase never got."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from sys import intern

import orjson
import redis

from primetime.core import program
from primetime.core.shows.count_gaps import SELF_REPAIR, TIMES, describe
from primetime.core.terminal.visible import visible
from primetime.data.storage.counts import basis
from primetime.data.storage.counts.keys import POLL_GAP
from primetime.data.storage.polls import in_redis
from primetime.data.storage.polls.records import Records, latest_polls, parse_polls
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.spool.segment_stream import POSITION
from primetime.data.storage.tables import spool_records
from primetime.data.storage.tables.spool_records import SpoolRecord
from primetime.shows.ledger.segment_status import BAD_POSITION, COUNT_GAP, Account, Discrepancy
from primetime.shows.ledger.spool_survey import SurveyedSpool

SCAN_COUNT = 5000  # keys; Redis does nothing else for some milliseconds
# Every past spool has positions. As one text, they are parsed much faster than as single values.
_SCAN_SCRIPT = """#!lua flags=no-writes
local page, values = redis.call('SCAN', ARGV[1], 'MATCH', ARGV[2] .. '*', 'COUNT', ARGV[3]), {}
for _, key in ipairs(page[2]) do values[key:sub(#ARGV[2] + 1)] = redis.call('MGET', key)[1] or '' end
return {page[1], cjson.encode(values)}
"""


@dataclass(frozen=True)
class RedisProgress:
    """Redis' `positions` by source and `totals` by show. `error` has the reason if Redis was not read."""

    positions: dict[str, str] = field(default_factory=dict)
    totals: dict[str, int] = field(default_factory=dict)
    gaps: Sequence[Discrepancy] = ()
    error: str = ""
    spools: dict[str, SpoolRecord] = field(default_factory=dict)  # recorded while HBase was out of reach

    @cached_property
    def last_segments(self) -> dict[str, int]:
        """The last segment of each source of which Redis has read something."""
        numbers = {}
        for position in set(self.positions.values()):
            if match := POSITION.fullmatch(position):
                number, offset = map(int, match.groups())
                numbers[position] = number if offset else number - 1
        return {source: numbers[position] for source, position in self.positions.items() if position in numbers}

    def count_backlog(self, accounts: Sequence[Account]) -> int:
        """The stored events of the segments in spools that Redis has not begun."""
        return sum(
            account.row.stored
            for account in accounts
            if account.node and account.segment.number > self.last_segments.get(account.segment.source, 0)
        )

    def problems(self, spools: Sequence[SurveyedSpool]) -> Iterator[Discrepancy]:
        """Positions that no sink can have written, and gaps in the counts."""
        last = {source: number for spool in spools for source, number in spool.last.items()}
        to_check = (source for source in self.positions if source in last or source not in self.last_segments)
        for source in sorted(to_check):
            position = self.positions[source]
            number, _, offset = position.partition(":")
            if not (number.isdecimal() and offset.isdecimal() and int(number) > 0):
                reason = f"Redis' position is {position!r}: correct it with {_repair_command()}"
                yield Discrepancy(BAD_POSITION, f"position:{source}", reason)
            elif source in last and (int(number), int(offset)) > (last[source] + 1, 0):
                reason = f"Redis' position is {position}, but the spool ends at {last[source]}"
                yield Discrepancy(BAD_POSITION, str(SegmentId(source, int(number))), reason)
        yield from self.gaps


def read(client: redis.Redis | None) -> RedisProgress:
    if client is None:
        return RedisProgress()
    try:
        positions = read_positions(client)
        gaps = list(_read_gaps(client))
        totals = {show: int(text) for show, text in _scan_values(client, "total:") if text.isdecimal()}
        records = client.hgetall(spool_records.IN_REDIS)
    except redis.RedisError as error:
        return RedisProgress(error=str(error) or type(error).__name__)
    spools = {str(name): spool_records.decode(str(text).encode()) for name, text in records.items()}
    return RedisProgress(positions, totals, gaps, spools=spools)


def _read_gaps(client: redis.Redis) -> Iterator[Discrepancy]:
    for key in client.scan_iter("gap:*", count=SCAN_COUNT):
        source = str(key).removeprefix("gap:")
        if source.startswith(POLL_GAP):  # find_poll_gaps reports it
            continue
        for start, end in client.hgetall(f"gap:{source}").items():
            reason = f"Redis lacks {start!s} to {end!s}, which has left the spool: {SELF_REPAIR}"
            yield Discrepancy(COUNT_GAP, source, reason)


def find_poll_gaps(client: redis.Redis, records: Records) -> list[Discrepancy]:
    """The polls that Redis has counted by other times than those in its own and in these records."""
    try:
        polls = [poll for poll in latest_polls(parse_polls(in_redis.read(client) | records)) if not poll.result]
        readings = basis.read(client, polls).polls if polls else {}
    except redis.RedisError:  # `read` reports that
        return []
    names = [f"{POLL_GAP}{show}:{poll}" for (show, poll), reading in readings.items() if reading.gap == TIMES]
    return [Discrepancy(COUNT_GAP, visible(name), describe(TIMES)) for name in names]


def read_positions(client: redis.Redis) -> dict[str, str]:
    return {source: intern(text) for source, text in _scan_values(client, "position:") if "deadletter-" not in source}


def _scan_values(client: redis.Redis, prefix: str) -> Iterator[tuple[str, str]]:
    cursor = ""
    while cursor != "0":
        cursor, values = client.eval(_SCAN_SCRIPT, 0, cursor or "0", prefix, SCAN_COUNT)
        yield from orjson.loads(values).items()


def _repair_command() -> str:
    return program.command("ledger", "reconcile", "--apply")
