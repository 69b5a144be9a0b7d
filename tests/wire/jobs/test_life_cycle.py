"""The life of a job, as real processes in the folders of two nodes."""

import os
import re
import signal
import subprocess
import sys
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from unittest.mock import MagicMock, call

import msgspec
import pytest
from jinja2 import Template

from primetime.core import notices
from primetime.core.errors import NotAsDeclared
from primetime.core.paths import REPO, child_environment
from primetime.core.version import VERSION
from primetime.jobs import connection, dispatch
from tests.support import sample_jobs
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

COMMAND = """
import signal, sys
from primetime.core.processes import interrupts
from tests.support import sample_jobs as jobs
signal.signal(signal.SIGHUP, signal.SIG_DFL)
interrupts.install()
jobs.notices.listen(print)
print(getattr(jobs, sys.argv[1])(jobs.two_hosts(), sys.argv[2]))
"""


@pytest.fixture
def inventory(tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    yield sample_jobs.two_hosts()
    wait_for(lambda: not list(tmp_path.glob("home/processes/*/nodes/*/*")), "no job leaves a file")


@pytest.fixture
def warnings(monkeypatch):
    monkeypatch.setattr(notices, "send", (sent := []).append)
    return sent


@pytest.fixture
def start(inventory, tmp_path):
    """Starts a command, and returns it once so many jobs have begun."""

    def start_command(function="hold", jobs=1):
        words = [sys.executable, "-c", COMMAND, function, tmp_path]
        process = subprocess.Popen(words, env=child_environment(), stdout=subprocess.PIPE, text=True, process_group=0)
        stack.enter_context(process)
        stack.callback(process.kill)
        wait_for(lambda: len(pids_of_jobs(tmp_path)) == jobs, "the job begins", 120)
        return process

    with ExitStack() as stack:
        yield start_command


def pids_of_jobs(folder):
    return [int(path.name.removeprefix("began-")) for path in folder.glob("began-*")]


def finish(command, folder):
    (folder / "go").touch()
    return command.communicate(timeout=300)[0].splitlines()


def test_a_job_reports_like_a_local_function_and_can_ask_its_command(inventory, warnings):
    assert sample_jobs.talk(inventory, False, reporter := MagicMock()) == {"master-1": 1, "controller": 1}
    assert reporter.method_calls == [call.stage("count"), call.progress("half"), call.print("a line")]
    assert warnings == ["a notice"]


def test_an_error_keeps_its_class_and_hint_and_fails_the_stage(inventory):
    with pytest.raises(NotAsDeclared) as raised:
        sample_jobs.talk(inventory, True, reporter := MagicMock())
    assert (raised.value.message, raised.value.hint) == ("a spool is lost", "restore it")
    assert raised.value in reporter.stage().__exit__.call_args.args


def test_a_job_above_its_memory_runs_on_the_control_machine(inventory, warnings):
    assert sample_jobs.allocate(inventory) == "controller"
    assert "master-1, master-2: the job needs more than the 400 MiB" in warnings[0]


def test_a_job_gets_only_the_passwords_of_the_stores(inventory):
    with pytest.raises(msgspec.ValidationError, match="collector_token_key"):
        sample_jobs.read_other_secret(inventory)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_command_waits_until_its_job_has_stopped(start, tmp_path, number):
    os.killpg((command := start()).pid, number)
    assert command.communicate(timeout=300)[0] == ""
    assert (tmp_path / "cleaned").exists()


def test_the_next_host_takes_over_from_a_killed_job(start, tmp_path):
    command = start()
    os.kill(*pids_of_jobs(tmp_path), signal.SIGKILL)
    warning, place = finish(command, tmp_path)
    assert "the job on master-1 was lost" in warning and place == "master-2"


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGHUP])
def test_a_job_waits_for_the_lock_of_its_command_and_the_same_command_continues_it(start, tmp_path, number):
    (first := start()).send_signal(number)
    first.wait()
    [pid] = pids_of_jobs(tmp_path)
    wait_for(lambda: len(list(Path(f"/proc/{pid}/task").iterdir())) == 2, "the threads of the connection end")
    (tmp_path / "go").touch()
    wait_for((tmp_path / "unlocked-step").exists)
    assert not (tmp_path / "cleaned").exists()
    notice, place = finish(start(), tmp_path)
    assert notice.startswith("continuing the job that began on master-1")
    assert (place, pids_of_jobs(tmp_path)) == ("master-1", [pid])


def test_a_command_connects_again_by_itself(start, tmp_path):
    command = start()
    os.kill(int(Path(f"/proc/{command.pid}/task/{command.pid}/children").read_text()), signal.SIGKILL)
    assert finish(command, tmp_path)[-1] == "master-1"
    assert len(pids_of_jobs(tmp_path)) == 1


def test_two_operators_get_a_job_each(start, tmp_path):
    commands = start(), start(jobs=2)
    assert [finish(command, tmp_path) for command in commands] == [["master-1"]] * 2


def test_a_job_that_blocks_others_stops_with_its_connection(start, tmp_path):
    start("hold_lease").kill()
    wait_for((tmp_path / "cleaned").exists)


def test_the_lock_of_a_killed_job_is_taken_over_at_once(inventory, warnings, tmp_path):
    assert sample_jobs.die_with_lock(inventory, str(tmp_path), sample_jobs.NODES) == "controller"
    assert len(warnings) == 3 and not re.search("waiting|own network", str(warnings))


def test_a_job_that_may_only_be_cut_off_is_waited_for_with_a_notice(inventory, warnings, tmp_path, monkeypatch):
    monkeypatch.setattr(dispatch, "using", lambda *_: replace(inventory, down={"master-1": "does not answer"}))
    assert sample_jobs.die_with_lock(inventory, str(tmp_path), ["master-1"]) == "master-2"
    assert "because the backup on master-1 may only be cut off" in warnings[-1]


def test_a_host_with_other_code_names_its_revision(inventory, warnings, tmp_path, monkeypatch):
    (tmp_path / "compiled").write_text("primetime 9.0.0 (revision 0123456789ab)\n")
    template = Template((REPO / "primetime/agents/standalone/hbase/job.sh.j2").read_text())
    script = template.render(version="other", other_version=connection.OTHER_VERSION, bundle=tmp_path)
    monkeypatch.setattr(connection, "dies_with_parent", lambda _: ["sh", "-c", script])
    assert sample_jobs.talk(inventory, False, MagicMock()) == {"controller": 2}
    assert f"9.0.0 (revision 0123456789ab), while this is {VERSION} (revision " in warnings[0]
