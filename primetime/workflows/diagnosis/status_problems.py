"""The problems among the findings of `status`. A cluster without any is healthy."""

from __future__ import annotations

from collections.abc import Collection

from primetime.core.vote_verdicts import IDLE, PARTLY, UNKNOWN, YES
from primetime.logs import backlog
from primetime.providers.base import Status
from primetime.shows.flow import firing_alerts, vote_flow
from primetime.workflows.diagnosis.status import Overview, judge_votes

WARNING = "warning: "  # a line of a `Status` that begins so is a problem


def of_overview(overview: Overview, in_maintenance: Collection[str] = ()) -> list[str]:
    """The faults of votes, alerts and services. Hosts in maintenance have stopped services on purpose."""
    serving = [health for health in overview.nodes if health.node.name not in in_maintenance]
    votes = overview.votes
    if in_maintenance:
        without = judge_votes(overview.inventory, serving, overview.alerts)
        votes = {name: without.get(name, step) if _is_partial(step) else step for name, step in votes.items()}
    problems = [f"votes {name}: {step.state}" for name, step in votes.items() if not _is_flowing(step)]
    for alert in overview.alerts.firing:
        if alert.severity not in firing_alerts.SEVERITIES:  # it is listed, but may be a team's standing note
            continue
        if not alert.nodes or set(alert.nodes).difference(in_maintenance):
            problems.append(f"{alert.name} is firing")
    has_monitoring = any(firing_alerts.PAGE.group in health.node.groups for health in serving)
    if has_monitoring and overview.alerts.unknown:
        problems.append("the alerts are unknown")
    problems += [f"{health.node.name}: {health}" for health in serving if health.faults or health.absence]
    problems += [f"logs of {each.node} are behind" for each in backlog.find_behind(serving)]
    return problems


def of_cluster(cluster: Status) -> list[str]:
    """The provider's findings: missing or outdated hosts, the spools of terminated instances, and all warnings."""
    problems = [] if cluster.is_complete else ["not all hosts are up"]
    if cluster.details.get("behind"):
        problems.append("some hosts do not run the release of image")
    if cluster.details.get("spools"):
        problems.append("spools of terminated instances wait")
    problems += [line.removeprefix(WARNING) for line in cluster.lines if line.startswith(WARNING)]
    return problems


def _is_flowing(step: vote_flow.FlowStage) -> bool:
    return step.state in (YES, IDLE)


def _is_partial(step: vote_flow.FlowStage) -> bool:
    return step.state in (PARTLY, UNKNOWN)
