"""After any sequence of traffic, damage and harmless work, no verdict claims more than is true.

A failure names its steps: add them to STORIES.
"""

import time
from contextlib import closing
from random import Random

import pytest

from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls.records import Mark, Poll
from primetime.shows.ledger import vanished_spools
from primetime.shows.ledger.report import text_lines
from primetime.shows.ledger.shipped import check_shipped
from primetime.shows.polls.count.completeness import count_and_compare
from tests.support import seeds
from tests.support.damaged_cluster import SHOW, VOTE, Cluster, MemoryStore, RealStore
from tests.support.hbase.loopback import running
from tests.support.polls import SPEC
from tests.support.show_verdicts import ShowVerdicts

pytestmark = pytest.mark.release

HARMLESS = ["settle", "rehearsal", "drain", "forget", "delete_show", "merge", "take_snapshot", "reconcile", "repair"]
OUTAGES = ["kill_shipper", "cut_off_hbase", "restart_collector", "kill_redis", "fill_redis"]
DAMAGE = ["lose_spool", "drop_events", "drop_ledger", "delete_cell", "empty_redis", "return_to_snapshot"]
STEPS = 25
STORIES = {
    "lost spool": "traffic settle cut_off_hbase lose_spool reconcile",
    "lost spool that nothing has read": "kill_redis kill_shipper lose_spool settle",
    "lost spool that HBase never knew": "lose_new_spool reconcile",
    "dropped table": "traffic settle merge drop_events empty_redis traffic reconcile",
    "dropped table after a merge of all rows": "drain merge drop_events traffic",
    "deleted cell among repeats": "traffic delete_cell empty_redis reconcile",
    "snapshot": "traffic settle take_snapshot drain merge empty_redis return_to_snapshot reconcile",
    "recount after a snapshot": "take_snapshot traffic settle return_to_snapshot reconcile",
    "harmless work": "traffic rehearsal drain forget merge kill_shipper traffic delete_show",
}
# These depend on what the store in memory only imitates: dropped tables, tombstones and snapshots.
OF_HBASE = ("dropped table after a merge of all rows", "deleted cell among repeats", "snapshot", "harmless work")


@pytest.fixture(autouse=True)
def no_wait_for_dead_hosts(monkeypatch):
    monkeypatch.setattr(vanished_spools, "HEARTBEAT_TIMEOUT_S", 0)


@pytest.fixture
def store():
    store = MemoryStore()
    store.start()
    return store


def claims_success(report):
    return list(text_lines(report))[-1].endswith("no events are missing")


def check_verdicts(cluster, story):
    missing = cluster.missing()
    for every_id, must_notice in ((False, missing - cluster.deleted_cells), (True, missing)):
        report = cluster.ledger(every_id)
        assert not (must_notice and claims_success(report)), f"{len(must_notice)} events are missing after: {story}"
        if cluster.is_redis_up and not (cluster.has_lost_data or cluster.has_lost_counts):
            assert claims_success(report), f"a false alarm after: {story}\n" + "\n".join(text_lines(report))


def check_report(cluster, show, story, is_settled):
    owed = {id_ for id_, event in cluster.owed.items() if event["show"] == SHOW}
    verdict, data = show.report()
    if verdict.is_proved:
        assert owed <= cluster.stored().keys(), f"the report hides a loss after: {story}"
        assert int(cluster.redis.client().get(f"total:{SHOW}")) >= data.totals.stored >= len(owed), story
    if not (cluster.has_lost_data or cluster.has_lost_counts or cluster.has_given_up):
        is_right = verdict.is_proved if is_settled and owed else not verdict.is_failed
        assert is_right, f"a false alarm of the report after: {story}: {verdict.reasons}"


def check_readiness(cluster, show, story):
    is_damaged, must_notice = (
        cluster.has_lost_data or cluster.has_lost_counts,
        cluster.missing() - cluster.deleted_cells,
    )
    verdict = show.ready(wait_s=120 if cluster.is_working() else 0.5)
    if must_notice or not cluster.is_working():
        assert not verdict.is_proved, f"a false go after: {story}"
    elif not is_damaged:
        assert verdict.is_proved, f"no go after: {story}: {verdict.reasons}"


def is_final(cluster):
    """Whether a poll that closes now may be counted. If so, HBase must have all its votes."""
    now_ms = time.time_ns() // 1_000_000
    client = cluster.redis.client("controller")
    shipped = check_shipped(cluster.hbase, cluster.survey, SHOW, now_ms, client=client)
    poll = Poll(SHOW, VOTE["poll"], SPEC, Mark(0, SPEC), Mark(now_ms, SPEC))
    is_proved = shipped.verdict.is_proved and count_and_compare(cluster.hbase, poll, shipped)[1].is_proved
    owed = {id_ for id_, event in cluster.owed.items() if event["show"] == SHOW and event.get("data") == VOTE}
    assert not is_proved or owed <= cluster.stored().keys()
    return is_proved


def play(folder, store, random, steps):
    with Cluster(folder, store, random) as cluster, pytest.MonkeyPatch.context() as patch:
        show = ShowVerdicts(cluster, patch)
        steps = ["add_host", *steps, "repair"]
        for done, step in enumerate(steps, 1):
            print("step:", step, flush=True)
            getattr(cluster, step)()
            check_verdicts(cluster, story := " ".join(steps[1:done]))
            assert is_final(cluster) or step != "repair"
            check_report(cluster, show, story, is_settled=step in ("settle", "repair"))
            if step != "traffic":  # it waits for the shippers, and the next step should meet events on their way
                check_readiness(cluster, show, story)


def random_steps(random, length):
    """Repairs are frequent, because one known loss would hide the next."""
    steps = ["add_host", "traffic", "take_snapshot"]
    while len(steps) < length:
        before = random.choices(HARMLESS, k=2) + random.choices(OUTAGES, k=random.randint(0, 2))
        damage = random.choices(DAMAGE, k=random.randint(1, 2))
        steps += ["traffic", *before, *damage, random.choice(HARMLESS + OUTAGES), "repair"]
    return steps


@pytest.mark.parametrize("story", STORIES)
def test_known_damage_prevents_the_proof(tmp_path, store, story):
    play(tmp_path, store, Random(seeds.seed), STORIES[story].split())


def test_a_ledger_row_that_changes_during_a_scan_is_read_whole(store):
    def write(version):
        store.hbase.put("ledger", {b"row": [(b"%d" % column, b"%d" % version, version) for column in range(400)]})

    write(1)
    with closing(Hbase("127.0.0.1", store.port)) as hbase:
        first = next(cells := hbase.scan("ledger", b"", b""))
        write(2)
        assert [cell[2] for cell in (first, *cells)] == [b"1"] * 400


def test_no_verdict_claims_more_than_is_true(tmp_path, store):
    random = Random(seeds.seed)
    play(tmp_path, store, random, random_steps(random, STEPS))


def test_the_same_holds_with_real_hbase(tmp_path, tmp_path_factory):
    with running(tmp_path_factory.mktemp("hbase")) as server:
        server.create_tables()
        steps = " repair ".join(STORIES[story] for story in OF_HBASE).split()
        play(tmp_path, RealStore(server), Random(0), steps)
