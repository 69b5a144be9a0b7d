"""Each line reaches a journal with its severity."""

import os
import subprocess
import sys

from primetime.core.messages import journal
from primetime.core.paths import REPO
from primetime.drivers.processes.node import ProcessNode, Service
from primetime.drivers.processes.supervisor import Supervised
from primetime.logs.files import last_lines
from tests.support.waiting import wait_for

PROGRAM = f"""
import logging, sys, threading
sys.path.insert(0, {str(REPO)!r})
from primetime.core.messages import journal
journal.log_to(sys.stdout)
logging.warning("first\\nsecond")
journal.write("fine")
print("WARN Client: slow\\njava.io.IOException: reset\\n\\tat a.B.c\\nplain", flush=True)
(thread := threading.Thread(target=lambda: [][0])).start(), thread.join()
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


def test_uncaught_exceptions_do_not_depend_on_the_level_of_a_unit(tmp_path):
    with (tmp_path / "journal").open("w") as stream:
        environment = os.environ | {journal.STREAM_VARIABLE: journal.stream_id(stream.fileno())}
        subprocess.run([sys.executable, "-c", PROGRAM], stdout=stream, env=environment)
    assert all(f"\n<3>{name}Error" in (tmp_path / "journal").read_text() for name in ("Index", "Key"))


def test_other_readers_get_no_prefix(monkeypatch):
    monkeypatch.setenv("JOURNAL_STREAM", "1:2")  # inherited from a service
    output = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True).stdout
    assert output.startswith("first\nsecond\nfine\n")


def test_every_agent_logs_with_severities():
    for main in REPO.glob("primetime/agents/*/__main__.py"):
        assert "journal.log_to(" in main.read_text(), main
    for unit in REPO.glob("templates/*/*.service.j2"):
        text = unit.read_text()
        if "-m primetime." in text or unit.name.startswith(("primetime-disk.", "primetime-warehouse-tidy")):
            assert ("SyslogLevel=err" in text) != ("agents.worker" in text), unit  # the app's jobs share its output
