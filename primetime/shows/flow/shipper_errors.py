"""Reads why shippers cannot write, from their status files. Their metrics only say for how long."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import NamedTuple

from primetime.drivers.processes.node import SHIPPER_RUN
from primetime.inventory.service_health import Health, HostFile

STATUS = HostFile("shipper", "/run/primetime-shipper/status.json", f"{SHIPPER_RUN}/status.json")
MAX_NAMED = 3
MAX_CHARACTERS = 300
_RUNBOOKS = {"hbase": "VotesNotStored", "redis": "VotesNotCounted", "warehouse": "WarehouseBehind"}


class ShipperError(NamedTuple):
    """The last error of the shippers on `nodes`, whose writes to a sink still fail."""

    sink: str
    error: str
    nodes: list[str]

    @property
    def runbook(self) -> str:
        return f"runbooks/{_RUNBOOKS.get(self.sink, 'SinkBehind')}.md"

    def describe(self) -> str:
        more = f" and {len(self.nodes) - MAX_NAMED} more" if self.nodes[MAX_NAMED:] else ""
        return f"{', '.join(self.nodes[:MAX_NAMED])}{more} cannot ship to {self.sink}: {self.error}"


def find(nodes: Iterable[Health]) -> list[ShipperError]:
    """Each different error once. A shipper that has stopped is left out, since its file is old."""
    failing: dict[tuple[str, str], list[str]] = {}
    for health in nodes:
        if not health.problem_of(STATUS.group):
            for sink_and_error in _read(health):
                failing.setdefault(sink_and_error, []).append(health.node.name)
    return [ShipperError(sink, error, names) for (sink, error), names in failing.items()]


def _read(health: Health) -> Iterator[tuple[str, str]]:
    with suppress(KeyError, ValueError):  # it has written no file yet
        for sink, report in json.loads(health.files[STATUS])["sinks"].items():
            if report.get("failing_s") and report.get("last_error"):  # the error stays after a recovery
                one_line = " ".join(report["last_error"].split())
                yield sink, one_line[:MAX_CHARACTERS]
