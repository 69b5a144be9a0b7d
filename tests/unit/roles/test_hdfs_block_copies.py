"""Which blocks have too few copies. The lines have the form in which fsck of Hadoop 3.4 prints them."""

import importlib.util
import json
import sys
from io import BytesIO

import pytest

from primetime.core.paths import REPO
from primetime.rolespec.block_copies import TEMPLATE, TOO_FEW

LOG = "/hbase/WALs/store-1,16020,1799034126057/store-1%2C16020%2C1799034126057.1799034133979"
MASTER_LOG = "/hbase/MasterData/WALs/store-1,16000,1799034123724/store-1%2C16000%2C1799034123724.1799034130749"
SPLIT_LOG = LOG.replace("057/", "057-splitting/")
LATER_LOG = LOG.replace("133979", "199999")
META_LOG, LATER_META_LOG = (path.replace("057.", "057.meta.") + ".meta" for path in (LOG, LATER_LOG))
FIRST, SECOND, DEAD = "10.0.0.1:9866", "10.0.0.2:9866", "10.0.0.3:9866"


def listing(path, *datanodes, is_open=True, requested=2):
    locations = ", ".join(f"DatanodeInfoWithStorage[{each},DS-315a7380,DISK]" for each in datanodes)
    state, count = (", OPENFORWRITE", "Expected") if is_open else ("", "Live")
    heading = "\nUnder Construction Block:\n" if is_open else ""
    return (
        f"{path} 0 bytes, replicated: replication={requested}, 1 block(s){state}:  OK\n{heading}"
        f"0. BP-1-10.0.0.1-1:blk_1073741834_1010 len=0 {count}_repl={len(datanodes)}  [{locations}]\n\n"
    )


class Hdfs:
    """A NameNode with one file, and the program that asks it."""

    def __init__(self, monkeypatch):
        spec = importlib.util.spec_from_file_location("block_copies", REPO / TEMPLATE)
        self.program = importlib.util.module_from_spec(spec)
        monkeypatch.setitem(sys.modules, spec.name, self.program)
        monkeypatch.setattr(sys, "dont_write_bytecode", True)
        spec.loader.exec_module(self.program)
        self.file = ""
        self.last_line = "The filesystem under path '/' is HEALTHY"
        self.second = {"xferaddr": SECOND, "adminState": "In Service", "remaining": 1 << 30}
        self.closed = []
        monkeypatch.setattr(self.program.NameNode, "get", lambda _, port, page: BytesIO(self._answer(page).encode()))
        monkeypatch.setattr(self.program.subprocess, "run", self._close)
        monkeypatch.setattr(self.program, "POLL_S", 0)

    def _answer(self, page):
        if page.startswith("/jmx"):
            live = {"a": {"xferaddr": FIRST, "adminState": "In Service", "remaining": 1 << 30}, "b": self.second}
            bean = {"State": "active", "HostAndPort": "store-1:8020", "LiveNodes": json.dumps(live)}
            return json.dumps({"beans": [bean]})
        folder = page.removeprefix("/fsck?path=").partition("&")[0]
        return (self.file if self.file.startswith(folder) else "") + self.last_line

    def _close(self, command, **_):
        self.closed.append(command[-1])
        self.file = ""

    def run(self, action):
        return self.program.main(action, "store-1", "9870", "9872", "2")


@pytest.fixture
def hdfs(monkeypatch):
    return Hdfs(monkeypatch)


@pytest.mark.parametrize(
    ("file", "advice"),
    [
        (listing(LOG, FIRST), "has 1 of 2 copies: a converge replaces it"),
        (listing(LOG, FIRST, DEAD), "has 1 of 2 copies"),
        (listing(LOG), "has 0 of 2 copies"),
        (listing(LOG, DEAD) + listing(LATER_LOG, FIRST, SECOND), "has 0 of 2 copies"),
        (listing(META_LOG) + listing(LATER_LOG, FIRST, SECOND), "has 0 of 2 copies"),
        (listing(MASTER_LOG, FIRST), "a converge replaces it"),
        (listing(SPLIT_LOG, DEAD), "has 0 of 2 copies"),
        (listing("/team/a file", FIRST), "the open file /team/a file has 1 of 2 copies: stop its writer"),
        (listing("/hbase/data/default/events/1/e/2", FIRST, is_open=False), "HDFS should add the others"),
    ],
)
def test_a_block_on_a_single_disk_is_named_with_its_remedy(hdfs, file, advice, capsys):
    hdfs.file = file
    assert hdfs.run("all") == TOO_FEW
    assert advice in capsys.readouterr().err


@pytest.mark.parametrize(
    "file",
    [
        listing(LOG, FIRST, SECOND, requested=3),
        listing(LOG) + listing(LATER_LOG, FIRST, SECOND),  # HBase began the first while no DataNode answered
        listing(META_LOG) + listing(LATER_META_LOG, FIRST, SECOND),
        listing("/hbase/data/default/events/1/.tmp/e/2", FIRST),
        listing("/hbase/oldWALs/log", FIRST, is_open=False),
    ],
)
def test_a_block_that_is_safe_or_not_needed_is_no_problem(hdfs, file):
    hdfs.file = file
    assert hdfs.run("all") == 0


@pytest.mark.parametrize("path", [LOG, MASTER_LOG])
def test_a_log_on_a_single_disk_is_closed(hdfs, path):
    hdfs.file = listing(path, FIRST)
    assert [hdfs.run(action) for action in ("logs", "renew", "logs")] == [TOO_FEW, 0, 0]
    assert hdfs.closed == [path]


@pytest.mark.parametrize(
    ("file", "second"),
    [
        (listing(LOG, FIRST), {"adminState": "Decommission In Progress"}),
        (listing(LOG, FIRST), {"remaining": 1 << 20}),
        (listing(LOG, FIRST, requested=1), {}),
        (listing(SPLIT_LOG, FIRST), {}),
        (listing("/team/file", FIRST), {}),
    ],
)
def test_no_file_is_closed_in_vain_or_behind_its_owner_s_back(hdfs, file, second):
    hdfs.file = file
    hdfs.second |= second
    assert (hdfs.run("renew"), hdfs.closed) == (0, [])


def test_a_log_that_stays_open_is_a_failure(hdfs, monkeypatch):
    hdfs.file = listing(LOG, FIRST)
    monkeypatch.setattr(hdfs.program.subprocess, "run", lambda *_, **__: None)
    monkeypatch.setattr(hdfs.program, "CLOSED_S", 0.01)
    assert hdfs.run("renew") == 1


def test_an_incomplete_list_is_no_success(hdfs):
    hdfs.last_line = "Fsck on path '/' FAILED"
    with pytest.raises(ValueError, match="FAILED"):
        hdfs.run("all")
