"""Each line reaches a journal with its severity."""

import subprocess
import sys

from primetime.core.paths import REPO
from primetime.drivers.processes.node import ProcessNode, Service
from primetime.drivers.processes.supervisor import Supervised
from primetime.logs.files import last_lines
from tests.support.waiting import wait_for

PROGRAM = f"""
import logging, sys
sys.path.insert(0, {str(REPO)!r})
from primetime.core import journal
journal.log_to(sys.stdout)
logging.warning("first\\nsecond")
journal.write("fine")
print("WARN Client: slow\\njava.io.IOException: reset\\n\\tat a.B.c\\nplain", flush=True)
raise KeyError(1)
"""


def test_each_line_of_a_record_and_of_a_stack_trace_has_its_severity(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    service = Supervised(Service("agent", [sys.executable, "-c", PROGRAM]))
    service.keep_running()
    service.process.wait()

    def severities():
        return {line.message: line.severity for line in last_lines(ProcessNode(tmp_path), 50)}

    wait_for(lambda: "KeyError: 1" in severities())
    expected = dict.fromkeys(("first", "second", "\tat a.B.c"), "warning") | {"fine": "info", "plain": "info"}
    assert severities().items() >= (expected | {"KeyError: 1": "err"}).items()


def test_other_readers_get_no_prefix(monkeypatch):
    monkeypatch.setenv("JOURNAL_STREAM", "1:2")  # inherited from a service
    output = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True).stdout
    assert output.startswith("first\nsecond\nfine\n")


def test_every_agent_logs_with_severities():
    for main in REPO.glob("primetime/agents/*/__main__.py"):
        assert "journal.log_to(" in main.read_text(), main
    for unit in REPO.glob("templates/*/*.service.j2"):
        assert "-m primetime." not in unit.read_text() or "SyslogLevel=err" in unit.read_text(), unit
