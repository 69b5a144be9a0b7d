"""The poll in which the room votes: the one that was opened or closed last, or else the first."""

import threading
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from dataclasses import replace
from enum import Enum
from functools import partial
from typing import Any

import redis

from primetime.core.errors import PrimetimeError
from primetime.core.poll_spec import LIVE, PollSpec
from primetime.data.storage.counts import basis
from primetime.data.storage.counts.keys import vote_keys
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls import in_hbase, in_redis
from primetime.data.storage.polls.records import Poll, Records, parse_polls
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.redis import client_of
from primetime.inventory.model import Inventory
from primetime.inventory.records import guard_record
from primetime.shows.polls.vote_results import ROOM, room_spec
from primetime.shows.stage.cue_script import now_ms
from primetime.topology import Topology
from primetime.topology.abilities import Ability
from primetime.workflows.control.store_reader import StoreReader

REDIS_S = 0.25
HBASE_S = 2.0
TIMEOUT_S = 2.0
SCAN_BALLOTS = 10_000  # in one request
_NOTING = threading.Lock()

type _Round = tuple[str, int | None]  # poll, and time of the opening


class Voters(Enum):
    """Kinds of voters, with the pattern of their names."""

    PHONES = "phone-*"  # of the room
    BURST = "viewer-*"


class Room:
    """Its methods return the last reading at once, and start the next one. Simulated phones vote only if it `is_demo`.

    An opening voids earlier votes, so a room whose page can open polls `needs_opening` before it takes any.
    """

    def __init__(
        self,
        show: str,
        specs: Mapping[str, PollSpec],
        client: redis.Redis | None = None,
        hbase: Hbase | None = None,
        *,
        needs_opening: bool = False,
        is_demo: bool = False,
    ) -> None:
        self.show = show
        self.specs = specs
        self.is_demo = is_demo
        self._voting_states = ("open", "closing") if needs_opening else ("unopened", "open", "closing")
        self._from_redis: Records = {}
        self._from_hbase: Records = {}
        self._live: dict[tuple[str, int], basis.Reading] = {}  # by poll and round
        self._written: dict[str, Poll] = {}  # by this page, until a reading has it too
        self._client = client
        self._began_ms = now_ms()
        self.since_ms = self._began_ms  # the start or the last reset
        self._voters: dict[_Round, frozenset[Voters]] = {}
        self._scanned: set[_Round] = set()
        self._counted: set[_Round] = set()
        self._redis = StoreReader(partial(self._read_redis, client), REDIS_S) if client else None
        self._hbase = StoreReader(partial(self._read_hbase, hbase), HBASE_S) if hbase else None
        self._readers = [reader for reader in (self._hbase, self._redis) if reader]

    @property
    def is_known(self) -> bool:
        """Whether a store has answered since the start or the last reset."""
        return not self._readers or any(reader.has_read for reader in self._readers)

    def store_answers(self) -> bool:
        """Whether the last reading of HBase has succeeded."""
        if not self._hbase:
            return True
        self._hbase.start_if_due()
        return self._hbase.answers

    def refresh(self) -> None:
        """Read both stores now. One that has just failed is left to the background, so that no key waits for it."""
        for reader in self._readers:
            if not reader.has_failed:
                reader.read()
        poll = self.current()
        if self._client and self._is_inherited(poll) and not poll.result:
            with suppress(redis.RedisError):
                self._scan_voters(self._client, poll)

    def start_over(self) -> None:
        """Forget all readings after a reset, and take new ones."""
        with ExitStack() as stack:
            for reader in self._readers:
                stack.enter_context(reader.restarting())
            self._from_redis = {}
            self._from_hbase = {}
            self._live = {}
            self._written = {}
            self.since_ms = now_ms()
        self.refresh()

    def current(self) -> Poll:
        return max(self._polls(), key=lambda poll: poll.opened_ms or poll.closed_ms or 0)

    def next_poll(self) -> Poll | None:
        """The first poll that was never opened or closed."""
        return next((poll for poll in self._polls() if not poll.marks), None)

    def note_written(self, poll: Poll) -> None:
        """Note an opening or closing of this page, which counts even if the stores fail right after it."""
        self._written = self._written | {poll.name: poll}

    def voters(self, poll: Poll) -> frozenset[Voters]:
        """The kinds of voters in a round. Phones are left out once it is counted, and assumed if nobody can tell."""
        voters = self._voters.get(_round(poll), frozenset())
        if poll.result or _round(poll) in self._counted:
            return voters - {Voters.PHONES}
        is_unknown = self._client and self._is_inherited(poll) and _round(poll) not in self._scanned
        return voters | {Voters.PHONES} if is_unknown else voters

    def note_voters(self, poll: Poll, kind: Voters) -> None:
        with _NOTING:
            self._voters[_round(poll)] = self._voters.get(_round(poll), frozenset()) | {kind}

    def note_counted(self, poll: Poll) -> None:
        """Note that a round has had its result, even if that cannot become final."""
        self._counted.add(_round(poll))

    def _is_inherited(self, poll: Poll) -> bool:
        """Whether a round is older than this page, which has therefore not seen all of its votes."""
        return poll.opened_ms is not None and poll.opened_ms < self._began_ms

    def _scan_voters(self, client: redis.Redis, poll: Poll) -> None:
        keys = [vote_keys(self.show, poll.name, verified)[0] for verified in (True, False)]
        for kind in set(Voters) - self._voters.get(_round(poll), frozenset()):
            if any(next(client.hscan_iter(key, kind.value, SCAN_BALLOTS), None) for key in keys):
                self.note_voters(poll, kind)
        self._scanned.add(_round(poll))

    def specs_in_force(self) -> dict[str, PollSpec]:
        """The polls as their openings have fixed them, whatever the topology says now."""
        return {poll.name: poll.spec for poll in self._polls()}

    def takes_votes(self, name: str) -> bool:
        """Whether a vote would count now. Other polls than the room's, such as the clip's, have no window."""
        return all(poll.state(now_ms()) in self._voting_states for poll in self._polls() if poll.name == name)

    def opened_ms(self, name: str) -> int | None:
        """A poll's opening. For phones, the clip's polls open with the page, and again with each reset."""
        return next((poll.opened_ms for poll in self._polls() if poll.name == name), self.since_ms)

    def takes_invented_votes(self) -> bool:
        return self.is_demo and self.current().state(now_ms()) == "open"

    def answer(self, poll: Poll | None = None, *, has_token: bool) -> dict[str, Any]:
        """The current poll, as collectors serve it. It stays readable while they are down."""
        poll = poll or self.current()
        poll = replace(poll, spec=replace(poll.spec, preview=True))  # the room reads the question before the opening
        live = self._live.get((poll.name, poll.round))
        answer = poll.answer(now_ms(), live.votes if live and not live.gap else None, has_token=has_token)
        takes_votes = answer["state"] in self._voting_states
        hidden = {"votes": None} if answer["state"] == "unopened" and not takes_votes else {}  # the opening voids them
        return {**answer, **hidden, "takes_votes": takes_votes, "takes_invented_votes": self.takes_invented_votes()}

    def on_screen(self, poll: Poll | None = None) -> dict[str, Any]:
        """The current poll with its `total`. Voters see the screen, so counts that are not live wait for the closing.

        A list of choices shows its counts, as in version 0.3.0. With `has_gap`, the total is unknown.
        """
        poll = poll or self.current()
        answer = self.answer(poll, has_token=True)
        spec = poll.spec
        is_shown = spec.is_plain or spec.counts == LIVE or answer["state"] in ("closed", "final")
        votes = answer["votes"]
        live = self._live.get((poll.name, poll.round))
        has_gap = bool(live and live.gap) and votes is None and (answer["takes_votes"] or bool(poll.marks))
        return answer | {
            "has_gap": has_gap,
            "total": sum(votes.values()) if votes else 0,
            "votes": votes if is_shown else None,
            "is_demo": self.is_demo,
            "is_complete": bool(poll.result and not poll.result.reservations),
        }

    def _polls(self) -> list[Poll]:
        for reader in self._readers:
            reader.start_if_due()
        recorded = parse_polls(self._from_redis | self._from_hbase)
        polls = [recorded.get((self.show, name)) or Poll(self.show, name, spec) for name, spec in self.specs.items()]
        return [self._written.get(poll.name, poll).current(now_ms()) for poll in polls]

    def _read_redis(self, client: redis.Redis) -> None:
        self._from_redis = in_redis.read(client, self.show)
        self._drop_written()
        poll = self.current()
        self._live = {(poll.name, poll.round): basis.read(client, [poll]).polls[poll.show, poll.name]}

    def _read_hbase(self, hbase: Hbase) -> None:
        self._from_hbase = in_hbase.read(hbase, self.show)
        self._drop_written()

    def _drop_written(self) -> None:
        recorded = parse_polls(self._from_redis | self._from_hbase)
        for name, written in self._written.items():
            read = recorded.get((self.show, name))
            if read and (read.round, len(read.marks)) >= (written.round, len(written.marks)):
                self._written = {other: poll for other, poll in self._written.items() if other != name}


def _round(poll: Poll) -> _Round:
    return poll.name, poll.opened_ms


def room_of(inventory: Inventory, show: str) -> Room:
    """The room votes without a login, so it gets the declared polls only on local hosts."""
    topology = inventory.topology
    is_local = topology.can(Ability.RUN_HERE)
    declared = topology.poll_specs if is_local else {}
    hbase = hbase_of(inventory, TIMEOUT_S, keep_silent=True) if topology.in_group("hbase_thrift") else None
    specs = declared or {ROOM: room_spec(topology.brand.texts)}
    can_open = bool(hbase) and is_local
    return Room(
        show,
        specs,
        client_of(inventory, TIMEOUT_S),
        hbase,
        needs_opening=can_open,
        is_demo=can_open and _is_demo(topology),
    )


def _is_demo(topology: Topology) -> bool:
    """Only the cluster's record can say so: invented votes must never reach a real poll."""
    try:
        record = guard_record.read(topology)
    except PrimetimeError:
        return False
    return bool(record and record.is_demo)
