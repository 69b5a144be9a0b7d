"""How to make the checks of HDFS fail."""

from primetime.topology import load
from roles.hdfs.settings import HdfsNamenode
from tests.checks.breaking import CONVERGED, KEPT, Break, as_root, changed, closed, configured, heap, mode, outage
from tests.checks.hbase import DROPPED
from tests.conftest import Cli

SITE = "hdfs-site.xml"
JAVA = f'env -C / runuser -u hdfs -- java -Xmx64m -cp "{KEPT}:$(ls -d /opt/primetime/jars-*)/*" '
AT = f"-fs hdfs://$(hostname):{HdfsNamenode().rpc_port}"
ADMIN = f"{JAVA} org.apache.hadoop.hdfs.tools.DFSAdmin {AT}"
SHELL = f"{JAVA} org.apache.hadoop.fs.FsShell {AT}"
LIVE = "hdfs/namenode: every datanode is live"
UNANSWERED = f"hbase: {CONVERGED}Check the tables once HBase answers"
# HBase stops as soon as it needs a file, and its metrics are missing while it starts again.
NO_HBASE = ("hbase/*: *", DROPPED, UNANSWERED, "*: monitoring: scrapes every reachable target")
NO_DATANODE = (LIVE, "hdfs/namenode: no blocks are missing", *NO_HBASE)  # the demo has only one


def with_property(key: str, value: str) -> str:
    """The edit that gives a key of hdfs-site.xml this value, whether it was there or not."""
    prop = f"<property><name>{key}</name><value>{value}</value></property>"
    return f"/<name>{key}</d; s#</configuration>#{prop}</configuration>#"


def edited(group: str) -> Break:
    role = group.replace("_", "/", 1)
    return changed(
        f"/etc/primetime/{role}/{SITE}",
        "$ a <!-- by hand -->",
        f"{role}: {CONVERGED}Write {SITE}",
        f"{role}: {CONVERGED}Restart it on its new configuration",
    )


NAMENODE = {
    "accepts writes": Break(f"{ADMIN} -safemode enter", f"{ADMIN} -safemode leave", NO_HBASE),
    "every datanode is live": configured("hdfs_datanode", SITE, with_property("dfs.datanode.hostname", "stranger")),
    "no blocks are missing": Break(
        # a file of its own, whose only block is then taken from the disk; without a core-site.xml FsShell does nothing
        f"set -e; umask 022; mkdir -p {KEPT}; echo promise-to-break > {KEPT}/file; "
        f"echo '<configuration/>' > {KEPT}/core-site.xml; "
        f"{SHELL} -put {KEPT}/file /promise-to-break; "
        "grep -rl promise-to-break /var/lib/hdfs/data --include='blk_*' | while read block; do rm $block*; done; "
        "systemctl restart primetime-hdfs-datanode",
        f"{SHELL} -rm -skipTrash /promise-to-break",
    ),
    # no file can have fewer than the demo's one copy: tests/wire/roles/test_hdfs_copies.py has such a file
    "no file has too few copies": outage(closed(HdfsNamenode().fsck_port), "systemctl restart primetime-hdfs-namenode"),
    # the same number in other digits: a larger one would stop the only DataNode's writes
    "has the declared minimum replication": configured(
        "hdfs_namenode", SITE, with_property("dfs.namenode.replication.min", "01")
    ),
    "refuses webhdfs": configured("hdfs_namenode", "webapps/hdfs/WEB-INF/web.xml", "s#<auth-constraint/>##"),
    "heap has the declared size": heap("hdfs_namenode"),
    "runs as its own user": as_root("hdfs_namenode", "/var/lib/hdfs/name", "hdfs"),
    "data is private": mode("/var/lib/hdfs/name", "755", "700", f"hdfs/namenode: {CONVERGED}Create its data folder"),
    "matches the declaration": edited("hdfs_namenode"),
}


def unled(cli: Cli) -> None:
    """While the failover controllers are halted, a NameNode that starts stays standby."""
    nodes = [node.name for node in load(str(cli.topology)).in_group("hdfs_namenode")]
    for node in nodes:
        cli.ssh(node, "systemctl", "kill", "-s", "STOP", "primetime-hdfs-zkfc")
    for node in nodes:
        cli.ssh(node, "systemctl", "restart", "primetime-hdfs-namenode")


def led(cli: Cli) -> None:
    for node in load(str(cli.topology)).in_group("hdfs_zkfc"):
        cli.ssh(node.name, "systemctl", "kill", "-s", "CONT", "primetime-hdfs-zkfc")


JOURNALNODE = {
    "has all edits": outage(
        "systemctl kill -s STOP primetime-hdfs-journalnode", "systemctl kill -s CONT primetime-hdfs-journalnode"
    ),
    "heap has the declared size": heap("hdfs_journalnode"),
    "data is private": mode(
        "/var/lib/hdfs/journal", "755", "700", f"hdfs/journalnode: {CONVERGED}Create its data folder"
    ),
    "matches the declaration": edited("hdfs_journalnode"),
}

ZKFC = {
    "one namenode is active": outage(unled, led),
    "heap has the declared size": heap("hdfs_zkfc"),
    "matches the declaration": edited("hdfs_zkfc"),
}

DATANODE = {
    "is registered with every namenode": configured(
        "hdfs_datanode",
        SITE,
        with_property("dfs.namenode.rpc-address", f"localhost:{HdfsNamenode().rpc_port}"),
        "hdfs/datanode: no disk has failed",  # it looks at its disks when it has been told whose they are
        *NO_DATANODE,
    ),
    "no disk has failed": configured(
        "hdfs_datanode",
        SITE,
        with_property("dfs.datanode.data.dir", "file:///var/lib/hdfs/data,file:///dev/null/disk")
        + "; "
        + with_property("dfs.datanode.failed.volumes.tolerated", "1"),
    ),
    "refuses webhdfs": configured("hdfs_datanode", SITE, "/dfs.client.local.interfaces/d"),
    "closed blocks are synced to disk": configured(
        "hdfs_datanode", SITE, with_property("dfs.datanode.synconclose", "false")
    ),
    "heap has the declared size": heap("hdfs_datanode"),
    "runs as its own user": as_root("hdfs_datanode", "/var/lib/hdfs/data", "hdfs"),
    "data is private": mode("/var/lib/hdfs/data", "755", "700", f"hdfs/datanode: {CONVERGED}Create its data folder"),
    "matches the declaration": edited("hdfs_datanode"),
}
