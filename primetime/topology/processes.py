"""The part of a topology that the provider `processes` runs: all collectors, one Redis and a standalone HBase."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from primetime.core.messages import launcher
from primetime.drivers.processes import landlock

PROVIDER = "processes"
ROLES = ("hbase", "redis", "collector", "shipper")  # each has a process.py
_STORE = ("hbase", "hbase_master", "hbase_regionserver", "hbase_thrift")


def limits() -> list[str]:
    """Return the lines that say what a cluster of processes does not show or protect."""
    started = launcher.current()
    remedy = "the demo as root, or in a container with --privileged" if started.is_direct else started.use_hosts()
    lines = [
        "only collector, shipper, Redis and HBase run; this does not show provisioning,",
        "  firewalls, sandboxes, HDFS, failover, monitoring or safety from power cuts",
        f"  (for those, run {remedy})",
        "other users of this machine can reach this HBase, which has no password",
    ]
    if not landlock.is_available():
        lines.append("  and through it delete any of your files: this kernel lacks Landlock (Linux 5.19)")
    return lines


def running_groups(declared: Iterable[Sequence[str]]) -> Iterator[tuple[str, ...]]:
    """Yield the groups that run on each node, given its declared ones. A node with none is left out of the cluster."""
    single = {"hbase_master": _STORE, "redis": ("redis",)}
    for groups in declared:
        kept = [group for group in groups if group in ("collector", "shipper", "hbase_jobs")]
        kept += [running for group in groups for running in single.pop(group, ())]
        yield ("base", *kept) if kept else ()
