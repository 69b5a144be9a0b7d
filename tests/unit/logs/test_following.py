"""The end of `logs -f`, and a log store that does not answer."""

import json
import os
import signal
import subprocess
import sys
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from primetime.core import notices
from primetime.core.files import write_text
from primetime.core.paths import REPO
from primetime.inventory.model import STOPPED
from primetime.inventory.selection import Selection
from primetime.logs import query
from primetime.workflows.hosts import logs
from tests.support.log_store import inventory
from tests.support.waiting import stretch

SHOP = query.Query(datetime.fromtimestamp(1000, UTC), units=("shop",))
LINE = json.dumps({"__REALTIME_TIMESTAMP": "2000000000", "MESSAGE": "hello"})
FOLLOW = """
import signal, sys
from primetime import cli
from primetime.workflows.hosts import logs
from tests.support.log_store import inventory

signal.signal(signal.SIGINT, signal.default_int_handler)
logs.live = lambda _: inventory()
logs.mark_silent_hosts = lambda inventory, _: inventory  # the stand-in for ssh has no shared logins
logs.maintenance.windows = lambda _: {}  # not those of this machine's demo
sys.argv[1:] = ["logs", "-f", "-t", "demo"]
cli.main()
"""


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Installs a shell script as a program. In ssh, $1 is the host and $3 its command."""
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)

    def write(name, script):
        skip_options = 'while [ "$2" != -- ]; do shift; done\n' if name == "ssh" else ""
        write_text(tmp_path / name, f"#!/bin/sh\n{skip_options}{script}\n", mode=0o755)

    return write


def follow_until_ctrl_c(last_word, count):
    """Ctrl-C goes to all processes of the terminal's group, once `count` lines have had the word."""
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    with subprocess.Popen([sys.executable, "-c", FOLLOW], cwd=REPO, process_group=0, **options) as process:
        lines = []
        for line in process.stdout:
            lines.append(line)
            if sum(last_word in each for each in lines) == count:
                os.killpg(process.pid, signal.SIGINT)
                break
        rest = process.stdout.read()
        return process.wait(stretch(30)), "".join(lines), rest


def test_ctrl_c_ends_following_quietly_although_it_ends_ssh_too(install):
    install("ssh", f"echo '{LINE}'; exec sleep 60")
    code, _, rest = follow_until_ctrl_c("hello", 3)
    assert (code, rest) == (0, "")


def test_a_host_that_is_lost_while_following_is_named_at_once_and_alone(install):
    install("ssh", "[ $1 = watch-1 ] && exec sleep 60; echo 'Connection reset' >&2; exit 255")
    code, before, rest = follow_until_ctrl_c("no longer followed", 1)
    assert "redis-1: its journal is no longer followed: Connection reset" in before
    assert (code, rest) == (3, "primetime: redis-1: cannot read the journal: Connection reset\n")


def warnings_of(monkeypatch, cluster, asked):
    monkeypatch.setattr(logs, "live", lambda _: cluster)
    warnings = []
    notices.listen(warnings.append)
    logs.read_logs(cluster.topology, Selection(("redis-1",)), asked, lambda _: None, checks_units=False)
    return warnings


@pytest.mark.parametrize("follow", [False, True])
@pytest.mark.parametrize("state", ["active", "inactive", "failed"])
def test_a_stopped_store_is_named(install, monkeypatch, tmp_path, state, follow):
    install("ssh", 'exec sh -c "$3"')
    install("systemctl", f'[ "$2" = {query.STORE_UNIT} ] && echo {state}; [ {state} = active ]')
    install("journalctl", "true")
    install("python3", "true")
    warnings = warnings_of(monkeypatch, inventory(), replace(SHOP, follow=follow))
    warning = f"warning: watch-1: the log store is {state}, so new records of log files are missing until it runs again"
    assert warnings == ([] if state == "active" else [warning])


def test_a_store_whose_host_is_down_is_named_also_for_the_journal_s_lines(install, monkeypatch):
    install("ssh", "true")
    [warning] = warnings_of(monkeypatch, inventory(**{"watch-1": STOPPED}), replace(SHOP, units=("redis",)))
    assert warning.startswith("warning: watch-1: the log store does not answer")
