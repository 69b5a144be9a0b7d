"""Events behind a stopped shipper are in no row of the ledger, so `archive` must look at the spools."""

import json
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from primetime import cli
from primetime.cli import archive as command
from primetime.core import notices
from primetime.core.terminal.console import Console
from primetime.data.archive.shows import Written
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import ledger
from primetime.shows.ledger import unread_segments
from primetime.shows.ledger.spool_survey import SurveyedSpool
from primetime.topology import load
from primetime.workflows.data import archive
from tests.support.ledger_checks import ship, surveying
from tests.support.polls import ballot
from tests.support.shipping import SHOW, MemoryHbase, Writer

find_backlog = archive.find_backlog.__wrapped__  # without the choice of a host for the job


def test_events_are_unread_until_a_stopped_shipper_works_again(tmp_path, monkeypatch):
    hbase = MemoryHbase()
    inventory = SimpleNamespace(topology=load("demo"))
    monkeypatch.setattr(unread_segments, "CATCH_UP_S", 0)
    monkeypatch.setattr(archive, "hbase_of", lambda _: hbase)
    monkeypatch.setattr(archive, "_survey_spools", lambda _, positions: surveying(tmp_path)(positions))
    Writer(tmp_path).write(ballot("ann", "a")).seal()
    ship(tmp_path, hbase)
    Writer(tmp_path, 2).write(ballot("bob", "a")).seal()
    backlog = find_backlog(inventory, SHOW)
    assert backlog.waiting == {}
    assert [(SegmentId.parse(name).number, why) for name, why in backlog.unread.items()] == [
        (2, "its shipper is stopped or late")
    ]
    ship(tmp_path, hbase)
    assert find_backlog(inventory, SHOW) == archive.Backlog({}, {})


def test_traffic_that_a_shipper_keeps_up_with_does_not_count(tmp_path, monkeypatch):
    def meanwhile(_):
        ship(tmp_path, hbase)
        writer.write(ballot("bob", "a"))

    hbase = MemoryHbase()
    writer = Writer(tmp_path).write(ballot("ann", "a"))
    monkeypatch.setattr("primetime.core.waiting.pause", meanwhile)
    assert unread_segments.find(hbase, surveying(tmp_path)).segments == []


def test_a_spool_that_cannot_be_read_is_named(monkeypatch):
    monkeypatch.setattr(archive, "hbase_of", lambda _: MemoryHbase())
    monkeypatch.setattr(archive, "_survey_spools", lambda *_: [SurveyedSpool("c-1", trouble="c-1 is down")])
    assert find_backlog(None, SHOW).unread == {"c-1": "c-1 is down"}


def test_an_open_segment_of_the_show_is_found_in_one_reading_of_the_ledger(tmp_path, monkeypatch):
    hbase, reading = MemoryHbase(), Mock(wraps=ledger.everything)
    Writer(tmp_path).write(ballot("ann", "a"))
    ship(tmp_path, hbase)
    monkeypatch.setattr(archive, "hbase_of", lambda _: hbase)
    monkeypatch.setattr(archive, "_survey_spools", lambda _, positions: surveying(tmp_path)(positions))
    for module in (ledger, unread_segments):
        monkeypatch.setattr(module, "everything", reading)
    assert list(find_backlog(None, SHOW).waiting.values()) == [ledger.OPEN]
    assert reading.call_count == 1


@pytest.mark.parametrize("place", ["folder", "kinesis:votes"])
def test_unread_events_prevent_the_exit_code_0(tmp_path, monkeypatch, capsys, place):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(notices, "_listeners", [])
    monkeypatch.setattr(command, "live", Mock())
    monkeypatch.setattr(command, "find_backlog", lambda *_: archive.Backlog({}, {"c-1": "c-1 is down"}))
    monkeypatch.setattr(command, "archive_show", lambda *_: (Written(events=1, files=1, changed=1, removed=0), []))
    monkeypatch.setattr(command, "send_show", lambda *_: 1)
    assert cli._run(["archive", SHOW, "--to", place, "-t", "demo"], Console(as_json=True)) == 3
    result = json.loads(capsys.readouterr().out)
    assert "c-1 is down" in result["verdict"]["reasons"][0]
    assert (result["waiting"], result["unread"]) == ({}, {"c-1": "c-1 is down"})
