"""Seeded evenings with rehearsals, wrong clocks, lagging readers, repeats, erasures and outages.

The test knows when each vote was really sent, and tallies by itself. A final result must name that winner. A result may
only be held back if some choice of the votes that are in doubt gives other leaders.
"""

import json
from collections import Counter
from dataclasses import dataclass
from itertools import combinations
from random import Random

import pytest

from primetime.data.storage.tables import forgotten
from primetime.shows.erasure import forget_viewer
from primetime.shows.polls.times import utc
from tests.support import backups, seeds
from tests.support.past_evening import PastEvening
from tests.support.polls import ballot, nonzero, recount
from tests.support.viewers import viewer

USERS = [viewer(number) for number in range(14)]
SLACK_S = 2  # a reading of a clock is not exact
FAILED_ONCE = ("0-1", "0-11")
MOST_IN_DOUBT = 10  # the test tries each subset


@dataclass(frozen=True)
class Vote:
    """`is_meant` if it should count, `counts` if it does by the collector's time and token."""

    line: bytes
    is_meant: bool
    counts: bool
    is_in_doubt: bool


def tally(votes, erased):
    last = {}
    for fields in sorted((json.loads(vote.line) for vote in votes), key=lambda fields: fields["id"]):
        last[fields["user"]] = fields["data"]["choice"]
    return Counter(choice for user, choice in last.items() if user not in erased)


def leaders(votes):
    return sorted(choice for choice in votes if votes[choice] == max(votes.values()))


class Evening:
    """Times are seconds after the start of the broadcast."""

    def __init__(self, studio, random):
        self.studio = studio
        self.random = random
        self.votes = []
        self.erased = set()
        self.round = 1
        self.waiting = []  # votes of the rehearsal, which phones still have
        self.is_off_air = random.random() < 0.3
        self.are_kept = self.is_off_air and random.random() < 0.3
        self.opens = -200 if self.is_off_air else 60
        self.closes = 120
        self.ahead = random.choice([0, 0, 7, -7])
        self.stall = random.choice([None, (50, 74), (80, 100), (110, 140)])
        self.weights = random.choice([(1, 1, 1), (3, 1, 0), (8, 1, 1)])
        studio.members["collector-2"].ahead_ms = self.ahead * 1000

    def at(self, seconds):
        return self.studio.begins_ms + round(seconds * 1000)

    def order(self, action, seconds, *options):
        """A stated time needs HBase, but not Redis."""
        self.studio.is_redis_away = self.random.random() < 0.25
        done = self.studio.poll(action, "--at", utc(self.at(seconds)), *options)
        self.studio.is_redis_away = False
        assert done.code == 0, done.text
        return done.data["round"]

    def new_vote(self, choice=None, **data):
        [drawn] = self.random.choices("abc", self.weights)
        return ballot(self.random.choice(USERS), choice or drawn, show=self.studio.show, **data)

    def rehearse(self):
        number = self.order("open", -900, "--rehearsal")
        for _ in range(8):
            is_new_client = self.random.random() < 0.5
            vote = self.new_vote("c", **{"poll_round": number} if is_new_client else {})
            if not is_new_client or self.random.random() < 0.5:
                self.studio.members["collector-1"].receive(vote, self.at(-800))
            self.waiting.append(vote)
        self.studio.ship()
        if self.is_off_air:  # otherwise it ends by itself
            self.order("close", -700, "--round", number)
        if self.random.random() < 0.5:
            self.read_stream(-950, 10)
            done = self.studio.poll("result", "--round", number)
            assert done.code == 3 and not done.out.splitlines()[-1].startswith("final"), done.text

    def read_stream(self, first, last):
        stall = self.stall or (0, 0)
        for seconds in range(first, last + 1, 2):
            if not stall[0] < seconds < stall[1]:
                self.studio.read_stream(self.at(seconds), self.at(seconds))

    def send(self, line, sent, node, fault=""):
        is_stalled = node == "intake-1" and self.stall and self.stall[0] < sent < self.stall[1]
        arrives = self.stall[1] - 0.5 if is_stalled else sent
        stamped = arrives + self.ahead * (node == "collector-2")
        is_before_show = self.is_off_air and not self.are_kept and sent < 0
        is_meant = self.opens <= sent < self.closes and not is_before_show
        is_in_time = self.opens <= stamped < self.closes
        is_in_doubt = is_before_show or bool(fault) or self.is_blurred(stamped, node)
        if is_in_doubt and sum(vote.is_in_doubt for vote in self.votes) >= MOST_IN_DOUBT:
            return
        self.votes.append(Vote(line, is_meant, is_in_time and not fault, is_in_doubt))
        sent_line = line.replace(b'"final"', b'"finale"') if fault == "misspelt" else line
        self.studio.members[node].receive(sent_line, self.at(arrives), is_verified=fault != "unverified")

    def is_blurred(self, stamped, node):
        for border in (self.opens, self.closes):
            if node == "collector-2" and self.ahead and abs(stamped - border) <= abs(self.ahead) + SLACK_S:
                return True
            if node == "intake-1" and self.stall and self.stall[0] < border <= stamped <= self.stall[1]:
                return True
        return False

    def traffic(self):
        random = self.random
        nodes = sorted(self.studio.members)
        times = [random.uniform(70, 110) for _ in range(random.choice([6, 25]))]
        times += [random.choice([60, 120]) + random.uniform(-9, 9) for _ in range(random.choice([2, 8]))]
        times += [random.uniform(-150, -50) for _ in range(self.is_off_air * random.choice([1, 5]))]
        for sent in sorted(times):
            named = {"poll_round": self.round} if random.random() < 0.5 else {}
            is_central = 70 <= sent <= 110
            fault = random.choice(["unverified", "misspelt", *[""] * 12]) if is_central else ""
            line = self.new_vote(**named)
            self.send(line, sent, random.choice(nodes), fault)
            if is_central and not fault and random.random() < 0.3:
                self.send(line, sent + random.choice([1, 30]), random.choice(nodes))
            if self.waiting and is_central:
                self.studio.members["collector-1"].receive(self.waiting.pop(), self.at(sent))
            if random.random() < 0.15:
                self.studio.members[random.choice(nodes)].seal()
                self.studio.ship()

    def erase(self):
        hbase = self.studio.hbase
        self.erased = set(self.random.sample(USERS, 2))
        forgotten.add(hbase, backups.TOPOLOGY, *self.erased)
        forget_viewer.from_hbase(hbase, forget_viewer.find_events(hbase, self.erased, len))

    def could_doubts_decide(self, counted):
        certain = [vote for vote in self.votes if vote.counts and not vote.is_in_doubt]
        doubtful = [vote for vote in self.votes if vote.is_in_doubt]
        subsets = (subset for size in range(len(doubtful) + 1) for subset in combinations(doubtful, size))
        return any(leaders(tally([*certain, *subset], self.erased)) != leaders(counted) for subset in subsets)

    def check(self, done):
        """Return whether the result is final."""
        counted = tally([vote for vote in self.votes if vote.counts], self.erased)
        assert nonzero(done.data["votes"]) == counted, done.text
        if done.code:
            assert done.data["doubts_could_decide"] and self.could_doubts_decide(counted), done.text
            return False
        meant = tally([vote for vote in self.votes if vote.is_meant], self.erased)
        assert sorted(done.data["leaders"]) == leaders(meant), done.text
        assert done.out.splitlines()[-1].startswith("final: ") and "warning" not in done.text
        return True


def run_evening(studio, random):
    studio.declare("[a, b, c]")
    evening = Evening(studio, random)
    if random.random() < 0.6:
        evening.rehearse()
    answer = ["--keep-votes" if evening.are_kept else "--yes"] * evening.is_off_air
    evening.round = evening.order("open", evening.opens, *answer)
    evening.traffic()
    evening.order("close", evening.closes)
    evening.read_stream(-300, 110)
    assert studio.poll("result").code == 3  # neither the stream nor the spools have delivered
    evening.read_stream(112, 170)
    if random.random() < 0.5:
        studio.ship()
        evening.erase()
    else:
        studio.copy()  # the table `events` is behind
    if random.random() < 0.3:
        studio.hbase.down = True
        assert studio.poll("result").code
        studio.hbase.down = False
    studio.is_redis_away = random.random() < 0.25
    done = studio.poll("result", "--output", studio.folder / "notary")
    if evening.check(done):
        assert recount(studio.folder / "notary") == nonzero(done.data["votes"])


@pytest.mark.parametrize(
    "seed",
    [
        *(pytest.param(seed, id=seed) for seed in FAILED_ONCE),
        *(pytest.param(f"{seeds.seed}-{number}", id=str(number)) for number in range(2, 5)),
        *(pytest.param(f"{seeds.seed}-{number}", id=str(number), marks=pytest.mark.release) for number in range(5, 25)),
    ],
)
def test_a_final_result_names_the_true_winner_and_only_a_deciding_doubt_holds_one(seed, server, tmp_path, monkeypatch):
    with PastEvening(tmp_path, server, monkeypatch, has_stream=True) as studio:
        run_evening(studio, Random(seed))
