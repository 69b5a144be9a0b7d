"""A count that follows the table `arrivals` gives the ballots of one that reads `events`, or gives way to it."""

import time
from dataclasses import replace
from random import Random
from types import SimpleNamespace

import msgspec
import pytest

from primetime.agents.shipper import arrival_copier
from primetime.agents.shipper.arrival_copier import ArrivalCopier
from primetime.agents.shipper.forgotten_cache import ForgottenCache
from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.core.native import loops
from primetime.data.storage.hbase import HbaseUnavailable
from primetime.data.storage.polls import restores
from primetime.data.storage.spool.client_report import START
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.tables import arrivals, erasures, forgotten
from primetime.shows.erasure import delete, erase_again, forget_viewer
from primetime.shows.ledger import accepted_losses
from primetime.shows.ledger.shipped import check_shipped
from primetime.shows.polls import lifecycle
from primetime.shows.polls.count import usual_votes
from primetime.shows.polls.count.completeness import count_and_compare
from primetime.shows.polls.count.following import ORDER_MS, Follower
from tests.support import backups, seeds
from tests.support.ledger_checks import checked, surveying
from tests.support.polls import CLOSED_MS, OPENED_MS, SPEC, Operator, ballot, nonzero, order
from tests.support.shipping import SHOW, Writer, event
from tests.support.viewers import viewer

REPORT = START + b"vote"


class Cluster:
    """One collector with three workers. Its shipper's clock is at the time of the latest record."""

    def __init__(self, spool, patch):
        self.spool = spool
        self.operator = Operator(None)
        self.hbase = self.operator.hbase
        self.hbase.tables[arrivals.TABLE] = {}
        self.now_ms = OPENED_MS
        self._writers = {}
        self._numbers = [0, 0, 0]
        clock = SimpleNamespace(time_ns=lambda: self.now_ms * 1_000_000, monotonic=time.monotonic)
        patch.setattr(arrival_copier, "time", clock)
        patch.setattr(usual_votes, "secrets", SimpleNamespace(token_bytes=bytes))  # the same order of voters
        self.restart()

    def restart(self):
        self.copier = ArrivalCopier(Spool(self.spool), self.hbase)
        listed = ForgottenCache(lambda: forgotten.read(self.hbase), 0)
        self.sink = HbaseSink(Spool(self.spool), self.hbase, settle_s=0, forgotten=listed, batch_events=7)

    def write(self, at_ms, *events, unverified=(), worker=0):
        if worker not in self._writers:
            self._numbers[worker] += 1
            self._writers[worker] = Writer(self.spool, self._numbers[worker], worker)
        self._writers[worker].write(*events, received_ms=at_ms, unverified=unverified)
        self.now_ms = max(self.now_ms, at_ms)

    def seal(self, *workers):
        for worker in self._writers.keys() & workers:
            self._writers.pop(worker).seal()

    def copy(self):
        self.now_ms += 1
        self.copier.step(Spool(self.spool).scan(), forgotten.read(self.hbase))

    def ship(self):
        while self.sink.step() + self.sink.step():
            pass

    def follow(self):
        self.stores, poll = self.operator.load()
        self.follower = Follower(self.hbase, self.stores, poll)
        self.follower.read(poll, self.now_ms)

    def read(self, later_ms=0):
        self.stores.load()
        poll = self.stores.poll("final", SPEC)
        self.follower.read(poll, self.now_ms + later_ms)
        return poll

    def check(self, poll):
        return check_shipped(self.hbase, surveying(self.spool), SHOW, poll.closed_ms, poll.opened_ms)

    def count_arrivals(self):
        """None if the table `events` has to be counted."""
        poll = self.read()
        shipped = self.check(poll)
        arrived = self.follower.complete(shipped, self.now_ms, 0)
        if not arrived:
            return None
        count, verdict = count_and_compare(self.hbase, poll, shipped, self.stores.open_polls(poll), arrived)
        assert verdict.is_proved
        return count

    def count_events(self):
        self.ship()
        stores, poll = self.operator.load()
        count, verdict = count_and_compare(self.hbase, poll, self.check(poll), stores.open_polls(poll))
        assert verdict.is_proved
        return count

    def lose_piece(self, index):
        rows = sorted(self.hbase.tables[arrivals.TABLE])
        self.hbase.delete(arrivals.TABLE, rows[index % len(rows)])


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    cluster = Cluster(tmp_path, monkeypatch)
    yield cluster
    cluster.seal(0, 1, 2)


@pytest.fixture
def closed(cluster):
    """Three votes are copied in a piece each, and read. The table `events` has only an earlier event of the show."""
    cluster.write(OPENED_MS - 1, event(1))
    cluster.ship()
    cluster.operator.open()
    for number, user in enumerate(("ann", "bob", "cyd")):
        cluster.write(OPENED_MS + number, ballot(user, "a"))
        cluster.copy()
    cluster.operator.close()
    cluster.follow()
    return cluster


def outcome(count):
    return count.tally, count.faulty, count.unverified_voters, count.sha256


def draw_event(random, sent):
    user = viewer(random.randrange(12)) if random.random() < 0.5 else f"u{random.randrange(12)}"
    choice = random.choice(list(SPEC.choices))
    usual = ballot(user, choice, random.randrange(3))
    unusual = [
        random.choice(sent or [usual]),
        ballot(user, "nobody"),
        ballot(None, choice),
        ballot(user, choice, poll="finale"),
        ballot(user, choice, poll="semi"),
        ballot(user, choice, poll_round=1),
        ballot(user, choice, show="quiz"),
        ballot(user, choice, show="news-20261121"),
        usual.replace(b'"vote"', b'"Voting"'),
        usual.replace(b'"final"', b'"f\\u0069nal"'),
        event(random.randrange(10**6), pos_ms=5),
    ]
    sent.append(random.choice(unusual) if random.random() < 0.5 else usual)
    return sent[-1]


def run_poll(cluster, random):
    operator, sent = cluster.operator, []
    if random.random() < 0.3:
        forgotten.add(cluster.hbase, backups.TOPOLOGY, "u1", viewer(2))
    if random.random() < 0.3:
        operator.open(OPENED_MS - 90_000)
        lifecycle.open_again(*operator.load(), SPEC, order(OPENED_MS))
    else:
        operator.open()
    cluster.follow()
    ships, has_gaps = random.choice([0, 0.1, 0.5]), random.random() < 0.3
    times_ms = [OPENED_MS - random.randrange(60_000) for _ in range(random.choice([0, 4]))]
    times_ms += [random.randrange(OPENED_MS - 500, CLOSED_MS + 4000) for _ in range(30)]
    for at_ms in sorted(times_ms):
        verified = [draw_event(random, sent) for _ in range(random.randint(1, 4))] + [REPORT] * (random.random() < 0.1)
        unverified = [draw_event(random, sent) for _ in range(random.choice([0, 0, 2]))]
        cluster.write(at_ms, *verified, unverified=unverified, worker=random.randrange(3))
        for chance, step in (
            (0.1, lambda: cluster.seal(random.randrange(3))),
            (0.5, cluster.copy),
            (0.05, cluster.restart),
            (ships, lambda: [cluster.copy(), cluster.sink.step()]),
            (0.1 * has_gaps, lambda: [cluster.copy(), cluster.lose_piece(random.randrange(99))]),
            (0.03, lambda: open_semi(cluster)),
            (0.2, lambda: cluster.read(random.choice([0, ORDER_MS]))),
        ):
            if random.random() < chance:
                step()
    cluster.copy()
    operator.close()
    if has_gaps:
        cluster.ship()
    followed = cluster.count_arrivals()
    assert followed or has_gaps
    assert not followed or outcome(followed) == outcome(cluster.count_events())


def open_semi(cluster):
    stores, _ = cluster.operator.load()
    lifecycle.open_poll(stores, stores.poll("semi", SPEC), order(OPENED_MS + 1000))


@pytest.mark.parametrize("number", range(40))
def test_both_ways_of_counting_give_the_same_ballots(cluster, monkeypatch, number):
    if number % 4 == 0:
        monkeypatch.setattr(loops, "library", lambda: None)
    run_poll(cluster, Random(f"{seeds.seed}-{number}"))


def test_a_complete_copy_is_counted_without_a_scan_of_events(closed):
    closed.hbase.calls.clear()
    assert nonzero(closed.count_arrivals().tally.votes) == {"a": 3}
    assert ("scan", "events") not in closed.hbase.calls


@pytest.mark.parametrize("index", [0, 1, 2])
def test_a_missing_piece_leaves_the_count_to_events(closed, index):
    closed.lose_piece(index)
    closed.follow()
    assert closed.count_arrivals() is None


def test_a_vote_that_is_only_in_the_spool_leaves_the_count_to_events(closed):
    closed.write(CLOSED_MS - 1, ballot("dan", "b"), worker=1)
    assert closed.count_arrivals() is None
    closed.copy()
    assert nonzero(closed.count_arrivals().tally.votes) == {"a": 3, "b": 1}


def test_a_finished_segment_with_a_gap_is_read_from_events(closed):
    closed.seal(0)
    closed.ship()
    closed.lose_piece(1)
    closed.follow()
    assert nonzero(closed.count_arrivals().tally.votes) == {"a": 3}


def test_the_copy_of_an_earlier_segment_with_the_same_name_proves_nothing(cluster):
    cluster.operator.open()
    Writer(cluster.spool).write(ballot("ann", "a"), received_ms=OPENED_MS).seal()
    cluster.copy()
    Writer(cluster.spool).write(ballot("bob", "b"), received_ms=OPENED_MS).seal()
    cluster.operator.close()
    cluster.follow()
    assert cluster.count_arrivals() is None


def test_a_shipper_without_checksums_is_not_waited_for(closed):
    def survey(positions):
        [spool] = surveying(closed.spool)(positions)
        files = {name: msgspec.structs.replace(file, crc=None) for name, file in spool.segments.items()}
        return [replace(spool, segments=files)]

    shipped = check_shipped(closed.hbase, survey, SHOW, CLOSED_MS, OPENED_MS)
    assert shipped.is_proved_but_for_backlog and closed.follower.complete(shipped, closed.now_ms, float("inf")) is None


@pytest.mark.parametrize(
    ("old", "new"),
    [(b'"id": "0', b'"id": "8'), (b'", "show', b'U", "show'), (b"1000", b"86400001"), (b"}}", b'}, "x": "\xff"}')],
)
def test_a_vote_that_becomes_a_dead_letter_does_not_count(closed, old, new):
    closed.write(OPENED_MS + 9, ballot("dan", "b").replace(old, new))
    closed.copy()
    assert nonzero(closed.count_arrivals().tally.votes) == {"a": 3}
    closed.ship()
    assert closed.count_arrivals() is None  # an operator may have replayed it


def forget(hbase):
    forgotten.add(hbase, backups.TOPOLOGY, "ann")
    forget_viewer.from_hbase(hbase, [])


def restore(hbase):
    with restores.marked(hbase):
        pass


@pytest.mark.parametrize(
    "step",
    [
        forget,
        restore,
        lambda hbase: delete.remove(hbase, None, None, "news", list, len),
        lambda hbase: erase_again.from_hbase(hbase, erasures.Erasures(shows={"news": 1})),
    ],
)
def test_an_erasure_or_a_restore_empties_the_table_and_voids_what_a_count_has_read(closed, step):
    assert forget_viewer.count_arrivals(closed.hbase, {"ann"}) == 1
    step(closed.hbase)
    assert not list(arrivals.find_lines(closed.hbase))
    assert closed.count_arrivals() is None


def test_the_votes_of_a_lost_segment_are_stored_from_their_copies_before_it_is_given_up(closed):
    closed.write(CLOSED_MS - 1, ballot("dan", "b"), unverified=[ballot("eve", "b")])
    closed.copy()
    closed.seal(0)
    next(closed.spool.glob("*.sealed")).unlink()
    closed.restart()
    accepted_losses.accept(closed.hbase, accepted_losses.select(checked(closed.hbase).problems, None), "today")
    closed.operator.survey = surveying(closed.spool)
    standing = closed.operator.result()
    assert (nonzero(standing.tally.votes), standing.tally.unverified) == ({"a": 3, "b": 1}, 1)
    assert not standing.verdict.is_proved  # the segment may have had more


def test_only_records_with_possible_votes_are_copied_and_none_of_a_forgotten_viewer(cluster):
    forgotten.add(cluster.hbase, backups.TOPOLOGY, "ann")
    vote = ballot("bob", "b")
    cluster.write(OPENED_MS, event(1), event(2))
    cluster.write(OPENED_MS, ballot("ann", "a"), vote, REPORT)
    cluster.copy()
    assert list(arrivals.find_lines(cluster.hbase)) == [vote]


def test_a_lane_copies_first_and_stores_its_events_also_if_that_fails(cluster, monkeypatch):
    def put(table, rows, real=cluster.hbase.put):
        tables.append(table)
        if table == arrivals.TABLE:
            raise HbaseUnavailable("no such table")
        real(table, rows)

    tables = []
    monkeypatch.setattr(cluster.hbase, "put", put)
    listed = ForgottenCache(forgotten.ForgottenViewers, 0)
    sink = HbaseSink(Spool(cluster.spool), cluster.hbase, forgotten=listed, copier=cluster.copier)
    for user in ("ann", "bob"):
        cluster.write(OPENED_MS, ballot(user, "a"))
        sink.step()
    assert (tables.index(arrivals.TABLE), tables.count(arrivals.TABLE), len(cluster.hbase.events())) == (0, 1, 2)
