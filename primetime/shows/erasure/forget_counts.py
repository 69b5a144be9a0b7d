"""Takes forgotten viewers out of Redis by subtraction. A recount would have to stop the live counts of all shows."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import Any

import orjson
import redis

from primetime.core.errors import PrimetimeError
from primetime.core.event import digest
from primetime.core.poll_spec import place_of
from primetime.data.storage.classify import Rejected, kind, select, stated_place
from primetime.data.storage.counts import past
from primetime.data.storage.counts.encoding import Ballot, places_in, vote_of
from primetime.data.storage.counts.keys import parse_vote_key, vote_keys
from primetime.data.storage.counts.scripts import script_text
from primetime.data.storage.polls import in_redis
from primetime.data.storage.polls.records import Windows, parse_windows
from primetime.data.storage.spool.segment_stream import QUARTER_MS
from primetime.data.storage.tables.forgotten import ForgottenViewers
from primetime.shows.erasure.forget_viewer import StoredEvent
from primetime.shows.ledger import reconcile
from primetime.shows.ledger.recount_from_hbase import is_void
from primetime.shows.ledger.redis_progress import read_positions
from primetime.shows.ledger.uncounted_events import Event, PendingEvents

SUBTRACTED = "forgetting"  # a set of `<show>:<viewer's hash>`, so that a repeated run subtracts nothing twice
AT_ONCE = 1000


class LiveCounts:
    """Create it before the shippers get the new list: they then drop the events that Redis has not counted yet."""

    def __init__(self, client: redis.Redis, collectors: reconcile.Collectors) -> None:
        self._client = client
        self._since_ms = min((spool.at_ms for spool in collectors.survey({})), default=reconcile.NEVER_MS)
        self._pending = PendingEvents(collectors.pending(read_positions(client)))

    def subtract(self, viewers: Collection[str], events: Sequence[StoredEvent], listed: ForgottenViewers) -> None:
        """Remove the viewers' ballots, and their events from the counts. Call it before these leave HBase."""
        by_viewer = defaultdict[tuple[str, str], list[StoredEvent]](list)
        for event in filter(self._was_counted, events):
            by_viewer[event.show, event.viewer].append(event)
        shows = {show for show, _ in by_viewer}
        past_since = {show: past.since_ms(self._client, show) for show in shows}
        windows = parse_windows(in_redis.read(self._client))
        requests: list[dict[str, Any]] = [_removal(key, viewer) for key, viewer in find_ballots(self._client, viewers)]
        for (show, viewer), own_events in by_viewer.items():
            request = {
                "show": show,
                "done": SUBTRACTED,
                "hash": f"{show}:{listed.hash(viewer).hex()}",
                "fields": [f"{fields['pos_ms'] // 1000}:{kind(fields)}" for _, fields in _parse_events(own_events)],
                "past_choices": _choices(own_events, windows, past_since[show]) if past_since[show] else [],
            }
            requests.append(request)
        _send(self._client, requests)

    def finish(self, viewers: Collection[str], listed: ForgottenViewers) -> None:
        """Call it when HBase no longer has events of these viewers."""
        hashes = {listed.hash(viewer).hex() for viewer in viewers}
        entries = [entry for entry in self._client.sscan_iter(SUBTRACTED) if entry.partition(":")[2] in hashes]
        if entries:
            self._client.srem(SUBTRACTED, *entries)

    def _was_counted(self, event: StoredEvent) -> bool:
        first_ms = min(event.receipts_ms)
        if event.identity not in self._pending and first_ms < self._since_ms:
            return True
        asked = Event(event.show, event.identity, event.body), first_ms // QUARTER_MS
        return any(reconcile.already_counted(self._client, [asked]))


def find_ballots(client: redis.Redis, viewers: Collection[str]) -> Iterator[tuple[str, str]]:
    """Yield (key, viewer) for each ballot that Redis has of these viewers."""
    names = list(viewers)
    for key in client.scan_iter("vote:*", count=AT_ONCE):
        for first in range(0, len(names), AT_ONCE):
            some = names[first : first + AT_ONCE]
            yield from ((str(key), name) for name, ballot in zip(some, client.hmget(key, some), strict=True) if ballot)


def remove_ballots(client: redis.Redis, listed: ForgottenViewers) -> None:
    """Remove the ballots of viewers of whom only the hashes are known. It reads the name of every voter."""
    for key in client.scan_iter("vote:*", count=AT_ONCE) if listed.hashes else ():
        voters = (str(name) for name, _ in client.hscan_iter(key, count=AT_ONCE))
        _send(client, [_removal(key, name) for name in voters if listed.hash(name) in listed.hashes])


def _removal(key: str, viewer: str) -> dict[str, Any]:
    return {"viewer": viewer, "keys": vote_keys(*parse_vote_key(key))}


def _send(client: redis.Redis, requests: Sequence[dict[str, Any]]) -> None:
    script = client.register_script(script_text("subtract.lua"))
    for first in range(0, len(requests), AT_ONCE):
        pipe = client.pipeline(transaction=False)
        for request in requests[first : first + AT_ONCE]:
            script(args=[orjson.dumps(request)], client=pipe)
        if not all(pipe.execute()):
            raise PrimetimeError("another command is reconciling the counts", hint="run this one again after it")


def _parse_events(events: Sequence[StoredEvent]) -> Iterator[tuple[StoredEvent, dict[str, Any]]]:
    for event in events:
        fields = select(event.body)
        if not isinstance(fields, Rejected):
            yield event, fields


def _choices(events: Sequence[StoredEvent], windows: Windows, past_since_ms: int | None) -> list[tuple[str, str]]:
    """(tally, choice) for each counted vote of one viewer, in a show whose ballots Redis no longer has."""
    by_place = defaultdict[tuple[str, int], list[tuple[bool, Ballot]]](list)
    for event, fields in _parse_events(events):
        vote = vote_of(fields, event.body) if kind(fields) == "vote" else None
        if vote and not is_void(event.show, event.body, event.receipts_ms, windows, past_since_ms):
            place = place_of(stated_place(fields), places_in(windows, event.show, vote[0]))
            by_place[vote[0], place].append((event.identity == digest(event.body), vote[2]))
    winners = [(poll, *max(ballots)) for (poll, _), ballots in by_place.items()]  # a verified ballot beats all others
    return [(vote_keys(events[0].show, poll, verified)[1], ballot[2]) for poll, verified, ballot in winners]
