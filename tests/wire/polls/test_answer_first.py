"""A poll's commands print their answer before the work that can wait."""

import sys
from threading import Barrier

import pytest

from primetime.cli import poll_actions as command
from primetime.data.storage.polls import in_hbase, in_redis
from primetime.data.storage.tables.slices import ORDER, SMALL_SCANS
from primetime.shows.polls import clocks, questions
from primetime.shows.polls.actions import poll_results
from primetime.shows.polls.count import count_jobs
from tests.support.poll_studio import Studio
from tests.support.polls import ballot

MEETING_S = 60


@pytest.fixture
def studio(tmp_path, server, monkeypatch):
    with Studio(tmp_path, server, monkeypatch) as studio:
        studio.poll("open")
        studio.vote(anna="a")
        yield studio


def precede(monkeypatch, owner, name, step):
    function = getattr(owner, name)
    monkeypatch.setattr(owner, name, lambda *given: [step(*given), function(*given)][1])


@pytest.mark.parametrize("options", [(), ("--at", "now")])
def test_a_closing_is_printed_before_any_event_is_read(studio, monkeypatch, options):
    printed = []
    precede(monkeypatch, studio.hbase, "versions", lambda *_: printed.append(sys.stdout.buffer.getvalue().decode()))
    studio.poll("close", *options)
    assert " until " in printed[0] and "next: " in printed[0]


def test_the_scans_of_a_sample_run_side_by_side(studio, monkeypatch):
    meeting, together = Barrier(SMALL_SCANS, timeout=MEETING_S), ORDER[1 : 1 + SMALL_SCANS]
    met = []
    monkeypatch.setattr(questions, "SAMPLE", questions.SAMPLE._replace(seconds=3600))
    precede(
        monkeypatch, studio.hbase, "versions", lambda _, row, *__: row[0] in together and met.append(meeting.wait())
    )
    assert studio.poll("close").code == 0 and len(met) == SMALL_SCANS


def test_both_stores_and_the_collectors_are_asked_side_by_side(studio, monkeypatch):
    meeting, met = Barrier(3, timeout=MEETING_S), []
    for owner, name in ((in_hbase, "read"), (in_redis, "read"), (clocks, "_collector_time")):
        precede(monkeypatch, owner, name, lambda *_: met or met.append(meeting.wait()))
    assert studio.poll("close").code == 0 and len(met) == 3


def test_redis_sends_only_the_records_of_the_show_in_one_answer(studio, server, monkeypatch):
    client = server.client("controller")
    own = in_redis.read(client, studio.show)
    in_redis.add(client, {f"{studio.show}-{number}:final:opened-1": "{}" for number in range(2000)})
    answers, execute = [], client.execute_command
    monkeypatch.setattr(
        client, "execute_command", lambda *given, **named: answers.append(execute(*given, **named)) or answers[-1]
    )
    assert own and in_redis.read(client, studio.show) == own and answers == [(0, own)]
    assert [in_redis.read(client, pattern) for pattern in ("*", "[a-z]*", "\\")] == [{}] * 3


def test_the_warehouse_gets_a_result_after_it_is_printed_and_also_if_that_fails(studio, monkeypatch):
    printed = []
    precede(
        monkeypatch,
        poll_results,
        "_copy_to_warehouse",
        lambda *_: printed.append(sys.stdout.buffer.getvalue().decode()),
    )
    studio.poll("close")
    studio.poll("result", "--wait")
    assert "final: a wins" in printed.pop()
    precede(monkeypatch, command, "_print_votes", lambda *_: (studio.folder / "absent/file").touch())
    assert studio.poll("result").code and printed


def test_a_pause_of_the_shippers_costs_one_survey(studio, monkeypatch):
    studio.launch("collector-2")
    for member in studio.members:
        studio.send([ballot(member, "b", show=studio.show)], member)
    studio.poll("close")
    surveys, members = [], iter(studio.members.values())
    precede(monkeypatch, count_jobs, "shipped_beyond", lambda *_: surveys.append(1))
    monkeypatch.setattr(count_jobs, "wait_for_backlog", lambda *_: studio._ship(next(members)))
    assert (studio.poll("result", "--wait").data["votes"], len(surveys)) == ({"a": 1, "b": 2}, 3)
