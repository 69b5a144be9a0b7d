"""Collectors, shippers, Redis and a store on loopback, with steps that damage them and a list of what is true.

All are real programs, except `MemoryStore`: it has HBase's protocols, but no tombstones, and its snapshots are copies.
"""

import copy
import json
import subprocess
import sys
import time
from contextlib import ExitStack, suppress

import redis

from bench.ports import free_port
from primetime.agents.shipper import spool_survey
from primetime.core.paths import REPO
from primetime.data.storage.hbase import Hbase, admin
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.tables import erasures, forgotten, ledger_merge, probe, spool_records
from primetime.maintenance.snapshots import Snapshots
from primetime.shows.erasure import delete, erase_again, forget_viewer
from primetime.shows.ledger import accepted_losses, check
from primetime.shows.ledger.reconcile import Collectors, reconcile
from primetime.shows.ledger.spool_survey import SurveyedSpool
from primetime.shows.rehearsal.plan import Plan
from primetime.shows.rehearsal.run import rehearse
from tests.support.hbase.gateway import GatewayServer
from tests.support.servers.collector_server import SHOW, collector, event, kill_group
from tests.support.servers.redis_server import RedisServer
from tests.support.shipping import shipper_config
from tests.support.viewers import viewer as viewer_name
from tests.support.waiting import wait_for

SHOWS = (SHOW, "news")
VOTE = {"poll": "final", "choice": "a"}
RETURNING = ("events", "deadletters", "ledger")


class MemoryStore(GatewayServer):
    def deleteSingle(self, table, delete_):
        with self._lock:
            self.hbase.delete(table.decode(), delete_.row, delete_.columns[0].qualifier if delete_.columns else None)

    def deleteMultiple(self, table, deletes):
        for row in deletes:
            self.deleteSingle(table, row)
        return []

    def drop(self, table):
        self.return_to({table: {}})

    def snapshot(self):
        with self._lock:
            return {table: copy.deepcopy(self.hbase.tables.get(table, {})) for table in RETURNING}

    def return_to(self, tables):
        with self._lock:
            self.hbase.tables |= copy.deepcopy(tables)
            self.hbase.created = str(int(self.hbase.created) + ("events" in tables))


class RealStore:
    def __init__(self, server):
        self._server, self.port = server, server.gateway[1]
        snapshots = Snapshots(self._run, days=1)
        self.snapshot, self.return_to = snapshots.take, snapshots.restore

    def _run(self, *args):
        command = self._server.java(str(REPO / "primetime/agents/standalone/hbase/Snapshots.java"), *args)
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout

    def drop(self, table):
        admin.drop_table(*self._server.gateway, table)
        admin.create_table(*self._server.gateway, table, [])


class Host(ExitStack):
    """A collector with its shipper. Closing it loses the spool."""

    def __init__(self, cluster):
        super().__init__()
        self.server, self._cluster, self.shipper = self.enter_context(collector(segment_age_s=1)), cluster, None
        self.spool, self.drain_file = self.server.spool, self.server.root / "run" / "draining"
        self.callback(self.kill_shipper)

    def start_shipper(self, reaches_hbase=True):
        self.kill_shipper()
        cluster, root, lanes = self._cluster, self.server.root, {"lanes": 1, "batch_events": 20}
        port, password = cluster.store.port if reaches_hbase else free_port(), str(cluster.redis.password)
        config = shipper_config(
            spool=str(self.spool),
            run=str(root / "shipper"),
            drain_file=str(self.drain_file),
            poll_active_ms=10,
            poll_idle_ms=100,
            metrics_address="",
            metrics_port=0,
            hbase={**lanes, "hosts": ["127.0.0.1"], "port": port, "timeout_s": 30, "dead_letters": 100},
            redis={
                **lanes,
                "host": "127.0.0.1",
                "port": cluster.redis_port,
                "user": "shipper",
                "password": password,
                "grace_s": 3600,
            },
        )
        (root / "shipper.toml").write_text(config)
        command = [sys.executable, "-m", "primetime.agents.shipper", "--config", str(root / "shipper.toml")]
        self.shipper, self.is_shipping = subprocess.Popen(command, start_new_session=True), reaches_hbase

    def kill_shipper(self):
        if self.shipper:
            kill_group(self.shipper)
        self.shipper, self.is_shipping = None, False


class Cluster(ExitStack):
    """`owed`: id → event, for every acknowledged one that was neither erased nor given up."""

    def __init__(self, folder, store, random):
        super().__init__()
        self.folder, self.store, self.random, self.hosts = folder, store, random, []
        self.hbase, self.redis_port = Hbase("127.0.0.1", store.port), free_port()
        self.redis = RedisServer(folder, self.redis_port)
        self.callback(self.redis.kill)
        self.callback(self.hbase.close)
        self.owed, self.deleted_cells, self.snapshot = {}, set(), None
        self.has_lost_data = self.has_lost_counts = self.has_given_up = self.is_redis_full = False
        self.is_redis_up, self.merge_ms = True, time.time_ns() // 1_000_000

    def stored(self):
        cells = self.hbase.scan("events", b"", b"")
        return {cell[1][:26].decode(): cell for cell in cells if not probe.id_of(cell[2])}

    def is_working(self):
        return self.is_redis_up and not self.is_redis_full and all(host.is_shipping for host in self.hosts)

    def missing(self):
        """Spools first: an event only moves from there to HBase."""
        waiting = {json.loads(line)["id"] for host in self.hosts for line in host.server.stored()}
        return self.owed.keys() - waiting - self.stored().keys()

    def survey(self, positions):
        reports = [spool_survey.survey(Spool(host.spool), positions) for host in self.hosts]
        return [SurveyedSpool.parse(f"collector-{number}", json.dumps(report)) for number, report in enumerate(reports)]

    def ledger(self, every_id=False):
        with self.redis.client("controller") as client:
            return check.report(
                "test", self.hbase, client, self.survey, self.folder / "runs", 5, len, every_id=every_id
            )

    # Harmless steps

    def add_host(self):
        self.hosts.append(host := self.enter_context(Host(self)))
        host.start_shipper()
        wait_for(lambda: Spool(host.spool).ulid() in spool_records.read_all(self.hbase), "the spool's record")

    def traffic(self):
        """New votes, and some that their phones repeat."""
        for host in self.hosts:
            users = [viewer_name(self.random.getrandbits(48)) for _ in range(self.random.randint(5, 50))]
            events = [event(show=self.random.choice(SHOWS), user=user, type="vote", data=VOTE) for user in users]
            for batch in (events, events[: self.random.randint(1, 3)]):
                assert host.server.post(batch).status == 204
            self.owed |= {sent["id"]: sent for sent in events}

    def rehearsal(self):
        self.settle()
        before, collectors = self.stored(), [("127.0.0.1", host.server.settings.port) for host in self.hosts]
        plan = Plan(SHOW, 50, 0.1, connections=2, stored_deadline_s=120)
        assert rehearse(plan, collectors, ("127.0.0.1", self.store.port), self.folder / "runs", len).stored == 50
        self.owed |= {id_: json.loads(cell[2]) for id_, cell in self.stored().items() if id_ not in before}

    def settle(self):
        """Start everything, and wait until the spools are empty."""
        if not self.is_redis_up:
            self.redis.start()
        self.is_redis_up, self.is_redis_full = True, False
        self.redis.client().config_set("maxmemory", 0)
        for host in self.hosts:
            if not host.is_shipping:
                host.start_shipper()
        wait_for(lambda: not any(Spool(host.spool).scan() for host in self.hosts), "empty spools")

    def drain(self):
        self.traffic()
        host = self.hosts[0]
        host.drain_file.touch()
        self.settle()
        wait_for(lambda: not Spool(host.spool).is_undrained(), "the record of the drain")
        self._replace(host)

    def forget(self):
        self.settle()
        viewers = [sent["user"] for sent in self.owed.values() if len(sent["user"]) > 12]  # rehearsals reuse theirs
        for viewer in self.random.sample(viewers, min(3, len(viewers))):
            forgotten.add(self.hbase, "test", viewer)
            self.owed = {id_: sent for id_, sent in self.owed.items() if sent["user"] != viewer}
            forget_viewer.from_hbase(self.hbase, forget_viewer.find_events(self.hbase, frozenset([viewer]), len))

    def delete_show(self):
        self.settle()
        show, client = self.random.choice(SHOWS), self.redis.client("controller")
        erasures.record(self.hbase, erasures.Erasures(shows={show: time.time_ns() // 1_000_000}))
        delete.remove(self.hbase, client, None, show, list, len)
        self.owed = {id_: sent for id_, sent in self.owed.items() if sent["show"] != show}

    def merge(self):
        self.merge_ms += ledger_merge.LEASE_MS
        ledger_merge.merge_if_due(self.hbase, self.merge_ms, min_rows=1)

    def take_snapshot(self):
        self.snapshot = self.store.snapshot()

    def reconcile(self):
        def pending(positions):
            return (entry for host in self.hosts for entry in spool_survey.pending(Spool(host.spool), positions))

        self.settle()
        client, spools = self.redis.client("controller"), Collectors(self.survey, pending)
        reconcile(self.hbase, client, spools, SHOWS, whole=True, apply=True, progress=len)
        assert sum(int(client.get(f"total:{show}") or 0) for show in SHOWS) == len(self.stored())

    def repair(self):
        """Do what the manual says, and only after a damage that needs it."""
        self.settle()
        if self.has_lost_data:
            report, gone = self.ledger(every_id=True), self.missing()
            doubts = [comparison.problem for comparison in report.comparisons if comparison.doubtful]
            losses = accepted_losses.select([*report.problems, *doubts], None)
            accepted_losses.accept(self.hbase, losses, "today", report.comparisons)
            self.has_given_up |= bool(losses)
            self.owed = {id_: sent for id_, sent in self.owed.items() if id_ not in gone}
        if self.has_lost_counts:
            self.traffic()  # a shipper notices an emptied Redis with its next event
            self.reconcile()
        self.has_lost_data = self.has_lost_counts = False

    # Outages, which lose nothing

    def kill_shipper(self):
        self.hosts[0].kill_shipper()

    def cut_off_hbase(self):
        self.hosts[0].start_shipper(reaches_hbase=False)

    def restart_collector(self):
        server = self.random.choice(self.hosts).server
        server.kill()
        server.start()

    def kill_redis(self):
        self.redis.kill()
        self.is_redis_up = False

    def fill_redis(self):
        with suppress(redis.ConnectionError):
            self.redis.client().config_set("maxmemory", 1)
        self.is_redis_full = True

    # Damage

    def empty_redis(self):
        with suppress(redis.ConnectionError):
            self.redis.client().flushall()
        self.has_lost_counts = True

    def lose_spool(self):
        self.traffic()
        self._replace(self.hosts[0])
        self.has_lost_data = True

    def lose_new_spool(self):
        """Of a host that has never reached HBase."""
        self.settle()
        with Host(self) as host, self.redis.client() as client:
            sent = event(type="vote", data=VOTE)
            assert host.server.post([sent]).status == 204
            host.start_shipper(reaches_hbase=False)
            wait_for(lambda: client.hexists(spool_records.IN_REDIS, Spool(host.spool).ulid()), "the record in Redis")
        self.owed[sent["id"]], self.has_lost_data = sent, True

    def drop_events(self):
        self.store.drop("events")
        self.has_lost_data = True

    def drop_ledger(self):
        self.store.drop("ledger")
        self.has_lost_data = True

    def delete_cell(self):
        self.settle()
        if stored := self.stored():
            id_ = self.random.choice(sorted(stored))
            self.hbase.delete("events", *stored[id_][:2])
            self.deleted_cells.add(id_)
            self.has_lost_data = True

    def return_to_snapshot(self):
        if self.snapshot is not None:
            self.store.return_to(self.snapshot)
            self._erase()
            self.has_lost_data = True

    def _erase(self):
        erase_again.from_hbase(self.hbase, erasures.read(self.hbase), SHOWS)

    def _replace(self, host):
        self.hosts.remove(host)
        host.close()
        self.add_host()
