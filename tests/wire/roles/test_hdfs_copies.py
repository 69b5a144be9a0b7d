"""Blocks get the copies that HDFS does not add by itself."""

import runpy
import subprocess
import sys
from contextlib import closing

import pytest

from primetime.core.paths import REPO
from roles.java import promises
from tests.support.monitoring.metric_names import used_by_alerts
from tests.support.servers.hdfs_server import JOURNAL, NAMENODE, SECOND, WITHIN_S, Hdfs
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

HOLDS = runpy.run_path(str(REPO / "primetime/agents/standalone/java/wait_for.py"))["holds"]
# Leaves a file open, and then has it closed, as HBase does with a log that has lost a DataNode.
WRITER = """
import org.apache.hadoop.fs.*;
import org.apache.hadoop.hdfs.*;

public class Writer {
    public static void main(String[] arguments) throws Exception {
        var hdfs = (DistributedFileSystem) FileSystem.get(new HdfsConfiguration());
        while (hdfs.isInSafeMode()) Thread.sleep(100);
        var log = hdfs.create(new Path("/log"));
        log.writeBytes("votes");
        log.hsync();
        System.out.println("written");
        System.in.read();
        log.writeBytes(" and more");
        log.hsync();
        for (int i = 0; i < 3000 && !hdfs.isFileClosed(new Path("/log")); i++) {
            if (i % 100 == 0) hdfs.recoverLease(new Path("/log"));
            Thread.sleep(100);
        }
        Runtime.getRuntime().halt(0);
    }
}
"""


def is_repair_due(hdfs):
    return HOLDS(f"outdated:{NAMENODE}:{hdfs.namenode.http_port}")


@pytest.fixture(scope="module")
def hdfs(tmp_path_factory):
    with closing(Hdfs(tmp_path_factory.mktemp("hdfs"))) as made:
        made.create()
        yield made


def test_an_outdated_copy_is_replaced(hdfs, tmp_path):
    (tmp_path / "Writer.java").write_text(WRITER)
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(hdfs.java(tmp_path / "Writer.java"), **pipes) as writer:
        assert "written\n" in writer.stdout
        hdfs.kill(SECOND)
        writer.communicate("\n")
    hdfs.start(SECOND)
    wait_for(lambda: is_repair_due(hdfs), "the report of the outdated copy", WITHIN_S)

    assert "requested a transfer of blk_" in hdfs.run(REPO / "primetime/agents/standalone/hdfs/OutdatedCopies.java")

    wait_for(lambda: hdfs.state("UnderReplicatedBlocks") == 0 and not is_repair_due(hdfs), "two copies", WITHIN_S)
    assert [block.read_text() for block in hdfs.folder.glob("*/data/**/blk_*[0-9]")] == ["votes and more"] * 2


def find_too_few(hdfs, copies, port=None):
    ports = hdfs.namenode.http_port, port or hdfs.namenode.fsck_port
    command = [
        sys.executable,
        REPO / "primetime/agents/standalone/hdfs/few_copies.py",
        NAMENODE,
        *map(str, (*ports, copies)),
    ]
    done = subprocess.run(command, capture_output=True, text=True)
    assert bool(done.returncode) == bool(done.stderr)
    return done.stderr


def test_a_file_with_too_few_copies_is_found_and_gets_more(hdfs):
    program = REPO / "primetime/agents/standalone/hdfs/SetCopies.java"
    shell = "org.apache.hadoop.fs.FsShell", "-conf", hdfs.folder / NAMENODE / "conf/hdfs-site.xml"
    wait_for(lambda: hdfs.state("FSState") == "Operational", "the end of safe mode", WITHIN_S)
    hdfs.run(*shell, "-touchz", "/an old file")
    assert find_too_few(hdfs, 2) == ""
    assert find_too_few(hdfs, 3).startswith("/an old file has 2 of 3 copies")

    hdfs.run(program, "at-least", "3")
    hdfs.run(program, "at-least", "2")
    assert find_too_few(hdfs, 3) == ""

    hdfs.run(program, "exactly", "2")
    assert "has 2 of 3" in find_too_few(hdfs, 3)


def test_the_port_of_the_metrics_refuses_fsck_and_that_is_no_success(hdfs):
    with pytest.raises(OSError, match="403"):
        promises.fetch((NAMENODE, hdfs.namenode.http_port), "/fsck?path=/")
    assert "did not list all files" in find_too_few(hdfs, 2, hdfs.namenode.http_port)


@pytest.mark.parametrize("name", sorted(used_by_alerts(["hdfs"]) - {"up"}))
def test_the_daemons_export_each_metric_of_the_alerts(hdfs, name):
    daemons = (NAMENODE, hdfs.namenode.http_port), (JOURNAL, hdfs.journal.http_port)
    wait_for(lambda: any(f"\n{name}{{" in promises.fetch(where, "/prom").decode() for where in daemons), name)
