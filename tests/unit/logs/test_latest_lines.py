"""`logs` adds the lines that the log store lacks, or says that its copy may be behind."""

import json
import os
import subprocess
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from primetime.core import notices
from primetime.core.files import write_text
from primetime.inventory.model import STOPPED, HostAccess, Inventory
from primetime.inventory.selection import Selection
from primetime.logs import query
from primetime.logs.line import Line
from primetime.logs.reading import merge_copies
from primetime.topology import NodeSpec, load
from primetime.workflows.hosts import logs

QUERY = query.Query(datetime.fromtimestamp(1000, UTC))


@pytest.mark.parametrize(("down", "messages"), [({}, "abbc"), ({"redis-1": STOPPED}, "abb")])
def test_a_host_adds_its_unsent_lines(tmp_path, monkeypatch, down, messages):
    for name, texts in (("watch-1", "abb"), ("redis-1", "bbc")):
        entries = ({"__REALTIME_TIMESTAMP": ord(text), "MESSAGE": text, "_HOSTNAME": "redis-1"} for text in texts)
        (tmp_path / name).write_text("".join(f"{json.dumps(entry)}\n" for entry in entries))
    write_text(tmp_path / "ssh", f'#!/bin/sh\nwhile [ "$2" != -- ]; do shift; done; cat {tmp_path}/$1\n', mode=0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    nodes = NodeSpec("watch-1", ("logs_store",), 256), NodeSpec("redis-1", ("redis",), 256)
    topology, lines, warnings = replace(load("demo"), nodes=nodes), [], []
    located = {node.name: HostAccess("127.0.0.9", "", "", "config") for node in nodes}
    monkeypatch.setattr(logs, "live", lambda _: Inventory(topology, located, "", (), down=down))
    with notices.copied_to(warnings.append):
        assert logs.read_logs(topology, Selection(("redis-1",)), QUERY, lines.append, checks_units=False).is_complete
    assert "".join(line.message for line in lines) == messages
    assert ["may be behind" in text for text in warnings] == [True] * len(down)


@pytest.mark.parametrize(("sent_s", "since_s"), [(None, 1000), (900, 1000), (5000, 5000 - query.OVERLAP_S)])
def test_a_host_is_read_from_shortly_before_its_senders_position(tmp_path, monkeypatch, sent_s, since_s):
    if sent_s:
        (tmp_path / "cursor").write_text(f"s=a;i=1;b=0;m=7;t={sent_s * 10**6:x};x=9")
    write_text(tmp_path / "journalctl", '#!/bin/sh\necho "$@"\n', mode=0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.setattr(query, "CURSOR_FOLDER", tmp_path)
    words = subprocess.check_output(["sh", "-c", replace(QUERY, only_unsent=True).command()], text=True)
    assert float(words.rpartition("--since=@")[2]) == since_s


def test_a_line_that_the_store_has_behind_a_newer_record_is_printed_once():
    line, record = (Line(at_us, "redis-1", "shop", "info", "text") for at_us in (1, 2))
    assert list(merge_copies([record, line], [line])) == [line, record]
