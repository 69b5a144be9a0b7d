"""Mistakes of users are answered with a sentence and the next step before anything happens, never with a traceback."""

import argparse
import json
import os
import secrets
import signal
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.cli import COMMANDS, main, status
from primetime.core.errors import PrimetimeError
from primetime.core.filesystem import disk_space, file_lock
from primetime.core.paths import PROJECT_VARIABLE
from primetime.core.records import run_log

pytestmark = pytest.mark.usefixtures("no_local_hosts")

TOPOLOGY = """\
name: test-nowhere-up
provider: nspawn
image: bookworm
shows: [a]
groups:
  cache: {roles: [redis], count: 1, memory_mb: 256}
"""


@pytest.fixture(autouse=True)
def a_home_of_its_own(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    before = {number: signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM)}
    yield tmp_path / "home"
    for number, handler in before.items():
        signal.signal(number, handler)


@pytest.fixture
def topology(tmp_path: Path) -> str:
    path = tmp_path / "my show.yml"
    path.write_text(TOPOLOGY)
    return str(path)


class Invocation:
    def __init__(self, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], *words: str) -> None:
        monkeypatch.setattr(sys, "argv", ["primetime", *words])
        with pytest.raises(SystemExit) as ended:
            main()
        self.code = ended.value.code
        self.out, self.err = capsys.readouterr()


@pytest.mark.parametrize(
    ("words", "sentence"),
    [
        ("demo --updates 1M", "--updates: '1M' is not a whole number"),
        ("demo --expires 8", "--expires: 8 has no unit: write 8m or 8h, or 8s for seconds"),
        ("rehearse --in 5x", "--in: '5x' is not a time above 0"),
        ("rehearse --batch 0", "--batch: '0' is not a whole number from 1 on"),
        ("stage --port 99999", "--port: '99999' is not a port"),
        ("stage --scale 10", "--scale 10: write it as 1:N"),
        ("show capacity --outage soon", "--outage: 'soon' is not a time above 0"),
        ("show calendar --from 1.12.2026", "--from: '1.12.2026' is not a date: write it like 2026-11-28"),
        ("show report quiz --until midnight", "--until: 'midnight' is not"),
        ("scale collector many -t production", "argument members: 'many' is not a whole number"),
        ("verify --role nope", "no role nope in demo: choose from "),
        ("verify --node nope", "no node nope in demo: choose one of "),
        (
            "converge --dry --save /nowhere/plan",
            "--save /nowhere/plan: folder /nowhere does not exist: create it first",
        ),
        (
            "converge --plan /nowhere/plan",
            "no such file: bin/primetime converge -t demo --dry-run --save /nowhere/plan creates it",
        ),
        ("backup --to x --keep 0", "--keep: '0' is not a whole number from 1 on"),
        ("demo --seed x", "--seed: 'x' is not a whole number: see bin/primetime demo --help"),
        ("events quiz --from 1", "--from: '1' is not a position in a show"),
        ("plan -t " + "x" * 300, "File name too long: give a topology's name, or the path of its file"),
        ("helo", "unknown command helo: did you mean help?"),
    ],
)
def test_a_command_line_is_checked_before_anything_is_done(
    words: str, sentence: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    done = Invocation(monkeypatch, capsys, *words.split())
    assert (done.code, sentence in done.err, done.err.count("\n")) == (2, True, 1), done.err


def test_an_option_without_effect_is_refused(
    topology: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    done = Invocation(monkeypatch, capsys, "up", "--plan", "/nowhere", "-t", topology)
    assert (done.code, "--plan works on EC2 only" in done.err) == (2, True)


def test_a_wrong_argument_is_not_reported_as_a_full_disk(
    topology: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    Path(topology).write_text(TOPOLOGY.replace("provider: nspawn\n", "").replace("image: bookworm\n", ""))
    monkeypatch.setattr(disk_space, "free_mb", lambda path: 0)
    done = Invocation(monkeypatch, capsys, "plan", "-t", topology)
    assert ("image is missing" in done.err, "disk" in done.err) == (True, False)


def test_a_missing_project_folder_is_an_error(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    monkeypatch.setenv(PROJECT_VARIABLE, str(tmp_path / "gone"))
    done = Invocation(monkeypatch, capsys, "plan")
    assert (done.code, f"PRIMETIME_PROJECT is {tmp_path}/gone, which is not a folder" in done.err) == (2, True)


def test_a_failure_ends_with_a_json_object_too(
    topology: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    done = Invocation(monkeypatch, capsys, "verify", "--json", "-t", topology)
    assert json.loads(done.out.splitlines()[-1]) == {
        "error": {
            "message": "test-nowhere-up: no host is up",
            "hint": f"start them with bin/primetime up -t '{topology}' --yes",
            "exit": 2,
        }
    }
    wrong = Invocation(monkeypatch, capsys, "verify", "--json", "--what")
    assert json.loads(wrong.out)["error"]["exit"] == wrong.code == 2


def test_an_abbreviated_option_for_the_output_has_its_effect(topology, monkeypatch, capsys) -> None:
    done = Invocation(monkeypatch, capsys, "verify", "--js", "-t", topology)
    assert json.loads(done.out)["error"]["message"] == "test-nowhere-up: no host is up"


def test_a_lock_without_permission_asks_for_root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object) -> int:
        raise PermissionError(13, "Permission denied")

    monkeypatch.setattr(os, "open", refuse)
    with (
        pytest.raises(PrimetimeError, match=r"cannot write .*: run the same command as root, or with sudo"),
        file_lock.locked(tmp_path / "lock", "verify"),
    ):
        pass


@pytest.mark.parametrize(
    ("error", "sentence"),
    [
        (PermissionError(13, "Permission denied", "/x"), "/x: Permission denied: "),
        (RuntimeError("no sentence for this"), "RuntimeError: no sentence for this: this is a bug in primetime"),
    ],
)
def test_an_unexpected_error_is_one_sentence_and_its_traceback_is_in_a_log(
    error: Exception, sentence: str, topology: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def fail(*_: object) -> int:
        raise error

    monkeypatch.setattr(status, "run", fail)
    done = Invocation(monkeypatch, capsys, "status", "-t", topology)
    last = done.err.splitlines()[-1]
    assert (done.code, last.startswith(f"primetime: {sentence}"), "Traceback" in done.err) == (1, True, False)
    if isinstance(error, RuntimeError):
        log = Path(done.err.splitlines()[0].removeprefix("primetime: log: "))
        assert "Traceback" in log.read_text()


def test_a_run_that_changes_something_has_a_log_which_status_lists(
    topology: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    assert Invocation(monkeypatch, capsys, "secret", "rotate", "redis_shipper", "-t", topology).code == 0
    listed = json.loads(Invocation(monkeypatch, capsys, "status", "--runs", "--json", "-t", topology).out)["runs"]
    [run] = listed
    assert (run["verb"], run["outcome"], run["command"]) == (
        "secret",
        "exit code 0",
        f"bin/primetime secret rotate redis_shipper -t '{topology}'",
    )
    assert "rotated redis_shipper" in Path(run["log"]).read_text()


def test_a_log_never_has_a_secret(a_home_of_its_own: Path) -> None:
    from primetime.topology.secrets.value import Value

    log = run_log.RunLog("converge", "a", ["converge", "-t", "a"])
    log.write(f"redis said: {Value('redis_shipper', 'correct-horse').text}")
    log.write(json.dumps({"said": Value("redis_shipper", 'a "quoted" horse').text}))
    log.end(1)
    text = log.path.read_text()
    assert "redis said: <secret redis_shipper>\n" in text
    assert '{"said": "<secret redis_shipper>"}\n' in text
    assert log.path.stat().st_mode & 0o777 == 0o600


def test_a_running_command_is_distinguished_from_an_interrupted_one() -> None:
    log = run_log.RunLog("up", "a", ["up"])
    log.write("it fails before it does anything", is_work=False)
    assert run_log.runs("a") == []
    log.write("now it works")
    assert [run.outcome for run in run_log.runs("a")] == [run_log.RUNNING]
    assert log._file
    log._file.close()
    assert [run.outcome for run in run_log.runs("a")] == [run_log.CUT_SHORT]


def test_only_the_latest_logs_are_kept(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(run_log, "MAX_LOGS", 3)
    logs = [run_log.RunLog("up", f"t{number}", ["up"]) for number in range(5)]
    for log in logs:
        log.write("at work")
    assert sorted(run_log.folder().iterdir()) == [log.path for log in logs[2:]]


def test_every_verb_has_a_place_in_the_help_and_an_example() -> None:
    from primetime.cli import _parser

    for verb in COMMANDS:
        assert COMMANDS[verb].examples
        for example in COMMANDS[verb].examples:
            words = example.partition(" <")[0].split()
            if "--help" not in words:
                assert _parser(words).parse_args(words).verb == verb


@pytest.mark.parametrize("verb", COMMANDS)
def test_every_verb_and_each_of_its_actions_has_help(verb: str) -> None:
    from primetime.cli import _parser

    waiting: list[argparse.ArgumentParser] = [_parser([verb])]
    while waiting:
        parser = waiting.pop()
        assert parser.format_help()
        chosen = [action for action in parser._actions if isinstance(action, argparse._SubParsersAction)]
        waiting += [each for action in chosen for each in action.choices.values()]


def test_a_log_does_not_keep_the_token_of_the_live_page():
    log = run_log.RunLog("stage", "a", ["stage"])
    log.write(f"live page: http://127.0.0.1:8000/#{secrets.token_urlsafe(16)}")
    log.end(0)
    assert "live page: http://127.0.0.1:8000/#<token>\n" in log.path.read_text()
