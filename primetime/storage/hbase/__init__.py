"""HBase, as far as primetime uses it: cells through one Thrift2 gateway, puts also past it, and tables."""

from primetime.storage.hbase.client import Hbase, side_by_side
from primetime.storage.hbase.encoding import Cell
from primetime.storage.hbase.thrift_gateway import HbaseUnavailable

__all__ = ["Cell", "Hbase", "HbaseUnavailable", "side_by_side"]
