"""Readiness, reports, erasures and past shows, with a spool, the shipper's sinks, a real Redis and HBase in memory."""

import re
import time
import uuid
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from primetime.agents.shipper import forgotten_cache
from primetime.agents.shipper import spool_survey as on_host
from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.agents.shipper.redis_sink import RedisSink
from primetime.cli.forget import read_names
from primetime.converge.operations import rendered
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import REPO, home
from primetime.data.storage.hbase import HbaseUnavailable
from primetime.data.storage.polls import in_hbase, in_redis
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.tables import forgotten
from primetime.shows.erasure.forget_counts import LiveCounts
from primetime.shows.ledger import check, redis_progress, spool_survey
from primetime.shows.ledger.reconcile import Collectors, reconcile
from primetime.shows.ready import services
from primetime.shows.ready.result import TITLES, Readiness, run_checks
from primetime.shows.report import collect
from primetime.shows.report.page import page, verdict
from primetime.topology import load
from primetime.topology.shows import series
from primetime.topology.shows.declared_shows import Show
from primetime.topology.shows.evening import BALLOT_BYTES
from primetime.workflows.data import delete_shows, erasure, forget
from tests.support.hbase.memory_hbase import ReadHbase
from tests.support.polls import SPEC, Operator, ballot
from tests.support.servers.redis_server import RedisServer
from tests.support.shipping import SHOW, Writer, vote

BEGINS = datetime(2026, 11, 21, 20, 35, tzinfo=UTC)  # of SHOW
WEEKLY = Show("quiz", BEGINS.replace(tzinfo=None), "UTC", 5400, 0, 1000, 5, repeat_days=7)


def quiet(_): ...


class Cluster:
    def __init__(self, folder, server):
        self.folder = folder
        self.server = server
        self.redis = server.client()
        self.hbase = ReadHbase()
        self.controller, self.segments, self.sent = server.client("controller"), 0, 0
        (folder / "spool").mkdir()
        self.spool, demo = Spool(folder / "spool"), load("demo")
        nodes = tuple(node for node in demo.nodes if "monitoring" not in node.groups)
        self.topology = replace(demo, nodes=nodes, shows=("quiz",), timed=(WEEKLY,), polls={"final": ("a", "b")})
        self.collectors = Collectors(self.survey, lambda positions: on_host.pending(self.spool, positions))
        self.restart_shipper()

    def restart_shipper(self):
        self.run = self.folder / str(uuid.uuid4())
        self.run.mkdir()
        self.list = forgotten_cache.from_hbase(self.hbase, self.run, self.spool.directory)
        self.storing = HbaseSink(self.spool, self.hbase, settle_s=0, forgotten=self.list)
        self.counting = RedisSink(self.spool, self.server.client("shipper"), settle_s=0)
        self.counting.forgotten = forgotten_cache.from_file(self.run, self.spool.directory)
        with suppress(HbaseUnavailable):
            self.list.now()

    def survey(self, positions):
        content = on_host.survey(Spool(self.spool.directory), positions)
        return [spool_survey.SurveyedSpool("collector-1", content["at_ms"], content["last"], content["segments"])]

    def accept(self, repeats=1, ago_ms=1000, **choices):
        """Write the viewers' votes to a new segment, which stays open and so is not removed."""
        votes = [vote(number, *pair, number) for number, pair in enumerate(choices.items(), self.sent)]
        self.segments, self.sent = self.segments + 1, self.sent + len(votes)
        writer = Writer(self.spool.directory, worker=self.segments)
        return writer.write(*votes * repeats, received_ms=time.time_ns() // 1_000_000 - ago_ms).path

    def ship(self, *sinks):
        self.spool._changed_ns = -1
        for sink in sinks or (self.counting, self.storing):
            while sink.step():
                pass

    def tally(self):
        return {choice: int(count) for choice, count in self.redis.hgetall(f"tally:{SHOW}:final").items()}

    def differences(self, apply=False):
        compared = reconcile(
            self.hbase, self.controller, self.collectors, [SHOW], whole=False, apply=apply, progress=quiet
        )
        return compared.differences

    def report(self, name=SHOW):
        return collect.gather(self.topology, name, (None, None), self.folder, BEGINS + timedelta(days=1))

    def forget(self, *viewers, meanwhile=quiet):
        counts = LiveCounts(self.controller, self.collectors)
        listed = forgotten.add(self.hbase, "demo", *viewers)
        self.list.now()
        stores = erasure.Stores(self.hbase, self.controller, None)
        return forget.erase(stores, counts, frozenset(viewers), listed, meanwhile)

    def tidy(self, first_day=20261122, idle_s=0):
        """Run the role's script as the role's user."""
        rights = re.search(
            r'user tidy reset on \S+ (.*)"', (REPO / "primetime/agents/standalone/redis/users.sh.j2").read_text()
        )[1]
        self.redis.execute_command("ACL", "SETUSER", "tidy", "on", "nopass", *rights.split())
        script = rendered(
            "primetime/agents/standalone/redis/tidy.lua.j2", last_days=series.last_days(self.topology)
        ).text
        return self.server.client("tidy").eval(script, 0, first_day, idle_s)


@pytest.fixture
def cluster(tmp_path_factory, monkeypatch):
    folder = tmp_path_factory.mktemp("season")
    monkeypatch.setenv("PRIMETIME_HOME", str(folder / "home"))
    for name in ("TABLE_POLL_S", "FILE_POLL_S", "FRESH_WITHIN_S"):
        monkeypatch.setattr(forgotten_cache, name, 0)
    server = RedisServer(folder)
    try:
        made = Cluster(folder, server)
        for module in (collect, services, check, erasure):
            monkeypatch.setattr(module, "client_of", lambda *_: made.controller)
        for module in (collect, services, erasure):
            monkeypatch.setattr(module, "hbase_of", lambda _: made.hbase)
        monkeypatch.setattr(collect, "live", lambda _: made)
        monkeypatch.setattr(spool_survey, "survey", lambda _, positions: made.survey(positions))
        yield made
    finally:
        server.kill()


def test_a_vote_takes_no_more_room_than_is_planned(cluster):
    voters = 2**14 + 1  # Redis has just doubled the table of the hash
    before = cluster.redis.info()["used_memory"]
    cluster.accept(**{str(uuid.uuid4()): "a choice of 20 signs" for _ in range(voters)})
    cluster.ship(cluster.counting)
    taken = sum(cluster.redis.memory_usage(key, samples=0) for key in cluster.redis.keys("*"))
    assert 0.75 * BALLOT_BYTES < taken / voters <= BALLOT_BYTES
    assert services.read_redis_memory(cluster)[0] >= before + 0.9 * taken


def test_a_lost_spool_prevents_the_go_and_fails_the_report(cluster):
    cluster.accept(anna="a")
    cluster.ship()
    assert services.check_ledger(cluster, quiet)
    segment = cluster.accept(ben="b")
    cluster.ship(cluster.counting)
    segment.unlink()
    with pytest.raises(PrimetimeError, match=segment.stem):
        services.check_ledger(cluster, quiet)
    assert verdict(cluster.report()).proof.is_failed


def test_a_spool_that_cannot_be_read_prevents_the_go(cluster):
    cluster.survey = lambda _: [spool_survey.SurveyedSpool("collector-1", trouble="no answer")]
    checks = dict.fromkeys(TITLES, str) | {"ledger": lambda: services.check_ledger(cluster, quiet)}
    result = Readiness("demo", SHOW, None, BEGINS, tuple(run_checks(checks, "", quiet)))
    assert (result.headline, result.exit_code) == (f"Not proved ready for {SHOW}", 3)


def test_a_redis_that_is_behind_prevents_the_go_and_marks_the_result_as_incomplete(cluster):
    cluster.accept(anna="a")
    cluster.ship()
    cluster.accept(ben="b", cleo="b")
    cluster.ship(cluster.storing)
    with pytest.raises(PrimetimeError, match="has not counted the newest events of collector-1"):
        services.check_counts(cluster, 0)
    assert verdict(cluster.report()).headline == "Not all counted yet"
    assert page(cluster.report(), BEGINS, "abc").count("are incomplete") == 2
    cluster.ship()
    assert services.check_counts(cluster, 0) and verdict(cluster.report()).proof.is_proved


def test_the_report_of_a_series_has_the_distinct_events_and_the_times_of_its_latest_broadcast(cluster):
    cluster.accept(repeats=2, anna="a", ben="b")
    cluster.ship()
    report = cluster.report("quiz")
    assert (report.show, report.totals.stored, report.window.until) == (SHOW, 2, BEGINS + timedelta(minutes=90))
    assert not report.can_page
    cluster.hbase.store(vote(9, "anna", "a", 1).replace(SHOW.encode(), b"quiz"))
    assert [cluster.report(name).show for name in ("quiz", "quiz-undated")] == [SHOW, "quiz"]


def test_many_viewers_are_forgotten_while_votes_are_counted(cluster):
    def vote_meanwhile(step):
        if "slice 8 " in step:
            cluster.accept(dora="b", anna="a")
            cluster.ship()
            assert cluster.redis.hexists(f"vote:{SHOW}:final", "dora")

    cluster.accept(anna="a", ben="a", cleo="a")
    cluster.accept(anna="b")
    cluster.ship()
    cluster.accept(ben="b")
    cluster.ship(cluster.storing)  # Redis never counts this one
    erased, is_gone = cluster.forget("anna", "ben", meanwhile=vote_meanwhile)
    assert (erased.events, is_gone.is_proved, cluster.tally()) == ({SHOW: 4}, True, {"a": 1, "b": 1})
    assert cluster.differences() == [] and verdict(cluster.report()).proof.is_proved


@pytest.mark.parametrize("is_past", [False, True])
def test_an_event_that_survives_its_deletion_fails_forget_and_is_not_subtracted_twice(cluster, monkeypatch, is_past):
    cluster.accept(anna="b", ben="a", cleo="b")
    cluster.accept(anna="a")
    cluster.ship()
    assert not is_past or cluster.tidy()
    with monkeypatch.context() as patch:
        patch.setattr(cluster.hbase, "delete", lambda *_: None)
        assert cluster.forget("anna")[1].is_failed
    assert cluster.forget("anna")[1].is_proved
    assert (cluster.tally(), cluster.differences(), cluster.redis.keys("forgetting")) == ({"a": 1, "b": 1}, [], [])


def test_a_shipper_without_the_new_list_leaves_forget_unproved(cluster, monkeypatch):
    monkeypatch.setattr(forgotten, "PROPAGATION_S", 0)
    monkeypatch.setattr(forget, "SHIPPER_RUN", cluster.run.name)
    inventory = SimpleNamespace(topology=cluster.topology, processes=lambda _: cluster)
    listed = forgotten.add(cluster.hbase, "demo", "anna")
    assert "collector-1 does not have" in forget.wait_for_shippers(inventory, listed, quiet).reasons[0]
    cluster.list.now()
    assert forget.wait_for_shippers(inventory, listed, quiet).is_proved


@pytest.mark.parametrize(("has_saved_list", "meanwhile"), [(True, {"b": 1}), (False, {})])
def test_a_forgotten_viewer_stays_out_when_a_shipper_starts_without_hbase(cluster, has_saved_list, meanwhile):
    cluster.forget("anna")
    if not has_saved_list:
        (cluster.spool.directory / forgotten.FILE).write_text('{"salt": "')
    cluster.hbase.down = True
    cluster.restart_shipper()
    cluster.accept(anna="a", ben="b")
    cluster.ship(cluster.counting)
    assert cluster.tally() == meanwhile
    cluster.hbase.down = False
    cluster.ship(cluster.storing, cluster.counting)
    assert (cluster.tally(), len(cluster.hbase.events())) == ({"b": 1}, 1)


def test_a_batch_that_waits_for_redis_loses_a_viewer_who_is_forgotten_meanwhile(cluster):
    cluster.accept(anna="a", ben="b")
    cluster.redis.set("fence", 1)
    cluster.ship()
    cluster.redis.delete("fence")
    cluster.forget("anna")
    cluster.ship()
    assert (cluster.tally(), cluster.differences()) == ({"b": 1}, [])


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_file_has_one_name_a_line_and_a_table_is_refused(tmp_path, monkeypatch, encoding):
    file = tmp_path / "names.txt"
    file.write_bytes("u-17 \r\n\r\nAnna Ünï".encode(encoding))
    monkeypatch.setattr("primetime.core.notices.send", (warnings := []).append)
    assert read_names(str(file)) == ["u-17", "Anna Ünï"]
    assert len(warnings) == 1 and "around 1 name are ignored, as in 'u-17 '" in warnings[0]
    file.write_bytes("u-17;2026-11-28\n".encode(encoding))
    with pytest.raises(UsageError, match="part of a table"):
        read_names(str(file))


@pytest.mark.usefixtures("no_local_hosts")
def test_rows_that_survive_their_deletion_fail_show_delete(cluster, monkeypatch):
    monkeypatch.setattr(delete_shows.show_names, "is_accepted", lambda _, show: show != SHOW)
    monkeypatch.setattr(delete_shows, "live", lambda _: None)
    monkeypatch.setattr(delete_shows, "using", lambda *_: cluster)
    monkeypatch.setattr(delete_shows.erasure_records, "create_table", quiet)
    monkeypatch.setattr(erasure.leftovers, "clear", lambda *_: [])
    topology = replace(cluster.topology, timed=(), file="")
    cluster.accept(anna="a")
    cluster.ship()
    cluster.tidy()
    for store, connection in ((in_hbase, cluster.hbase), (in_redis, cluster.redis)):
        store.add(connection, {f"{SHOW}:final:opened": "{}"})
    (report := home() / "reports" / f"{SHOW}.html").parent.mkdir(parents=True, exist_ok=True)
    report.touch()
    dry = delete_shows.delete_shows(topology, SHOW, dry=True)
    assert dry.outcome is None and dry.shows[0].reports == [str(report)] and cluster.tally()
    with monkeypatch.context() as patch:
        patch.setattr(cluster.hbase, "delete_rows", lambda *_: None)
        assert delete_shows.delete_shows(topology, SHOW).outcome.verdict.is_failed
    assert delete_shows.delete_shows(topology, SHOW).outcome.verdict.is_proved
    assert cluster.redis.keys(f"*{SHOW}*") == [] and not report.exists()
    assert in_hbase.read(cluster.hbase) == in_redis.read(cluster.redis) == {}


def test_a_past_show_keeps_only_its_tallies_also_in_a_full_redis(cluster):
    cluster.accept(anna="a", ben="a", cleo="b")
    cluster.ship()
    cluster.redis.config_set("maxmemory", 1)
    assert cluster.tidy() == [SHOW]
    cluster.redis.config_set("maxmemory", 0)
    cluster.accept(ago_ms=0, anna="b")
    cluster.ship()
    assert (cluster.tally(), cluster.differences()) == ({"a": 2, "b": 1}, [])
    cluster.redis.hset(f"tally:{SHOW}:final", "b", 9)
    assert len(cluster.differences(apply=True)) == 1
    assert (cluster.tally(), cluster.redis.keys("vote:*")) == ({"a": 2, "b": 1}, [])
    cluster.forget("anna")  # her late vote has never counted
    assert cluster.tally() == {"a": 1, "b": 1}


@pytest.mark.parametrize("is_past", [False, True])
def test_reconcile_and_forget_follow_each_place_of_a_viewer(cluster, is_past):
    Operator(cluster.server, cluster.hbase, replace(SPEC, votes_per_viewer=3)).open(1)
    votes = [ballot(user, "a", place=place) for user in ("anna", "ben") for place in (1, 2, 4)]
    unverified = [ballot("anna", "b", place=place) for place in (2, 3)]
    Writer(cluster.spool.directory).write(*votes, ballot("ben", "b", place=2), unverified=unverified, received_ms=2)
    cluster.ship()
    assert (cluster.tally(), cluster.differences()) == ({"a": 3, "b": 1}, [])
    cluster.redis.delete(f"vote:{SHOW}/2:final", f"vote:{SHOW}/unverified/3:final")
    assert len(cluster.differences(apply=True)) == 3
    if is_past:
        assert (cluster.tidy(), cluster.redis.keys("vote:*")) == ([SHOW], [])
    cluster.forget("anna")
    assert (cluster.tally(), cluster.differences()) == ({"a": 1, "b": 1}, [])
    assert cluster.redis.keys("*unverified*") == []


def test_a_show_that_is_recent_or_busy_or_listed_keeps_its_ballots(cluster):
    cluster.accept(anna="a")
    cluster.ship()
    cluster.redis.hset("vote:quiz:final", "anna", "1:A:a")
    assert cluster.tidy(first_day=20261121) == cluster.tidy(idle_s=3600) == []
    assert cluster.tidy() == [SHOW]
    cluster.topology = replace(cluster.topology, shows=(SHOW,), timed=())
    cluster.tidy()
    cluster.differences(apply=True)
    assert (cluster.tidy(), len(cluster.redis.keys("vote:*"))) == ([], 2)


def test_the_positions_of_a_season_are_read_whole_from_a_full_redis(cluster):
    positions = {f"spool{number}-w00": f"{number}:0" for number in range(1, 2 * redis_progress.SCAN_COUNT)}
    cluster.redis.mset({f"position:{source}": position for source, position in positions.items()})
    cluster.redis.config_set("maxmemory", 1)
    assert redis_progress.read(cluster.controller).positions == positions


def test_a_recount_that_has_lost_its_fence_changes_nothing_and_the_next_one_excludes_others(cluster):
    cluster.accept(anna="a")
    cluster.ship()
    cluster.redis.hset(f"tally:{SHOW}:final", "a", 9)
    cluster.hbase.before_scan = lambda table: table == "events" and cluster.redis.set("fence", "of the next one")
    for reason in ("the fence expired", "another command is reconciling"):
        with pytest.raises(PrimetimeError, match=reason):
            cluster.differences(apply=True)
    with pytest.raises(PrimetimeError, match="another command is reconciling"):
        cluster.forget("anna")
    assert (cluster.tally(), len(cluster.hbase.events())) == ({"a": 9}, 1)


def test_an_uncounted_vote_of_the_millisecond_in_which_forget_began_is_not_subtracted(cluster):
    cluster.accept(ben="a")
    cluster.ship()
    counts = LiveCounts(cluster.controller, cluster.collectors)
    Writer(cluster.spool.directory, worker=9).write(vote(9, "anna", "a", 1), received_ms=counts._since_ms)
    cluster.ship(cluster.storing)
    stores, listed = (
        erasure.Stores(cluster.hbase, cluster.controller, None),
        forgotten.add(cluster.hbase, "demo", "anna"),
    )
    assert forget.erase(stores, counts, frozenset(["anna"]), listed, quiet)[0].events == {SHOW: 1}
    assert cluster.redis.get(f"total:{SHOW}") == "1"
