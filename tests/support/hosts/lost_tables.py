"""Empties HBase's tables, which takes much less time than a new store. It runs in an operator's shell, for the keys."""

import shlex
import sys

from primetime.core.paths import REPO
from primetime.data.storage.hbase import admin
from primetime.inventory.clients.hbase import gateway_of
from primetime.inventory.live import live
from primetime.topology import load


def empty_tables_command(topology_file: str, *tables: str) -> str:
    """The command line that empties these tables, or all."""
    return shlex.join(["env", f"PYTHONPATH={REPO}", sys.executable, "-P", __file__, f"./{topology_file}", *tables])


if __name__ == "__main__":
    gateway = gateway_of(live(load(sys.argv[1])))
    for table in sys.argv[2:] or admin.tables(*gateway):
        admin.truncate_table(*gateway, table)
