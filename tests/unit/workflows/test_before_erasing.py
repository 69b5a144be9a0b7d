"""The refusals, and the order of writes, that stand before the deletion of a show, a viewer or a snapshot."""

from contextlib import nullcontext
from dataclasses import replace
from datetime import UTC, datetime
from unittest.mock import MagicMock, Mock

import pytest

from primetime.core.errors import UsageError
from primetime.core.guards.refusals import CheckoutBehind
from primetime.core.messages.progress import SILENT
from primetime.core.records.verdict import Verdict
from primetime.data.storage.tables import digests, erasures, forgotten
from primetime.inventory.records import guard_record
from primetime.shows.erasure import erasure_records, forget_viewer
from primetime.topology import load
from primetime.workflows.data import delete_shows, erasure, forget, snapshot
from primetime.workflows.data.snapshot_list import Snapshot
from primetime.workflows.guards.policy import NO_OVERRIDES
from tests.support.steps import Refused, Steps

TOPOLOGY = replace(load("demo"), shows=("quiz",), keep_shows=0, keep_days=0)
PROVED = Verdict.proved("all")
BEFORE_A_SHOW = ["_confirm_if_accepted", "record", "start"]
BEFORE_A_VIEWER = ["require", "ping", "add", "_publish_erasures", "list_in_warehouse", "wait_for_shippers"]


@pytest.fixture
def steps(monkeypatch: pytest.MonkeyPatch) -> Steps:
    """A cluster that admits each command, and whose stores do nothing."""
    steps = Steps(monkeypatch)
    inventory = Mock(topology=TOPOLOGY, require=steps.function("require"))
    for module in (delete_shows, forget, snapshot):
        steps.replace(module, "changing", nullcontext(Mock()))
        steps.replace(module, "live", inventory)
    for module in (delete_shows, forget):
        steps.replace(module, "using", inventory)
    steps.replace(guard_record, "as_applied", TOPOLOGY)
    steps.replace(erasure, "connected", nullcontext(Mock(redis=Mock(ping=steps.function("ping")))))
    steps.replace(erasure, "finish")
    steps.replace(erasure_records, "create_table")
    return steps


@pytest.fixture
def show(steps: Steps) -> Steps:
    steps.replace(delete_shows, "_survey", Mock(show="film", last_ms=0, is_nothing=False))
    steps.replace(delete_shows, "_confirm_if_accepted")
    steps.replace(erasures, "record")
    steps.replace(erasure, "start", erasure.Outcome({}, [], []))
    steps.replace(delete_shows, "_remove_from_stores")
    return steps


@pytest.fixture
def viewer(steps: Steps) -> Steps:
    steps.replace(forget, "LiveCounts")
    steps.replace(forgotten, "add", Mock())
    steps.replace(forget, "_publish_erasures", erasure.Outcome({}, [], []))
    steps.replace(forget_viewer, "list_in_warehouse")
    steps.replace(forget, "wait_for_shippers", PROVED)
    steps.replace(forget, "erase", (forget.ViewerData(Mock(), 0, 0), PROVED))
    steps.replace(forget, "_erase_from_files", 0)
    steps.replace(forget, "_look")
    steps.replace(digests, "mark_swept")
    return steps


def test_a_show_is_deleted_only_after_its_erasure_is_recorded_and_published(show: Steps) -> None:
    delete_shows.delete_shows(TOPOLOGY, "film")
    order = [*BEFORE_A_SHOW, "_remove_from_stores"]
    assert show.among(*order) == order


@pytest.mark.parametrize(
    ("name", "refusal"), [("Film*", "not a valid name"), ("quiz", "phones may still send"), (None, "how many shows")]
)
def test_only_a_past_show_is_deleted(show: Steps, name: str | None, refusal: str) -> None:
    with pytest.raises(UsageError, match=refusal):
        delete_shows.delete_shows(TOPOLOGY, name)
    assert "_remove_from_stores" not in show.begun


def test_a_cluster_keeps_a_show_that_only_its_record_declares(show: Steps) -> None:
    with delete_shows.changing(TOPOLOGY, "show delete") as change:
        change.check_deletion.side_effect = CheckoutBehind
    with pytest.raises(CheckoutBehind):
        delete_shows.delete_shows(replace(TOPOLOGY, shows=("news",)), "quiz")
    assert "_remove_from_stores" not in show.begun


def test_a_dry_run_erases_no_show(show: Steps) -> None:
    delete_shows.delete_shows(TOPOLOGY, "film", dry=True)
    assert show.among("record", "_remove_from_stores") == []


def test_a_viewer_is_erased_only_after_every_writer_has_the_list(viewer: Steps) -> None:
    forget.forget(TOPOLOGY, "anna")
    order = [*BEFORE_A_VIEWER, "erase", "_erase_from_files", "mark_swept"]
    assert viewer.among(*order) == order


@pytest.mark.parametrize("step", BEFORE_A_VIEWER)
def test_a_viewer_stays_if_a_step_fails(viewer: Steps, step: str) -> None:
    viewer.refused = step
    with pytest.raises(Refused):
        forget.forget(TOPOLOGY, "anna")
    assert "erase" not in viewer.begun


def test_a_viewer_counts_as_swept_only_with_proof(viewer: Steps, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(forget, "wait_for_shippers", lambda *_: Verdict.not_proved("a shipper lacks the list"))
    forget.forget(TOPOLOGY, "anna")
    assert viewer.among("erase", "mark_swept") == ["erase"]


def test_a_dry_run_erases_no_viewer(viewer: Steps) -> None:
    forget.forget(TOPOLOGY, "anna", dry=True)
    assert viewer.among("add", "erase") == []


def test_counts_and_marks_are_written_while_the_events_still_tell_what_they_are(steps: Steps) -> None:
    for name in ("find_events", "without_data", "mark_for_rewrite", "from_hbase", "find_dead_letters"):
        steps.replace(forget_viewer, name, [])
    for name in ("from_dead_letters", "from_warehouse", "count_rows", "count_arrivals"):
        steps.replace(forget_viewer, name, 0)
    counts = Mock(subtract=steps.function("subtract"))
    forget.erase(Mock(redis=None), counts, frozenset({"anna"}), Mock(), SILENT.progress)
    order = ["subtract", "mark_for_rewrite", "from_hbase"]
    assert steps.among(*order) == order


@pytest.fixture
def snapshots(steps: Steps) -> Mock:
    now = datetime.now(UTC)
    snapshots = Mock()
    steps.replace(snapshot.snapshot_list, "read_on_hosts", [Snapshot("first", now, now)])
    steps.replace(snapshot, "snapshots_of", snapshots)
    steps.replace(snapshot, "keeping_erasures", MagicMock())
    return snapshots


def test_the_tables_stay_if_their_snapshot_does_not_exist(snapshots: Mock) -> None:
    with pytest.raises(UsageError, match="no snapshot second"):
        snapshot.restore(TOPOLOGY, "second", NO_OVERRIDES, SILENT)
    snapshots.restore.assert_not_called()


def test_only_a_listed_snapshot_is_deleted_and_none_by_a_dry_run(snapshots: Mock) -> None:
    with pytest.raises(UsageError, match="no snapshot second"):
        snapshot.delete(TOPOLOGY, "second", dry=False)
    snapshot.delete(TOPOLOGY, "first", dry=True)
    snapshots.delete.assert_not_called()
    snapshot.delete(TOPOLOGY, "first", dry=False)
    snapshots.delete.assert_called_once_with("first")
