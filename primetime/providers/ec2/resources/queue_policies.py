"""How a group scales by a queue: its metrics, two policies and an alarm, in the format of AWS's API.

With at least one member, target tracking follows the number of messages per member, including those in progress:
counting only waiting messages would make working members seem superfluous. The policy never shrinks the group, because
members without work terminate themselves. Without members there is nothing to track, so an alarm on the first message
adds one.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

FOLLOW, BEGIN = "follow", "begin"
GROUP_METRICS = ("GroupDesiredCapacity", "GroupInServiceInstances")  # metrics that the group sends each minute
MINUTE_S = 60


def follow(queue: str, group: str, each: int) -> dict[str, Any]:
    """The policy for a group with members. `queue` and `group` are names on AWS."""
    return {
        "PolicyType": "TargetTrackingScaling",
        "TargetTrackingConfiguration": {
            "CustomizedMetricSpecification": {
                "Metrics": [
                    _stat("visible", "AWS/SQS", "ApproximateNumberOfMessagesVisible", "QueueName", queue),
                    _stat("flight", "AWS/SQS", "ApproximateNumberOfMessagesNotVisible", "QueueName", queue),
                    _stat("here", "AWS/AutoScaling", "GroupInServiceInstances", "AutoScalingGroupName", group),
                    {
                        "Id": "messages",
                        "Label": "messages for each member",
                        "Expression": "(FILL(visible, 0) + FILL(flight, 0)) / IF(FILL(here, 0) > 0, here, 1)",
                        "ReturnData": True,
                    },
                ]
            },
            "TargetValue": each,
            "DisableScaleIn": True,
        },
    }


def first_member_policy() -> dict[str, Any]:
    """The policy that the alarm triggers. It adds a member; setting the size to one could terminate others."""
    return {
        "PolicyType": "StepScaling",
        "AdjustmentType": "ChangeInCapacity",
        "StepAdjustments": [{"MetricIntervalLowerBound": 0, "ScalingAdjustment": 1}],
    }


def first_message(queue: str, group: str) -> list[dict[str, Any]]:
    """The alarm's queries: the number of waiting messages if the group should have no member, otherwise 0."""
    stats = [
        _stat("visible", "AWS/SQS", "ApproximateNumberOfMessagesVisible", "QueueName", queue),
        _stat("wanted", "AWS/AutoScaling", "GroupDesiredCapacity", "AutoScalingGroupName", group),
    ]
    return [
        *({**each, "MetricStat": {**each["MetricStat"], "Period": MINUTE_S}} for each in stats),
        {"Id": "waiting", "Expression": "IF(FILL(wanted, 0) < 1, FILL(visible, 0), 0)", "ReturnData": True},
    ]


def _stat(id: str, namespace: str, metric: str, dimension: str, value: str) -> dict[str, Any]:
    what = {"Namespace": namespace, "MetricName": metric, "Dimensions": [{"Name": dimension, "Value": value}]}
    return {"Id": id, "MetricStat": {"Metric": what, "Stat": "Maximum"}, "ReturnData": False}


def values(kind: str, extra: Mapping[str, Any]) -> dict[str, Any]:
    """A policy in the format that plans compare, from AWS's description."""
    tracking = extra.get("TargetTrackingConfiguration") or {}
    if kind != "TargetTrackingScaling" or not tracking:
        steps = extra.get("StepAdjustments") or [{}]
        return {"adds": int(steps[0].get("ScalingAdjustment") or 0)}
    return {
        "queue": queue_of((tracking.get("CustomizedMetricSpecification") or {}).get("Metrics") or []),
        "each": int(tracking["TargetValue"]),
        "shrinks": not tracking.get("DisableScaleIn"),
    }


def queue_of(queries: list[Any]) -> str:
    """The queue in some metric queries; empty if there is none."""
    for each in queries:
        for dimension in ((each.get("MetricStat") or {}).get("Metric") or {}).get("Dimensions") or []:
            if dimension["Name"] == "QueueName":
                return str(dimension["Value"])
    return ""
