"""The manual's repairs of damaged data, on real HDFS, ZooKeeper and HBase on loopback."""

import os
import signal
import subprocess
import sys
import time
from contextlib import ExitStack, closing

import pytest

from bench.ports import free_port
from primetime.converge.operations import rendered
from primetime.converge.this_host import Peer
from primetime.core.parallel import in_parallel
from primetime.core.paths import REPO
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.tables.events import with_retries
from roles.hbase.tables import create_after_start, is_initialised, is_silent
from roles.hdfs import journal
from roles.hdfs.settings import HdfsJournalnode
from roles.zookeeper.deploy import DATA
from roles.zookeeper.settings import Zookeeper
from tests.support.docs.repairs_page import type_repair
from tests.support.hbase.hdfs_machine import RPC, SHELL
from tests.support.hbase.loopback import HOST, LoopbackHbase
from tests.support.hbase.namenodes import JOURNALNODE, NAMENODE, STARTS_S, Machine, unpacked
from tests.support.servers.hdfs_server import NAMENODE as NAMENODE_ADDRESS
from tests.support.servers.hdfs_server import SECOND, Hdfs
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

NETWORK = f"127.{os.getpid() >> 8 & 255}.{os.getpid() & 255}"
ADMIN, HA_ADMIN = (f"org.apache.hadoop.hdfs.tools.{name}" for name in ("DFSAdmin", "DFSHAAdmin"))
DAEMONS = {"hdfs-journalnode": (JOURNALNODE, HdfsJournalnode().rpc_port), "hdfs-namenode": (NAMENODE, RPC)}


def damage(files):
    files = list(files)
    assert files
    for path in files:
        with path.open("r+b") as file:
            file.write(b"damaged!" * 32)


class Master(Machine):
    """A host with a JournalNode, and perhaps one of two NameNodes."""

    def start_unit(self, unit):
        if unit == "hdfs-namenode":
            self.prepare("paired")
        self.start(*DAEMONS[unit])

    def kill_unit(self, unit):
        for process in self.running:
            if DAEMONS[unit][0] in process.args:
                process.kill()
                process.wait()

    def repair(self, heading):
        type_repair(heading, {"/var/lib/hdfs": self.folder}, {"stop": self.kill_unit, "start": self.start_unit})

    def activate(self):
        self.run(HA_ADMIN, "-transitionToActive", "--forceactive", self.address)
        self.run(ADMIN, "-fs", f"hdfs://{self.address}:{RPC}", "-safemode", "wait")

    def edits(self):
        return {path.name: path.read_bytes() for path in self.folder.glob("journal/*/current/edits_0*")}


@pytest.fixture
def masters(tmp_path):
    jars, addresses = unpacked(tmp_path / "jars"), [f"{NETWORK}.{number}" for number in (1, 2, 3)]
    masters = [Master(address, tmp_path / address, jars) for address in addresses]
    with ExitStack() as stack:
        for master in masters:
            stack.callback(master.stop)
            master.configure(addresses[:2], addresses)
        in_parallel(lambda master: master.start_unit("hdfs-journalnode"), masters)
        yield masters


def test_a_repaired_journalnode_and_namenode_go_on_without_the_first_host(masters):
    first, second, third = masters
    assert not journal.has_edits(third.address, HdfsJournalnode())
    (first.folder / "name/may-format").touch()
    for master in (first, second):
        master.start_unit("hdfs-namenode")
    first.activate()
    first.run(SHELL, "-fs", "hdfs://primetime", "-mkdir", "/before")

    third.kill_unit("hdfs-journalnode")
    damage(third.folder.glob("journal/*/current/edits_*"))
    third.repair("A JournalNode")
    second.kill_unit("hdfs-namenode")
    damage(second.folder.glob("name/current/fsimage_*[0-9]"))
    second.repair("A NameNode")

    first.run(SHELL, "-fs", "hdfs://primetime", "-mkdir", "/between")
    wait_for(lambda: journal.has_edits(third.address, HdfsJournalnode()), "new edits", STARTS_S)
    wait_for(lambda: third.edits() and third.edits() == first.edits(), "the old edits", STARTS_S)
    for unit in DAEMONS:
        first.kill_unit(unit)
    second.activate()
    second.run(SHELL, "-fs", "hdfs://primetime", "-mkdir", "/before/after", "/between/after")


@pytest.fixture(scope="module")
def hdfs(tmp_path_factory):
    with closing(Hdfs(tmp_path_factory.mktemp("hdfs"))) as hdfs:
        hdfs.create()
        hdfs.url = f"hdfs://{NAMENODE_ADDRESS}:{hdfs.namenode.rpc_port}"
        wait_for(lambda: hdfs.state("FSState") == "Operational", "the end of safe mode")
        yield hdfs


def test_a_repaired_datanode_gets_all_blocks(hdfs, tmp_path):
    (tmp_path / "votes").write_text("votes")
    hdfs.run(SHELL, "-fs", hdfs.url, "-put", tmp_path / "votes", "/")
    folder = hdfs.folder / SECOND
    damage([folder / "data/current/VERSION", *folder.glob("data/**/blk_*[0-9]")])
    verbs = {"stop": lambda _: hdfs.kill(SECOND), "start": lambda _: hdfs.start(SECOND)}
    type_repair("A DataNode", {"/var/lib/hdfs": folder}, verbs)
    blocks = "data/current/*/current/finalized/**/blk_*[0-9]"
    wait_for(lambda: b"votes" in [block.read_bytes() for block in folder.glob(blocks)], "the copy", STARTS_S)


class DistributedHbase(LoopbackHbase):
    """ZooKeeper and each of HBase's services in a JVM of its own, with the files in HDFS."""

    def __init__(self, folder, stack, hdfs):
        super().__init__(folder, stack)
        self.hdfs, self.units = hdfs, {}
        self.zookeeper = Zookeeper(client_port=free_port(), peer_port=free_port(), election_port=free_port())
        unpacked(folder / "jars")
        self._configure()
        members = [(1, Peer(HOST, HOST))]
        config = rendered("templates/zookeeper/zoo.cfg.j2", zookeeper=self.zookeeper, address=HOST, members=members)
        (folder / "zoo.cfg").write_text(config.text.replace(DATA, str(folder)))
        (folder / "myid").write_text("1\n")

    def _overrides(self):
        return {
            "fs.defaultFS": self.hdfs.url,
            "hbase.rootdir": f"{self.hdfs.url}/hbase",
            "dfs.replication": "2",
            "hbase.tmp.dir": str(self._folder / "tmp"),
            "hbase.zookeeper.property.clientPort": str(self.zookeeper.client_port),
            **{f"hbase.{daemon}.port": str(free_port()) for daemon in ("master", "regionserver")},
        }

    def start_zookeeper(self):
        self.units["zookeeper"] = self._start("org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg")

    def start(self):
        """Start ZooKeeper, and then the services that have ended, as their units would."""
        self.start_zookeeper()
        serves = [sys.executable, REPO / "primetime/agents/standalone/java/wait_for.py", "60"]
        subprocess.run([*serves, f"zookeeper:{HOST}:{self.zookeeper.client_port}"], check=True)
        for main in ("master.HMaster", "regionserver.HRegionServer", "thrift2.ThriftServer"):
            unit = f"hbase-{main.partition('.')[0].rstrip('2')}"
            if unit not in self.units or self.units[unit].poll() is not None:
                self.units[unit] = self._start(f"org.apache.hadoop.hbase.{main}", "start", heap_mb=320)
        self._wait_for_start(self.units["hbase-master"], lambda: is_initialised(f"{HOST}:{self.web_ports['master']}"))

    def kill(self, unit):
        self.units[unit].kill()
        self.units[unit].wait()


def test_hbase_has_all_acknowledged_cells_after_the_repair_of_its_only_zookeeper(hdfs, tmp_path):
    cells = [(b"%d" % number, b"a", 1) for number in range(1000)]
    with ExitStack() as stack:
        store = DistributedHbase(tmp_path, stack, hdfs)
        store.start()
        create_after_start(*store.gateway, "events", [])
        client = stack.enter_context(closing(Hbase(*store.gateway)))
        client.put("events", {b"quiz": cells[:-1]})
        identity = client.identity()
        assert not is_silent(*store.gateway, [f"{HOST}:{store.web_ports['master']}"])
        store.kill("zookeeper")
        for log in tmp_path.glob("version-2/log.*"):
            log.write_bytes(log.read_bytes().replace(b"/hbase/master", b"/hbase/broken"))
        store.start_zookeeper()
        assert store.units["zookeeper"].wait(STARTS_S)

        verbs = {"stop": store.kill, "kill": store.kill, "start": lambda _: store.start()}
        type_repair("The only ZooKeeper", {DATA: tmp_path}, verbs)

        with_retries(lambda: client.put("events", {b"quiz": cells[-1:]}), time.monotonic() + STARTS_S)
        assert client.get("events", b"quiz") == {name: value for name, value, _ in cells}
        assert client.identity() == identity
        store.units["hbase-regionserver"].send_signal(signal.SIGSTOP)
        assert is_silent(*store.gateway, [])
