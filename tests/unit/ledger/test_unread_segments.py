"""Events behind a stopped shipper are in no row of the ledger, so `archive` must warn of them."""

from types import SimpleNamespace

from primetime.core import notices
from primetime.ledger import unread_segments
from primetime.ledger.spool_survey import SurveyedSpool
from primetime.topology import load
from primetime.workflows import archive
from tests.support.ledger_checks import ship, surveying
from tests.support.polls import ballot
from tests.support.shipping import SHOW, MemoryHbase, Writer

incomplete_segments = archive.incomplete_segments.__wrapped__  # without the choice of a host for the job


def test_archive_warns_until_a_stopped_shipper_works_again(tmp_path, monkeypatch):
    hbase = MemoryHbase()
    inventory = SimpleNamespace(topology=load("demo"))
    monkeypatch.setattr(notices, "send", (warnings := []).append)
    monkeypatch.setattr(unread_segments, "CATCH_UP_S", 0)
    monkeypatch.setattr(archive, "hbase_of", lambda _: hbase)
    monkeypatch.setattr(archive, "_survey_spools", lambda _, positions: surveying(tmp_path)(positions))
    Writer(tmp_path).write(ballot("ann", "a")).seal()
    ship(tmp_path, hbase)
    Writer(tmp_path, 2).write(ballot("bob", "a")).seal()
    assert incomplete_segments(inventory, SHOW) == {}  # the exit code stays 0, since it may be another show's event
    ship(tmp_path, hbase)
    assert incomplete_segments(inventory, SHOW) == {}
    [warning] = warnings
    assert f"events of {SHOW} may be left out, because a stopped or late shipper has not read 1 segment:" in warning


def test_traffic_that_a_shipper_keeps_up_with_does_not_count(tmp_path, monkeypatch):
    def meanwhile(_):
        ship(tmp_path, hbase)
        writer.write(ballot("bob", "a"))

    hbase = MemoryHbase()
    writer = Writer(tmp_path).write(ballot("ann", "a"))
    monkeypatch.setattr("primetime.core.waiting.pause", meanwhile)
    assert unread_segments.find(hbase, surveying(tmp_path)) == []


def test_a_spool_that_cannot_be_read_causes_a_warning(monkeypatch):
    monkeypatch.setattr(notices, "send", (warnings := []).append)
    assert unread_segments.find(MemoryHbase(), lambda _: [SurveyedSpool("c-1", trouble="c-1 is down")]) == []
    assert warnings == ["warning: events that wait in a spool may be left out: c-1 is down"]
