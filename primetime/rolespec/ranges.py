"""The range of each number among the settings of the built-in roles. It follows from the name, mostly from its unit.

A range only excludes what a service cannot work with. It is no advice.
"""

from __future__ import annotations

from fnmatch import fnmatchcase
from typing import NamedTuple

HOUR_S = 3600
DAY_S = 24 * HOUR_S
LONGEST_S = 24 * DAY_S  # HAProxy and Java count milliseconds in 31 bits
LARGEST = 10**9


class Range(NamedTuple):
    least: float
    most: float


ANY_PORT = Range(1, 65535)
UNPRIVILEGED_PORT = Range(1024, 65535)

# Patterns of names → their range. The first pattern that matches counts. A setting may always have its default.
RANGES = {
    # Ports. The units of these have the right to open a privileged one.
    "base_ssh_port base_*_ports *_public_port collector_*port balancer_*port jenkins_port": ANY_PORT,
    "app_web_port app_web_*https_port app_web_proxied_port": ANY_PORT,
    "*_port *_ports": UNPRIVILEGED_PORT,
    # Priorities and shares
    "*_nice": Range(-20, 19),
    "*_cpu_weight": Range(1, 10_000),
    "hbase_regionserver_memstore_share": Range(0.05, 0.8),  # HBase keeps a fifth of its heap for itself
    "hbase_regionserver_block_cache_share": Range(0, 0.75),
    "monitoring_memory_share": Range(0.05, 1),
    "*_share": Range(0, 1),
    # Times that a start waits for
    "balancer_check_every_ms": Range(10, 30_000),  # a collector's start includes two checks
    "hbase_message_interval_ms zookeeper_tick_ms": Range(10, 60_000),
    "hdfs_datanode_heartbeat_s": Range(1, 60),
    "hdfs_namenode_safemode_extension_ms": Range(0, 600_000),
    "hdfs_namenode_start_s": Range(30, DAY_S),
    "collector_shutdown_timeout_s": Range(1, HOUR_S),
    # Times after which a peer counts as dead
    "*_session_timeout_ms hdfs_zkfc_silent_ms redis_sentinel_*_ms": Range(100, HOUR_S * 1000),
    "hbase_thrift_idle_timeout_ms": Range(100, LONGEST_S * 1000),
    "zookeeper_*_ticks": Range(1, 10_000),
    # Pauses, which may be left out
    "collector_commit_rest_ms collector_segment_fill_ms logs_sender_wait_ms": Range(0, 60_000),
    "shipper_poll_*_ms": Range(1, 60_000),
    "shipper_*_linger_s shipper_*_rest_s": Range(0, HOUR_S),
    "shipper_*_grace_s shipper_*_keep_s shipper_*_waits_s *_wait_s guard_balancer_lag_s": Range(0, LONGEST_S),
    "collector_retry_after_s collector_keepalive_timeout_s *_flush_spread_s *_flush_after_s": Range(0, LONGEST_S),
    "warehouse_reader_timeout_s warehouse_audience_quiet_s": Range(0, LONGEST_S),
    "collector_handshake_wait_ms": Range(0, HOUR_S * 1000),
    # Other times
    "*_every_s": Range(1, 366 * DAY_S),
    "*_interval_s": Range(1, DAY_S),
    "shipper_hbase_timeout_s": Range(0.1, LONGEST_S),
    "*_ms": Range(1, LONGEST_S * 1000),
    "*_mb_per_s": Range(1, 10**6),
    "*_s": Range(1, LONGEST_S),
    "*_h": Range(1, 366 * 24),
    "*_certificate_days monitoring_retention_days": Range(1, 36_500),
    "*_days": Range(0, 36_500),
    # Sizes. The host's memory limits some of them further: topology/setting_limits.py
    "collector_segment_mb": Range(1, 1024),
    "collector_segment_filled_mb base_free_disk_mb *_reserved_disk_mb jenkins_body_max_mb": Range(0, LARGEST),
    "monitoring_retention_mb": Range(0, LARGEST),
    "hbase_region_mb": Range(2, LARGEST),
    "*_kb": Range(1, 2**20),
    # Processes, threads and connections
    "collector_workers": Range(0, 100),  # the slots of a spool
    "balancer_threads app_web_threads": Range(1, 64),  # HAProxy's limit
    "*_lanes *_workers *_threads": Range(1, 1024),
    "*_handlers *_at_once": Range(1, 10_000),
    "*_open_files": Range(256, 2**20),  # the kernel's usual fs.nr_open
    "collector_worker_connections": Range(64, 10**7),
    "warehouse_connections": Range(10, 2**18 - 1),  # PostgreSQL's limit
    "warehouse_*_connections": Range(0, 2**18 - 1),
    "*_connections": Range(1, 10**7),
    # Other counts
    "hdfs_*replication": Range(1, 512),  # Hadoop's dfs.replication.max
    "base_journal_burst collector_commit_small shipper_dead_letters": Range(0, LARGEST),
    "*": Range(1, LARGEST),
}
_BY_PATTERN = {pattern: found for patterns, found in RANGES.items() for pattern in patterns.split()}


def of_setting(key: str) -> Range:
    """The range of a built-in setting that is a number, or of each entry of one that is a list of numbers."""
    return _BY_PATTERN[find_pattern(key)]


def find_pattern(key: str) -> str:
    return next(pattern for pattern in _BY_PATTERN if fnmatchcase(key, pattern))
