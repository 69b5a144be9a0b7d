"""Baking an image: the waits and refusals of the command, and of the machine that becomes the image."""

import errno
import io
import os
import subprocess
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from primetime.core.errors import PrimetimeError
from primetime.drivers.aws.errors import AlreadyExists
from primetime.providers import image_cleanup
from primetime.providers.ec2.boot import bootstrap, golden_images
from primetime.providers.ec2.resources.existing import ExistingResource
from tests.support.aws.answers import Answers, refusal, services
from tests.support.aws.topologies import topology

pytestmark = pytest.mark.usefixtures("pauses")

EVENING = topology()


class Baking:
    """A bake that finds the given states in turn: those of its image, or of its machine."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.ask, self.log, self.progress_lines = Answers({"ImageId": "ami-1"}), b"launch: CONTINUE", list[str]()
        self.patch = monkeypatch
        monkeypatch.setattr(golden_images.config_bundle, "version", lambda *_: "1")
        monkeypatch.setattr(golden_images, "run_baking", lambda *_: "i-1")
        monkeypatch.setattr(golden_images, "list_snapshots", lambda *_: [])

    def run(self, *states: str) -> str:
        aws, group = services(self.ask, read=Answers(self.log)), EVENING.cloud.groups[0]
        baker = golden_images._Baker(aws, EVENING, group, "ami-0", self.progress_lines.append, lambda: None)
        self.patch.setattr(golden_images, "find", Answers(*(self._found(each, baker._version) for each in states)))
        return baker.bake()

    def _found(self, state: str, version: str) -> dict[Any, ExistingResource]:
        if state in ("pending", "available"):
            values = {"state": state, "group": "collector", "made": ""}
            thing = ExistingResource("image", f"collector/{version}", "ami-1", values, extra=[])
        else:
            values = {"version": "0" if state == "outdated" else version}
            thing = ExistingResource("baking", "collector", "i-1", values, extra=state)
        return {thing.key: thing} if state else {}

    @property
    def actions(self) -> list[str]:
        return [action for action, _ in self.ask.calls]


@pytest.fixture
def baking(monkeypatch: pytest.MonkeyPatch) -> Baking:
    return Baking(monkeypatch)


def test_a_bake_waits_for_each_step_and_reports_it_once(baking: Baking, pauses: list[float]) -> None:
    assert baking.run("outdated", "", "running", "stopped", "pending", "available") == "ami-1"
    assert (baking.actions, len(pauses)) == (["TerminateInstances", "CreateImage"], 5)
    assert [line.removeprefix("image of collector: ") for line in baking.progress_lines] == [
        "terminating i-1, which was configured for an outdated declaration",
        "i-1 converges, verifies and cleans itself up",
        "waiting for ami-1",
    ]


def test_a_bake_has_a_deadline(baking: Baking) -> None:
    with pytest.raises(PrimetimeError, match=r"collector has no image after 3600 s \(i-1 converges"):
        baking.run("running")
    assert baking.actions == []


def test_a_machine_that_stopped_without_passing_its_checks_is_terminated(baking: Baking) -> None:
    baking.log = b"check failed: nginx\n"
    with pytest.raises(PrimetimeError, match=r"i-1 failed the checks of group collector \(check failed: nginx\)"):
        baking.run("stopped")
    assert baking.actions == ["TerminateInstances"]


def test_an_image_whose_answer_was_lost_is_found(baking: Baking) -> None:
    baking.ask = Answers(AlreadyExists(refusal("InvalidAMIName.Duplicate")))
    assert baking.run("stopped", "available") == "ami-1"


def test_a_machine_whose_cleanup_fails_does_not_report_success(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    settings = {"bake": True, "environment": {}, "topology": "evening", "groups": ["collector"], "within_s": 600}
    monkeypatch.setattr(bootstrap, "SETTINGS", settings)
    monkeypatch.setattr(bootstrap, "LOG", tmp_path / "log")
    monkeypatch.setattr(subprocess, "run", Answers(SimpleNamespace(returncode=0), SimpleNamespace(returncode=1)))
    with pytest.raises(bootstrap.Failed, match="identity and secrets could not be removed"):
        bootstrap.configure(tmp_path, "i-1")


@pytest.mark.parametrize("hook", ["", "configure"])
def test_only_a_machine_with_a_launch_hook_completes_it(hook: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bootstrap, "SETTINGS", {"hook": hook, "scaling_group": "evening-collector"})
    monkeypatch.setattr(bootstrap, "call", call := Answers(b""))
    bootstrap.complete("i-1", "CONTINUE")
    assert len(call.calls) == bool(hook)


@pytest.mark.parametrize(("left", "code"), [([], 0), (["/var/log/app"], 1)])
def test_the_cleanup_fails_if_a_secret_remains(
    left: list[str], code: int, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """All that would change this machine is replaced."""
    monkeypatch.setattr("sys.argv", ["image_cleanup", "evening", "collector"])
    monkeypatch.setattr(subprocess, "run", Answers(SimpleNamespace(returncode=0)))
    monkeypatch.setattr(image_cleanup.secrets, "readable", lambda *_: [])
    for name, result in {"load": EVENING, "clean": [], "fill": None, "holding": left}.items():
        monkeypatch.setattr(image_cleanup, name, Answers(result))
    assert image_cleanup.main() == code
    assert capsys.readouterr().out == "secrets remain in /var/log/app\n" * code


def test_free_space_is_overwritten_until_the_disk_is_full_and_then_freed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    class SmallDisk(io.BytesIO):
        def write(self, data: Any) -> int:
            if len(steps) == 3:
                raise OSError(errno.ENOSPC, "No space left on device")
            steps.append("data" if data.strip(b"\0") else "zeros")
            return len(data)

    steps: list[str] = []
    with monkeypatch.context() as patch:
        patch.setattr(Path, "open", lambda *_: SmallDisk())
        patch.setattr(Path, "unlink", lambda _: steps.append("remove"))
        patch.setattr(os, "sync", lambda: steps.append("sync"))
        image_cleanup.fill(tmp_path)
    assert steps == ["zeros", "zeros", "zeros", "sync", "remove"]
