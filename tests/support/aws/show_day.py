"""The topology of a show on EC2, and faults for its commands."""

from collections.abc import Callable, Collection
from contextlib import suppress
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any
from unittest import mock
from zoneinfo import ZoneInfo

import pytest

from primetime.drivers.aws.connection import AwsConnection
from primetime.providers.ec2.boot import config_bundle
from primetime.providers.ec2.resources import step_context
from primetime.providers.ec2.resources.existing import Aws
from primetime.topology import Topology, parse
from tests.support.aws.topologies import QUIET, TEXT

EVENING = parse(QUIET, "evening.yml")


@pytest.fixture
def small_bundle(monkeypatch: pytest.MonkeyPatch) -> None:
    """Use bundles of a few bytes instead of 200 MB, and short waits."""

    def files(topology: Topology, making: Path, progress: Any) -> list[config_bundle.File]:
        path = making / "tree.tar"
        path.write_text("a tree")
        return [config_bundle.File("tree", path)]

    monkeypatch.setattr(config_bundle, "files", files)
    monkeypatch.setattr(step_context, "FIRST_RETRY_S", 0.01)
    monkeypatch.setattr(step_context, "UNSEEN_S", 0.1)


def quiet(text: str) -> None:
    pass


def lose(services: Aws, instance: str) -> None:
    """Terminate an instance despite its protection, as a hardware failure does."""
    services.ec2.connection.invoke(
        "ModifyInstanceAttribute", InstanceId=instance, DisableApiTermination={"Value": False}
    )
    services.ec2.connection.invoke("TerminateInstances", InstanceIds=[instance])


class Crash(BaseException):
    """The process dies here."""


def crashing(monkeypatch: pytest.MonkeyPatch, call: int, sent: bool) -> None:
    """Die at the `call`th call: before it is sent, or when it was carried out and its answer is on the way."""
    once, made = AwsConnection._perform, [0]

    def dying(self: Any, action: str, *more: Any, **options: Any) -> Any:
        made[0] += 1
        if made[0] == call and not sent:
            raise Crash
        answer = once(self, action, *more, **options) if made[0] <= call else None
        if made[0] >= call:
            raise Crash  # a dead process makes no further calls
        return answer

    monkeypatch.setattr(AwsConnection, "_perform", dying)


def count_writes(actions: list[str]) -> int:
    return sum(not action.title().startswith(("Describe", "List", "Get", "Head", "Simulate")) for action in actions)


def die_after_write(number: int, command: Callable[[], object]) -> None:
    """Run a command until AWS has carried out so many calls that write. With fewer of them, it ends normally.

    Dying anywhere before the next such call leaves the same state, so this covers all moments.
    """
    once, made = AwsConnection._perform, []

    def dying(self: Any, action: str, *more: Any, **options: Any) -> Any:
        if count_writes(made) < number:
            made.append(action)
            answer = once(self, action, *more, **options)
            if count_writes(made) < number:
                return answer
        raise Crash

    with mock.patch.object(AwsConnection, "_perform", dying), suppress(Crash):
        command()


def each_write(most: int, sample: Collection[int]) -> list[Any]:
    """Parameters for `die_after_write`. Those outside the sample run only before a release."""
    return [
        pytest.param(number, marks=() if number in sample else pytest.mark.release) for number in range(1, most + 1)
    ]


def on_air() -> str:
    """A topology whose show begins in ten minutes, as text."""
    start = datetime.now(ZoneInfo("Europe/Berlin")) + timedelta(minutes=10)
    return TEXT.replace("2026-11-28 20:35", f"{start:%Y-%m-%d %H:%M}")
