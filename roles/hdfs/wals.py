"""Replaces HBase's open logs that have too few copies, because a DataNode was new, away or leaving at their start."""

from __future__ import annotations

from collections.abc import Sequence

from pyinfra import host
from pyinfra.facts.server import Command
from pyinfra.operations import files, server

from primetime.converge import systemd_unit, this_host
from primetime.converge.restart import UNITS, is_active
from primetime.rolespec import block_copies
from roles.hdfs import datanodes
from roles.hdfs.file_system import namenodes, replication, takes_writes
from roles.hdfs.settings import HdfsNamenode
from roles.java import deploy as java

UNIT = "primetime-hdfs-wals"
PROGRAM = "/opt/primetime/bin/block-copies"
# By itself it reads only core-site.xml, which does not name the file system.
DEBUG = "org.apache.hadoop.hdfs.tools.DebugAdmin -conf /etc/primetime/hdfs/namenode/hdfs-site.xml"


def schedule_renewal(namenode: java.Daemon) -> None:
    """Install the timer that needs no converge. It runs only if files have several copies."""
    start_java = " ".join(("/usr/bin/java", *java.tool_flags(namenode)))
    files.put(name="Install the count of copies", src=block_copies.TEMPLATE, dest=PROGRAM, mode="755")
    service = files.template(
        name="Write the unit that replaces HBase's logs",
        src=f"templates/hdfs/{UNIT}.service.j2",
        dest=f"{UNITS}/{UNIT}.service",
        mode="644",
        wait_for=java.WAIT_FOR,
        takes_writes=f"hdfs:{this_host.address()}:{this_host.settings(HdfsNamenode).http_port}",
        renew=_renew_command([this_host.address()], block_copies.SAFE_COPIES, start_java),
        within=this_host.network(),
    )
    timer = f"templates/hdfs/{UNIT}.timer"
    systemd_unit.timer(UNIT, "the replacement of HBase's logs", service, src=timer, is_on=replication()[0] > 1)


def renew(*, has_set_copies: bool) -> None:
    """Replace the logs that lack any declared copy: if one is unsafe, or after a change of DataNodes or copies."""
    copies, _ = replication()
    may_have_logs = copies > 1 and is_active(java.unit("hdfs_namenode"))
    is_due = may_have_logs and (has_set_copies or _has_unsafe_log())
    has_new_lists = datanodes.loading_due()
    addresses = [peer.address for peer in namenodes()]  # a restart may change the active one
    command = _renew_command(addresses, copies, f"{java.TOOL} hdfs-namenode")
    server.shell(
        name="Replace HBase's logs that have too few copies",
        commands=[f"{java.WAIT_FOR} 300 {takes_writes()} && {command}"],
        _serial=True,  # a second recovery of a log would cancel the first
        _if=lambda: is_due or (may_have_logs and has_new_lists()),
    )


def _has_unsafe_log() -> bool:
    settings = this_host.settings(HdfsNamenode)
    check = block_copies.check_command("logs", this_host.address(), settings.http_port, settings.fsck_port)
    return host.get_fact(Command, command=f"{check} 2>/dev/null; echo $?") == str(block_copies.TOO_FEW)


def _renew_command(addresses: Sequence[str], copies: int, start_java: str) -> str:
    settings = this_host.settings(HdfsNamenode)
    where = f"{','.join(addresses)} {settings.http_port} {settings.fsck_port}"
    return f"{PROGRAM} renew {where} {copies} {start_java} {DEBUG}"
