"""Single gaps in the live counts: who is told why, what needs no repair, and what a repair must leave out."""

import json
from dataclasses import replace

import pytest
import requests

from primetime.agents.shipper import count_repairer, positioned_sink
from primetime.agents.shipper.spool_recorder import SpoolRecorder
from primetime.core.parsing import metrics_text
from primetime.data.storage.counts import basis, past, totals
from primetime.data.storage.counts.keys import basis_key, lease_key
from primetime.data.storage.polls import in_hbase, restores
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.tables import digests, forgotten, spool_records
from primetime.data.storage.tables.spool_records import SpoolRecord
from primetime.shows.flow import poll_gains
from primetime.shows.ledger import redis_progress
from primetime.shows.ledger.fence import hold_fence
from primetime.shows.ledger.reconcile import Collectors, reconcile
from primetime.shows.polls import lifecycle
from tests.support.poll_studio import instant
from tests.support.polls import CLOSED_MS, OPENED_MS, SPEC, Shipper, ballot, nonzero, order
from tests.support.servers.collector_server import collector
from tests.support.shipping import SHOW, SPOOL, Writer
from tests.support.waiting import TIMEOUT_S, wait_for


class Cluster:
    def __init__(self, spool, operator, server):
        self.spool, self.operator, self.client = spool, operator, operator.client
        self.shipper = Shipper(spool, operator.hbase, server)
        self._segments = 0

    def vote(self, at_ms, **choices):
        self._segments += 1
        votes = [ballot(user, choice) for user, choice in choices.items()]
        segment = Writer(self.spool, self._segments).write(*votes, received_ms=at_ms).seal()
        self.shipper.ship()
        return segment

    def read(self):
        """The gap, or else the votes."""
        reading = basis.read(self.client, [self.operator.load()[1]]).polls[SHOW, "final"]
        return reading.gap or nonzero(reading.votes)

    def totals(self):
        """The show's total, its counts by second, and the number of gaps."""
        gaps = list(self.client.scan_iter("gap:*"))
        return self.client.get(f"total:{SHOW}"), self.client.hgetall(f"count:{SHOW}"), len(gaps)

    def repaired(self):
        self.shipper.repair()
        return self.read()


@pytest.fixture(autouse=True)
def no_pauses(monkeypatch):
    monkeypatch.setattr(count_repairer, "CATCH_UP_S", 0)
    monkeypatch.setattr(count_repairer, "RETRY_S", 0)
    monkeypatch.setattr(count_repairer, "LOOK_S", 0)
    monkeypatch.setattr(positioned_sink, "POLL_S", 0)


@pytest.fixture
def cluster(tmp_path, operator, server):
    return Cluster(tmp_path, operator, server)


def test_an_ordinary_opening_closing_and_new_round_leave_no_gap(cluster, operator):
    cluster.vote(OPENED_MS - 1, crew="b")
    operator.open()
    assert cluster.read() == {}
    cluster.vote(OPENED_MS, ann="a")
    operator.close()
    assert cluster.read() == {"a": 1}
    lifecycle.open_again(*operator.load(), SPEC, order(CLOSED_MS + 1))
    assert cluster.read() == {}


def test_an_opening_that_votes_have_overtaken_keeps_those_in_time(cluster, operator):
    cluster.vote(OPENED_MS - 1, crew="b")
    cluster.vote(OPENED_MS, ann="a")
    operator.open()
    assert (cluster.read(), cluster.repaired()) == ("times", {"a": 1})


@pytest.mark.parametrize(("at_ms", "read"), [(CLOSED_MS - 1, {"a": 1, "b": 1}), (CLOSED_MS, "times")])
def test_a_closing_keeps_the_counts_only_if_no_vote_has_overtaken_it(cluster, operator, at_ms, read):
    operator.open()
    cluster.vote(OPENED_MS, ann="a")
    cluster.vote(at_ms, bob="b")
    operator.close()
    assert cluster.read() == read
    assert cluster.repaired() == ({"a": 1} if at_ms == CLOSED_MS else read)


def test_a_loss_is_a_gap_also_for_a_poll_that_nobody_has_opened(cluster):
    cluster.vote(OPENED_MS, ann="a").unlink()
    cluster.client.delete(*cluster.client.scan_iter())
    cluster.shipper.ship()
    assert (cluster.read(), cluster.repaired()) == ("loss", {"a": 1})


@pytest.fixture
def after_a_loss(cluster):
    """Redis has lost two events that have left the spool, and has counted a third."""
    cluster.vote(OPENED_MS, ann="a", bob="b").unlink()
    cluster.client.delete(*cluster.client.scan_iter())
    cluster.vote(OPENED_MS, cyd="a")
    cluster.shipper.ship()  # its first steps have found the gap
    assert cluster.totals() == ("1", {"1:vote": "1"}, 1)
    return cluster


def test_the_totals_of_events_are_repaired_only_when_it_is_quiet(after_a_loss, monkeypatch):
    after_a_loss.shipper.publisher.repair_totals()
    assert after_a_loss.totals() == ("1", {"1:vote": "1"}, 1)
    monkeypatch.setattr(count_repairer, "QUIET_S", 0)
    after_a_loss.shipper.publisher.repair_totals()
    assert after_a_loss.totals() == ("3", {"1:vote": "3"}, 0)
    assert after_a_loss.operator.live() == {"a": 2, "b": 1}
    assert digests.read_notes(after_a_loss.operator.hbase)[SHOW].uncounted == -2
    assert not totals.read_due_state(after_a_loss.client)


@pytest.mark.parametrize("sink", ["to_hbase", "to_redis"])
def test_an_event_that_only_one_store_has_holds_up_that_repair_and_counts_once(after_a_loss, monkeypatch, sink):
    monkeypatch.setattr(count_repairer, "QUIET_S", 0)
    shipper = after_a_loss.shipper
    spool_records.write(after_a_loss.operator.hbase, SPOOL, SpoolRecord(removed={f"{SPOOL}-w00": 1}))
    Writer(after_a_loss.spool, 3).write(ballot("dan", "a")).seal()
    shipper.ship(getattr(shipper, sink))
    shipper.publisher.repair_totals()
    assert after_a_loss.totals()[2] == 1
    shipper.ship()
    shipper.publisher.repair_totals()
    assert after_a_loss.totals() == ("4", {"1:vote": "4"}, 0)


def test_after_a_restore_into_a_new_redis_a_reconciliation_finds_no_difference(cluster, operator, monkeypatch):
    monkeypatch.setattr(count_repairer, "QUIET_S", 0)
    operator.open()
    operator.close()
    again = ballot("ann", "a")
    segment = Writer(cluster.spool).write(again, ballot("crew", "b"), ballot("bob", "x", poll="other"))
    segment.write(again, unverified=[ballot("cyd", "b")], received_ms=OPENED_MS)
    path = segment.write(ballot("dan", "b"), received_ms=CLOSED_MS).seal()
    cluster.shipper.ship()
    operator.result()
    path.unlink()
    cluster.client.delete(*cluster.client.scan_iter())
    cluster.shipper.publisher.repair_totals()
    spools = Collectors(lambda _: [], lambda _: [])
    compared = reconcile(operator.hbase, cluster.client, spools, [SHOW], whole=True, apply=False, progress=len)
    assert (compared.differences, cluster.totals()[0], operator.live()) == ([], "5", {"a": 1})


def test_a_lost_show_is_not_counted_again_into_a_redis_that_is_half_full(cluster, server, monkeypatch):
    monkeypatch.setattr(count_repairer, "QUIET_S", 0)
    cluster.vote(OPENED_MS, ann="a").unlink()
    admin = server.client()
    admin.flushall()
    for share, total in ((0.7, None), (0.1, "1")):
        admin.config_set("maxmemory", round(admin.info("memory")["used_memory"] / share))
        cluster.shipper.publisher.repair_totals()
        assert cluster.totals()[0] == total


def test_a_total_is_never_lowered_since_it_may_be_the_only_witness_of_lost_events(cluster, operator, monkeypatch):
    monkeypatch.setattr(count_repairer, "QUIET_S", 0)
    again = ballot("ann", "a")
    Writer(cluster.spool).write(again, again, ballot("bob", "a")).seal()
    cluster.shipper.ship()
    operator.open()
    with restores.marked(operator.hbase):
        operator.hbase.tables["events"].clear()
    cluster.shipper.publish()
    cluster.shipper.publisher.repair_totals()
    assert cluster.totals()[0] == "2" and not totals.read_due_state(cluster.client)


def test_counts_of_an_earlier_version_are_made_again_and_its_note_of_a_gap_goes(cluster, operator):
    operator.open()
    cluster.vote(OPENED_MS, ann="a")
    cluster.client.delete(basis_key(SHOW, "final"))
    cluster.client.hset(f"gap:poll:{SHOW}:final", OPENED_MS, CLOSED_MS)
    assert [gap.name for gap in redis_progress.find_poll_gaps(cluster.client, {})] == [f"poll:{SHOW}:final"]
    assert cluster.repaired() == {"a": 1}
    assert not list(cluster.client.scan_iter("gap:*")) and not redis_progress.find_poll_gaps(cluster.client, {})


def test_a_repair_does_not_bring_back_a_forgotten_viewer(cluster, operator):
    operator.open()
    cluster.vote(OPENED_MS, ann="a", bob="b")
    forgotten.add(operator.hbase, "studio", "bob")
    operator.open(OPENED_MS - 1, is_stated=True)
    assert cluster.repaired() == {"a": 1}


def test_a_past_show_gets_its_tally_again_but_no_ballots_and_no_later_votes(cluster, operator):
    operator.open()
    cluster.vote(OPENED_MS, ann="a")
    cluster.client.hset(past.marker(SHOW), "since_ms", OPENED_MS + 1)
    cluster.vote(OPENED_MS + 1, bob="b")
    operator.open(OPENED_MS - 1, is_stated=True)
    assert cluster.repaired() == {"a": 1} and not list(cluster.client.scan_iter("vote:*"))


def test_a_repair_waits_for_a_reconciliation_and_for_another_repair(cluster, operator):
    cluster.vote(OPENED_MS, ann="a")
    operator.open(is_stated=True)
    with hold_fence(cluster.client):
        assert cluster.repaired() == "times"
    cluster.client.set(lease_key(SHOW, "final"), "another shipper")
    assert cluster.repaired() == "times"
    cluster.client.delete(lease_key(SHOW, "final"))
    assert cluster.repaired() == {"a": 1}


def test_a_killed_restore_holds_up_the_repair_only_until_its_last_heartbeat_expires(cluster, operator):
    operator.open()
    cluster.vote(OPENED_MS, ann="a")
    in_hbase.set_restore_state(operator.hbase, f"{restores.RUNNING}1")
    assert cluster.repaired() == "restore"
    assert 0 < cluster.client.ttl("tally:/restoring") <= basis.RESTORING_S
    cluster.client.delete("tally:/restoring")
    assert cluster.repaired() == {"a": 1}


def test_after_a_restart_of_redis_the_collector_says_why_and_no_event_is_read_again(operator, server):
    with collector() as nginx:
        cluster = Cluster(nginx.spool, operator, server)
        Spool(nginx.spool).declare_format()
        operator.spec = replace(SPEC, counts="live")
        operator.open(instant())
        assert nginx.post(b"[%b]" % ballot("ann", "a")).status == 204
        cluster.shipper.ship()
        SpoolRecorder(Spool(nginx.spool), operator.hbase, nginx.spool / "draining", False, lambda: 0).step()
        server.kill()
        server.start()
        cluster = Cluster(nginx.spool, operator, server)
        operator.client.connection_pool.disconnect()
        cluster.shipper.publish()

        def sentences():
            page = requests.get(f"http://127.0.0.1:{nginx.settings.metrics_port}/metrics", timeout=TIMEOUT_S).text
            return poll_gains.describe_gaps([metrics_text.read(page)])

        [sentence] = wait_for(sentences, "the gap")
        assert sentence.startswith(f"poll final of {SHOW} has no live counts, because Redis has restarted")
        assert json.loads(nginx.get(f"/polls/{SHOW}/final").text)["votes"] is None
        operator.hbase.versions = None
        assert cluster.repaired() == {"a": 1}
        wait_for(lambda: not sentences(), "the end of the gap")
