"""Finds a project's alerts that Prometheus accepts, but that would not reach people as their author expects."""

from collections.abc import Collection, Iterator
from typing import get_args

from primetime.core.errors import Problem
from primetime.core.messages.suggestions import suggestion
from primetime.rolespec.alerts import Alert, Severity, alerts_by_role
from primetime.rolespec.built_in import BUILT_IN

SEVERITIES = get_args(Severity)


def warnings(channels: Collection[str]) -> Iterator[str]:
    """`channels` are the names in `monitoring_own_channels` of all topologies."""
    by_role = alerts_by_role()
    built_in_names = {alert.name for role in BUILT_IN for alert in by_role.get(role, ())}
    for role, alerts in by_role.items():
        for alert in () if role in BUILT_IN else alerts:
            for text, hint in _mistakes(alert, built_in_names, channels):
                yield str(Problem(f"roles/{role}/alerts.py: {alert.name} {text}", hint))


def _mistakes(alert: Alert, built_in_names: Collection[str], channels: Collection[str]) -> Iterator[tuple[str, str]]:
    """Each mistake, with its cure."""
    if alert.severity not in SEVERITIES:
        yield (
            f"has the severity {alert.severity}, which the channels of notify do not get and status does not show",
            f"choose from {', '.join(SEVERITIES)}",
        )
    if alert.name in built_in_names:
        yield (
            "has the name of a built-in alert, so it gets that alert's runbook and overrides",
            "choose another name",
        )
    if alert.channel and alert.channel not in channels:
        yield (
            f"goes by its severity, because no topology has the channel {alert.channel}",
            suggestion(alert.channel, channels) or "add it to monitoring_own_channels",
        )
