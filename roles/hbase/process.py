"""HBase as processes of this user (provider `processes`).

One JVM has ZooKeeper, the master and a RegionServer, and another the gateway. Files are in a folder instead of HDFS.
HBase has no login, and reads or deletes any path that a client names in a bulk load. So both JVMs are confined.
"""

import os
import socket
from dataclasses import replace
from xml.etree import ElementTree

from primetime.artifacts import jars, jvm_class_archive, programs
from primetime.core.parallel import in_parallel
from primetime.core.paths import home
from primetime.data.storage.hbase import admin
from primetime.drivers.processes import landlock
from primetime.drivers.processes.node import Service
from primetime.providers.processes.setup import NodeSetup
from primetime.rolespec.java_settings import level_name, text_of
from roles.hbase.declared_tables import tables
from roles.hbase.deploy import NO_WADL
from roles.hbase.settings import Hbase, HbaseMaster, HbaseRegionserver, HbaseThrift
from roles.hbase.tables import READY_S, compress_events, create_after_start, existing, is_initialised
from roles.java.deploy import OPENS
from roles.zookeeper.settings import Zookeeper

DATA = "hbase"
RUN = "tmp"  # with ZooKeeper's data: after a kill, the old master's session would keep the new one waiting
SESSION_MS = 3_600_000  # there is no other server to take over from a paused one
MASTER = "org.apache.hadoop.hbase.master.HMaster"
GATEWAY = "org.apache.hadoop.hbase.thrift2.ThriftServer"
ENVIRONMENT = ("PATH=/usr/bin:/bin", "LC_ALL=C.UTF-8", "MALLOC_ARENA_MAX=2")  # the owner's may have secrets
OPTIONS = (
    "-XX:-BytecodeVerificationRemote",  # for a quick start; the jars are locked by their digests
    *("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:+ExitOnOutOfMemoryError"),
    *("-Djava.net.preferIPv4Stack=true", "-Djdk.net.hosts.file=hosts", *OPENS, *NO_WADL),
)
STANDALONE = {
    "fs.defaultFS": "file:///",
    "hbase.rootdir": f"${{user.dir}}/{DATA}",
    "hbase.cluster.distributed": "false",
    "hbase.tmp.dir": f"${{user.dir}}/{RUN}",
    "hbase.fs.tmp.dir": f"${{user.dir}}/{RUN}/staging",
    "hbase.unsafe.stream.capability.enforce": "false",  # a folder has no hsync
    "hbase.wal.provider": "filesystem",
    "hbase.zookeeper.property.tickTime": str(SESSION_MS // 20),  # a session lasts at most 20 ticks
    "zookeeper.session.timeout.localHBaseCluster": str(SESSION_MS),
    # By default a master that starts slowly ends its JVM, and the next one would be no faster.
    "hbase.master.start.timeout.localHBaseCluster": str(SESSION_MS),
    "hbase.master.init.timeout.localHBaseCluster": str(SESSION_MS),
}


def configure(node: NodeSetup) -> None:
    for daemon in ("master", "regionserver", "thrift"):
        node.files[f"conf/hbase-webapps/{daemon}/WEB-INF/web.xml"] = node.render("templates/hbase/web.xml")
    levels = {name: level_name(level) for name, level in node.settings(Hbase).log_levels.items()}
    node.files["conf/log4j.properties"] = node.render(
        "templates/java/log4j.properties.j2", told=[MASTER], levels=levels
    )
    node.files["conf/hbase-site.xml"] = _site(node)
    # The built-in ZooKeeper always listens on "localhost".
    node.files["hosts"] = f"{node.address} {node.address} localhost {socket.gethostname()}\n"
    node.folders.append(DATA)
    java = landlock.confined(
        ["/usr/bin/env", "-i", *ENVIRONMENT, *jvm_class_archive.local_java("conf"), *OPTIONS],
        readable=(programs.JAVA.folder, jars.unpacked_folder(), "conf", "hosts"),
        writable=(DATA, RUN, "thrift"),  # not the node's folder, from which the supervisor takes its commands
    )
    node.services += [
        Service("hbase", [*java, "-Xms192m", "-Xmn64m", "-Xmx1024m", f"-Djava.io.tmpdir={RUN}", MASTER, "start"], RUN),
        Service("hbase-thrift", [*java, "-Xms48m", "-Xmx256m", "-Djava.io.tmpdir=thrift", GATEWAY, "start"], "thrift"),
    ]
    node.after_start.append(lambda: _create_tables(node))


def _site(node: NodeSetup) -> str:
    """Return the role's hbase-site.xml, followed by the properties that override it."""
    text = node.render(
        "templates/hbase/hbase-site.xml.j2",
        file_system="",
        namenodes=[],
        quorum=[{"name": node.address}],
        zookeeper_port=node.settings(Zookeeper).client_port,
        node_name=node.address,
        address=node.address,
        replication=1,
        spare_datanodes=0,  # for projects' copies of earlier templates
        servers=1,
        hbase=replace(node.settings(Hbase), session_timeout_ms=SESSION_MS),
        master=node.settings(HbaseMaster),
        regionserver=node.settings(HbaseRegionserver),
        thrift=node.settings(HbaseThrift),
    )
    site = ElementTree.fromstring(text)
    for name, value in (node.settings(Hbase).properties | STANDALONE).items():
        entry = ElementTree.SubElement(site, "property")
        ElementTree.SubElement(entry, "name").text = name
        ElementTree.SubElement(entry, "value").text = text_of(value)
    return ElementTree.tostring(site, encoding="unicode")


def _create_tables(node: NodeSetup) -> None:
    port = node.settings(HbaseThrift).port
    node.wait_until("hbase", lambda: is_initialised(f"{node.address}:{node.settings(HbaseMaster).http_port}"))
    node.wait_for_port("hbase-thrift", port)
    declared = tables(1, node.settings(Hbase).regions_per_server)
    missing = sorted(declared.keys() - set(existing(node.address, port, READY_S)))
    may_compress = not os.statvfs(home()).f_flag & os.ST_NOEXEC  # Snappy's library is unpacked into the node's folder
    in_parallel(lambda table: create_after_start(node.address, port, table, declared[table], may_compress), missing)
    if may_compress and admin.VERSIONED not in missing:
        compress_events(node.address, port)
