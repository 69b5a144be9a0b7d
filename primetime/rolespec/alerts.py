"""Alerts that roles declare, and their conversion to Prometheus rules.

`roles/<role>/alerts.py` lists a role's alerts in `ALERTS`. The monitoring role writes the rules for all roles of its
topology. The setting `monitoring_alerts` overrides thresholds and durations.
"""

from __future__ import annotations

import importlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from string import Template
from typing import Any, Literal

import yaml

from primetime.core.errors import UsageError
from primetime.core.messages.suggestions import suggestion
from primetime.core.paths import role_files
from primetime.rolespec import incidents, project_packages, role_folders

__all__ = ["Alert"]

Severity = Literal["page", "ticket", "none"]
CHANNEL_LABEL = "own_channel"  # a broadcaster's metrics may have the label `channel`
OVERRIDABLE = ("threshold", "lasts_s", "window_s")
SELECT = "export PRIMETIME_TOPOLOGY={{ $externalLabels.topology }}"  # makes a runbook's commands use this cluster
RUNBOOKS = "{{ $externalURL }}/user/runbooks.html"  # roles/monitoring/runbook_page.py
_DUMPER = getattr(yaml, "CSafeDumper", yaml.SafeDumper)  # PyYAML's own would add a twentieth to each converge

# Follows a selection of collectors. Only members with a guard have this metric.
UNLESS_UNBALANCED = " unless on (node) time() - primetime_balancer_healthy_timestamp_seconds > 300"
# The used share of each spool's room for sealed segments.
SPOOL_SHARE = "({0}sealed_bytes / ({0}budget_bytes - {0}bytes + {0}sealed_bytes))".format("primetime_collector_spool_")


@dataclass(frozen=True)
class Alert:
    """An alerting rule.

    `expression` is PromQL with the placeholders `$threshold` and `$window` (`window_s`). `reason` explains the
    threshold. The alert fires when the expression has been true for `lasts_s`. Severity `page` needs action now,
    `ticket` the next morning, and `none` notifies no one. `says` is the message, which can use {{ $labels.node }} and
    {{ $value }}.

    Alerts with the same `incident` reach a pager as one incident: "{{ $labels.node }}" joins that of the host. Without
    it, all alerts of one name are one incident. `ticket_if` is a template's condition that turns a page into a ticket.

    An alert with a `channel` goes only to that one of `monitoring_own_channels`, if the topology has it.
    """

    name: str
    expression: str
    threshold: float
    reason: str
    lasts_s: float
    severity: Severity
    says: str
    window_s: float = 0
    incident: str = ""
    ticket_if: str = ""
    channel: str = ""

    @property
    def runbook(self) -> str:
        """The path of its runbook in the repository."""
        return f"docs/runbooks/{self.name}.md"


def alerts_by_role() -> dict[str, tuple[Alert, ...]]:
    """Role → its alerts."""
    return project_packages.run_with(
        lambda: {role: importlib.import_module(f"roles.{role}.alerts").ALERTS for role in role_files("alerts.py")}
    )


def of(groups: Iterable[str], overrides: Mapping[str, Any] | None = None) -> list[Alert]:
    """Alerts of the roles in these inventory groups, and of folders that have only alerts.

    Raises UsageError for an invalid override.
    """
    every = {alert.name: alert for alerts in alerts_by_role().values() for alert in alerts}
    overrides = overrides or {}
    for name, values in overrides.items():
        _check(name, values, every)
    roles = {*groups, *role_folders.only_alerts()}
    chosen = []
    for role, alerts in alerts_by_role().items():
        if role in roles:
            chosen += [replace(alert, **overrides.get(alert.name, {})) for alert in alerts]
    return chosen


def _check(name: str, values: Any, every: Mapping[str, Alert]) -> None:
    where = f"monitoring_alerts: {name}"
    if name not in every:
        raise UsageError(f"{where}: unknown alert", hint=_instead(name, every))
    if not isinstance(values, Mapping) or not values:
        raise UsageError(f"{where}: nothing to override", hint="write a mapping like {threshold: 1, lasts_s: 60}")
    for key, value in values.items():
        allowed = OVERRIDABLE if every[name].window_s else OVERRIDABLE[:2]
        if key not in allowed or isinstance(value, bool) or not isinstance(value, int | float):
            raise UsageError(f"{where}: {key}: {value!r}: only {' and '.join(allowed)} can be overridden, with numbers")


def _instead(name: str, every: Iterable[str]) -> str:
    return suggestion(name, every) or f"choose from {', '.join(every)}"


def rules(alerts: Iterable[Alert]) -> str:
    """The rule file for Prometheus."""
    written = [
        {
            "alert": alert.name,
            "expr": _filled_in(alert),
            "for": _duration(alert.lasts_s),
            "labels": _labels(alert),
            "annotations": {
                "says": _message(alert),
                "summary": _message(alert),  # the name that amtool and other tools read
                "runbook": alert.runbook,
                "runbook_url": f"{RUNBOOKS}#{alert.name}",
                "start_with": SELECT,
            },
        }
        for alert in alerts
    ]
    groups = [{"name": "primetime", "rules": written}]
    return str(yaml.dump({"groups": groups}, Dumper=_DUMPER, sort_keys=False, width=1000))


def _labels(alert: Alert) -> dict[str, str]:
    condition = incidents.name_optional_groups(alert.ticket_if)
    either = f"{{{{ if {condition} }}}}ticket{{{{ else }}}}{alert.severity}{{{{ end }}}}"
    incident = {"incident": alert.incident} if alert.incident else {}
    channel = {CHANNEL_LABEL: alert.channel} if alert.channel else {}
    return {"severity": either if alert.ticket_if else alert.severity, **incident, **channel}


def _filled_in(alert: Alert) -> str:
    return Template(alert.expression).substitute(threshold=f"{alert.threshold:g}", window=_duration(alert.window_s))


def _message(alert: Alert) -> str:
    """Fill in the placeholders of `incidents.query`. In a template, `$window` would be a variable."""
    return alert.says.replace("<threshold>", f"{alert.threshold:g}").replace("<window>", _duration(alert.window_s))


def _duration(seconds: float) -> str:
    """A duration in Prometheus' format."""
    return f"{round(seconds * 1000)}ms"
