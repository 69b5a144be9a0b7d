"""Background processes of a topology: one of each kind, which can be stopped or replaced. A killed one is noticed."""

import os
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.core.errors import PrimetimeError
from primetime.providers.local.background import BackgroundProcess
from tests.support.waiting import wait_for

NAME, KIND = "test-attended", "waits"


@pytest.fixture
def attendant(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[BackgroundProcess]:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    attendant = BackgroundProcess(NAME, KIND, ends_s=1)
    yield attendant
    attendant.end()
    assert not attendant.file.parent.exists()


def begin(attendant: BackgroundProcess, *words: str) -> int:
    announced = attendant.begin("tests.support.attendant", [NAME, KIND, *words])
    assert announced["said"] == f"{KIND} of {NAME}"
    return int(announced["pid"])


def lives(pid: int) -> bool:
    try:
        return b"tests.support.attendant" in Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:
        return False


def test_it_runs_until_it_is_stopped(attendant: BackgroundProcess) -> None:
    assert (attendant.told(), attendant.end()) == (None, False)
    pid = begin(attendant)
    assert lives(pid)
    assert attendant.end()
    wait_for(lambda: not lives(pid), "it is gone")
    assert attendant.told() is None


def test_a_new_one_replaces_it(attendant: BackgroundProcess) -> None:
    first = begin(attendant)
    second = begin(attendant)
    announced = attendant.told()
    assert announced
    assert announced["pid"] == second
    wait_for(lambda: not lives(first), "the first one is gone")


def test_it_ends_with_the_folder_of_its_machines(attendant: BackgroundProcess) -> None:
    pid = begin(attendant)
    shutil.rmtree(attendant.file.parent)
    wait_for(lambda: not lives(pid), "it is gone")


def test_a_killed_one_is_not_reported_as_running(attendant: BackgroundProcess) -> None:
    os.kill(begin(attendant), signal.SIGKILL)
    wait_for(lambda: attendant.told() is None, "nobody holds its file")
    assert lives(begin(attendant))


def test_one_that_does_not_end_is_killed(attendant: BackgroundProcess) -> None:
    pid = begin(attendant, "deaf")
    assert attendant.end()
    wait_for(lambda: not lives(pid), "it is gone")


def test_one_that_does_not_start_is_reported_with_its_log(
    attendant: BackgroundProcess, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("primetime.providers.local.background.START_TIMEOUT_S", 1)
    with pytest.raises(PrimetimeError, match=r"waits of test-attended did not start: see .*waits-test-attended\.log"):
        attendant.begin("tests.no_such_module", [])
    error = "No module named tests.no_such_module"
    wait_for(
        lambda: error in attendant.log.read_text(), "what it says, though that may take Python longer than a second"
    )
