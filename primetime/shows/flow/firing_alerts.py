"""Reads the firing alerts from the monitoring host's answer."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any, NamedTuple

from primetime.inventory.service_health import Health, Page

PAGE = Page("monitoring", "prometheus", "/api/v1/alerts")
SEVERITIES = ("page", "ticket")  # a team's own rules may have any other severity, or lack the label


class FiringAlert(NamedTuple):
    """An alert with all its hosts. `says` is the sentence for the first one."""

    severity: str
    name: str
    nodes: list[str]
    says: str


class Alerts(NamedTuple):
    """`unknown` says why there may be more than those that are `firing`."""

    firing: list[FiringAlert]
    unknown: str = ""


def read(nodes: Sequence[Health]) -> Alerts:
    """The alerts, pages first."""
    watchers = [node for node in nodes if PAGE.group in node.node.groups]
    if not watchers:
        return Alerts([], "the topology has no monitoring host")
    watcher = max(watchers, key=lambda node: PAGE in node.pages)
    try:
        firing = [alert for alert in json.loads(watcher.pages[PAGE])["data"]["alerts"] if alert["state"] == "firing"]
    except (KeyError, ValueError):
        return Alerts([], watcher.problem_of(PAGE.group) or f"{watcher.node.name}: Prometheus does not answer")
    by_name: dict[tuple[str, str], list[Any]] = {}
    for alert in sorted(firing, key=lambda alert: alert["labels"].get("node", "")):
        severity = alert["labels"].get("severity", "alert")
        by_name.setdefault((severity, alert["labels"]["alertname"]), []).append(alert)
    alerts = [FiringAlert(*key, _nodes(same), _says(same[0])) for key, same in by_name.items() if key[0] != "none"]
    alerts.sort(key=lambda alert: (alert.severity not in SEVERITIES, alert.severity, alert.name))
    has_heartbeat = any(name == "Watchdog" for _, name in by_name)
    return Alerts(alerts, "" if has_heartbeat else f"{watcher.node.name}: Prometheus has no fresh samples")


def _says(alert: Any) -> str:
    return str(alert["annotations"].get("says") or alert["annotations"].get("summary", ""))


def _nodes(alerts: list[Any]) -> list[str]:
    return sorted({alert["labels"].get("node", "") for alert in alerts} - {""})
