"""The refusals, and the order of steps, that stand before parking terminates collectors and deletes their spools."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from primetime.core.errors import PrimetimeError
from primetime.core.guards import interruptions
from primetime.core.messages.progress import SILENT
from primetime.inventory.records import guard_record
from primetime.providers.ec2.parking_record import Phase
from primetime.topology import NodeSpec, load
from primetime.workflows.ec2 import parking as workflow
from primetime.workflows.guards import air
from primetime.workflows.guards.change import Change
from primetime.workflows.guards.policy import Overrides
from tests.support.steps import Refused, Steps

TOPOLOGY = replace(load("demo"), protect_shows=True)
MEMBER = NodeSpec("edge-1", ("collector",), 512)
DELETIONS = ("empty_groups", "delete_shipped")


def ledger_with(is_proved: bool = True, events: int = 0) -> Mock:
    verdict = Mock(is_proved=is_proved, reasons=["a spool cannot be read"])
    return Mock(verdict=verdict, waiting=lambda: [{"events": events, "age_s": 1e6}])


@pytest.fixture
def steps(monkeypatch: pytest.MonkeyPatch) -> Steps:
    """An idle cluster with one member, which has no guard. All its events are stored."""
    steps = Steps(monkeypatch)
    inventory = Mock(members={MEMBER.name}, fixed=(), located={MEMBER.name: Mock(spool_volume="vol-1")})
    monkeypatch.setattr(workflow.Parking, "_collectors", lambda _: (inventory, [MEMBER]))
    for name in ("_record", "_silence", "_stop_hosts"):
        steps.replace(workflow.Parking, name)
    for name in ("refuse_events", "accept_events", "drain"):
        steps.replace(workflow.drain, name)
    for name in ("refusals", "missed_shows", "consequences", "empty_groups"):
        steps.replace(workflow.parking, name, [])
    steps.replace(workflow.parking_record, "read", Phase.AWAKE)
    steps.replace(workflow.parking_record, "waking_advice", "wake it")
    steps.replace(workflow.preview, "plan_parking", SimpleNamespace(found={}, plan=Mock(steps=["stop"])))
    steps.replace(workflow.preview, "note_finished")
    steps.replace(workflow.reservations, "warnings", [])
    steps.replace(workflow.ec2_live, "machines", [MEMBER])
    monkeypatch.setattr(guard_record, "read", lambda *_: None)
    monkeypatch.setattr(air, "_find_live_polls", lambda _: [])
    steps.replace(workflow.lock, "require_free")
    steps.replace(workflow.members, "unshipped_volumes", [])
    steps.replace(workflow.ledger, "check_ledger", ledger_with())
    steps.replace(workflow.backup_places, "scheduled_place", {"/backups": ""})
    steps.replace(workflow.backup, "back_up")
    steps.replace(workflow.orphaned_spools, "volume_driver", Mock(ex_mark_volume=steps.function("mark")))
    steps.replace(workflow.orphaned_spools, "delete_shipped")
    monkeypatch.setattr(workflow.maintenance, "windows", lambda _: {})
    monkeypatch.setattr(air, "shows_within", lambda *_: [])
    monkeypatch.setattr(workflow, "pause", lambda _: None)
    monkeypatch.setattr(workflow, "STORED_S", 0)
    return steps


def park(frozen: tuple[str, ...] = ()) -> None:
    provider = Mock(topology=TOPOLOGY, services=Mock(calls=[]), frozen_groups=lambda: frozen)
    change = Change(provider, "up", Overrides(during_show=True))
    with interruptions.listening(TOPOLOGY.name, change.listener):
        workflow.Parking(provider, change, SILENT).park(Mock(plan=""))


def test_members_end_after_the_ledger_and_the_backup_and_their_spools_go_after_another_ledger(steps: Steps) -> None:
    park()
    order = ["check_ledger", "refuse_events", "check_ledger", "back_up", "drain", "mark", "empty_groups"]
    order += ["check_ledger", "empty_groups", "delete_shipped"]
    assert steps.among(*order) == order


@pytest.mark.parametrize("step", ["require_free", "refuse_events", "back_up", "drain"])
def test_no_member_ends_if_a_step_fails(steps: Steps, step: str) -> None:
    steps.refused = step
    with pytest.raises(Refused):
        park()
    assert steps.among("mark", *DELETIONS) == []


@pytest.mark.parametrize(
    ("owner", "name", "result", "refusal"),
    [
        (workflow.parking, "refusals", [PrimetimeError("a host has no disk")], "no disk"),
        (workflow.maintenance, "windows", {"store-1": "is in maintenance"}, "in maintenance"),
        (workflow.ec2_live, "machines", [], "cannot be checked"),
        (workflow.members, "unshipped_volumes", ["vol-2"], "lost members may hold events"),
        (workflow.ledger, "check_ledger", ledger_with(is_proved=False), "does not prove"),
        (workflow.ledger, "check_ledger", ledger_with(events=1), "not stored yet"),
    ],
)
def test_no_member_ends_while_events_may_be_at_risk(steps: Steps, owner, name: str, result, refusal: str) -> None:
    steps.monkeypatch.setattr(owner, name, lambda *_, **__: result)
    with pytest.raises(PrimetimeError, match=refusal):
        park()
    assert steps.among(*DELETIONS) == []


@pytest.mark.parametrize(
    ("begins", "refusal"),
    [("now", "on air until"), ("soon", "on air from"), ("during the backup", "on air until")],
)
def test_no_member_ends_near_a_show(steps: Steps, begins: str, refusal: str) -> None:
    def shows_within(_: object, margin: timedelta) -> list[Mock]:
        if begins == "during the backup" and "back_up" not in steps.begun:
            return []
        since = datetime.now(UTC) + timedelta(minutes=30 if begins == "soon" else -30)
        return [Mock(since=since, until=since + timedelta(hours=1))]

    steps.monkeypatch.setattr(air, "shows_within", shows_within)
    with pytest.raises(PrimetimeError, match=refusal):
        park()
    assert steps.among(*DELETIONS) == []


def test_no_member_of_a_frozen_cluster_ends(steps: Steps) -> None:
    with pytest.raises(PrimetimeError, match="is frozen"):
        park(frozen=("edge",))
    assert steps.among(*DELETIONS) == []
