"""The report of a real show takes its period from the stored events, and its result from the ledger."""

from contextlib import nullcontext
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace

import pytest

from primetime.core.event import row_prefix
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import ledger
from primetime.data.storage.tables.ledger import DONE, Row
from primetime.shows.ledger import spool_survey
from primetime.shows.ledger.report import Report
from primetime.shows.report import collect, stored, time_range
from primetime.shows.report.page import verdict
from primetime.shows.report.stored import Totals
from primetime.shows.report.summary import ReportData
from primetime.topology import load
from tests.support.hbase.memory_hbase import ReadHbase

AT = datetime(2026, 11, 28, 19, 35, tzinfo=UTC)
SOURCE = "01M8MWQDEF2P6P9KSXQKGNF1Y5-w00"
ROW = Row(DONE, bytes=9, records=1, read=5, stored=5, stored_by_show={"quiz": 3, "quiz-2": 2})


def gather_report(rows: dict[int, Row], folder: Path, monkeypatch: pytest.MonkeyPatch) -> ReportData:
    """The report of a cluster with these segments, whose spools are empty."""
    hbase, demo = ReadHbase(), load("demo")
    for salt, show, minutes in ((0, b"quiz", -9000), (3, b"quiz", 0), (63, b"quiz", 60), (3, b"quiz-2", 90)):
        received_ms = int((AT + timedelta(minutes=minutes)).timestamp() * 1000)
        hbase.put("events", {row_prefix(salt, show): [(b"id", b"{}", received_ms)]})
    cells = {
        number: [(name.encode(), text.encode(), 1) for name, text in row.texts().items()]
        for number, row in rows.items()
    }
    hbase.put(ledger.TABLE, {str(SegmentId(SOURCE, number)).encode(): each for number, each in cells.items()})
    topology = replace(demo, nodes=tuple(demo.in_group("hbase_thrift")))
    monkeypatch.setattr(collect, "live", lambda _: SimpleNamespace(topology=topology))
    monkeypatch.setattr(collect, "hbase_of", lambda _: hbase)
    monkeypatch.setattr(collect, "closing", nullcontext)
    monkeypatch.setattr(collect, "client_of", lambda *_: None)
    monkeypatch.setattr(collect.check, "client_of", lambda *_: None)
    monkeypatch.setattr(spool_survey, "survey", lambda *_: [])
    return collect.gather(topology, "quiz", (None, None), folder, AT + timedelta(days=1))


def test_a_show_without_times_or_rehearsals_has_a_report(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    found = gather_report({1: ROW}, tmp_path, monkeypatch)
    assert (found.window.since, found.window.until) == (
        AT - time_range.BEFORE,
        AT + timedelta(hours=1) + time_range.AFTER,
    )
    assert (verdict(found).headline, verdict(found).sentence[-3:]) == ("Nothing is missing", " 3.")


def test_a_gap_in_the_ledger_fails_the_report(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    result = verdict(gather_report({1: ROW, 3: ROW}, tmp_path, monkeypatch))
    assert (result.headline, result.good) == ("The ledger has 1 problem", False)


@pytest.mark.parametrize(
    ("totals", "headline"), [(Totals(5, 1, 0), "Not all stored yet"), (Totals(0, 0, 0), "Not proved")]
)
def test_waiting_updates_or_an_unknown_show_prove_nothing(totals: Totals, headline: str) -> None:
    assert verdict(ReportData("quiz", "demo", time_range.Window(AT, AT, ""), totals=totals)).headline == headline


@pytest.mark.parametrize(("days", "events", "is_proved"), [(-7, 0, True), (-7, 1, False), (0, 0, False), (7, 0, False)])
def test_an_accepted_loss_prevents_the_proof_unless_it_precedes_the_show(days, events, is_proved) -> None:
    ledger = Report("demo", [], accepted_events=events, last_accepted=str(AT.date() + timedelta(days=days)))
    assert stored.StoredShow.from_ledger(ledger).totals(AT).ledger.is_proved == is_proved
