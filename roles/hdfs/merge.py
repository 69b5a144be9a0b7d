"""Merges the journal of a single NameNode into its image while it runs, so that its next start has less to replay.

With two NameNodes, the standby does this.
"""

from __future__ import annotations

from pyinfra.operations import files

from primetime.converge import systemd_unit, this_host
from primetime.converge.restart import UNITS
from roles.hdfs.settings import HdfsNamenode
from roles.java import deploy as java

FOLDER = "/var/lib/hdfs/merge"
UNIT = "primetime-hdfs-merge"


def schedule_hourly(namenode: java.Daemon, *, due: bool) -> None:
    """Install the timer; it runs only if `due` is set."""
    files.directory(name="Create the folder for merges", path=FOLDER, user="hdfs", group="hdfs", mode="700")
    service = files.template(
        name="Write the unit that merges its journal",
        src=f"templates/hdfs/{UNIT}.service.j2",
        dest=f"{UNITS}/{UNIT}.service",
        mode="644",
        java=" ".join(("/usr/bin/java", *java.flags(namenode))),
        wait_for=java.WAIT_FOR,
        address=this_host.address(),
        nn=this_host.settings(HdfsNamenode),
        within=this_host.network(),
    )
    systemd_unit.timer(UNIT, "the merge of its journal", service, src=f"templates/hdfs/{UNIT}.timer", is_on=due)
