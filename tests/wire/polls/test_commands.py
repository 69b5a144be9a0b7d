"""An operator sees a mistake, and can correct it."""

from datetime import timedelta

import pytest

from primetime.core.terminal.console import Console
from primetime.shows.polls.times import utc
from primetime.shows.ready.polls import list_polls
from primetime.shows.ready.result import NOT_CHECKED, PASSED, Warned
from tests.support.poll_studio import Studio, instant, terminal
from tests.support.polls import ballot


@pytest.fixture
def studio(tmp_path, server, monkeypatch):
    with Studio(tmp_path, server, monkeypatch) as studio:
        yield studio


def test_the_start_of_a_command_is_its_time_and_can_be_moved(studio, tmp_path):
    studio.vote(early="b")
    slow, _ = Console(), instant()
    studio.vote(ann="a")
    assert "not authenticated" in studio.poll("open", console=slow).text and studio.live() == {"a": 1}
    slow, _ = Console(), instant()
    studio.vote(bob="b", cyd="b")
    first, later_ms = studio.poll("close", "--grace", "0", console=slow).data, instant()
    studio.vote(late="a")
    assert f"already closed since {utc(first['closed_ms'])}" in studio.poll("close", "--grace", "5m").text
    studio.down.add("collector-1")
    assert studio.poll("result").data["votes"] == {"a": 1, "b": 0}
    studio.down.clear()
    assert utc(later_ms) in studio.poll("close", "--at", utc(later_ms)).note
    assert studio.poll("result", "--output", tmp_path / "notary").data["votes"] == studio.live() == {"a": 1, "b": 2}
    page = (tmp_path / "notary/result.html").read_text()
    assert f"{utc(first['closed_ms'])} → {utc(later_ms)}" in page
    assert "were not authenticated" in page and "Without a valid token" not in page


def warning_of_ready(studio):
    with pytest.raises(Warned, match="warning: final has already been opened or closed") as raised:
        list_polls(studio.inventory(studio.topology), studio.show)
    assert f"poll open {studio.show} final" in raised.value.next_step and raised.value.next_step.endswith("--again")
    return raised.value


def test_a_used_poll_is_a_warning_of_show_ready(studio):
    assert "warning" not in list_polls(studio.inventory(studio.topology), studio.show)
    for action in ("open", "close", "result"):
        studio.poll(action)
        assert warning_of_ready(studio).state == PASSED
    studio.hbase.down = True
    assert warning_of_ready(studio).state == NOT_CHECKED


def test_a_result_names_the_labels_of_a_tie_and_the_chosen_round(studio):
    studio.declare("{choices: {a: Anna, b: Ben}}")
    studio.poll("open")
    studio.vote(ann="a", bob="b")
    studio.poll("close")
    text = studio.poll("result", "--round", 1).text
    assert "tie for rank 1 with 1 vote each: Anna (a), Ben (b)" in text and text.endswith("round 1)\n")


def test_a_new_round_has_todays_choices_and_leaves_the_last_one_its_result(studio):
    studio.poll("open")
    studio.vote(ann="a", bob="a")
    studio.declare("[a, b, c]")
    states = str(warning_of_ready(studio))
    assert states.startswith("final is open since") and "not as declared; semi is not opened; voters are not" in states
    repeated = studio.poll("open", "--keep-votes")
    assert repeated.code == 0 and "already open since" in repeated.text and "another declaration" in repeated.text
    assert "choices: a, b, c" in studio.poll("open", "--again", "--drop-votes").text
    studio.vote(ann="c")
    assert (
        studio.poll("close", "--at", utc(now_ms := instant()), "--grace", "1h").data["closed_ms"] == now_ms + 3_600_000
    )
    assert studio.poll("result").data["state"] == "open" and studio.live() == {"c": 1}
    studio.poll("close")
    assert studio.poll("result").text.endswith("round 2)\n")
    assert "final: a wins with 2 of 2" in studio.poll("result", "--round", 1).text
    assert [studio.poll(*words).code for words in (("result", "--round", 3), ("close", "--grace", "3601s"))] == [2, 2]


def test_a_doubtful_name_is_a_question_that_a_script_answers_with_yes(studio):
    for action, show in (("open", studio.last_week), ("open", "quiz-undated"), ("close", studio.show)):
        assert studio.poll(action, show=show).code == 2
        assert "stopped, because" in studio.poll(action, show=show, console=terminal("")).text
    assert "polls" not in studio.hbase.tables
    assert studio.poll("open", name="semi", console=terminal("")).code == 0
    assert "never opened, unlike semi" in studio.poll("close", "--yes", console=terminal("")).text
    assert "--again" in studio.poll("open").text
    assert studio.poll("open", show=studio.last_week, console=terminal("y")).code == 0
    for action in ("close", "result"):
        done = studio.poll(action, "--yes", show=studio.last_week)
        assert done.code == 0 and f"{studio.show} is on air" in done.text
    assert done.text.endswith(f"({studio.last_week} of {studio.start:%a %Y-%m-%d})\n")


def test_a_poll_closes_off_air_without_a_question_unless_another_broadcast_is_on_air(studio):
    studio.poll("open", "--yes", show=studio.last_week)
    assert studio.poll("close", show=studio.last_week).code == 2
    studio.start -= timedelta(days=1)
    studio.declare("[a, b]")
    yesterday = f"quiz-{studio.start + timedelta(days=7):%Y%m%d}"
    assert [studio.poll(action, show=yesterday).code for action in ("close", "open")] == [2, 2]
    studio.poll("open", "--yes", show=yesterday)
    closed = studio.poll("close", show=yesterday)
    assert closed.code == 0 and closed.data["closed_ms"] and "is not on air" in closed.text


def test_a_result_waits_for_redis_only_if_it_may_have_an_earlier_time(studio):
    for name in ("final", "semi"):
        studio.poll("open", name=name)
    studio.poll("close", name="semi")
    studio.hbase.down = True
    closed_ms = studio.poll("close").data["closed_ms"]
    assert "again with --at '" in studio.poll("open", "--again").text
    studio.hbase.down, studio.is_redis_away = False, True
    assert studio.poll("close").data["closed_ms"] > closed_ms
    assert "Redis may have the time of the closing" in studio.poll("result").text
    assert studio.poll("result", name="semi").code == 0
    studio.is_redis_away = False
    assert studio.poll("result").data.items() >= {"final": True, "closed_ms": closed_ms}.items()


def test_a_collector_of_the_last_release_neither_knows_corrections_nor_reports_tokens(studio, monkeypatch):
    assert "ignore corrections" not in studio.poll("open", "--at", "5s", name="semi").text
    monkeypatch.setattr("primetime.shows.polls.clocks.TOKENS_HEADER", "Absent")
    done = studio.poll("open", "--at", "5s")
    assert "primetime up -t " in done.text and done.data["authenticated"] is None


def test_a_volume_is_waited_for_and_can_be_given_up_only_when_it_is_gone(studio):
    studio.poll("open")
    studio.send([ballot("ann", "a", show=studio.show)])
    studio.poll("close")
    studio.terminate("collector-1")
    waiting = studio.poll("result")
    assert (
        waiting.data["verdict"]["outcome"] == "not_proved" and "vol-0" in waiting.text and "accept" not in waiting.text
    )
    assert "vol-0 may have these events" in studio.run("ledger", "accept", "--yes").text
    studio.volumes.clear()
    assert studio.poll("result").data["verdict"]["outcome"] == "failed"
    assert studio.run("ledger", "accept", "--yes").code == 0
    assert "votes may be missing" in studio.poll("result").text
