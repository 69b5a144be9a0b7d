"""Real HDFS decommissions one of two DataNodes. The hosts' scripts run on this machine, with their paths replaced."""

import json
import re
import shlex
import subprocess
from contextlib import closing
from types import SimpleNamespace

import jinja2
import pytest

from primetime.core import ssh
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.maintenance import datanodes
from primetime.rolespec import datanode_lists
from primetime.topology import NodeSpec
from roles.java import promises
from tests.support.servers.hdfs_server import FIRST, NAMENODE, SECOND, WITHIN_S, Hdfs
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

PROGRAMS = REPO / "primetime/agents/standalone/hdfs"
TEMPLATES = jinja2.Environment(loader=jinja2.FileSystemLoader([REPO / "templates/hdfs", PROGRAMS]))
NODES = {"hdfs_namenode": [NAMENODE], "hdfs_datanode": [FIRST, SECOND]}
LEAVING = NodeSpec(SECOND, (), 0)
# Keeps twenty files open until it gets a line. With one copy, HDFS chooses either DataNode for each.
WRITER = """
import org.apache.hadoop.fs.*;
import org.apache.hadoop.hdfs.*;

public class Writer {
    public static void main(String[] copies) throws Exception {
        var hdfs = (DistributedFileSystem) FileSystem.get(new HdfsConfiguration());
        while (hdfs.isInSafeMode()) Thread.sleep(100);
        for (int i = 0; i < 20; i++) {
            var log = hdfs.createFile(new Path("/" + copies[0] + "-" + i)).replication(Short.parseShort(copies[0]))
                .blockSize(1 << 20).noLocalWrite().build();
            log.writeBytes("votes");
            log.hsync();
        }
        System.out.println("written");
        System.in.read();
        hdfs.close();
    }
}
"""


class Cluster(Hdfs):
    """Also the inventory. Both DataNodes connect from 127.0.0.1, so their addresses include the port."""

    def __init__(self, folder):
        super().__init__(folder)
        self.topology = SimpleNamespace(in_group=self.running)
        self.located = {NAMENODE: SimpleNamespace(address=NAMENODE)}
        self.located |= {name: SimpleNamespace(address=self._read(name, "address")) for name in (FIRST, SECOND)}
        files = {name: folder / name for name in ("include", "exclude", "racks")}
        files["include"].write_text("".join(f"{self.located[name].address}\n" for name in (FIRST, SECOND)))
        files["exclude"].write_text("# none\n")
        files["racks"].write_text(TEMPLATES.get_template("racks.sh.j2").render(zones={"127.0.0.1": "eu-west-1b"}))
        files["racks"].chmod(0o755)
        (folder / NAMENODE / "conf/core-site.xml").write_text(TEMPLATES.get_template("core-site.xml.j2").render(files))

    def _read(self, name, key):
        site = (self.folder / name / "conf/hdfs-site.xml").read_text()
        return re.search(f"dfs.datanode.{key}</name><value>([^<]+)", site)[1]

    def running(self, group):
        return [NodeSpec(name, (), 0) for name in NODES[group]]

    def endpoints_on(self, nodes, group, name):
        return [self._read(nodes[0].name, "ipc.address").split(":")] if name == "ipc" else self.every_endpoint("", name)

    def every_endpoint(self, group, name):
        return [(NAMENODE, getattr(self.namenode, f"{name}_port"))]

    def host(self, name):
        return ssh.Host("", name)

    def attempt(self, name, script):
        if unit := re.search(r"systemctl (restart|stop) [\w-]+;?", script):
            self.attempt(name, script[: unit.start()]).check_returncode()
            self.kill(name)
            if unit[1] == "restart":
                self.start(name)
            script = script[unit.end() :]
        java, fsck = (
            shlex.join(map(str, self.java())),
            f"dfs.namenode.http-address={NAMENODE}:{self.namenode.fsck_port}",
        )
        for theirs, ours in {
            r"/opt/primetime/bin/java-tool \S+": java,
            "/opt/primetime/bin/hdfs fsck": f"{java} org.apache.hadoop.hdfs.tools.DFSck -D {fsck}",
            "/opt/primetime/bin/wait-for": f"python3 {REPO}/primetime/agents/standalone/java/wait_for.py",
            "/opt/primetime/bin": str(PROGRAMS),
            "/etc/primetime/hdfs/namenode": f"{self.folder}/{NAMENODE}/conf",
            datanode_lists.FOLDER: str(self.folder),
        }.items():
            script = re.sub(theirs, ours, script)
        return subprocess.run(["sh", "-ec", script], capture_output=True)

    def live(self, key):
        info = promises.bean((NAMENODE, self.namenode.http_port), "Hadoop:service=NameNode,name=NameNodeInfo")
        return [state[key] for _, state in sorted(json.loads(info["LiveNodes"]).items())]

    def writing(self, copies):
        (self.folder / "Writer.java").write_text(WRITER)
        command = self.java(self.folder / "Writer.java", str(copies))
        writer = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert "written\n" in writer.stdout
        return writer


@pytest.fixture
def hdfs(tmp_path, monkeypatch):
    with closing(Cluster(tmp_path)) as made:
        monkeypatch.setattr(ssh.Host, "attempt", lambda host, script, *_: made.attempt(host.name, script))
        monkeypatch.setattr(datanodes, "CLOSED_S", 0)
        made.create()
        yield made


def failing(error):
    def progress(text):
        if "decommissions" in text or "setting all files" in text:
            raise error

    return progress


def test_one_of_two_datanodes_leaves_after_a_failure_and_interruptions(hdfs):
    assert hdfs.live("location") == ["/eu-west-1b"] * 2
    with hdfs.writing(copies=2):
        with pytest.raises(PrimetimeError, match="stalled"):
            datanodes.decommission(hdfs, LEAVING, failing(PrimetimeError("stalled")))
        assert hdfs.live("adminState") == ["In Service"] * 2

        with hdfs.writing(copies=1), pytest.raises(PrimetimeError, match=r"no other host has \d+ blocks? of open"):
            datanodes.decommission(hdfs, LEAVING, print)

        with pytest.raises(KeyboardInterrupt):
            datanodes.decommission(hdfs, LEAVING, failing(KeyboardInterrupt()))
        datanodes.decommission(hdfs, LEAVING, print)
    assert hdfs.live("adminState") == ["In Service", "Decommissioned"]

    datanodes.strike_off(hdfs, LEAVING)
    datanodes.resume(hdfs, LEAVING)
    hdfs.start(SECOND)
    wait_for(lambda: hdfs.live("adminState") == ["In Service", "Decommissioned"], "its return", WITHIN_S)
    datanodes.strike_off(hdfs, LEAVING)

    assert [block.read_text() for block in hdfs.folder.glob(f"{FIRST}/**/finalized/**/blk_*[0-9]")] == ["votes"] * 40
    keys = "NumLiveDataNodes", "NumDeadDataNodes", "UnderReplicatedBlocks"
    wait_for(lambda: list(map(hdfs.state, keys)) == [1, 0, 0], "a healthy HDFS", WITHIN_S)
    datanodes.require_unneeded(hdfs, LEAVING)
