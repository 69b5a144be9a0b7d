"""The output of a converge is its result: each change once, no step that did nothing, and the cause of a failure."""

import json
import os
from dataclasses import replace
from functools import partial

import pytest

from primetime.cli import markdown
from primetime.cli.reports import print_changes
from primetime.converge.engine import quoting
from primetime.converge.engine.progress import ProgressTracker
from primetime.converge.engine.report import ConvergeReport, Failure, Planned
from primetime.converge.origins import parts_of
from primetime.converge.project_code.prediction import ProjectPredictor
from primetime.core import ssh
from primetime.core.messages.masking import masked_output
from primetime.core.messages.progress import LONG_WAIT_S, Passing, prefixed, waiting
from primetime.core.terminal.console import Console
from primetime.inventory.model import HostAccess, Inventory
from primetime.topology import load
from tests.support.project_deploys import prepared, run
from tests.support.waiting import wait_for

WRITE = Planned("a", "Redis | Write", "changes", files=["-old\n+new"], digest="1")
UNLIKELY = Planned("a", "Redis | Restart", "depends", "Base | Install", services=("restart redis",), unlikely=True)


def printed(capsys, *, dry=False, verbose=False, changes=(), **fields):
    print_changes(Console(verbose=verbose), ConvergeReport(len(changes), 9, changes, (), **fields), dry=dry)
    return capsys.readouterr().out.splitlines()[:-1]


def test_each_changed_operation_is_printed_once_with_its_hosts(capsys):
    changes = (("a", "Write"), ("b", "Write"), ("b", "Restart"), ("b", "Restart"))
    assert printed(capsys, changes=changes) == ["changed a, b: Write", "changed b: Restart", "changed b: Restart"]


def test_the_first_converge_of_a_host_gets_only_a_count(capsys):
    changes = (("a", "Write"), ("b", "Write"), ("c", "Write"), ("b", "Start"), ("c", "Start"))
    assert printed(capsys, changes=changes, new_hosts=("b", "c")) == ["set up b, c: 2 changes each", "changed a: Write"]
    assert "changed c: Start" in printed(capsys, changes=changes, new_hosts=("b", "c"), verbose=True)


def test_an_applied_plan_is_not_printed_again(capsys):
    assert printed(capsys, changes=(("a", WRITE.operation),), plan=(WRITE,)) == ["changed a: Redis | Write"]


def test_a_dry_run_folds_equal_diffs_only(capsys):
    plan = (WRITE, replace(WRITE, node="b", files=("+other",)), replace(WRITE, node="c", digest="2"))
    assert printed(capsys, dry=True, plan=plan) == [
        "would change a, c: Redis | Write",
        "    -old",
        "    +new",
        "would change b: Redis | Write",
        "    +other",
    ]


def test_an_unlikely_change_is_listed_only_with_verbose(capsys):
    assert printed(capsys, dry=True, plan=(UNLIKELY,)) == []
    assert printed(capsys, dry=True, plan=(UNLIKELY,), verbose=True) == [str(UNLIKELY)]
    assert "restart redis" not in markdown.report("Dry run", 0, [], {"plan": [UNLIKELY.to_json()]})


def test_the_total_of_a_dry_run_counts_the_changes_that_may_follow(capsys):
    likely = replace(UNLIKELY, unlikely=False)
    plan = (WRITE, UNLIKELY, likely, replace(likely, node="b"))
    print_changes(Console(), ConvergeReport(1, 9, (), (), plan=plan), dry=True)
    assert capsys.readouterr().out.endswith("1 change to make, 2 more that may follow, 9 operations checked\n")


def listed(state):
    predictions = ProjectPredictor(state, parts_of(state)).predict()
    return [
        each.operation.removeprefix("Trial | ")
        for each in predictions
        if each.host == "a" and each.outcome != "same" and not each.unlikely
    ]


def test_a_dry_run_lists_what_has_work_now_or_gets_some_from_an_earlier_change(project):
    project.write("kept", "")
    project.write("replaced", "line\n")
    state = prepared(
        project,
        f'server.shell(name="Replace", commands="cp /dev/null {project.folder}/replaced")',
        f'kept = files.file(name="Keep", path="{project.folder}/kept")',
        'server.shell(name="After keep", commands="true", _if=kept.did_change)',
        f'line = files.line(name="Line", path="{project.folder}/replaced", line="line")',
        'server.shell(name="After line", commands="true", _if=line.did_change)',
    )
    assert listed(state) == ["Replace", "Line", "After line"]


@pytest.mark.parametrize(
    ("command", "names"),
    [
        ("mkdir -p {0}", ["First", "Folder"]),
        ("chmod 700 {0}", ["First", "Folder"]),
        ("rm -r {0}", ["First", "Neighbour", "Folder"]),
        ("chmod 700 {0} && mv {0} {0}.old", ["First", "Neighbour", "Folder"]),
    ],
)
def test_a_dry_run_does_not_list_a_file_whose_folder_is_only_made_sure_of(project, command, names):
    project.write("etc/neighbour", "")
    folder = project.folder / "etc"
    state = prepared(
        project,
        f'server.shell(name="First", commands="{command.format(folder)}")',
        f'files.put(name="Neighbour", src="{folder}/neighbour", dest="{folder}/neighbour")',
        f'files.directory(name="Folder", path="{folder}")',
    )
    assert listed(state) == names


def test_a_dry_run_lists_the_removal_of_what_a_new_package_may_bring(project):
    state = prepared(
        project,
        'server.shell(name="Install", commands="apt-get install nginx")',
        f'files.file(name="Remove", path="{project.folder}/default", present=False)',
        f'files.directory(name="Keep", path="{project.folder}/roles")',
    )
    assert listed(state) == ["Install", "Remove"]


@pytest.mark.parametrize(("verbose", "steps"), [(False, ["a: waiting"]), (True, ["a: step", "a: waiting"])])
def test_a_pipe_gets_no_passing_step(capsys, verbose, steps):
    progress = prefixed(Console(verbose=verbose).progress, "a: ")
    progress(Passing("step"))
    progress("waiting")
    assert [line.strip() for line in capsys.readouterr().err.splitlines()] == steps


def test_only_a_long_wait_is_lasting_progress_and_names_the_hosts_that_are_not_done(project):
    state, messages, now_s = prepared(project, 'server.shell(name="Migrate", commands="true")'), [], [0.0]
    tracker = ProgressTracker(messages.append, clock=lambda: now_s[0])
    [operation], (first, second) = state.project_order, state.inventory

    def wait(seconds):
        now_s[0] += seconds
        tracker.name_long_waits()

    tracker.begin_phase("reading the state of 2 hosts")
    wait(LONG_WAIT_S)
    tracker.begin_phase("")
    tracker.operation_start(state, operation)
    for host in (first, second):
        tracker.operation_host_start(state, host, operation)
    wait(1)
    tracker.operation_host_success(state, first, operation)
    wait(LONG_WAIT_S)
    assert [message["progress"] for message in messages if not message.get("is_passing")] == [
        "still reading the state of 2 hosts (15 s)",
        "waiting for b: Trial | Migrate (16 s)",
    ]


def test_a_wait_that_goes_on_quotes_the_last_error_of_its_host(project, monkeypatch):
    state, messages, now_s = prepared(project, 'server.shell(name="Migrate", commands="true")'), [], [0.0]
    entry = {"_SYSTEMD_UNIT": "primetime-hbase-master.service", "MESSAGE": "ERROR HMaster: ABORTING\n  at Main"}
    monkeypatch.setattr(ssh.Host, "run", lambda *_: json.dumps(entry))
    inventory = Inventory(load("demo"), {"a": replace(HostAccess("", "", "", ""), ssh_config="config")}, "", ())
    last_error = partial(quoting.read_last_error, inventory)
    tracker = ProgressTracker(messages.append, clock=lambda: now_s[0], last_error=last_error)
    tracker.operation_host_start(state, state.inventory.get_host("a"), state.get_op_order()[0])
    for now_s[0] in (LONG_WAIT_S, 2 * LONG_WAIT_S):
        tracker.name_long_waits()
    monkeypatch.setattr(ssh.Host, "run", lambda *_: "")
    tracker.name_long_waits()
    assert [message["progress"].partition("Migrate ")[2] for message in messages] == [
        "(15 s)",
        "(30 s); last error on a: primetime-hbase-master: ERROR HMaster: ABORTING",
        "(30 s)",
    ]


@pytest.mark.parametrize(("counting_s", "verbose", "lines"), [(3600, False, 3), (3600, True, 66), (0, False, 66)])
def test_a_pipe_gets_a_step_that_counts_only_now_and_then(counting_s, verbose, lines, monkeypatch, capsys):
    monkeypatch.setattr("primetime.core.terminal.console.COUNTING_S", counting_s)
    console = Console(verbose=verbose)
    for step in (*(f"reading quiz-20261121: {number}%" for number in range(64)), "start web-1", "start web-2"):
        console.progress(step)
    assert len(capsys.readouterr().err.splitlines()) == lines


@pytest.mark.parametrize(("limit_s", "kinds"), [(3600, [Passing]), (0, [Passing, str])])
def test_a_wait_after_the_operations_lasts_only_if_it_is_long(monkeypatch, limit_s, kinds):
    monkeypatch.setattr("primetime.core.messages.progress.LONG_WAIT_S", limit_s)
    steps = []
    with waiting(steps.append, "waiting"):
        wait_for(lambda: len(steps) == len(kinds), "the steps")
    assert list(map(type, steps)) == kinds


def failure_of(project, line):
    failures, _ = run(prepared(project, line))
    return Failure(**next(each for each in failures if each["host"] == "a"))


MIGRATE = 'name="Migrate", commands="seq 20; echo FATAL: locked; echo warning: old >&2; exit 3"'


@pytest.mark.parametrize(
    "line", [f"server.shell({MIGRATE})", f'python.call(lambda: server.shell({MIGRATE}), name="Migrate")']
)
def test_a_failure_quotes_its_exit_code_and_the_end_of_both_streams(project, line):
    assert str(failure_of(project, line)).splitlines() == [
        "a: Trial | Migrate failed with exit code 3:",
        *(f"    stdout: {number}" for number in range(12, 21)),
        "    stdout: FATAL: locked",
        "    stderr: warning: old",
    ]


def test_equal_failures_are_printed_once_with_their_hosts():
    failures = (Failure("c", "Start", "bad line"), Failure("b", "Start", "no disk"), Failure("a", "Start", "bad line"))
    assert ConvergeReport(0, 3, (), failures).complaint().splitlines()[:-1] == [
        "a, c: Start failed:",
        "    bad line",
        "b: Start failed:",
        "    no disk",
    ]


@pytest.mark.parametrize("is_kept", [False, True])
def test_a_failed_service_of_a_shell_command_is_said_to_keep_its_new_files(project, monkeypatch, is_kept):
    monkeypatch.setattr("primetime.converge.engine.failures._read_journal", lambda *_: [])
    monkeypatch.setattr("primetime.converge.put_back.watch.is_active", lambda _: True)
    keep = 'from primetime.converge.put_back.watch import watch; watch("web"); ' * is_kept
    output = failure_of(project, f'{keep}server.shell("echo Job for web.service failed.; false")').said
    assert ("Nothing was put back: only a restart or reload by systemd.service" in output) != is_kept


def test_a_function_that_raises_has_no_exit_code_of_an_earlier_command(project):
    failure = failure_of(project, 'python.call(lambda: host.run_shell_command("exit 4") and 1 / 0)')
    assert failure.exit_code is None and "ZeroDivisionError" in failure.said


@pytest.mark.parametrize("has_quoted", [False, True])
def test_the_journal_of_a_failed_unit_is_quoted_once_and_masked(project, monkeypatch, has_quoted):
    program = project.folder / "programs" / "journalctl"
    project.write("programs/journalctl", '#!/bin/sh\ncase "$*" in *=web.*) echo "bad url db://u:hunter2@h";; esac\n')
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{program.parent}:{os.environ['PATH']}")
    own = "journalctl --unit=web.service; " * has_quoted
    output = failure_of(project, f'server.shell("echo Job for web.service failed.; {own}false")').said
    assert output.count("bad url db://u:***@h") == 1
    assert ("journal of web.service:" in output) != has_quoted


@pytest.mark.parametrize(
    "line",
    [
        ">>> 'requirepass hunter2'",
        "DB_PASSWORD=hunter2 is not valid",
        '{"api_key": "hunter2"}',
        "ALTER ROLE a PASSWORD 'hunter2' VALID",
        "-----BEGIN PRIVATE KEY-----\nhunter2hunter2hunter2\n-----END PRIVATE KEY-----",
    ],
)
def test_quoted_output_is_masked(line):
    assert "hunter2" not in masked_output(line)


@pytest.mark.parametrize("line", ["FATAL: password authentication failed", "cat: /etc/db_password: No such file"])
def test_masking_leaves_the_cause_of_a_failure(line):
    assert masked_output(line) == line
