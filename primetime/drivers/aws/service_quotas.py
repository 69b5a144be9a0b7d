"""Driver for AWS Service Quotas: limits of an account. libcloud has no driver for it."""

from __future__ import annotations

from libcloud.common.base import BaseDriver

from primetime.drivers.aws.connection import AwsDriver


class QuotasDriver(AwsDriver, BaseDriver):  # type: ignore[misc]
    """Service Quotas of one region."""

    name = "AWS Service Quotas"
    service = "servicequotas"

    def quota(self, service_code: str, code: str) -> float:
        """The account's limit. NotFound if AWS has no such quota."""
        answer = self.connection.invoke("GetServiceQuota", ServiceCode=service_code, QuotaCode=code)
        return float(answer["Quota"]["Value"])
