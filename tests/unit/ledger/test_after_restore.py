"""After a restore, the ledger reports what is lost and nothing else, and losses can be accepted."""

import pytest

from primetime.core.errors import PrimetimeError, UsageError
from primetime.data.backup.cells import scanned
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables.ledger import DONE, LOST, OPEN, Ledger, Row, everything
from primetime.shows.ledger import accepted_losses, after_restore
from primetime.shows.ledger.segment_status import Discrepancy, reconcile_segments
from primetime.shows.ledger.spool_survey import SurveyedSpool
from tests.support.shipping import MemoryHbase

SOURCE, BACKUP = "S-w00", "2026-11-21T230000Z"


def restore(store: MemoryHbase, *states: str) -> bool:
    """Restore a ledger whose segments 1, 2, ... have these states and five events each."""
    old = MemoryHbase()
    Ledger(old).write({SegmentId(SOURCE, n): Row(state, read=5, stored=5) for n, state in enumerate(states, 1)})
    cells = [(row, name, value, 1) for row, name, value, _ in scanned(old, "ledger")]
    for row, *cell in cells:
        store.put("ledger", {row: [tuple(cell)]})  # type: ignore[list-item]
    return after_restore.correct(store, cells, BACKUP, 2)


def problems(store: MemoryHbase, last: int = 0, counted: dict[str, int] | None = None) -> list[Discrepancy]:
    return reconcile_segments(
        everything(store), [SurveyedSpool("collector-1", last={SOURCE: last} if last else {})], counted
    ).problems


@pytest.mark.parametrize(
    ("states", "lost"),
    [
        ([DONE] * 5, []),
        ([DONE] * 3, ["S-w00-0000000004 to 5"]),
        ([DONE, DONE, OPEN], ["S-w00-0000000003", "S-w00-0000000004 to 5"]),
        ([OPEN], ["S-w00-0000000001", "S-w00-0000000002 to 5"]),
    ],
)
def test_a_backup_shortens_what_a_shipper_has_declared_lost(states: list[str], lost: list[str]) -> None:
    store = MemoryHbase()
    Ledger(store).write({SegmentId(SOURCE, 1): Row(LOST).with_notes(last="5"), SegmentId(SOURCE, 6): Row(DONE)})
    assert restore(store, *states)
    restore(store, *states)
    assert [problem.name for problem in problems(store, last=6)] == lost
    assert sum(row.stored for row in everything(store).values()) == 5 * len(states)


def test_a_segment_that_was_open_during_the_backup_is_explained_and_can_be_given_up() -> None:
    store = MemoryHbase()
    assert not restore(store, DONE, OPEN)
    [problem] = problems(store)
    assert f"open during backup {BACKUP}, with 5 events stored" in problem.why
    accepted_losses.accept(store, accepted_losses.select([problem], problem.name), "2026-11-22")
    assert (problems(store), everything(store)[SegmentId(SOURCE, 2)].stored) == ([], 5)


def test_redis_shows_segments_after_the_backup_whose_collectors_are_gone() -> None:
    store, counted = MemoryHbase(), {SOURCE: 3, "T-w00": 2}
    restore(store, DONE)
    losses = accepted_losses.select(problems(store, counted=counted), None)
    assert [loss.name for loss in losses] == ["S-w00-0000000002 to 3", "T-w00-0000000001 to 2"]
    accepted_losses.accept(store, losses, "2026-11-22")
    assert problems(store, counted=counted) == []
    assert [problem.name for problem in problems(store, counted={"T-w00": 3})] == ["T-w00-0000000003"]


def test_nothing_is_given_up_while_a_spool_cannot_be_read() -> None:
    with pytest.raises(PrimetimeError, match="collector-1 was not read"):
        accepted_losses.select([Discrepancy("not looked at", "collector-1", "no answer")], None)


def test_a_corrupt_segment_cannot_be_given_up() -> None:
    with pytest.raises(UsageError, match="neither lost nor left behind"):
        accepted_losses.select([Discrepancy("corrupt", "S-w00-0000000001", "")], "S-w00-0000000001")
