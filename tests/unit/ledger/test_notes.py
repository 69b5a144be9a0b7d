"""Notes of `ledger` about restores and rehearsals, and its parts with input that they cannot use."""

import time
from types import SimpleNamespace
from typing import Any

import pytest

from primetime.core.errors import PrimetimeError, UsageError
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables.ledger import DONE, LOST, Row
from primetime.inventory.model import STOPPED, Inventory
from primetime.shows.ledger import check, dead_letters, spool_survey
from primetime.shows.ledger.recount_from_hbase import Counts
from primetime.shows.ledger.report import Report, text_lines
from primetime.shows.ledger.segment_status import Account, Accounts
from primetime.shows.ledger.warehouse import check as warehouse_check
from primetime.shows.ledger.warehouse import status
from primetime.topology import parse
from tests.support.aws.answers import Answers
from tests.support.shipping import SHOW, SPOOL, event
from tests.support.valid_topology import GOOD
from tests.support.waiting import sleep_of_this_test

SOURCE = f"{SPOOL}-w00"


def account(first: int, last: int, state: str, **notes: str) -> Account:
    return Account(SegmentId(SOURCE, first), last, "", Row(state, notes=notes))


def test_a_restore_and_accepted_losses_are_never_left_unmentioned() -> None:
    restored = [account(number, number, DONE, **{check.RESTORED: f"backup-{number}"}) for number in (1, 2)]
    lost = [account(3, 5, LOST, **{check.ACCEPTED: "today"}), account(6, 6, LOST)]
    first, second = check._history_notes(Accounts([*restored, *lost], []))
    assert first.startswith("restored from backup backup-2: ") and second == "3 segments with accepted losses"


def test_a_rehearsal_s_missing_events_are_in_the_text_and_in_the_json() -> None:
    run: Any = SimpleNamespace(run="R", acked=1000, stored=998, missing=2)
    report = Report("small", [account(1, 1, DONE)], [run])
    assert "run R: 998 of 1,000 acknowledged events are stored or a dead letter" in text_lines(report)
    assert report.to_json()["runs"] == [{"run": "R", "acked": 1000, "stored": 998, "missing": 2}]


@pytest.mark.parametrize("place", ["1", "1:2", "a:2/3", "1:-2/3"])
def test_a_wrong_name_of_a_dead_letter_selects_nothing(place: str) -> None:
    with pytest.raises(UsageError, match="use SOURCE or SOURCE/NUMBER:OFFSET/INDEX"):
        dead_letters.select_rows(f"{SOURCE}/{place}")


def test_a_stored_cell_that_is_no_event_is_not_counted() -> None:
    counts = Counts(SHOW, SimpleNamespace())
    for cell in (b'{"id": "nonsense"}', event(1)):
        counts.add(cell, b"")
    assert counts.events.total() == 1


def test_the_spool_of_a_stopped_host_is_not_taken_for_empty() -> None:
    stopped = Inventory(parse(GOOD, "t.yml"), {}, "", (), down={"collector-1": STOPPED})
    with pytest.raises(PrimetimeError, match="its spool cannot be read"):
        spool_survey.restart(stopped, "collector-1")


@pytest.mark.parametrize("answer", [ConnectionRefusedError(), {}], ids=["no answer", "no such lane"])
def test_an_unknown_backlog_is_not_zero(answer: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    topology = SimpleNamespace(nodes=(), in_group=Answers([SimpleNamespace(name="collector-1")]))
    inventory: Any = SimpleNamespace(topology=topology, every_endpoint=Answers([("127.0.0.1", 1)]))
    monkeypatch.setattr(status.prometheus_text, "samples", Answers(answer))
    assert status._backlogs(inventory) == {"collector-1": status.Backlog(None, None)}


@pytest.mark.parametrize("left", [0, 1])
def test_the_warehouse_is_waited_for_while_missing_events_arrive(left: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """They arrive for longer than CATCHES_UP_S, one in each second."""
    slept: list[float] = []
    missing = range(3 * int(warehouse_check.STALL_TIMEOUT_S), left - 1, -1)
    monkeypatch.setattr(time, "sleep", sleep_of_this_test(slept.append))
    monkeypatch.setattr(time, "monotonic", lambda: sum(slept))
    monkeypatch.setattr(warehouse_check, "_query_number", Answers(*missing))
    assert warehouse_check._wait_for_missing(None, SHOW, len) == left
    assert sum(slept) == len(missing) - 1 + left * warehouse_check.STALL_TIMEOUT_S
