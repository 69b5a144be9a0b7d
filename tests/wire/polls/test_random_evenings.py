"""Seeded evenings with a hasty operator and a changing platform, compared with the test's own count.

The test notes when it sent each vote and each command. It reads no time from the product.
"""

import json
from collections import Counter, defaultdict
from contextlib import contextmanager
from random import Random

import pytest

from primetime.data.archive.places import Folder
from primetime.data.backup.vault import Vault
from primetime.data.storage.polls.tally import KINDS
from primetime.data.storage.tables import forgotten
from primetime.shows.erasure import forget_viewer
from primetime.shows.polls.times import utc
from primetime.topology.shows import series
from tests.support import backups
from tests.support.ledger_checks import checked, drop_events, kinds, restore
from tests.support.poll_studio import Studio, instant
from tests.support.polls import ballot, nonzero, recount
from tests.support.viewers import viewer

USERS = [viewer(number) for number in range(25)]


class Evening:
    def __init__(self, studio, random):
        self.studio, self.random, self.choices = studio, random, "ab"
        self.sent = defaultdict(list)  # (vote, whether its token was valid) → times
        self.misnamed = []
        self.forgotten = set()
        self.instants = []
        self.times = {}
        self.final = None
        self.is_second_round = False

    def traffic(self):
        studio, random, token_s = self.studio, self.random, self.random.choice([3600, 3600, -5])
        votes = [
            ballot(random.choice(USERS), random.choice("aabbc"), random.randrange(3), show=studio.show)
            for _ in range(6)
        ]
        votes += [vote for vote, _ in random.sample(list(self.sent), min(2, len(self.sent)))]
        self.instants.append(instant())
        studio.send(votes, random.choice(sorted(studio.members)), token_s)
        for vote in votes:
            self.sent[vote, token_s > 0].append(self.instants[-1])
        if random.random() < 0.5:
            studio.ship()

    @contextmanager
    def outage(self):
        away = self.random.choice(["hbase", "redis", None])
        self.studio.hbase.down, self.studio.is_redis_away = away == "hbase", away == "redis"
        yield away
        self.studio.hbase.down = self.studio.is_redis_away = False

    def order(self, action):
        """Of repeated commands, the first one counts."""
        self.times.setdefault(action, instant())
        with self.outage():
            assert self.studio.poll(action, "--yes", "--keep-votes").code == 0

    def repeat(self):
        self.order(list(self.times)[-1])

    def correct(self):
        action = self.random.choice(list(self.times))
        times = self.times | {action: self.random.choice(self.instants)}
        if times["open"] < times.get("close", float("inf")) and times != self.times:
            with self.outage() as away:
                done = self.studio.poll(action, "--keep-votes", "--at", utc(times[action]))
            codes = [1 if away == "hbase" else 2 if self.final else 0]
            assert done.code in codes + [2] * (away == "redis"), done.text  # Redis may have the other time alone
            self.times = self.times if done.code else times

    def wrong_name(self):
        show = self.random.choice([self.studio.last_week, "quiz"])
        self.misnamed.append(instant())
        self.studio.send([ballot("stray", "a", show=show)])
        with self.outage():
            assert (
                self.studio.show
                in self.studio.poll("close", "--yes", show=series.argument_for(self.studio.topology, show)).text
            )
            assert "warning: poll semi" in self.studio.poll("close", "--yes", name="semi").text

    def forget(self):
        hbase, viewers = self.studio.hbase, set(self.random.sample(USERS, 2))
        self.forgotten |= viewers
        forgotten.add(hbase, backups.TOPOLOGY, *viewers)
        forget_viewer.from_hbase(hbase, forget_viewer.find_events(hbase, viewers, len))

    def restore(self):
        hbase, vault = self.studio.hbase, Vault(Folder(self.studio.folder / f"backup-{instant()}"), backups.KEY)
        backups.back_up(hbase, vault)
        if self.random.random() < 0.5:  # the backup has what was erased since
            self.forget()
        drop_events(hbase)
        if any(row.startswith(f"poll:{self.studio.show}:final".encode()) for row in hbase.tables.get("polls", ())):
            del hbase.tables["polls"]
        restore(hbase, vault)

    def scale(self):
        (self.studio.terminate if "collector-2" in self.studio.members else self.studio.launch)("collector-2")

    def damage_an_old_segment(self):
        nginx = self.studio.members["collector-1"]
        self.studio.send([ballot("long-ago", "a", show=self.studio.last_week)])
        nginx.stop()
        for path in nginx.spool.glob("*.sealed"):
            path.write_bytes(path.read_bytes().replace(b"long-ago", b"long-ego"))
        nginx.start()
        self.studio.ship()
        assert "corrupt" in kinds(checked(self.studio.hbase, nginx.spool))

    def use_the_first_round(self):
        for action in ("open", "close", "result")[: self.random.randint(1, 3)]:
            with self.outage():
                self.studio.poll(action, "--as-counted" if action == "result" else "--yes")
            self.traffic()
        self.studio.declare("[a, b, c]")
        self.is_second_round = True
        self.choices, self.times["open"] = "abc", instant()
        with self.outage() as away:
            assert self.studio.poll("open", "--again", "--drop-votes").code == (away == "hbase")
        if away:  # as the manual says
            again = ["--again", "--drop-votes", "--at", utc(self.times["open"])]
            assert self.studio.poll("open", *(again if away == "hbase" else ["--keep-votes"])).code == 0

    def ask(self):
        with self.outage() as away:
            done = self.studio.poll("result", "--as-counted")
        if "final" in done.data:
            self.check(done.data)
        else:  # the live counts have a gap, so they cannot stand in
            assert (away, done.code) == ("hbase", 1) and "the votes cannot be counted" in done.text, done.text

    def check(self, result, is_settled=False):
        """Votes after the closing may still be on their way, unless the cluster is settled."""
        if result["final"] and not self.final:
            self.final, (votes, uncounted) = result, self.expected()
            known = set(KINDS) - (set() if is_settled else {"early", "late", "invalid"})
            assert nonzero(result["votes"]) == votes and result["authenticated"]
            assert {kind: result[kind] for kind in known} == {kind: uncounted[kind] for kind in known}
            assert len(result["verdict"]["compared"]) == 1  # without a reservation
        assert not result["final"] or result["votes"] == self.final["votes"]

    def expected(self):
        window = range(self.times["open"], self.times["close"])
        uncounted, valid = Counter(misnamed=sum(at_ms in window for at_ms in self.misnamed)), defaultdict(list)
        for (vote, has_token), times in self.sent.items():
            fields = json.loads(vote)
            user, choice = fields["user"], fields["data"]["choice"]
            first_ms = min(self.sent.get((vote, not has_token), []) + times)
            if self.is_second_round and first_ms < window.start and user not in self.forgotten:
                times = [first_ms]  # it was cast before this round
            if choice not in self.choices and user not in self.forgotten:
                uncounted["invalid"] += 1
            elif not any(at_ms in window for at_ms in times):
                uncounted["early" if max(times) < window.start else "late"] += 1
            elif user in self.forgotten or not has_token:
                uncounted["erased" if user in self.forgotten else "unverified"] += 1
            else:
                uncounted["replaced"] += user in valid
                valid[user].append((fields["pos_ms"], fields["id"], choice))
        return Counter(max(votes)[2] for votes in valid.values()), uncounted


@pytest.mark.parametrize(
    "seed",
    [
        0,
        1,
        2,
        3,
        *(pytest.param(seed, marks=pytest.mark.release) for seed in range(4, 40)),
    ],
)
def test_a_final_result_is_right_and_a_settled_cluster_reaches_one(seed, server, tmp_path, monkeypatch):
    with Studio(tmp_path, server, monkeypatch, "marked") as studio:
        evening = Evening(studio, random := Random(seed))
        steps = [evening.repeat, evening.correct, evening.wrong_name, evening.forget, evening.restore, evening.ask]
        steps += [evening.scale, evening.scale, studio.adopt]
        evening.damage_an_old_segment()
        evening.traffic()
        if seed % 2:
            evening.use_the_first_round()
        for action in ("open", "close"):
            evening.order(action)
            for step in random.sample(steps, 7):
                evening.traffic()
                print(action, step.__name__)
                step()
        studio.adopt()
        studio.ship()
        done = studio.poll("result", "--as-counted", "--output", tmp_path / "notary")
        assert done.code == 0, done.text
        evening.check(done.data, is_settled=True)
        assert recount(tmp_path / "notary") == nonzero(evening.final["votes"])
