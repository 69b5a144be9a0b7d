"""Shipper: stores the events of the spool in HBase and Redis."""

BUILT_IN = "shipper"
