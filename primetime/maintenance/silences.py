"""Silences the alerts of a host in maintenance, or of a cluster that parks or wakes, through Alertmanager's API."""

from __future__ import annotations

import http.client
import json
import urllib.request
from collections.abc import Callable, Iterator, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any

from primetime.core import error_text, http_client
from primetime.core.errors import PrimetimeError
from primetime.inventory.model import Inventory
from primetime.topology import NodeSpec

AUTHOR = "primetime"
GRACE_S = 120  # after the maintenance: until its services have started, and Prometheus has seen them
TIMEOUT_S = 10
# A host reports these, but they mean that viewers or data are at risk.
NEVER = ("BlocksMissing", "EventsMissing", "MonitoringBlind", "RegionsUnavailable", "ShowSoon")
# Inventory group → the alerts that other hosts raise while one of its hosts is away.
CONSEQUENCES = {
    "hbase_regionserver": ("RegionServerDead",),
    "hdfs_datanode": ("BlocksUnderReplicated", "DataNodeDead"),
    "hdfs_namenode": ("CheckpointOld",),
    "warehouse": ("WarehouseBehind",),
}


def silence(inventory: Inventory, node: NodeSpec, seconds: float) -> str:
    """Let the host's silences end after `seconds` and GRACE_S; with 0 seconds, no new one begins.

    Returns why Alertmanager could not be told, or an empty string. Without monitoring there is nothing to do.
    """
    return _call_alertmanager(inventory, lambda url: silence_at(url, node, seconds))


def silence_cluster(inventory: Inventory, seconds: float) -> str:
    """Like `silence`, for all alerts but the heartbeat and lost events. With 0 seconds, the silence ends at once."""
    return _call_alertmanager(inventory, lambda url: silence_cluster_at(url, seconds))


def describe_pages(inventory: Inventory) -> str:
    """A sentence about the alerts that would page without a silence; empty if there are none."""

    def describe(url: str) -> str:
        with http_client.urlopen(f"{url}/api/v2/alerts?filter=severity%3Dpage", TIMEOUT_S) as response:
            names = sorted({alert["labels"]["alertname"] for alert in json.load(response)})
        listed = ", ".join(names)
        return f"these alerts still fire: {listed}" if listed else ""

    return _call_alertmanager(inventory, describe)


def _call_alertmanager(inventory: Inventory, request: Callable[[str], str | None]) -> str:
    """The result of a request to Alertmanager's URL, or why it has failed."""
    if not inventory.topology.in_group("monitoring"):
        return ""
    try:
        address, port = inventory.endpoint("monitoring", "alertmanager")
        return request(f"http://{address}:{port}") or ""
    except PrimetimeError as error:
        return error.message
    except (OSError, http.client.HTTPException) as error:
        return f"Alertmanager does not answer ({error_text.describe(error)})"


def silence_at(alertmanager: str, node: NodeSpec, seconds: float) -> None:
    """`silence` for the Alertmanager at a URL. Raises OSError."""
    _set_silences(alertmanager, dict(_silences(node)), seconds, GRACE_S)


def silence_cluster_at(alertmanager: str, seconds: float) -> None:
    """`silence_cluster` for the Alertmanager at a URL. Raises OSError."""
    matchers = [_name_matcher((".+",)), _name_matcher(("EventsMissing", "Watchdog")) | {"isEqual": False}]
    _set_silences(alertmanager, {"parking or waking": matchers}, seconds, 0)


def _set_silences(alertmanager: str, wanted: Mapping[str, list[dict[str, Any]]], seconds: float, grace_s: int) -> None:
    url = f"{alertmanager}/api/v2/silences"
    now = datetime.now(UTC)
    with http_client.urlopen(url, TIMEOUT_S) as response:
        existing = {
            entry["comment"]: {"id": entry["id"], "startsAt": entry["startsAt"]}
            for entry in json.load(response)
            if entry["createdBy"] == AUTHOR and entry["status"]["state"] != "expired"
        }
    for comment, matchers in wanted.items():
        if not seconds and comment not in existing:
            continue
        if seconds + grace_s == 0:
            silence_id = existing[comment]["id"]
            request = urllib.request.Request(f"{alertmanager}/api/v2/silence/{silence_id}", method="DELETE")
            http_client.urlopen(request, TIMEOUT_S).close()
            continue
        body = {
            "createdBy": AUTHOR,
            "comment": comment,
            "matchers": matchers,
            "startsAt": (now - timedelta(hours=1)).isoformat(),  # Alertmanager starts it now, by its own clock
            "endsAt": (now + timedelta(seconds=seconds + grace_s)).isoformat(),
            **existing.get(comment, {}),
        }
        request = urllib.request.Request(url, json.dumps(body).encode(), {"Content-Type": "application/json"})
        http_client.urlopen(request, TIMEOUT_S).close()


def _silences(node: NodeSpec) -> Iterator[tuple[str, list[dict[str, Any]]]]:
    """Yield the comment and the matchers of each silence of a host."""
    own = {"name": "node", "value": node.name, "isRegex": False, "isEqual": True}
    yield f"maintenance of {node.name}", [own, _name_matcher(NEVER) | {"isEqual": False}]
    names = tuple(name for group in node.groups for name in CONSEQUENCES.get(group, ()))
    if names:
        yield f"consequences of the maintenance of {node.name}", [_name_matcher(names)]


def _name_matcher(alerts: tuple[str, ...]) -> dict[str, Any]:
    return {"name": "alertname", "value": "|".join(alerts), "isRegex": True, "isEqual": True}
