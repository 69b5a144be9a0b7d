"""Waits, retries and refusals of commands on EC2, and of a machine that configures itself."""

import io
import os
import socket
import subprocess
import urllib.error
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from primetime.core import ssh
from primetime.core.errors import PrimetimeError, UsageError
from primetime.drivers.aws.ebs_volumes import Volume
from primetime.drivers.aws.errors import (
    AlreadyExists,
    Unanswered,
)
from primetime.providers.ec2 import lock, up_down
from primetime.providers.ec2.boot import bootstrap, golden_images, self_converge
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.planning.plan import Plan
from primetime.providers.ec2.resources.existing import ExistingResource
from primetime.providers.ec2.resources.resource import Resource, Step
from primetime.providers.ec2.scaling import change_freeze, launch_failures, orphaned_spools, roll
from primetime.topology.membership import Membership
from tests.support.aws.answers import Answers, refusal, services
from tests.support.aws.topologies import topology, world

pytestmark = pytest.mark.usefixtures("pauses")

EVENING = topology()


def locking(*holders: dict[str, str]) -> Any:
    """EC2, in which the lock's name is always taken."""
    locks = [
        SimpleNamespace(
            id="lt-1", name="primetime-lock-evening", tags={lock.SINCE: "0", lock.UNTIL: str(2**32), **tags}
        )
        for tags in holders
    ]
    return SimpleNamespace(
        ex_create_launch_template=Answers(AlreadyExists(refusal("InvalidLaunchTemplateName.AlreadyExistsException"))),
        ex_list_launch_templates=Answers(locks),
        ex_delete_launch_template=Answers(None),
    )


def test_a_lock_that_is_taken_but_not_listed_yet_stops_the_command() -> None:
    with pytest.raises(PrimetimeError, match="up cannot start"), lock.locked(locking(), "evening", "up"):
        pass


@pytest.mark.parametrize(("signal", "is_removed"), [(ProcessLookupError(), True), (PermissionError(), False)])
def test_a_lock_from_this_machine_is_removed_only_if_its_process_is_gone(
    signal: Exception, is_removed: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    ec2 = locking({"primetime:host": socket.gethostname(), "primetime:pid": "1"})
    monkeypatch.setattr(os, "kill", Answers(signal))
    with pytest.raises(PrimetimeError, match="up cannot start"), lock.locked(ec2, "evening", "up"):
        pass
    assert bool(ec2.ex_delete_launch_template.calls) == is_removed


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (None, "cannot be read"),
        ("make network", "is not a saved plan"),
        ("[]", "is not a saved plan"),
        ('{"topology": "evening"}', "is not a saved plan"),
        ('{"topology": "other", "world": "", "steps": []}', "is a plan of other, not of evening"),
    ],
)
def test_only_a_plan_of_this_topology_is_applied(text: str | None, problem: str, tmp_path: Path) -> None:
    if text:
        (tmp_path / "plan").write_text(text)
    with pytest.raises(UsageError, match=problem):
        preview.read_saved(EVENING, tmp_path / "plan")


def test_a_missing_log_is_reported() -> None:
    with pytest.raises(UsageError, match="no log of i-1 in the bucket of evening"):
        launch_failures.log(services(read=Answers(None)), EVENING, "i-1")


def test_a_host_that_fails_is_not_taken_for_one_without_requests(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ssh, "command", lambda *_, **__: ["sh", "-c", "echo no route >&2; exit 255"])
    with pytest.raises(PrimetimeError, match=r"collector-1 cannot take over a spool \(no route\)"):
        orphaned_spools.RemoteAdopter("collector-1", "").pending()


@pytest.mark.parametrize("is_shipped", [True, False])
def test_an_adoption_is_waited_for_until_its_deadline(is_shipped: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    attached = [Volume("vol-1", "a", "in-use", instance="i-1")]
    monkeypatch.setattr(orphaned_spools, "list_orphans", Answers(attached, [] if is_shipped else attached))
    adoption: Any = SimpleNamespace(step=Answers([]))
    try:
        outcome = orphaned_spools._wait_until_adopted(services(), EVENING, "vol-1", adoption, 600).sentence
    except PrimetimeError as error:
        outcome = str(error)
    assert ("all its events are stored" if is_shipped else "still has events after 600 s") in outcome
    assert len(adoption.step.calls) >= 2


@pytest.fixture
def booting(monkeypatch: pytest.MonkeyPatch) -> None:
    """A machine that configures itself for ten minutes, and that AWS does not list."""
    monkeypatch.setattr("sys.argv", ["self_converge", "evening", "i-1", "600"])
    monkeypatch.setattr(self_converge, "load", lambda name: EVENING)
    monkeypatch.setattr(self_converge, "aws", lambda *_: services())
    monkeypatch.setattr(self_converge.live, "machines", lambda *_: [])
    monkeypatch.setattr(subprocess, "run", lambda *_, **__: SimpleNamespace(stdout=""))


@pytest.mark.usefixtures("booting")
def test_a_machine_without_the_topology_s_tags_tries_until_its_deadline(capsys: pytest.CaptureFixture[str]) -> None:
    assert self_converge.main() == 1
    log = capsys.readouterr().out
    assert "(try 2): i-1 has no tag of evening" in log and "the log could not be uploaded" in log


@pytest.mark.usefixtures("booting")
def test_a_machine_tries_again_until_its_checks_pass(monkeypatch: pytest.MonkeyPatch, pauses: list[float]) -> None:
    monkeypatch.setattr(self_converge, "attempt", Answers(PrimetimeError("no answer"), ["check failed: redis"], []))
    assert (self_converge.main(), pauses) == (0, [self_converge.RETRY_S] * 2)


@pytest.fixture
def empty_account(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(change_freeze, "_list_groups", lambda *_: [])
    for module in (roll, up_down):
        monkeypatch.setattr(module, "find", lambda *_: {})


COMMANDS = {
    "freeze": lambda: change_freeze.freeze(services(), EVENING, True),
    "roll": lambda: roll.roll(services(), EVENING, len),
    "scale": lambda: up_down.scale(services(), EVENING, "collector", 3, len),
}


@pytest.mark.usefixtures("empty_account")
@pytest.mark.parametrize("command", COMMANDS)
def test_a_command_for_a_topology_that_is_not_up_says_so(command: str) -> None:
    with pytest.raises(PrimetimeError, match="evening is not up"):
        COMMANDS[command]()


def test_a_roll_ends_if_its_group_is_deleted() -> None:
    group = ExistingResource("group", "collector", "g", extra=SimpleNamespace(name="evening-collector", tags={}))
    aws = services(scaling=SimpleNamespace(list_auto_scale_groups=Answers([])))
    with pytest.raises(PrimetimeError, match="group collector was deleted during the roll"):
        roll.Roll(aws, EVENING, group, world(), len).run(False, lambda: None)


def test_an_image_that_failed_is_reported_and_not_waited_for(monkeypatch: pytest.MonkeyPatch) -> None:
    failed = ExistingResource("image", "collector", "ami-1", {"state": "failed"})
    monkeypatch.setattr(golden_images, "find", lambda *_: SimpleNamespace(get=lambda key: failed))
    monkeypatch.setattr(golden_images.config_bundle, "version", lambda *_: "1")
    with pytest.raises(PrimetimeError, match="image ami-1 of group collector is failed"):
        golden_images._Baker(services(), EVENING, EVENING.cloud.groups[0], "ami-0", len, lambda: None).bake()


@pytest.mark.parametrize(("status", "tries"), [(404, 1), (403, 6), (503, 6), (None, 6)])
def test_a_booting_machine_repeats_only_calls_that_may_succeed_later(
    status: int | None, tries: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    error = urllib.error.HTTPError("url", status, "", None, io.BytesIO()) if status else OSError("no route")
    monkeypatch.setattr(bootstrap, "_call", call := Answers(error))
    monkeypatch.setattr(bootstrap, "endpoint", lambda service: "its endpoint")
    with pytest.raises(bootstrap.Failed, match=str(status or "no route")):
        bootstrap.call("s3", "GET", "/manifest.json")
    assert len(call.calls) == tries


@pytest.mark.usefixtures("empty_account")
@pytest.mark.parametrize("lost_answers", [1, 100])
def test_up_looks_again_after_a_lost_answer_but_not_forever(lost_answers: int, monkeypatch: pytest.MonkeyPatch) -> None:
    plan = Plan([Step("make", Resource("network", "evening"))])
    look = Answers(SimpleNamespace(found={}, dns_conflict=None, plan=plan, orphans=[], members=Membership()))
    monkeypatch.setattr(up_down, "make_plan", look)
    monkeypatch.setattr(up_down, "_require_possible", lambda *_, **__: None)
    monkeypatch.setattr(up_down.Builder, "take", Answers(*[Unanswered(refusal("NoAnswer"))] * lost_answers, Stop()))
    with pytest.raises(Stop if lost_answers == 1 else Unanswered):
        up_down.up(services(), EVENING, len)
    assert len(look.calls) == (2 if lost_answers == 1 else 3)


class Stop(Exception):
    """The step was tried again."""
