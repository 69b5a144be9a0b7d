"""Types the commands of docs/run/store.md in a cluster with two NameNodes, and changes tables as an operator may."""

from contextlib import closing

from primetime.data.storage.hbase import admin
from primetime.data.storage.hbase.gateway_api import TableName
from primetime.data.storage.hbase.thrift_gateway import Gateway
from tests.support.docs.documented import block_with
from tests.support.waiting import wait_for

PAGE = "docs/run/store.md"
SHOWN = (" /hbase", "Live datanodes", "is HEALTHY", "standby", "Balancing took", "Status: OK", "hbaseid")
FURTHER = {
    "hdfs debug recoverLease -path /hbase/hbase.id": "recoverLease SUCCEEDED",
    "hdfs oiv -h": "Offline Image Viewer",
    "hdfs oev -h": "Offline edits viewer",
    "hbase canary": "",
}


def type_tools(on_datanode, on_master):
    """Each argument runs a line as root, and returns its output. The master's host also has Redis."""
    for line, shown in zip(block_with(PAGE, "hdfs fsck"), SHOWN, strict=True):
        assert shown in on_datanode(line), line
    for line, shown in FURTHER.items():
        output = on_datanode(line)
        assert shown in output and "deprecated" not in output, line
    signal, log = block_with(PAGE, "QUIT")
    on_master(signal)
    wait_for(lambda: "Full thread dump" in on_master(log), "the thread dump")
    assert "# Keyspace" in on_master(*block_with(PAGE, "redis-cli"))
    assert "NOPERM" in on_master("primetime-redis-cli config set timeout 0")


def set_time_to_live(gateway, table, seconds=admin.FOREVER_S):
    name = TableName(qualifier=table.encode())
    with closing(Gateway(*gateway, admin.TIMEOUT_S)) as connection:
        [family] = connection.call("getTableDescriptor", table=name).columns
        family.attributes[b"TTL"] = b"%d" % seconds
        connection.call("modifyColumnFamily", table=name, family=family)
