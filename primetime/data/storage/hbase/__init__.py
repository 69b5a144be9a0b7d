"""The HBase client: cells and tables through the Thrift2 gateway, and puts and scans directly at RegionServers."""

from primetime.data.storage.hbase.client import Hbase, side_by_side
from primetime.data.storage.hbase.encoding import Cell
from primetime.data.storage.hbase.thrift_gateway import HbaseUnavailable

__all__ = ["Cell", "Hbase", "HbaseUnavailable", "side_by_side"]
