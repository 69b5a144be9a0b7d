"""A poll is on air for ten minutes after its last vote, by a real collector, Redis and the shipper's publisher."""

import time
import urllib.request

import pytest

from primetime.agents.guard import live_polls
from primetime.core.parsing import metrics_text
from primetime.data.storage.polls import last_votes
from primetime.data.storage.spool.directory import ANSWERS_FILE
from primetime.shows.flow import poll_gains
from tests.support.poll_studio import Studio, instant
from tests.support.polls import Shipper, ballot
from tests.support.waiting import wait_for

CLOCK = "primetime_collector_report_timestamp_seconds"


@pytest.fixture
def studio(tmp_path, server, monkeypatch):
    with Studio(tmp_path, server, monkeypatch) as studio:
        yield studio


def read_page(nginx):
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(f"http://127.0.0.1:{nginx.settings.metrics_port}/metrics") as response:
        return metrics_text.read(response.read().decode())


def test_each_vote_starts_the_ten_minutes_again_and_a_restart_keeps_them(studio):
    def vote(choice):
        sent_ms = instant()
        studio.send([ballot("ann", choice, show=studio.show)])
        shipper.ship()
        shipper.publish()
        [voted_ms] = last_votes.read(nginx.spool / ANSWERS_FILE).values()
        assert voted_ms > sent_ms
        return voted_ms / 1000

    def await_report(voted_s):
        name = f'primetime_collector_last_vote_timestamp_seconds{{show="{studio.show}",poll="final"}}'
        wait_for(lambda: read_page(nginx).get(name) == voted_s, "the time of the last vote")

    def judge(at_s):
        """The verdicts of the operator's guard, and of the collector's own on EC2."""
        polls = poll_gains.read_on_air([read_page(nginx) | {CLOCK: at_s}])
        return bool(polls), live_polls.is_any_on_air(nginx.spool, at_s)

    nginx = studio.members["collector-1"]
    studio.poll("open", "--rehearsal")
    studio.vote(crew="a")
    studio.ship()
    await_report(0)
    assert judge(time.time()) == (False, False)

    studio.poll("open")
    shipper = Shipper(nginx.spool, studio.hbase, studio.server)
    shipper.publish()
    await_report(0)
    assert judge(time.time()) == (False, False)

    vote("a")
    changed_s = vote("b")
    Shipper(nginx.spool, studio.hbase, studio.server).publish()
    await_report(changed_s)
    assert (judge(changed_s + 599), judge(changed_s + 601)) == ((True, True), (False, False))

    studio.poll("close", "--grace", "5m")
    shipper.publish()
    wait_for(lambda: "open_poll_votes" not in str(read_page(nginx)), "the grace period")
    assert judge(changed_s) == (True, True)


def test_a_closed_poll_is_off_air_at_once(studio):
    studio.poll("open")
    studio.vote(ann="a")
    studio.ship()
    assert live_polls.is_any_on_air(studio.members["collector-1"].spool, time.time())
    studio.poll("close")
    studio.ship()
    assert not live_polls.is_any_on_air(studio.members["collector-1"].spool, time.time())


@pytest.mark.parametrize(("show", "is_on_air"), [("quiz", True), ("drill", False)])
def test_the_poll_of_a_drill_keeps_no_collector(tmp_path, show, is_on_air):
    assert not live_polls.is_any_on_air(tmp_path, 5000)
    (tmp_path / ANSWERS_FILE).write_text(last_votes.format_line(show, "final", 5_000_000))
    assert live_polls.is_any_on_air(tmp_path, 5000) is is_on_air
