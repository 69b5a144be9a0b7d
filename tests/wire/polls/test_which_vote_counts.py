"""What both clients say about each vote equals its row in the votes' table, with a real collector."""

import csv
import io
import json
from contextlib import ExitStack, closing
from dataclasses import replace
from random import Random

import pytest

from primetime.shows.polls import lifecycle
from primetime.shows.polls.exports.table import VoteTable
from tests.support import seeds
from tests.support.poll_studio import instant
from tests.support.polls import SHOW, SPEC, Operator, Shipper, order
from tests.support.servers.collector_server import collector
from tests.support.viewers import viewer
from tests.support.waiting import wait_for
from tests.wire.polls.cut_phones import ANSWERS_LOST, OFFLINE, REQUESTS_LOST, UP, BrowserPhone, PythonPhone

HOUR_MS = 3_600_000
STEPS = 60


class Evening(ExitStack):
    """A poll, and a phone with each client. Both phones take the same steps."""

    def __init__(self, server, folder, places=1):
        super().__init__()
        self.nginx = self.enter_context(collector())
        spec = replace(SPEC, votes_per_viewer=places)
        self.operator = Operator(server, spec=spec)
        self.shipper = Shipper(self.nginx.spool, self.operator.hbase, server, spec)
        port = self.nginx.settings.port
        phones = BrowserPhone(port), PythonPhone(port, folder / "outbox.db")
        self.phones = [self.enter_context(closing(phone)) for phone in phones]
        self.users = {phone: viewer(number) for number, phone in enumerate(phones)}
        self.network = UP
        self.operator.open(instant())
        self.seen = self.answer()  # by the phones

    @property
    def poll(self):
        return self.operator.load()[1]

    def answer(self):
        """The collector's answer, once it has the last order."""
        poll = self.poll
        self.shipper.publish()

        def read():
            response = self.nginx.get(f"/polls/{SHOW}/final")
            answer = json.loads(response.text) if response.status == 200 else {}
            times = [answer.get(key) for key in ("revision", "opened_ms", "closed_ms")]
            return answer if times == [poll.revision, poll.opened_ms, poll.closed_ms] else None

        return wait_for(read, "the last order")

    def call(self, *words):
        for phone in self.phones:
            phone.call(*words)
            phone.call("retry")
        instant()

    def cut(self, way):
        self.network = way
        self.call("cut", way)

    def vote(self, choice, place=1, pos_ms=0):
        for phone, user in self.users.items():
            phone.call("vote", self.seen, user, choice, place, pos_ms)
            phone.call("retry")
        instant()

    def close_poll(self):
        self.operator.close(instant(), is_stated=bool(self.poll.closed))

    def open_again(self, at_ms=None):
        lifecycle.open_again(*self.operator.load(), self.operator.spec, order(at_ms or instant()))

    def reports(self, answer=None):
        answer = answer or self.answer()
        return [phone.call("report", answer, user) for phone, user in self.users.items()]

    def states(self, answer=None):
        """The states of the votes, and the choice that counts instead of the last one. Both clients must agree."""
        first, second = ([*(vote["state"] for vote in each["votes"]), each["instead"]] for each in self.reports(answer))
        assert first == second
        return first

    def table(self):
        """Id → the row of the votes' table."""
        self.shipper.ship()
        text = b"".join(VoteTable(self.operator.hbase, self.poll, lambda *_: False).blocks()).decode("utf-8-sig")
        return {row["id"]: row for row in csv.DictReader(io.StringIO(text))}


def take_step(evening, random, ways):
    poll = evening.poll
    is_open = poll.window.closed_ms > instant()
    step = random.choices(["vote", "cut", "read", "reload", "order"], [8, 4, 2, 2, 3])[0]
    if step == "vote" and evening.seen["state"] == "open":
        evening.vote(random.choice("ab"), random.randint(1, poll.spec.votes_per_viewer), random.randrange(3) * 1000)
    elif step == "cut":
        evening.cut(random.choice(ways) if evening.network == UP else UP)
    elif step == "reload":
        evening.call("reload")
    elif step == "order":
        give_order(evening, random, is_open)
    elif evening.network == UP:
        evening.seen = evening.answer()
    return step


def give_order(evening, random, is_open):
    poll, operator = evening.poll, evening.operator
    end_ms = min(poll.window.closed_ms, instant())
    within_ms = random.randrange(poll.opened_ms + 1, end_ms)
    orders = [
        evening.open_again,
        lambda: operator.close(within_ms, is_stated=True),
        lambda: operator.open(within_ms - 1, is_stated=True),
        lambda: operator.open(poll.opened_ms - random.randrange(1, 1500), is_stated=True),
    ]
    undo = [lambda: operator.close(instant() + HOUR_MS, is_stated=True), evening.open_again]
    random.choice(orders + ([evening.close_poll] * 3 if is_open else undo))()
    instant()


def compare(evening, has_lost_any):
    """A phone may be in doubt only after a request without an answer, and is never wrong."""
    rows = evening.table()
    for report in evening.reports():
        unsure = {vote["place"] for vote in report["votes"] if vote["state"] in ("waiting", "unknown")}
        for vote in report["votes"]:
            row = rows.get(vote["id"])
            reason = (row["reason"] or "saved") if row else None
            allowed = {vote["state"]}
            if vote["state"] in ("early", "waiting"):
                allowed.add(None)  # it has not arrived, or before this round
            if has_lost_any and vote["state"] != "saved":
                allowed |= {"early", "late", "replaced"}  # the lost copy may give it another reason not to count
            if has_lost_any and vote["place"] in unsure and vote["state"] in ("waiting", "unknown", "saved"):
                allowed |= {"replaced"} if vote["state"] == "saved" else {"saved", None}
            assert reason in allowed, (vote, row, report)
    return rows


@pytest.mark.parametrize("seed", seeds.fixed_and_new((0, 3), 3))
def test_a_phone_says_what_the_table_says(seed, server, tmp_path):
    random = Random(seed)
    ways = [OFFLINE, REQUESTS_LOST, ANSWERS_LOST] if seed % 2 else [OFFLINE]
    with Evening(server, tmp_path, places=3 if seed % 4 > 1 else 1) as evening:
        evening.vote("a")
        has_lost_any = False
        for _ in range(STEPS):
            step = take_step(evening, random, ways)
            has_lost_any |= evening.network in (REQUESTS_LOST, ANSWERS_LOST)
            if step == "order":
                compare(evening, has_lost_any)
        if evening.poll.window.closed_ms > instant():
            evening.close_poll()
        evening.cut(UP)
        evening.call("reload")
        rows = compare(evening, has_lost_any)
        for user, report in zip(evening.users.values(), evening.reports(), strict=True):
            own = [row for row in rows.values() if row["viewer"] == user]
            assert {row["id"] for row in own} <= {vote["id"] for vote in report["votes"]}
            assert "waiting" not in {vote["state"] for vote in report["votes"]}
            counted = {int(row["place"]): row["choice"] for row in own if row["counted"] == "1"}
            doubtful = {vote["place"] for vote in report["votes"] if vote["state"] == "unknown"}
            assert has_lost_any or not doubtful
            for place, choice in enumerate(report["counted"], 1):
                assert place in doubtful or choice == counted.get(place)


def test_a_change_that_comes_too_late_leaves_the_first_vote_until_the_closing_is_undone(server, tmp_path):
    with Evening(server, tmp_path) as evening:
        evening.vote("a")
        evening.cut(OFFLINE)
        evening.vote("b")
        evening.call("reload")
        assert evening.states() == ["saved", "waiting", "a"]
        evening.close_poll()
        evening.cut(UP)
        before_the_cut = evening.seen | {"now_ms": evening.seen["now_ms"] - 10_000}
        assert "saved" not in evening.states(before_the_cut)
        assert evening.states() == ["saved", "late", "a"]
        evening.operator.close(instant() + HOUR_MS, is_stated=True)
        assert evening.states() == ["replaced", "saved", None]
        evening.open_again()
        assert evening.states() == ["early", "early", None]
        evening.operator.open(evening.seen["opened_ms"], is_stated=True)
        assert evening.states() == ["replaced", "saved", None]


@pytest.mark.parametrize(("way", "counted"), [(ANSWERS_LOST, "b"), (REQUESTS_LOST, "a")])
def test_a_phone_cannot_know_whether_a_request_without_an_answer_has_arrived(server, tmp_path, way, counted):
    with Evening(server, tmp_path) as evening:
        evening.vote("a")
        evening.cut(way)
        evening.vote("b")
        evening.close_poll()
        evening.cut(UP)
        assert evening.states() == ["unknown", "unknown", "a"]
        assert [row["choice"] for row in evening.table().values() if row["counted"] == "1"] == [counted] * 2


def test_a_poll_that_was_reset_has_none_of_its_votes(server, tmp_path):
    with Evening(server, tmp_path) as evening:
        evening.vote("a")
        for opened_ms in (None, instant()):
            assert evening.states(evening.seen | {"opened_ms": opened_ms}) == [None]
        assert evening.states(evening.seen | {"opened_ms": instant(), "revision": 1}) == ["early", None]
