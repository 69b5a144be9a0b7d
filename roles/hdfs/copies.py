"""The number of copies of old files. HDFS does not change it by itself when DataNodes are added."""

from __future__ import annotations

from collections.abc import Generator

from pyinfra import host
from pyinfra.api.command import FunctionCommand, StringCommand
from pyinfra.api.operation import operation

from primetime.core.plurals import plural
from primetime.inventory import cluster_record
from primetime.topology import load
from roles.java import deploy as java

RECORD = "hdfs-copies"


@operation()
def set_replication(
    file_system: str, takes_writes: str, copies: int, *, empty: bool
) -> Generator[StringCommand | FunctionCommand]:
    """Set the number of copies of all files, which HDFS adds in the background. An `empty` file system has none."""
    if cluster_record.read(load(host.data.topology), RECORD) == str(copies):
        host.noop(f"files have {plural(copies, 'copy', 'copies')}")
        return
    if not empty:
        shell = f"{java.TOOL} hdfs-namenode org.apache.hadoop.fs.FsShell -fs {file_system}"
        yield StringCommand(f"{java.WAIT_FOR} 300 {takes_writes} && {shell} -setrep -R {copies} / >/dev/null")
    yield FunctionCommand(_record_replication, (copies,), {})


def _record_replication(copies: int) -> None:
    cluster_record.write(load(host.data.topology), RECORD, str(copies))
