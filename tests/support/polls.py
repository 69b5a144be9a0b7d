"""A poll with a real Redis, the product's sinks and a clock that the test sets."""

import csv
import itertools
import json
import sqlite3
from contextlib import closing

from primetime.agents.shipper.arrival_copier import ArrivalCopier
from primetime.agents.shipper.forgotten_cache import ForgottenCache
from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.agents.shipper.poll_publisher import Publisher
from primetime.agents.shipper.redis_sink import RedisSink
from primetime.agents.shipper.segment_cleanup import OtherSink
from primetime.core.event import ulid
from primetime.core.poll_spec import PollSpec
from primetime.core.records.verdict import Verdict
from primetime.data.storage.spool.directory import ANSWERS_FILE, Spool
from primetime.data.storage.tables import forgotten
from primetime.shows.ledger.shipped import check_shipped
from primetime.shows.polls import doubts, lifecycle, results
from primetime.shows.polls.clocks import Clocks
from primetime.shows.polls.stores import Stores
from primetime.shows.stage.phone_votes import START_MS
from tests.support.ledger_checks import surveying
from tests.support.shipping import RECEIVED_MS, SHOW, MemoryHbase

SPEC = PollSpec({"a": "Anna <b>", "b": "Ben", "1989": "1989", "1.50": "1.50", 'x,"y"': "Other"}, "Who wins?")
OPENED_MS, CLOSED_MS = RECEIVED_MS + 1000, RECEIVED_MS + 5000
MAX_GAPS = 6
_numbers = itertools.count()


def ballot(user, choice, pos_ms=1000, poll="final", show=SHOW, **data):
    fields = {"id": ulid(RECEIVED_MS, next(_numbers)), "show": show, "pos_ms": pos_ms, "user": user, "type": "vote"}
    if user is None:
        del fields["user"]
    return json.dumps({**fields, "data": {"poll": poll, "choice": choice, **data}}).encode()


def phone_vote(phone, choice="a", poll="final"):
    """The request of the live page's phone with this number."""
    return b"[%b]" % ballot(f"phone-{phone:08d}", choice, START_MS, poll)


def clock_at(at_ms, **off_ms):
    clocks = Clocks(off_ms=off_ms)
    clocks.now_ms = lambda: at_ms
    return clocks


def order(at_ms, is_stated=False, **off_ms):
    return lifecycle.Order(at_ms, Clocks().now_ms() if is_stated else at_ms, clock_at(at_ms, **off_ms), is_stated)


def recount(folder):
    """Run the exported query on the exported files. All columns are text, as after `.import --csv`."""
    with closing(sqlite3.connect(":memory:")) as database:
        for table in ("ballots", "poll"):
            head, *rows = csv.reader((folder / f"{table}.csv").read_text().splitlines())
            database.execute(f"CREATE TABLE {table} ({', '.join(f'{name} TEXT' for name in head)})")
            database.executemany(f"INSERT INTO {table} VALUES ({', '.join('?' * len(head))})", rows)
        return dict(database.execute((folder / "recount.sql").read_text()))


def nonzero(votes):
    return {choice: int(count) for choice, count in votes.items() if int(count)}


class Shipper:
    """The sinks and the publisher of one spool, stepped by hand."""

    def __init__(self, spool, hbase, server, spec=SPEC):
        self._spool = Spool(spool)
        self._hbase = hbase
        self._answers = spool / ANSWERS_FILE
        declared = spool / "declared.json"
        declared.write_text(json.dumps({"polls": {"final": vars(spec)}, "shows": [SHOW], "series": {}}))
        waits = {"redis": OtherSink(lambda _: False, grace_s=3600)}
        erased = ForgottenCache(lambda: forgotten.read(hbase), 0)
        self.to_hbase = HbaseSink(Spool(spool), hbase, settle_s=0, others=waits, forgotten=erased)
        self.to_redis = RedisSink(Spool(spool), server.client("shipper"), settle_s=0)
        self.publisher = Publisher(declared, spool, hbase, server.client("shipper"))

    def ship(self, *sinks):
        for sink in sinks or (self.to_hbase, self.to_redis):
            while sink.step() + sink.step():
                pass

    def copy(self):
        """Only copy the spool to the table `arrivals`, which an HBase lane does before each of its steps."""
        ArrivalCopier(self._spool, self._hbase).step(self._spool.scan(), forgotten.read(self._hbase))

    def repair(self):
        """Publish, and close one gap after the other, as the publisher's threads do."""
        for _ in range(MAX_GAPS):
            self.publish()
            if "\ngap\t" not in self._answers.read_text():
                return
            self.publisher.repair_counts()

    def publish(self):
        for _ in range(2):  # the second round has the counts
            self.publisher.read_hbase()
            self.publisher.read_redis()
            self.publisher.publish()


class Operator:
    """Each call starts afresh, like a command. A result needs the `survey` of all spools with open segments."""

    def __init__(self, server, hbase=None, spec=SPEC):
        self.hbase, self.spec = hbase or MemoryHbase(), spec
        self.survey = surveying()
        self.client = server and server.client("controller")

    def load(self):
        stores = Stores(SHOW, lambda: self.hbase, self.client)
        stores.load()
        return stores, stores.poll("final", self.spec)

    def open(self, at_ms=OPENED_MS, is_stated=False):
        return lifecycle.open_poll(*self.load(), order(at_ms, is_stated))

    def close(self, at_ms=CLOSED_MS, is_stated=False, **off_ms):
        return lifecycle.close_poll(*self.load(), order(at_ms, is_stated, **off_ms))

    def result(self, clocks=Clocks, as_counted=True):
        stores, poll = self.load()
        poll = lifecycle.settle(stores, poll)
        if reason := results.why_not_due(stores, poll, clocks().now_ms()):
            verdict = Verdict.not_proved(reason)
        elif not poll.result:
            shipped = check_shipped(self.hbase, self.survey, SHOW, poll.closed_ms, poll.window.opened_ms)
            known = results.Circumstances([*doubts.of_opening(poll, None), *doubts.of_clocks(poll, clocks().off_ms)])
            verdict, held = results.record_result(stores, poll, clocks(), shipped, known, as_counted=as_counted)
            if held:
                return held
            poll = stores.refreshed(poll)
        return (
            results.final_standing(poll)
            if poll.result
            else results.provisional_standing(stores, poll, clocks(), verdict)
        )

    def live(self):
        return nonzero(self.client.hgetall(f"tally:{SHOW}:final"))


def take_nothing(_usual, events, *_):
    """In the place of `UsualVotes.take`, it leaves every event to Python."""
    return 0, bytearray(b"\1") * len(events.times_ms)
