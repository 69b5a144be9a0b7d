"""Reads and writes a show's records of polls in HBase and Redis. One of the two is enough."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from contextvars import copy_context
from functools import cached_property, lru_cache, partial

import redis

from primetime.core.errors import PrimetimeError
from primetime.core.poll_spec import PollSpec
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls import in_hbase, in_redis
from primetime.data.storage.polls.records import (
    CLOSED,
    OPENED,
    REVISION,
    Mark,
    Poll,
    Records,
    parse_polls,
    record,
    split_key,
)

HBASE, REDIS = "HBase", "Redis"
_HIDDEN_RECORD_ERROR = "the record is hidden by a deletion: this machine's clock is behind"


class NoStore(PrimetimeError):
    """The stores that a command needs have not answered."""


class Conflict(PrimetimeError):
    """Another command has written this revision of the poll first."""


class Stores:
    """A show's poll records in HBase and Redis. A store with an error in `failures` is skipped until `load`."""

    def __init__(
        self,
        show: str,
        connect: Callable[[], Hbase],
        client: redis.Redis | None,
        runs_beside: Callable[[Poll, str], bool] = lambda poll, name: False,
        argument: str = "",
    ) -> None:
        self.show = show
        self.argument = argument or show  # names the show in a command
        self.client = client
        self._connect = connect
        self._runs_beside = runs_beside
        self.failures: dict[str, str] = {}
        self.copies: dict[str, Records] = {}  # of the stores that could be read

    @cached_property
    def hbase(self) -> Hbase:
        return self._connect()

    @property
    def records(self) -> Records:
        return self.copies.get(REDIS, {}) | self.copies.get(HBASE, {})

    @property
    def has_all_records(self) -> bool:
        return HBASE in self.copies and (not self.client or REDIS in self.copies)

    def poll(self, name: str, declared: PollSpec) -> Poll:
        return parse_polls(self.records).get((self.show, name)) or Poll(self.show, name, declared)

    def open_polls(self, counted: Poll) -> Callable[[str, object, int], bool]:
        """A test whether a vote for a poll and a choice at a time belongs to that poll, and so not to `counted`.

        It does while that poll is open, and afterwards if it is valid there: viewers with a delayed picture vote late.
        Beside a real round, a rehearsal has no late votes. For a poll without any other mark, `runs_beside` decides.
        """
        windows = {}
        rehearsals = {}
        for poll in parse_polls(self.records).values():
            rehearsals[poll.name] = [each.window for each in poll.rounds if each.is_rehearsal]
            rounds = [each for each in poll.rounds if counted.is_rehearsal or not each.is_rehearsal]
            if rounds:
                windows[poll.name] = [each.window for each in rounds]
        runs_beside = lru_cache(1024)(partial(self._runs_beside, counted))

        def is_open(name: str, choice: object, at_ms: int) -> bool:
            for window in windows.get(name, ()):
                is_late_vote = 0 < window.opened_ms <= at_ms and choice in window.choices
                if is_late_vote or window.includes(at_ms):
                    return True
            if any(window.includes(at_ms) for window in rehearsals.get(name, ())):
                return True
            return name not in windows and runs_beside(name)

        return is_open

    def refreshed(self, poll: Poll) -> Poll:
        """The same round, with the records that were saved or copied since."""
        return next((new for new in self.poll(poll.name, poll.spec).rounds if new.round == poll.round), poll)

    def next_revision(self, poll: Poll) -> int:
        names = (name.partition("-") for _, of_poll, name in map(split_key, self.records) if of_poll == poll.name)
        return 1 + max((int(number) for kind, _, number in names if kind == REVISION), default=0)

    def require_hbase(self) -> None:
        if HBASE in self.failures:
            raise NoStore(f"a correction or a new round needs HBase ({self.failures[HBASE]})", hint="start it")

    def decide(self, poll: Poll, new: Records) -> None:
        """Add records as the poll's next revision. Raises Conflict if that exists by now, and NoStore."""
        claim = record(poll.show, poll.name, f"{REVISION}-{self.next_revision(poll)}", secrets.token_hex(8))
        [(key, own)] = claim.items()
        with self.recording_failure(HBASE):
            if not new.keys() & in_hbase.read(self.hbase, self.show).keys():  # version 0.4.0 claims no revision
                in_hbase.add_unless(self.hbase, new | claim, key)
            self.copies[HBASE] = in_hbase.read_again(self.hbase, self.show)
            if not (new | claim).keys() & self.copies[HBASE].keys():
                raise PrimetimeError(_HIDDEN_RECORD_ERROR)
        self.require_hbase()
        if self.copies[HBASE].get(key) != own:
            raise Conflict("another command has changed the poll meanwhile", hint="look at it with poll result")
        self.save(new)

    def sync(self) -> None:
        """Copy the records that only one store has."""
        self.save({})

    def load(self) -> None:
        """Read both stores at once. Raises NoStore."""
        self.failures, self.copies = {}, {}
        with ThreadPoolExecutor(1) as pool:
            of_redis = pool.submit(copy_context().run, in_redis.read, self.client, self.show) if self.client else None
            with self.recording_failure(HBASE):
                self.copies[HBASE] = in_hbase.read(self.hbase, self.show)
        if of_redis:
            with self.recording_failure(REDIS):
                self.copies[REDIS] = of_redis.result()
        self._require_any_store()

    def save(self, new: Records) -> None:
        """Add records, and copy those that only one store has. Raises NoStore if no store has taken `new`."""
        records = new | self.records
        if self.client and (missing := self._missing(REDIS, records)):  # first: the live counts must know in time
            with self.recording_failure(REDIS):
                in_redis.add(self.client, missing, _orders_in(new, records))
                self.copies[REDIS] |= missing
        if missing := self._missing(HBASE, records):
            with self.recording_failure(HBASE):
                in_hbase.add(self.hbase, missing)
                self.copies[HBASE] = in_hbase.read_again(self.hbase, self.show)
                if self._missing(HBASE, records).keys() - self.copies[HBASE].keys():
                    raise PrimetimeError(_HIDDEN_RECORD_ERROR)
        if new:
            self._require_any_store()

    @contextmanager
    def recording_failure(self, store: str) -> Iterator[None]:
        """Note an error of a store instead of raising it."""
        try:
            yield
        except (PrimetimeError, redis.RedisError) as error:
            self.failures[store] = error.message if isinstance(error, PrimetimeError) else str(error)

    def close(self) -> None:
        if "hbase" in vars(self):
            self.hbase.close()
        if self.client:
            self.client.close()

    def _missing(self, store: str, records: Records) -> Records:
        """The records that a store lacks, openings first: a stored closing implies the openings read before it."""
        return (
            {} if store in self.failures else dict(sorted(records.items() - self.copies[store].items(), reverse=True))
        )

    def _require_any_store(self) -> None:
        if not self.copies.keys() - self.failures.keys():
            causes = "; ".join(f"{store}: {cause}" for store, cause in self.failures.items())
            raise NoStore(f"no store for polls answers ({causes})", hint="start one, then run the command again")


def _orders_in(new: Records, records: Records) -> list[tuple[Poll, str, Mark]]:
    """The `new` marks that have moved the window of a poll's latest round. An opening includes its closing."""
    latest = parse_polls(records)
    orders = []
    for key, added in parse_polls(new).items():
        poll = latest[key]
        if poll.round != added.round or poll.result:
            continue
        if added.opened and added.opened == poll.opened:
            orders.append((poll, OPENED, added.opened))
        elif added.closed and added.closed == poll.closed:
            orders.append((poll, CLOSED, added.closed))
    return orders
