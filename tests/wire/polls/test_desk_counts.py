"""From the closing to the result at the desk: timers, undoing, and a state that belongs to the poll."""

import zipfile
from io import BytesIO

import pytest

from primetime.data.storage.polls import in_hbase, in_redis
from primetime.shows.polls import results
from primetime.shows.polls.clocks import TOLERANCE_MS
from primetime.shows.stage.desk import orders, poll_view
from tests.support.desk import DeskStudio, Person
from tests.support.poll_studio import instant
from tests.support.polls import ballot, recount
from tests.support.viewers import viewer
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release  # waits for real timers


@pytest.fixture
def studio(tmp_path, server, monkeypatch):
    with DeskStudio(tmp_path, server, monkeypatch) as studio:
        yield studio


@pytest.fixture
def desk(studio):
    with studio.desk() as desk:
        yield desk


@pytest.fixture
def anna(studio, desk):
    return studio.link("--producer", "Anna")


def vote(studio, **choices):
    instant()
    studio.vote(**choices)
    instant()


def send_without_shipping(studio, choice, poll="final"):
    instant()
    studio.send([ballot(viewer(number), choice, poll=poll, show=studio.show) for number in range(5)])
    instant()


def is_recorded(studio):
    return any(key.endswith("result") for key in in_hbase.read(studio.hbase, studio.show))


def test_a_closing_shows_the_leader_at_once_and_can_be_undone_until_the_result_is_final(studio, anna, monkeypatch):
    studio.order(anna, "open")
    vote(studio, first="a", second="a", third="b")
    studio.order(anna, "close")
    poll = anna.sees(state="previewed", outcome={"leaders": ["a"], "votes": 2, "margin": 1})
    assert not is_recorded(studio)
    vote(studio, meanwhile="b")
    studio.order(anna, "undo")
    anna.sees(state="open", round=1, has_timer=False, outcome=None, total=4)
    studio.order(anna, "finalize", closed_ms=poll["closed"]["at_ms"])
    assert anna.poll()["order"]["cause"] == "changed"
    vote(studio, later="b")

    monkeypatch.setattr(orders, "UNDO_S", 1)
    studio.order(anna, "close")
    poll = anna.sees(state="final", outcome={"leaders": ["b"], "votes": 3, "margin": 1})
    assert studio.poll("result").data["recorded_ms"] >= poll["closed"]["at_ms"] + 1000
    studio.order(anna, "undo")
    assert anna.sees(state="final")["order"]["cause"] == "too_late"


def test_a_timer_closes_the_poll_without_the_desk_and_the_next_desk_counts_it(studio, monkeypatch):
    monkeypatch.setattr(orders, "UNDO_S", 0.001)
    with studio.desk():
        anna = studio.link("--producer", "Anna")
        for _ in range(2):
            studio.order(anna, "open", lasts_s=600)
            poll = anna.sees(state="open", has_timer=True)
            assert poll["closed"]["at_ms"] - poll["opened"]["at_ms"] == 600_000
        vote(studio, first="a")
        closed_ms = instant() + 5000
        studio.order(anna, "timer", at_ms=closed_ms)
    wait_for(lambda: instant() > closed_ms, "the timer has run out")
    vote(studio, late="b")
    assert not is_recorded(studio)
    with studio.desk() as desk:
        poll = anna.at(desk).sees(state="final", total=1)
    assert (poll["closed"]["at_ms"], poll["result"]["uncounted"]) == (closed_ms, {"late": 1})


def test_a_count_that_waits_is_the_same_for_all_and_goes_on_after_a_restart(studio, monkeypatch):
    monkeypatch.setattr(orders, "UNDO_S", 0.001)
    monkeypatch.setattr(poll_view, "OVERDUE_MS", 0)
    with studio.desk() as desk:
        anna = studio.link("--producer", "Anna")
        watcher = studio.link("--watcher", "Ben")
        studio.order(anna, "open")
        send_without_shipping(studio, "b")
        studio.order(anna, "close")
        for person in (anna, watcher):
            person.sees(state="counting", is_overdue=True, outcome=None)
        operator = Person(f"{desk.url}/#{desk.own_token}")
        wait_for(lambda: "5 events wait in its spool" in str(operator.state()["details"]), "the reason")
    wait_for(lambda: "the desk has stopped" in str(studio.printed), "the count has stopped")
    studio.ship()
    with studio.desk() as desk:
        watcher.at(desk).sees(state="final", total=5)


def test_a_grace_can_be_cut_short_and_an_outdated_order_moves_no_closing(studio, anna):
    studio.order(anna, "open")
    studio.order(anna, "timer", at_ms=instant() - 1)
    anna.sees(state="open", closed=None, order={"action": "timer", "state": "failed", "cause": "passed"})
    before_ms = instant()
    studio.order(anna, "close", grace_s=60)
    grace_ms = anna.sees(state="closing", has_timer=True)["closed"]["at_ms"]
    assert before_ms - TOLERANCE_MS <= grace_ms - 60_000 <= instant() + TOLERANCE_MS
    studio.order(anna, "cut")
    closed = anna.sees(state="previewed")["closed"]
    for action, seen_ms in (("cut", grace_ms), ("untime", grace_ms), ("timer", 0)):
        studio.order(anna, action, closed_ms=seen_ms, at_ms=grace_ms)
        anna.sees(closed=closed, order={"action": action, "state": "failed", "cause": "changed"})


def test_a_terminal_s_closing_waits_for_a_press_and_its_hold_reaches_every_link(studio, anna):
    watcher = studio.link("--watcher", "Ben")
    studio.poll("open")
    vote(studio, first="a")
    send_without_shipping(studio, "b", poll="finale")
    studio.ship()
    studio.poll("close")
    anna.sees(state="closed", actions=["result", "undo", "again"])
    assert studio.poll("result").code == 3
    for person in (anna, watcher):
        person.sees(state="held", cause="doubts", outcome=None)
    noted = in_hbase.read(studio.hbase, studio.show)
    assert (studio.poll("result").code, in_hbase.read(studio.hbase, studio.show)) == (3, noted)

    studio.order(anna, "result")
    wait_for(lambda: "is held: faulty votes could change the winner" in str(studio.printed), "the desk has counted")
    watcher.sees(state="held")
    studio.poll("open", "--at", "1m")
    watcher.sees(state="closed", cause=None)
    assert studio.poll("result", "--as-counted").data["final"]
    assert watcher.sees(state="final")["result"]["doubts_could_decide"]


def test_lost_votes_hold_a_result_back_also_after_their_loss_is_accepted(studio, anna):
    studio.order(anna, "open")
    send_without_shipping(studio, "a")
    studio.poll("close")
    studio.terminate("collector-1")
    studio.volumes.clear()
    anna.sees(state="closed")
    studio.order(anna, "result")
    anna.sees(state="held", cause="loss")
    assert studio.run("ledger", "accept", "--yes").code == 0
    assert "votes may be missing" in studio.poll("result", "--as-counted").text
    assert not anna.sees(state="final")["result"]["is_proved"]


def test_no_note_outlives_a_poll_that_was_deleted_during_its_count(studio, monkeypatch):
    studio.poll("open")
    vote(studio, first="a")
    studio.poll("close")
    count = results.count_and_compare

    def count_and_delete(*arguments, **named):
        counted = count(*arguments, **named)
        in_hbase.remove_show(studio.hbase, studio.show)
        in_redis.remove_show(studio.server.client("controller"), studio.show)
        return counted

    monkeypatch.setattr(results, "count_and_compare", count_and_delete)
    assert "the poll was deleted during the count" in studio.poll("result").text
    assert in_hbase.read(studio.hbase, studio.show) == {}


def test_late_votes_for_one_poll_do_not_hold_back_the_next_and_the_screen_follows(studio, anna, monkeypatch):
    monkeypatch.setattr(orders, "UNDO_S", 0.001)
    anna.sees(state="unopened")
    assert (anna.state()["current"], anna.state()["next"]) == ("final", "semi")
    studio.order(anna, "open", "semi")
    studio.order(anna, "close", "semi")
    anna.sees("semi", state="final")
    assert (anna.state()["current"], anna.state()["next"]) == ("semi", "final")
    studio.order(anna, "open")
    send_without_shipping(studio, "b", poll="semi")
    vote(studio, first="a")
    studio.order(anna, "close")
    anna.sees(state="final", total=1)
    assert (anna.state()["current"], anna.state()["next"]) == ("final", None)


def test_an_earlier_round_keeps_its_result_and_its_files(studio, anna):
    studio.poll("open")
    vote(studio, first="a")
    studio.poll("close")
    anna.sees(state="closed")
    studio.order(anna, "result")
    anna.sees(state="final")
    studio.order(anna, "again")
    [earlier] = anna.sees(state="open", round=2)["earlier"]
    assert (earlier["state"], earlier["outcome"]["leaders"]) == ("final", ["a"])
    zipfile.ZipFile(BytesIO(anna.request("/proof.zip?poll=final&round=1")[1])).extractall(studio.folder / "notary")
    assert recount(studio.folder / "notary")["a"] == 1


def test_the_live_count_has_a_rate_and_grows_old_while_a_shipper_is_silent(studio, anna):
    studio.order(anna, "open")
    anna.sees(state="open", rate=0)
    vote(studio, **{viewer(number): "a" for number in range(30)})
    wait_for(lambda: anna.poll()["rate"], "votes a second")
    anna.sees(total=30, rate=0)
    studio.lag_s = 500.0
    wait_for(lambda: (anna.state()["live_age_s"] or 0) > 500, "the age includes the shippers' lag")
    studio.lag_s = None
    wait_for(lambda: anna.state()["live_age_s"] > 503, "the age grows")
