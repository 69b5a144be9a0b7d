"""The hosts whose log sender is behind, by the sender's own report."""

from __future__ import annotations

import json
from collections.abc import Iterable
from contextlib import suppress
from datetime import timedelta
from typing import NamedTuple

from primetime.core.parsing import metrics_text
from primetime.core.parsing.quantities import age
from primetime.inventory.service_health import Health, HostFile

METRICS = HostFile("logs_sender", "/run/primetime-logs-sender/losses.prom")
FILES = HostFile("logs_sender", "/run/primetime-logs-sender/files.json")
OLDEST = "primetime_logs_oldest_unsent_seconds"
BEHIND_S = 60  # after a restart of the store, a healthy sender may pause for half of this


class Backlog(NamedTuple):
    node: str
    oldest_unsent_s: int
    waits_for_archive: bool

    def describe(self) -> str:
        oldest = age(timedelta(seconds=self.oldest_unsent_s))
        cause = ", and its log files wait for the log store's archive" if self.waits_for_archive else ""
        return f"logs of {self.node} are behind: the oldest unsent byte is {oldest} old{cause}"


def find_behind(nodes: Iterable[Health]) -> list[Backlog]:
    backlogs = []
    for health in nodes:
        oldest_s = _read_oldest_s(health)
        if oldest_s >= BEHIND_S:
            backlogs.append(Backlog(health.node.name, oldest_s, _waits_for_archive(health)))
    return backlogs


def _read_oldest_s(health: Health) -> int:
    with suppress(KeyError, ValueError):
        return int(metrics_text.read(health.files[METRICS])[OLDEST])
    return 0


def _waits_for_archive(health: Health) -> bool:
    with suppress(KeyError, ValueError):  # only a host with declared files has this report
        return bool(json.loads(health.files[FILES])["waits_for_room"])
    return False
