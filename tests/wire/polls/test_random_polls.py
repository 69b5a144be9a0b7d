"""Seeded polls with real collectors, the product's sinks and a real Redis, compared with the test's own count.

The test knows the phase in which each vote was acknowledged, and never reads a time of receipt.
"""

import json
import time
from collections import Counter, defaultdict
from contextlib import suppress
from random import Random

import pytest
import redis

from primetime.agents.shipper import spool_survey
from primetime.core.shows.brand import Brand
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.spool.directory import Spool
from primetime.shows.ledger.reconcile import Collectors, reconcile
from primetime.shows.ledger.spool_survey import SurveyedSpool
from primetime.shows.polls.clocks import Clocks
from primetime.shows.polls.count import partitions
from primetime.shows.polls.exports import notary
from tests.support.polls import SPEC, Shipper, ballot, nonzero, recount
from tests.support.python_client import viewer_token
from tests.support.servers.collector_server import collector
from tests.support.shipping import SHOW
from tests.support.viewers import viewer


class Evening:
    def __init__(self, random, collectors, operator, server):
        self.random, self.collectors, self.operator = random, collectors, operator
        self.shippers = [Shipper(nginx.spool, operator.hbase, server) for nginx in collectors]
        self.phases = defaultdict(set)  # (vote, whether it had a token) → the phases in which it was acknowledged
        for nginx in collectors:
            Spool(nginx.spool).declare_format()

    def vote(self, phase, nginx):
        random, has_token = self.random, self.random.random() < 0.8
        users, choices = [None, *map(viewer, range(60))], [*SPEC.choices, 1989, "unknown"]
        votes = [ballot(random.choice(users), random.choice(choices), random.randrange(4) * 700) for _ in range(12)]
        votes += [vote for vote, _ in random.sample(list(self.phases), min(6, len(self.phases)))]
        query = f"?t={viewer_token('first', SHOW, '*', 3600)}" if has_token else ""
        votes.append(ballot(viewer(1), "a", poll="other"))
        body = b"[%b]" % b",".join(votes)
        assert nginx.request("POST", f"/events{query}", body).status == 204
        for vote in votes:
            self.phases[vote, has_token].add(phase)

    def traffic(self, phase):
        for _ in range(self.random.randint(3, 8)):
            self.vote(phase, self.random.choice([nginx for nginx in self.collectors if nginx.process]))
            self.ship(0.3)

    def ship(self, chance=1):
        for nginx, shipper in zip(self.collectors, self.shippers, strict=True):
            for sink in (shipper.to_hbase, shipper.to_redis):
                if nginx.process and self.random.random() < chance:
                    shipper.publish()
                    with suppress(redis.OutOfMemoryError):
                        shipper.ship(sink)

    def survey(self, positions):
        return [
            SurveyedSpool.parse(f"collector-{number}", json.dumps(spool_survey.survey(Spool(nginx.spool), positions)))
            if nginx.process
            else SurveyedSpool(f"collector-{number}", trouble=f"collector-{number} is down")
            for number, nginx in enumerate(self.collectors, 1)
        ]

    def result(self):
        self.operator.survey = self.survey
        return self.operator.result()

    def expected(self):
        uncounted, valid = Counter(), defaultdict(list)
        for (vote, has_token), phases in self.phases.items():
            fields = json.loads(vote)
            choice = str(fields["data"]["choice"])
            if fields["data"]["poll"] == "other":
                uncounted["stray"] += "open" in phases
            elif "user" not in fields or choice == "unknown":
                uncounted["invalid"] += 1
            elif "open" not in phases:
                uncounted["late" if "late" in phases else "early"] += 1
            elif not has_token:
                uncounted["unverified"] += 1
            else:
                uncounted["replaced"] += fields["user"] in valid
                valid[fields["user"]].append((fields["pos_ms"], fields["id"], choice))
        return Counter(max(votes)[2] for votes in valid.values()), +uncounted


def between_two_votes():
    time.sleep(0.005)
    now_ms = Clocks().now_ms()
    time.sleep(0.005)
    return now_ms


@pytest.mark.parametrize("seed", [0, 1, 2, *(pytest.param(seed, marks=pytest.mark.release) for seed in range(3, 30))])
def test_the_final_result_equals_an_independent_count(seed, operator, server, tmp_path, monkeypatch):
    monkeypatch.setattr(partitions, "MAX_BUFFERED_RECEIPTS", 40)
    with collector(tokens="marked") as first, collector(tokens="marked") as second:
        evening = Evening(Random(seed), [first, second], operator, server)
        evening.traffic("early")
        operator.open(between_two_votes())
        evening.traffic("open")
        server.client().config_set("maxmemory", seed % 3)  # 0 is no limit
        evening.vote("open", second)
        second.kill()
        evening.traffic("open")
        assert not evening.result().is_final
        operator.close(between_two_votes())
        evening.traffic("late")
        evening.ship()
        assert "collector-2 is down" in evening.result().verdict.reasons[0]
        second.start()
        assert "collector-2" in evening.result().verdict.reasons[0]  # its spool is not shipped yet
        evening.traffic("late")
        evening.ship()

        result, (votes, uncounted) = evening.result(), evening.expected()
        assert result.is_final, result.verdict
        assert (nonzero(result.tally.votes), nonzero(result.tally.uncounted)) == (votes, uncounted)
        pieces = in_hbase.read_ballots(operator.hbase, SHOW, result.poll.result.ballots_sha256)
        assert recount(notary.write(result, pieces, Brand(), tmp_path).parent) == votes

        evening.traffic("late")
        server.client().config_set("maxmemory", 0)
        evening.ship()
        assert evening.result() == result and operator.live() == votes


def test_a_recount_of_the_live_counts_keeps_to_the_times(operator, server):
    with collector(tokens="marked") as nginx:
        evening = Evening(Random(0), [nginx], operator, server)
        for phase, mark in (("early", operator.open), ("open", operator.close), ("late", int)):
            evening.traffic(phase)
            mark(between_two_votes())
        evening.ship()
        spools = Collectors(evening.survey, lambda positions: spool_survey.pending(Spool(nginx.spool), positions))
        outcome = reconcile(operator.hbase, operator.client, spools, [SHOW], whole=True, apply=False, progress=len)
        assert outcome.differences == []


@pytest.mark.parametrize("damage", ["segment", "cell", "table"])
def test_a_lost_vote_prevents_a_final_result(operator, server, damage):
    with collector(tokens="marked") as nginx:
        evening = Evening(Random(0), [nginx], operator, server)
        evening.vote("open", nginx)
        nginx.stop()
        nginx.start()
        if damage == "segment":
            next(nginx.spool.glob("*.sealed")).unlink()
        evening.ship()
        rows = [row for row, *_ in operator.hbase.scan("events", b"", b"")]
        operator.hbase.delete_rows("events", rows[:1] if damage == "cell" else rows)
        operator.close(between_two_votes())
        result = evening.result()
        assert result.verdict.is_failed and not result.is_final
