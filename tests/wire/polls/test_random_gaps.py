"""Seeded evenings with corrections, interruptions, outages, failovers and restores. Live counts are exact or null.

The test notes when it sent each vote and each command, and reads the answer that each collector is given.
"""

import json
import shutil
from collections import Counter
from contextlib import contextmanager, suppress
from copy import deepcopy
from random import Random

import pytest
import redis

from primetime.agents.shipper import count_repairer, positioned_sink
from primetime.agents.shipper.spool_recorder import SpoolRecorder
from primetime.data.storage.counts import repair
from primetime.data.storage.counts.repair import _Repair
from primetime.data.storage.hbase import HbaseUnavailable
from primetime.data.storage.polls import restores
from primetime.data.storage.spool.directory import ANSWERS_FILE, Spool
from primetime.shows.polls.times import utc
from tests.support import seeds
from tests.support.poll_studio import Studio, instant
from tests.support.polls import Shipper, ballot, nonzero

USERS = [f"viewer-{number}" for number in range(60)]


class Evening:
    def __init__(self, studio, random, patch):
        self.studio, self.random, self.patch = studio, random, patch
        self.hbase, self.server = studio.hbase, studio.server
        self.shippers = {name: Shipper(nginx.spool, self.hbase, self.server) for name, nginx in studio.members.items()}
        self.sent = []  # (time, vote) of those with a valid token
        self.instants = [instant()]
        self.opened_ms, self.closed_ms = instant(), None
        self.round = 1
        self.nulls = 0
        assert studio.poll("open", "--yes").code == 0

    def expected(self):
        latest = {}
        for at_ms, vote in self.sent:
            choice = vote["data"]["choice"]
            if self.opened_ms <= at_ms < (self.closed_ms or at_ms + 1) and choice in "ab":
                latest[vote["user"]] = max((vote["pos_ms"], vote["id"], choice), latest.get(vote["user"], (0,)))
        return dict(Counter(choice for _, _, choice in latest.values()))

    def published(self):
        """Each collector's live counts."""
        for name, shipper in self.shippers.items():
            for step in [shipper.publisher.read_hbase, shipper.publisher.read_redis, shipper.publisher.publish] * 2:
                with suppress(HbaseUnavailable, redis.RedisError):
                    step()
            lines = (self.studio.members[name].spool / ANSWERS_FILE).read_text().splitlines()
            [line] = [line for line in lines if line.startswith(f"poll\t{self.studio.show}\tfinal\t")]
            votes = json.loads(line.rpartition("\t")[2])["votes"]
            yield votes if votes is None else nonzero(votes)

    def check(self):
        for votes in self.published():
            assert votes in (None, self.expected())
            self.nulls += votes is None

    def settle(self):
        """The cluster repairs every gap without a command."""
        for _ in range(3):
            self.ship()
            self.check()
            self.random.choice(list(self.shippers.values())).publisher.repair_counts()
        assert list(self.published()) == [self.expected()] * len(self.shippers)

    def ship(self, *sinks):
        for name, shipper in self.shippers.items():
            for sink in sinks or ("to_hbase", "to_redis"):
                with suppress(HbaseUnavailable, redis.RedisError):
                    shipper.ship(getattr(shipper, sink))
            spool = self.studio.members[name].spool
            with suppress(HbaseUnavailable):
                SpoolRecorder(Spool(spool), self.hbase, spool / "draining", False, lambda: 0).step()

    def traffic(self, *sinks):
        random, has_token = self.random, self.random.random() < 0.8
        votes = [
            ballot(random.choice(USERS), random.choice("aabbc"), 1 + random.randrange(3), show=self.studio.show)
            for _ in range(6)
        ]
        self.instants.append(instant())
        self.studio.send(votes, random.choice(sorted(self.shippers)), 3600 if has_token else -5)
        self.sent += [(self.instants[-1], json.loads(vote)) for vote in votes if has_token]
        self.ship(*sinks)

    def empty_the_spools(self):
        for nginx in self.studio.members.values():
            nginx.stop()
            nginx.start()
        self.ship("to_hbase")
        for nginx in self.studio.members.values():
            for path in nginx.spool.glob("*.sealed"):
                path.unlink()
        self.ship("to_hbase")

    @contextmanager
    def during_a_scan(self, act):
        versions, remaining = self.hbase.versions, [self.random.randint(1, 64)]

        def counting(*arguments):
            remaining[0] -= 1
            if not remaining[0]:
                act()
            return versions(*arguments)

        with self.patch.context() as patch:
            patch.setattr(self.hbase, "versions", counting)
            yield

    def move_a_time(self):
        at_ms = self.random.choice(self.instants)
        if at_ms > self.opened_ms and self.random.random() < 0.5:
            self.closed_ms = at_ms
            return "close", "--yes", "--at", utc(at_ms)
        self.opened_ms = at_ms if at_ms < (self.closed_ms or at_ms + 1) else self.opened_ms - 1
        return "open", "--yes", "--at", utc(self.opened_ms)

    def correct(self):
        assert self.studio.poll(*self.move_a_time()).code == 0

    def correct_while_hbase_lags(self):
        self.traffic("to_redis")
        self.correct()

    def interrupt_a_correction(self):
        def press_ctrl_c(*_, **__):
            raise KeyboardInterrupt

        owner, name = self.random.choice([(_Repair, "_begin"), (_Repair, "_cast_stored_votes"), (repair, "as_move")])
        with self.patch.context() as patch, suppress(KeyboardInterrupt):
            patch.setattr(owner, name, press_ctrl_c)
            self.studio.poll(*self.move_a_time())

    def overtake_a_repair(self):
        def act():
            self.check()
            self.random.choice([self.traffic, self.correct, self.new_round, self.lose_redis])()
            self.check()

        self.interrupt_a_correction()
        self.check()
        with self.during_a_scan(act):
            self.shippers["collector-1"].publisher.repair_counts()

    def new_round(self):
        self.round += 1
        self.opened_ms, self.closed_ms = instant(), None
        assert self.studio.poll("open", "--again", "--drop-votes").code == 0

    def close(self):
        """Without HBase, the command names the latest round that Redis knows, and closes later ones too."""
        at_ms = instant()
        assert self.studio.poll("close", "--yes").code == 0
        self.closed_ms = self.closed_ms or at_ms

    def order_without_redis(self):
        self.server.kill()
        self.new_round()
        assert list(self.published()) == [None] * len(self.shippers)
        self.traffic()
        self.random.choice([self.close, self.correct, self.empty_the_spools])()
        self.server.start()

    def order_behind_a_partition(self):
        """Only the operator cannot reach Redis, so the lanes learn the new time late."""
        self.studio.is_redis_away = True
        self.random.choice([self.new_round, self.correct])()
        self.traffic()
        self.studio.is_redis_away = False

    def lose_hbase(self):
        self.hbase.down = True
        self.traffic()
        self.check()
        self.close()
        self.traffic()
        self.check()
        self.hbase.down = False

    def fail_over(self):
        """Another process goes on with the data of an earlier time."""
        files, replica = self.server.folder / "appendonlydir", self.server.folder / f"replica-{instant()}"
        shutil.copytree(files, replica)
        self.traffic()
        if self.random.random() < 0.5:
            self.empty_the_spools()
        self.server.kill()
        shutil.rmtree(files)
        replica.rename(files)
        self.server.start()

    def lose_redis(self):
        self.empty_the_spools()
        self.server.client().flushall()

    def restore(self):
        snapshot = deepcopy((self.hbase.tables.get("events", {}), self.hbase.receipts, self.sent))
        self.traffic()
        self.empty_the_spools()
        with restores.marked(self.hbase):
            self.hbase.tables["events"] = {}
            assert list(self.published()) == [None] * len(self.shippers)
            self.shippers["collector-2"].publisher.repair_counts()
            assert list(self.published()) == [None] * len(self.shippers)
            self.hbase.tables["events"], self.hbase.receipts, self.sent = snapshot


@pytest.mark.parametrize("seed", [f"{seeds.seed}-0", "0-9"])
def test_live_counts_are_exact_or_null_and_the_cluster_repairs_them(seed, server, tmp_path, monkeypatch):
    monkeypatch.setattr(count_repairer, "CATCH_UP_S", 0)
    monkeypatch.setattr(count_repairer, "RETRY_S", 0)
    monkeypatch.setattr(positioned_sink, "POLL_S", 0)
    with Studio(tmp_path, server, monkeypatch, "marked") as studio:
        studio.launch("collector-2")
        evening = Evening(studio, random := Random(seed), monkeypatch)
        steps = [evening.correct, evening.correct_while_hbase_lags, evening.interrupt_a_correction, evening.new_round]
        steps += [evening.order_without_redis, evening.order_behind_a_partition, evening.lose_hbase, evening.lose_redis]
        steps += [evening.overtake_a_repair, evening.fail_over, evening.restore] * 2
        for step in random.sample(steps, len(steps)):
            print(step.__name__)
            evening.traffic()
            step()
            evening.check()
            if random.random() < 0.7:
                evening.settle()
        evening.settle()
        assert evening.nulls
