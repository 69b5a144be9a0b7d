"""Replaces HBase's open logs that have too few copies, because a DataNode was new, away or leaving at their start."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from pyinfra import host
from pyinfra.facts.server import Command
from pyinfra.operations import files, server

from primetime.converge import systemd_unit, this_host
from primetime.converge.restart import UNITS, is_active
from primetime.rolespec import block_copies
from roles.hdfs import datanodes
from roles.hdfs.file_system import namenodes, replication, takes_writes
from roles.hdfs.settings import HdfsDatanode, HdfsNamenode
from roles.java import deploy as java

UNIT = "primetime-hdfs-wals"
PROGRAM = "/opt/primetime/bin/block-copies"
RETURN_S = 60  # for a DataNode that its removal has stopped


def schedule_renewal(namenode: java.Daemon) -> None:
    """Install the timer that needs no converge. It runs only if files have several copies."""
    own = [this_host.address()]
    files.put(name="Install the count of copies", src=block_copies.TEMPLATE, dest=PROGRAM, mode="755")
    service = files.template(
        name="Write the unit that replaces HBase's logs",
        src=f"templates/hdfs/{UNIT}.service.j2",
        dest=f"{UNITS}/{UNIT}.service",
        mode="644",
        check=_command("logs", own, block_copies.SAFE_COPIES),
        too_few=block_copies.TOO_FEW,
        renew=_command("renew", own, block_copies.SAFE_COPIES),
        java=" ".join(("/usr/bin/java", *java.tool_flags(namenode))),
        within=this_host.network(),
    )
    timer = f"templates/hdfs/{UNIT}.timer"
    systemd_unit.timer(UNIT, "the replacement of HBase's logs", service, src=timer, is_on=replication()[0] > 1)


def renew_before_restarts(*, keeps_datanode: bool) -> None:
    """Once the NameNode has its declared minimum again, HBase could not close a log with fewer copies."""
    is_due = _may_have_logs() and (keeps_datanode or _has_unsafe_log())
    port = this_host.settings(HdfsDatanode).http_port
    serving = " ".join(f"datanode:{peer.address}:{port}" for peer in this_host.peers("hdfs_datanode"))
    returned = [f"{java.WAIT_FOR} {RETURN_S} {serving} || true"] if keeps_datanode else []
    _renew("Replace HBase's logs that have too few copies", returned, lambda: is_due)


def renew_after_restarts(*, has_set_copies: bool) -> None:
    """After a change of DataNodes or copies, HBase may have opened a log before all DataNodes were in service."""
    may_have_logs = _may_have_logs()
    has_new_lists = datanodes.loading_due()
    _renew(
        "Replace HBase's logs that lack a DataNode", [], lambda: may_have_logs and (has_set_copies or has_new_lists())
    )


def _renew(name: str, first: Sequence[str], is_due: Callable[[], bool]) -> None:
    copies, _ = replication()
    addresses = [peer.address for peer in namenodes()]  # a restart may change the active one
    command = f"{_command('renew', addresses, copies)} {java.TOOL} hdfs-namenode"
    server.shell(
        name=name,
        commands=[*first, f"{java.WAIT_FOR} 300 {takes_writes()} && {command}"],
        _serial=True,  # a second recovery of a log would cancel the first
        _if=is_due,
    )


def _may_have_logs() -> bool:
    return replication()[0] > 1 and is_active(java.unit("hdfs_namenode"))


def _has_unsafe_log() -> bool:
    settings = this_host.settings(HdfsNamenode)
    check = block_copies.check_command("logs", this_host.address(), settings.http_port, settings.fsck_port)
    return host.get_fact(Command, command=f"{check} 2>/dev/null; echo $?") == str(block_copies.TOO_FEW)


def _command(action: str, addresses: Sequence[str], copies: int) -> str:
    settings = this_host.settings(HdfsNamenode)
    return f"{PROGRAM} {action} {','.join(addresses)} {settings.http_port} {settings.fsck_port} {copies}"
