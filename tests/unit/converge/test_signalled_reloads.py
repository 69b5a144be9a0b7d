"""A reload that is only a signal counts when the service has taken it. Real processes stand in for a master."""

import os
import signal
import subprocess
from pathlib import Path

import pytest

from primetime.converge.put_back import outcome, signalled
from primetime.health import units
from tests.support.unit_states import answer_with
from tests.support.waiting import wait_for

RELOAD = "ExecReload={ path=/usr/sbin/nginx ; argv[]=/usr/sbin/nginx -s reload }"
NEW_WORKER = "sleep 600 &"
# from the error.log of nginx 1.22
BUSY_PORT = "2027/01/09 19:01:20 [emerg] 515#515: bind() to 127.0.0.1:8081 failed (98: Address already in use)"
GIVEN_UP = "2027/01/09 19:01:20 [emerg] 515#515: still could not bind()"


def list_children(pid):
    return Path(f"/proc/{pid}/task/{pid}/children").read_text().split()


@pytest.fixture
def reload(tmp_path, monkeypatch):
    """Start a master with one worker, which runs `on_signal` at a SIGHUP. Returns the cause of a failed reload."""
    masters = []

    def reload(title, on_signal, exec_reload=RELOAD):
        taken = tmp_path / "taken"
        script = f"trap '{on_signal}\n: >{taken}' HUP; {NEW_WORKER} while :; do wait; done"
        with (tmp_path / "error.log").open("a") as log:
            print(GIVEN_UP, file=log, flush=True)  # of an earlier reload
            master = subprocess.Popen([title, "-c", script], executable="/bin/bash", stderr=log, start_new_session=True)
        masters.append(master)
        wait_for(lambda: list_children(master.pid))

        def run(command):
            if command == "reload":
                master.send_signal(signal.SIGHUP)
                wait_for(taken.exists)
            return command != "false", ""

        answer_with(monkeypatch, lambda _: f"MainPID={master.pid} {exec_reload}")
        monkeypatch.setattr(units, "list_processes", lambda _: list_children(master.pid))
        monkeypatch.setattr(outcome, "run", run)
        return outcome.Reload("shop.service", "reload", "", "").attempt()

    monkeypatch.setattr(outcome, "stays_up", lambda _: True)
    monkeypatch.setattr(units, "LIFE_S", 0)
    monkeypatch.setattr(signalled, "IDLE_S", 0)
    yield reload
    for master in masters:
        os.killpg(master.pid, signal.SIGKILL)
        master.wait()


@pytest.mark.parametrize("title", ["nginx: master process", "/usr/sbin/haproxy"])
@pytest.mark.parametrize(("on_signal", "cause"), [(NEW_WORKER, []), (":", ["no worker runs on the new files"])])
def test_a_master_has_taken_its_files_when_it_has_a_new_worker(reload, title, on_signal, cause):
    assert reload(title, on_signal) == cause


@pytest.mark.parametrize(("title", "exec_reload"), [("postgres", RELOAD), ("nginx: master ", "ExecReload=reload.py")])
def test_any_other_reload_may_keep_its_workers(reload, title, exec_reload):
    assert reload(title, ":", exec_reload) == []


@pytest.mark.parametrize(("line", "cause"), [(BUSY_PORT, []), (GIVEN_UP, [GIVEN_UP])])
def test_a_refusal_in_the_service_s_own_log_fails_the_reload(reload, line, cause):
    assert reload("nginx: master process", f'echo "{line}" >&2; {NEW_WORKER}') == cause
