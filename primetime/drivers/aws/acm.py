"""Driver for AWS Certificate Manager. libcloud has no driver for it."""

from __future__ import annotations

import secrets
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from libcloud.common.base import BaseDriver

from primetime.drivers.aws import parameters
from primetime.drivers.aws.connection import AwsDriver

ISSUED, PENDING = "ISSUED", "PENDING_VALIDATION"


@dataclass(frozen=True)
class Certificate:
    """`records` are the CNAMEs that prove its names, as name → value. They appear some seconds after the request."""

    arn: str
    name: str
    status: str
    key: str  # such as RSA_2048
    records: Mapping[str, str]
    failure: str
    names: tuple[str, ...] = ()


class CertificatesDriver(AwsDriver, BaseDriver):  # type: ignore[misc]
    """The certificates of one region."""

    name = "AWS Certificate Manager"
    service = "acm"

    def request_certificate(self, name: str, tags: Mapping[str, str], other_names: Collection[str] = ()) -> str:
        """Request a certificate that is validated by DNS, and return its ARN."""
        answer = self.connection.invoke(
            "RequestCertificate",
            DomainName=name,
            ValidationMethod="DNS",
            IdempotencyToken=secrets.token_hex(16),  # for the retries of this call
            Tags=parameters.tags(tags),
            SubjectAlternativeNames=[name, *other_names] if other_names else None,
        )
        return str(answer["CertificateArn"])

    def list_arns(self, names: Collection[str]) -> list[str]:
        """The certificates with the default kind of key whose first name is one of these."""
        listed = self.connection.invoke("ListCertificates")["CertificateSummaryList"]
        return [row["CertificateArn"] for row in listed if row.get("DomainName") in names]

    def describe(self, arn: str) -> Certificate:
        plain = self.connection.invoke("DescribeCertificate", CertificateArn=arn)["Certificate"]
        records = filter(None, (option.get("ResourceRecord") for option in plain.get("DomainValidationOptions", ())))
        return Certificate(
            arn,
            plain.get("DomainName", ""),
            plain["Status"],
            plain.get("KeyAlgorithm", "").replace("-", "_"),
            {record["Name"]: record["Value"] for record in records},
            plain.get("FailureReason", ""),
            tuple(plain.get("SubjectAlternativeNames", ())),
        )

    def tags(self, arn: str) -> dict[str, str]:
        return parameters.untagged(self.connection.invoke("ListTagsForCertificate", CertificateArn=arn).get("Tags"))

    def leaf(self, arn: str) -> str:
        """An issued certificate as PEM, without its chain."""
        return str(self.connection.invoke("GetCertificate", CertificateArn=arn)["Certificate"])

    def delete_certificate(self, arn: str) -> None:
        """InUse until some time after its last listener has gone."""
        self.connection.invoke("DeleteCertificate", CertificateArn=arn)
