"""Adds collectors without a shipper to a report. No check of a role can see them, because each role works."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from primetime.topology import Topology, unshipped
from primetime.verify.result import Result
from primetime.verify.run import VerifyReport, summarise

CHECK = "has a shipper on its host"


def with_lone_collectors(report: VerifyReport, topology: Topology, nodes: Collection[str] = ()) -> VerifyReport:
    """Fail a check for each of them among `nodes`, or among all hosts and scaling groups.

    A partial topology may have them. If it has a store, it gets a note for each.
    """
    names = [name for name in unshipped.hosts_and_groups(topology) if not nodes or name in nodes]
    if not names:
        return report
    if topology.is_partial:
        notes = [str(unshipped.problem(name)) for name in names] if topology.in_group("hbase_thrift") else []
        return replace(report, notes=(*report.notes, *notes))
    failures = [Result(name, "collector", CHECK, False, str(unshipped.problem("it"))) for name in names]
    return replace(summarise([*report.results, *failures]), notes=report.notes)
