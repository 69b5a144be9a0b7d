"""Real HBase on 127.0.0.1, from the jars and the configuration that hosts get.

One JVM has ZooKeeper, the master and two RegionServers, and another the gateway. Files are in a folder instead of HDFS.
"""

import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from xml.etree import ElementTree

import jinja2

from bench.ports import free_port
from primetime.converge.this_host import Peer
from primetime.core.paths import REPO
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.waiting import wait_for
from primetime.data.storage.hbase import HbaseUnavailable, admin
from roles.hbase.declared_tables import tables
from roles.hbase.settings import Hbase, HbaseMaster, HbaseRegionserver, HbaseThrift
from roles.hbase.tables import is_initialised
from roles.java.deploy import OPENS
from tests.support.hbase.namenodes import unpacked
from tests.support.servers.programs import program

HOST = "127.0.0.1"
TIMEOUT_S = 600.0
REGIONS = 4  # of `events`


class LoopbackHbase:
    """`gateway` is the address for clients, and `web_ports` has those of the master and the gateway."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self._folder, self._stack = folder, stack
        self.gateway = HOST, free_port()
        self.master_port = free_port()
        self.web_ports = {"master": free_port(), "thrift": free_port()}
        self._operator: subprocess.Popen[str] | None = None

    def java(self, *args: str, heap_mb: int = 128) -> list[str]:
        """Return the command of a JVM with HBase's jars and this configuration."""
        options = (f"-Xmx{heap_mb}m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData")
        path = f"{self._folder}/jars/*:{self._folder}/conf"
        return dies_with_parent(
            [program("java"), *OPENS, *options, "-Djava.net.preferIPv4Stack=true", "-cp", path, *args]
        )

    def start(self) -> None:
        unpacked(self._folder / "jars")
        self._configure()
        master = self._start("org.apache.hadoop.hbase.master.HMaster", "--localRegionServers=2", "start", heap_mb=768)
        address = f"{HOST}:{self.web_ports['master']}"
        self._wait_for_start(master, lambda: is_initialised(address))
        gateway = self._start("org.apache.hadoop.hbase.thrift2.ThriftServer", "start")
        self._wait_for_start(gateway, self._has_gateway)

    def create_tables(self) -> None:
        """Create the product's tables, and drop earlier ones."""
        for name in admin.tables(*self.gateway):
            admin.drop_table(*self.gateway, name)
        for name, splits in tables(1, REGIONS).items():
            admin.create_table(*self.gateway, name, splits)

    def operate(self, command: str, table: str, row: bytes) -> str:
        """Run a command of Operator.java on the region that has this row, and return its output when it is done."""
        if self._operator is None:
            self._operator = self._start(str(Path(__file__).with_name("Operator.java")), is_interactive=True)
        assert self._operator.stdin and self._operator.stdout
        print(command, table, row.hex(), file=self._operator.stdin, flush=True)
        status, _, output = self._operator.stdout.readline().rstrip().partition(" ")
        if status != "ok":
            raise HbaseUnavailable(f"{command}: {output or self.log()}")
        return output

    def merge(self, table: str, row: bytes) -> None:
        """Merge a region with the next one. HBase refuses until both have compacted the files of an earlier split."""

        def try_merge() -> bool:
            with suppress(HbaseUnavailable):
                self.operate("merge", table, row)
                return True
            return False

        assert wait_for(try_merge, TIMEOUT_S, 1), self.log()

    def files(self, table: str) -> dict[Path, int]:
        """Return the sizes of a table's files."""
        sizes = {}
        for path in self._folder.glob(f"hbase/data/default/{table}/*/e/[!.]*"):
            with suppress(FileNotFoundError):  # compacted
                sizes[path] = path.stat().st_size
        return sizes

    def log(self) -> str:
        return (self._folder / "log").read_text()[-4000:]

    def _wait_for_start(self, process: subprocess.Popen[str], is_ready: Callable[[], bool]) -> None:
        assert wait_for(lambda: process.poll() is not None or is_ready(), TIMEOUT_S, 0.5), self.log()
        assert process.poll() is None, self.log()

    def _has_gateway(self) -> bool:
        with suppress(HbaseUnavailable):
            admin.tables(*self.gateway)
            return True
        return False

    def _start(self, *args: str, heap_mb: int = 128, is_interactive: bool = False) -> subprocess.Popen[str]:
        log = self._stack.enter_context((self._folder / "log").open("a"))
        process = subprocess.Popen(
            self.java(*args, heap_mb=heap_mb),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE if is_interactive else log,
            stderr=log,
            cwd=self._folder,
            text=True,
        )
        self._stack.enter_context(process)
        self._stack.callback(process.kill)
        return process

    def _configure(self) -> None:
        conf = self._folder / "conf"
        for daemon in ("master", "regionserver", "thrift"):
            (conf / "hbase-webapps" / daemon / "WEB-INF").mkdir(parents=True)
            shutil.copy(REPO / "templates/hbase/web.xml", conf / "hbase-webapps" / daemon / "WEB-INF")
        (conf / "log4j.properties").write_text(
            "log4j.rootLogger=WARN,log\nlog4j.appender.log=org.apache.log4j.ConsoleAppender\n"
            "log4j.appender.log.target=System.err\nlog4j.appender.log.layout=org.apache.log4j.SimpleLayout\n"
        )
        site = ElementTree.Element("configuration")
        for name, value in (self._properties() | self._overrides()).items():
            entry = ElementTree.SubElement(site, "property")
            ElementTree.SubElement(entry, "name").text = name
            ElementTree.SubElement(entry, "value").text = value
        ElementTree.ElementTree(site).write(conf / "hbase-site.xml")

    def _properties(self) -> dict[str, str]:
        """Return the product's hbase-site.xml."""
        environment = jinja2.Environment(loader=jinja2.FileSystemLoader(REPO), undefined=jinja2.StrictUndefined)
        text = environment.get_template("templates/hbase/hbase-site.xml.j2").render(
            file_system=f"file://{self._folder}",
            namenodes=[],
            quorum=[Peer(HOST, HOST)],
            zookeeper_port=free_port(),
            node_name="localhost",
            address=HOST,
            replication=1,
            servers=2,
            hbase=Hbase(session_timeout_ms=120_000),  # a busy machine must not end the sessions
            master=HbaseMaster(port=self.master_port, http_port=self.web_ports["master"], balancer_period_ms=3_600_000),
            regionserver=HbaseRegionserver(port=0, http_port=-1),
            thrift=HbaseThrift(port=self.gateway[1], http_port=self.web_ports["thrift"]),
        )
        entries = ElementTree.fromstring(text).iter("property")
        return {entry.findtext("name", ""): entry.findtext("value", "") for entry in entries}

    def _overrides(self) -> dict[str, str]:
        return {
            "fs.defaultFS": "file:///",
            "hbase.cluster.distributed": "false",
            "hbase.tmp.dir": str(self._folder / "tmp"),
            "hbase.fs.tmp.dir": str(self._folder / "staging"),
            "hbase.unsafe.stream.capability.enforce": "false",  # a folder has no hsync
            "hbase.hfile.compaction.discharger.interval": "1000",  # a merge after a split waits for this
            "hbase.wal.provider": "filesystem",
            "hbase.zookeeper.property.tickTime": "6000",  # sessions last at most 20 ticks
            "zookeeper.session.timeout.localHBaseCluster": "120000",
        }


@contextmanager
def running(folder: Path) -> Iterator[LoopbackHbase]:
    """Run HBase without tables in an empty folder."""
    with ExitStack() as stack:
        hbase = LoopbackHbase(folder, stack)
        hbase.start()
        yield hbase
