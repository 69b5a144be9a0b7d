"""A large rehearsal that was complete gets a spot check, unless all ids are asked for."""

import time
from dataclasses import replace

import pytest

from primetime.core.event import SALTS, ulid
from primetime.shows.ledger import check, rehearsal_check
from primetime.shows.ledger.report import text_lines
from primetime.shows.ledger.spool_survey import SurveyedSpool
from primetime.shows.rehearsal import rehearsal_report
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.shows.rehearsal.record import Record
from primetime.shows.rehearsal.worker_messages import ACKED, REFUSED, Tally
from tests.support.hbase.memory_hbase import ReadHbase

SENT, ACKNOWLEDGED = 3000, 2000
BURST = Burst(new_run(time.time_ns() // 1_000_000), Plan("quiz-20261121", SENT, 5, batch=10))
SPOOLS = [SurveyedSpool("collector-1", 0, {f"{ulid(1, 1)}-w00": 0})]


@pytest.fixture
def hbase():
    made = ReadHbase()
    made.store_numbers(BURST, range(ACKNOWLEDGED))
    return made


@pytest.fixture
def folder(tmp_path, hbase, monkeypatch):
    """The record and the certificate of the run. Its last requests were refused."""
    monkeypatch.setattr(rehearsal_check, "MAX_FULL_READ_EVENTS", ACKNOWLEDGED - 1)
    outcomes = bytes([ACKED] * (ACKNOWLEDGED // 10)).ljust(SENT // 10, bytes([REFUSED]))
    Record.of(BURST, Tally(outcomes, 1.0, 2.0, [SENT], {1: 1}, {}, 0, [])).save(folder := tmp_path / BURST.run)
    rehearsal_report.check(folder, hbase).save(folder / "certificate.json")
    return folder


def report(folder, hbase, **options):
    return check.report("test", hbase, None, lambda _: SPOOLS, folder.parent, 5, len, **options)


def test_one_event_of_each_salt_is_read_and_the_report_says_so(folder, hbase):
    hbase.scans.clear()
    found = report(folder, hbase)
    assert (found.problems, found.to_json()["sampled"]) == ([], [BURST.run])
    assert sorted(start[0] for start, stop in hbase.events_scans() if stop == start + b"\0") == list(range(SALTS))
    assert any("64 drawn ones now; --every-id reads all" in line for line in text_lines(found))


@pytest.mark.parametrize("salt", [0, 37, 63])
def test_the_loss_of_one_salt_is_noticed_and_counted(folder, hbase, salt):
    lost = sum(len(hbase.tables["events"].pop(row)) for row in list(hbase.tables["events"]) if row[0] == salt)
    found = report(folder, hbase)
    assert (found.runs[0].missing, found.sampled) == (lost, []) and found.problems


def test_every_id_finds_a_single_deleted_event(folder, hbase):
    hbase.lose(BURST.event(123))
    assert report(folder, hbase, every_id=True).runs[0].missing == 1


def test_a_small_run_is_read_whole(folder, hbase, monkeypatch):
    monkeypatch.setattr(rehearsal_check, "MAX_FULL_READ_EVENTS", ACKNOWLEDGED)
    assert report(folder, hbase).sampled == []


def test_a_run_that_was_not_complete_or_has_no_certificate_is_read_whole(folder, hbase):
    replace(rehearsal_report.check(folder, hbase), missing=1).save(folder / "certificate.json")
    assert report(folder, hbase).sampled == []
    (folder / "certificate.json").unlink()
    found = report(folder, hbase)
    assert (found.sampled, found.runs[0].stored) == ([], ACKNOWLEDGED)
