"""When a service is reloaded, and how its start or reload is judged. systemd's answers are scripted."""

import json
from types import SimpleNamespace

import pytest

from primetime.converge import reloads
from primetime.converge.put_back import outcome
from primetime.health import units
from tests.support.aws.answers import Answers
from tests.support.unit_states import answer_with


@pytest.mark.parametrize(("is_unread", "has_started", "is_due"), [(1, 0, True), (0, 0, False), (1, 1, False)])
def test_a_file_that_is_newer_than_the_last_reload_is_reloaded(monkeypatch, is_unread, has_started, is_due):
    monkeypatch.setattr(reloads, "is_unread", lambda service, *paths: bool(is_unread))
    unchanged = SimpleNamespace(did_change=lambda: False)
    assert reloads.due("trial", unchanged, reads=["/etc/trial"], has_started=lambda: has_started)() is is_due


@pytest.fixture(autouse=True)
def no_processes(monkeypatch):
    answer_with(monkeypatch, lambda _: "MainPID=0")


OLD = (True, "loaded at 1")
NEW = (True, "loaded at 2")
SILENT = (False, "connection refused")


@pytest.mark.parametrize(
    ("probes", "journal", "stays_up", "cause"),
    [
        pytest.param([OLD] * 100 + [NEW], "", True, [], id="a slow reload"),
        pytest.param([OLD, *[SILENT, OLD] * 10, NEW], "", True, [], id="single unanswered probes"),
        pytest.param([OLD], "", True, ["it has not confirmed the reload within 300 s"], id="no confirmation"),
        pytest.param([OLD, SILENT], "", True, ["connection refused"], id="no more answers"),
        pytest.param([OLD], "bad rule", True, ["bad rule"], id="a refusal"),
        pytest.param([OLD, NEW], "bad rule", True, ["bad rule"], id="a confirmation with a refusal"),
        pytest.param([SILENT], "", True, [], id="a service at another address"),
        pytest.param([SILENT], "killed", False, ["killed"], id="a crash at another address"),
    ],
)
def test_a_reload_is_judged_by_its_probe_if_that_answered_before(monkeypatch, probes, journal, stays_up, cause):
    """`probes` begins with the answer before the reload, and the last one stays."""
    slept = []
    probe = Answers(*probes)

    def run(command):
        if command[0] == "journalctl":
            return True, json.dumps({"MESSAGE": journal})
        return probe() if command == "probe" else (True, "")

    monkeypatch.setattr(outcome, "time", SimpleNamespace(monotonic=lambda: sum(slept), time=float, sleep=slept.append))
    monkeypatch.setattr(outcome, "run", run)
    monkeypatch.setattr(outcome, "stays_up", lambda unit: stays_up)
    assert outcome.Reload("trial.service", "reload", "probe", "^bad").attempt() == cause


@pytest.mark.parametrize(
    ("unanswered", "cause"), [(outcome.UNANSWERED_POLLS - 1, []), (outcome.UNANSWERED_POLLS, ["no"])]
)
def test_a_reload_fails_at_the_fifth_unanswered_probe_in_a_row(monkeypatch, unanswered, cause):
    silence = [(False, "no")] * unanswered
    for probe in (Answers(OLD, *silence, NEW), Answers(OLD, OLD, *silence, NEW)):
        monkeypatch.setattr(outcome, "run", lambda command, probe=probe: probe() if command == "probe" else (True, ""))
        monkeypatch.setattr(outcome, "POLL_S", 0)
        assert outcome.Reload("trial.service", "reload", "probe", "").attempt() == cause


@pytest.mark.parametrize("loaded", ["probe", ""])
@pytest.mark.parametrize(("is_done", "cause"), [(True, []), (False, ["reloading", "its output"])])
def test_without_a_pattern_no_line_is_a_refusal_but_a_failed_command_is(monkeypatch, loaded, is_done, cause):
    def run(command):
        if command[0] == "journalctl":
            return True, json.dumps({"MESSAGE": "reloading"})
        return {"probe": probe, "reload": lambda: (is_done, "its output"), "false": lambda: (False, "")}[command]()

    probe = Answers(OLD, NEW)
    monkeypatch.setattr(outcome, "run", run)
    monkeypatch.setattr(units, "LIFE_S", 0)
    monkeypatch.setattr(outcome, "stays_up", lambda unit: True)
    assert outcome.Reload("trial.service", "reload", loaded, "").attempt() == cause


def test_a_command_is_a_line_of_shell_or_words_and_its_result_has_both_streams():
    assert outcome.run("echo out; echo error >&2; exit 1") == (False, "out\nerror")
    assert outcome.run(["echo", "a; b"]) == (True, "a; b")


@pytest.mark.parametrize(
    ("is_done", "state", "journal", "cause"),
    [
        (True, "active", [("new", "started")], []),
        (False, "active", [], ["output"]),
        (
            True,
            "inactive",
            [("old", "stopping"), ("", "Started"), ("new", "bad"), ("next", "again")],
            ["bad", "output"],
        ),
        (True, "failed", [("old", "stopping"), ("", "no such user")], ["stopping", "no such user", "output"]),
        (True, "failed", [("new", list(b"in bytes")), ("new", None), ("new", "  at frame")], ["in bytes", "output"]),
        (True, "failed", [("new", line) for line in "abcdeff"], [*"cdef", "output"]),
    ],
)
def test_the_cause_of_a_failed_start_is_the_end_of_its_first_attempt(monkeypatch, is_done, state, journal, cause):
    def run(command):
        commands.append(command[1] if isinstance(command, list) else command)
        records = (json.dumps({"_SYSTEMD_INVOCATION_ID": each, "MESSAGE": line}) for each, line in journal)
        return (is_done, "output") if command == "start" else (True, "\n".join(["a warning", *records]))

    commands = []
    answer_with(monkeypatch, lambda _: f"InvocationID=old ActiveState={state}")
    monkeypatch.setattr(outcome, "run", run)
    assert outcome.start("trial.service", "start") == cause
    assert commands[:2] == ["reset-failed", "start"]


def test_a_start_that_fails_without_a_word_still_has_a_cause(monkeypatch):
    answer_with(monkeypatch, lambda _: "ActiveState=failed")
    monkeypatch.setattr(outcome, "run", lambda _: (False, ""))
    assert outcome.start("trial.service", "start")
