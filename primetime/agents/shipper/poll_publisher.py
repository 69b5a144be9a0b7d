"""Writes the answers of GET /polls/SHOW/POLL into a file for the collector (docs/formats/polls.md).

It has its own process, and a thread for each store. So a store that hangs delays neither a lane nor the other store.
It keeps the openings and closings that only Redis has until it has copied them to HBase, because Redis may lose data.
Two more threads repair the live counts that have a gap.
"""

from __future__ import annotations

import logging
import os
import time
from collections.abc import Callable, Iterator
from datetime import date, timedelta
from pathlib import Path
from threading import Event, Lock, Thread
from typing import NamedTuple
from urllib.parse import quote

import msgspec
import redis

from primetime.agents.shipper.count_repairer import CountRepairer, TotalsRepairer
from primetime.agents.shipper.poll_windows import RECORDS_FILE, UNSAVED
from primetime.core.files import read_json
from primetime.core.poll_spec import PollSpec
from primetime.core.shows.count_gaps import TIMES
from primetime.data.storage.counts import basis
from primetime.data.storage.hbase import Hbase, HbaseUnavailable
from primetime.data.storage.polls import in_hbase, in_redis, last_votes, restores
from primetime.data.storage.polls.records import Poll, Records, is_plain_mark, latest_polls, parse_polls, parse_tokens
from primetime.data.storage.spool.directory import ANSWERS_FILE

log = logging.getLogger("shipper")

DECLARED_FILE = "polls.json"  # beside shipper.toml
EVERY_S = 0.5
RESCAN_S = 30.0  # a restore or an interrupted command changes HBase's records without their version
UNOPENED_MS = 600_000  # how long an unopened poll is reported after its last gain
FRESH_MS = 2000  # an older state of a restore may be out of date, and is not passed on
_EPOCH = date(1970, 1, 1)


class DeclaredPolls(msgspec.Struct):
    """The topology's polls and shows. `series`: name → `first_day` since 1970, and `repeat_days`."""

    polls: dict[str, PollSpec]
    shows: list[str]
    series: dict[str, dict[str, int]]

    def current_shows(self, now_ms: int) -> Iterator[str]:
        """Yield the declared shows, and the broadcasts of each series from the last one to the next one."""
        yield from self.shows
        for name, calendar in self.series.items():
            first_day = calendar["first_day"]
            repeat_days = calendar["repeat_days"]
            yesterday = now_ms // 86_400_000 - 1  # a day earlier, for all time zones
            last_number = max(0, (yesterday - first_day) // repeat_days)
            for number in range(last_number, last_number + 3):
                day = _EPOCH + timedelta(days=first_day + number * repeat_days)
                yield f"{name}-{day:%Y%m%d}"


class _Counts(NamedTuple):
    """The live counts of a `poll`, as its records were when they were read."""

    poll: Poll
    reading: basis.Reading


class Publisher:
    """Publishes the polls. It keeps each store's last answer, also across a restart."""

    def __init__(self, declared: Path, folder: Path, hbase: Hbase, client: redis.Redis | None) -> None:
        self._declared = declared
        self._folder = folder
        self._hbase = hbase
        self._client = client
        self._copies: dict[str, Records] = read_json(folder / RECORDS_FILE) or {}
        self._unsaved_lock = Lock()
        self._parsed: dict[str, Records] | None = None
        self._recorded: dict[tuple[str, str], Poll] = {}
        self._tokens: dict[str, str] = {}
        self._polls: list[Poll] = []
        self._counts: dict[tuple[str, str], _Counts] = {}
        self._repairer = CountRepairer(hbase.another(), client) if client else None
        self._totals_repairer = TotalsRepairer(hbase.another(), client) if client else None
        self._last_parse: tuple[list[Records], dict[tuple[str, str], Poll]] = [], {}
        self._gained_ms = last_votes.read(folder / ANSWERS_FILE)
        self._redis_version: str | None = None
        self._hbase_version = b""
        self._restore_state = ""
        self._rescan_s = 0.0
        self._has_table = False
        self._redis_ms = self._hbase_ms = 0
        self._written: dict[str, bytes] = {}

    def run(self, stop: Event, supervisor: int) -> None:
        """Publish until `stop` is set, the process `supervisor` is no longer the parent, or a thread has crashed."""

        def is_running() -> bool:
            return not stop.wait(EVERY_S) and os.getppid() == supervisor

        tasks = (self.read_hbase, self.read_redis, self.repair_counts, self.repair_totals)
        threads = [Thread(target=_repeat, args=(task, is_running), daemon=True) for task in tasks]
        for thread in threads:
            thread.start()
        time.sleep(EVERY_S / 5)  # then it publishes just after they have read
        _repeat(self.publish, lambda: is_running() and all(thread.is_alive() for thread in threads))

    def read_hbase(self) -> None:
        unsaved = self._copies.get(UNSAVED)
        if unsaved and self._hbase.has_table(in_hbase.TABLE):
            missing = unsaved.keys() - in_hbase.read(self._hbase).keys()
            if missing:  # openings first: a stored closing implies them
                in_hbase.add(self._hbase, {key: unsaved[key] for key in sorted(missing, reverse=True)})
            self._copies["hbase"] = in_hbase.read(self._hbase)
            with self._unsaved_lock:
                self._copies[UNSAVED] = dict(self._copies[UNSAVED].items() - unsaved.items())
        began_ms = _now_ms()
        version, self._restore_state = self._read_hbase_version()
        if version != self._hbase_version or time.monotonic() >= self._rescan_s:
            self._copies["hbase"] = in_hbase.read(self._hbase)
            self._hbase_version = version
            self._rescan_s = time.monotonic() + RESCAN_S
        self._hbase_ms = began_ms

    def _read_hbase_version(self) -> tuple[bytes, str]:
        """Return the version of HBase's records and the state of its last restore, which are empty without the table.

        Every shipper asks twice a second, so the table is looked up only at first and after an error.
        """
        had_table = self._has_table
        self._has_table = False
        if not had_table and not self._hbase.has_table(in_hbase.TABLE):
            return b"", ""
        version = in_hbase.version(self._hbase)
        self._has_table = True
        return version

    def read_redis(self) -> None:
        if not self._client:
            self._copies.pop("redis", None)
            return
        began_ms = _now_ms()
        from_hbase = self._copies.get("hbase", {})  # first: an order reaches Redis before it reaches HBase
        while True:
            self._read_redis_records(self._client)
            polls = self._unfinished_polls(from_hbase)
            readings = basis.read(self._client, polls)
            if readings.polls_version != self._redis_version:
                continue
            if not self._pass_on_restore(self._client, readings):
                break
        counts = {key: _Counts(poll, readings.polls[key]) for key, poll in zip(readings.polls, polls, strict=True)}
        for key in counts.keys() & self._counts.keys():
            self._note_gain(key, self._counts[key].reading, counts[key].reading, began_ms)
        self._counts = counts
        self._redis_ms = began_ms

    def _note_gain(self, key: tuple[str, str], before: basis.Reading, now: basis.Reading, now_ms: int) -> None:
        """A changed vote is a gain too. The votes that a repair casts are none, so their own time counts."""
        if before.gap or now.gap:
            self._gained_ms[key] = max(self._gained_ms.get(key, 0), now.last_ms)
        elif any(count > before.votes.get(choice, 0) for choice, count in now.votes.items()):
            self._gained_ms[key] = now_ms

    def _read_redis_records(self, client: redis.Redis) -> None:
        version = in_redis.version(client)
        if not version or version != self._redis_version:
            records = in_redis.read(client)
            self._keep_new_marks(records)
            self._copies["redis"] = records
            self._redis_version = version

    def _unfinished_polls(self, from_hbase: Records) -> list[Poll]:
        """Return the published polls without a final result, with the records that Redis has just given."""
        copies = [self._copies["redis"], self._copies.get(UNSAVED, {}), from_hbase]
        if copies != self._last_parse[0]:
            self._last_parse = copies, parse_polls(copies[0] | copies[1] | copies[2])
        recorded = self._last_parse[1]
        polls = [recorded.get((poll.show, poll.name), poll) for poll in self._polls]
        return [poll for poll in polls if not poll.result]

    def _pass_on_restore(self, client: redis.Redis, readings: basis.Readings) -> bool:
        """Tell Redis of a restore that it does not know of, and return whether there was one."""
        state = self._restore_state
        if state in ("", readings.present["restore"]) or _now_ms() > self._hbase_ms + FRESH_MS:
            return False
        basis.note_restore(client, state, is_running=state.startswith(restores.RUNNING))
        return True

    def repair_counts(self) -> None:
        if self._repairer:
            self._repairer.step([counts.poll for counts in self._counts.values() if counts.reading.gap])

    def repair_totals(self) -> None:
        if self._totals_repairer:
            self._totals_repairer.step()

    def _reading_of(self, poll: Poll) -> basis.Reading | None:
        """Return the last reading, unless the poll has been opened or corrected since. Redis may be down."""
        counts = self._counts.get((poll.show, poll.name))
        if not counts or poll.result:
            return None
        has_same_rules = basis.times_of_poll(counts.poll)["rules"] == basis.times_of_poll(poll)["rules"]
        if has_same_rules and counts.poll.revision == poll.revision:
            return counts.reading
        return basis.Reading({}, TIMES)

    def _keep_new_marks(self, records: Records) -> None:
        """Note Redis' new marks for HBase. A known one is left out, so that a deleted show does not return."""
        new_keys = records.keys() - self._copies.get("redis", {}).keys() - self._copies.get("hbase", {}).keys()
        marks = {key: records[key] for key in new_keys if is_plain_mark(key)}
        if marks:
            with self._unsaved_lock:
                self._copies[UNSAVED] = self._copies.get(UNSAVED, {}) | marks

    def publish(self) -> None:
        """Write the files. Until a store has answered, those of the last run stay, and their age grows."""
        if not self._redis_ms and not self._hbase_ms:
            return
        copies = dict(self._copies)
        if copies != self._parsed:
            records = copies.get("redis", {}) | copies.get(UNSAVED, {}) | copies.get("hbase", {})
            self._write(RECORDS_FILE, msgspec.json.encode(copies) if records else b"")
            recorded = parse_polls(records)
            self._tokens = parse_tokens(records)
            self._recorded = recorded
            self._parsed = copies
        now_ms = _now_ms()
        declared = msgspec.json.decode(self._declared.read_bytes(), type=DeclaredPolls)
        current = {
            (show, name): self._recorded.get((show, name)) or Poll(show, name, spec)
            for show in declared.current_shows(now_ms)
            for name, spec in declared.polls.items()
        }
        latest = {(poll.show, poll.name): poll for poll in latest_polls(self._recorded)}
        self._polls = list((latest | current).values())
        lines = [f"token\t{digest}\t{show}\n" for digest, show in self._tokens.items()]
        read_ms = self._redis_ms or self._hbase_ms
        for poll in self._polls:
            lines += self._lines_of(poll, read_ms, now_ms)
        lines += self._last_vote_lines(now_ms)
        self._write(ANSWERS_FILE, "".join(lines).encode())

    def _lines_of(self, poll: Poll, read_ms: int, now_ms: int) -> Iterator[str]:
        """Yield the answer, and a line for a gap, or for votes that have lately come although nobody has opened it."""
        reading = self._reading_of(poll)
        votes = reading.votes if reading and not reading.gap else None
        yield answer_line(poll, votes, read_ms, now_ms)
        name = f"{poll.show}\t{quote(poll.name)}"
        if reading and reading.gap:
            yield f"gap\t{name}\t{reading.gap}\n"
        until_ms = self._gained_ms.get((poll.show, poll.name), 0) + UNOPENED_MS
        if votes and not poll.marks and now_ms < until_ms:
            yield f"unopened\t{name}\t{sum(votes.values())}\t{until_ms}\n"

    def _last_vote_lines(self, now_ms: int) -> Iterator[str]:
        """Yield a line for each open poll that may have real votes. Unseen ones count as of the opening."""
        for poll in self._polls:
            reading = self._reading_of(poll)
            takes_votes = poll.state(now_ms) in ("open", "closing") and not poll.is_rehearsal
            if takes_votes and (not reading or reading.gap or any(reading.votes.values())):
                voted_ms = max(self._gained_ms.get((poll.show, poll.name), 0), poll.opened_ms or 0)
                yield last_votes.format_line(poll.show, poll.name, voted_ms)

    def _write(self, name: str, content: bytes) -> None:
        """Replace a file if it has changed. A sync would delay the collector's commits."""
        if content == self._written.get(name):
            return
        path = self._folder / name
        temporary = self._folder / f"{name}.new"
        if content:
            temporary.write_bytes(content)
            temporary.chmod(0o644)
            temporary.rename(path)
        else:
            path.unlink(missing_ok=True)
        self._written[name] = content


def answer_line(poll: Poll, votes: dict[str, int] | None, read_ms: int, now_ms: int) -> str:
    """Return a poll's line of the file, with one answer for the public and one for readers with a token."""
    public = msgspec.json.encode(poll.answer(now_ms, votes, has_token=False)).decode()
    with_token = msgspec.json.encode(poll.answer(now_ms, votes, has_token=True)).decode()
    if poll.spec.is_plain and poll.state(now_ms) == "unopened":  # an update must not make even its name public
        public = "{}"
    as_of_ms = 0 if poll.result else read_ms
    return f"poll\t{poll.show}\t{quote(poll.name)}\t{as_of_ms}\t{public}\t{with_token}\n"


def _repeat(task: Callable[[], None], wait_for_turn: Callable[[], bool]) -> None:
    is_failing = False
    while wait_for_turn():
        try:
            task()
            is_failing = False
        except (HbaseUnavailable, redis.RedisError, OSError, msgspec.DecodeError) as error:
            if not is_failing:
                log.warning("retrying until it works: %s", error)
            is_failing = True


def _now_ms() -> int:
    return time.time_ns() // 1_000_000
