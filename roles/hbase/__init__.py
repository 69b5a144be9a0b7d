"""HBase: stores every event permanently."""

BUILT_IN = "hbase"
