"""Collectd: all hosts send metrics to the monitoring host. Off unless a topology adds it."""

BUILT_IN = "collectd"
