"""HDFS: stores HBase's files. One or two NameNodes, and DataNodes."""

BUILT_IN = "hdfs"
