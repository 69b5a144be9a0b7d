"""Alarms of Amazon CloudWatch. libcloud has no driver for it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from libcloud.common.base import BaseDriver

from primetime.drivers.aws import parameters
from primetime.drivers.aws.connection import AwsDriver

# alarm in the first minute at the threshold; an empty queue sends no data for hours
AT_ONCE = {
    "ComparisonOperator": "GreaterThanOrEqualToThreshold",
    "EvaluationPeriods": 1,
    "TreatMissingData": "notBreaching",
}


class AlarmsDriver(AwsDriver, BaseDriver):  # type: ignore[misc]
    """CloudWatch's alarms in one region."""

    name = "Amazon CloudWatch"
    service = "monitoring"

    def put_alarm(
        self, name: str, queries: Sequence[Mapping[str, Any]], threshold: float, act: str, tags: Mapping[str, str]
    ) -> None:
        """Trigger `act` (an ARN) while the result of the metric queries is at `threshold` or above. Creates the alarm,
        or changes the one of this name.
        """
        self.connection.invoke(
            "PutMetricAlarm",
            AlarmName=name,
            Metrics=[dict(each) for each in queries],
            Threshold=threshold,
            **AT_ONCE,
            AlarmActions=[act],
            Tags=parameters.tags(tags),
        )

    def find_alarm(self, name: str) -> dict[str, Any] | None:
        """The alarm as AWS describes it; None if there is none of this name."""
        answer = self.connection.invoke("DescribeAlarms", AlarmNames=[name], AlarmTypes=["MetricAlarm"])
        return next(iter(answer.get("MetricAlarms") or []), None)

    def delete_alarm(self, name: str) -> None:
        self.connection.invoke("DeleteAlarms", AlarmNames=[name])
