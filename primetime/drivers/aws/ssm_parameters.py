"""Driver for SecureString parameters of AWS Systems Manager. libcloud has no driver for it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from libcloud.common.base import BaseDriver

from primetime.core.errors import UsageError
from primetime.drivers.aws import parameters
from primetime.drivers.aws.connection import AwsDriver
from primetime.drivers.aws.errors import NotFound

DELETED_AT_ONCE = 10
SECURE = "SecureString"
TIER = "Intelligent-Tiering"  # the free tier up to 4 KB, and the advanced one for longer values
MAX_BYTES = 8192
KEPT_VERSIONS = 100  # of a parameter; a further one replaces the oldest


@dataclass(frozen=True)
class Parameter:
    """A parameter without its value."""

    name: str
    changed: datetime
    version: int
    kind: str = SECURE


def _parameter(plain: Mapping[str, Any]) -> Parameter:
    changed = plain["LastModifiedDate"].astimezone(UTC)
    return Parameter(plain["Name"], changed, int(plain.get("Version", 1)), plain.get("Type", ""))


class ParametersDriver(AwsDriver, BaseDriver):  # type: ignore[misc]
    """Systems Manager's parameters in one region."""

    name = "AWS Systems Manager Parameter Store"
    service = "ssm"

    def list_parameters(self, path: str) -> list[Parameter]:
        """Parameters under a path, without their values."""
        filters = [{"Key": "Path", "Option": "Recursive", "Values": [path.rstrip("/")]}]
        answer = self.connection.invoke("DescribeParameters", ParameterFilters=filters)
        return [_parameter(each) for each in answer.get("Parameters") or []]

    def get_parameter(self, name: str) -> str | None:
        """The value of a parameter; None if there is none of this name."""
        try:
            return str(self.connection.invoke("GetParameter", Name=name, WithDecryption=True)["Parameter"]["Value"])
        except NotFound:
            return None

    def find_parameter(self, name: str) -> Parameter | None:
        """A parameter without its value; None if there is none of this name."""
        try:
            return _parameter(self.connection.invoke("GetParameter", Name=name)["Parameter"])
        except NotFound:
            return None

    def put_parameter(self, name: str, value: str, tags: Mapping[str, str], replace: bool = False) -> None:
        """Store a SecureString with the account's default key. AlreadyExists if it exists, unless `replace`."""
        if (size := len(value.encode())) > MAX_BYTES:
            raise UsageError(f"{name} has {size:,} bytes, and AWS stores at most {MAX_BYTES:,}", hint="shorten it")
        marks = None if replace else parameters.tags(tags)  # AWS accepts tags only at the creation
        self.connection.invoke(
            "PutParameter", Name=name, Value=value, Type=SECURE, Overwrite=replace, Tags=marks, Tier=TIER
        )

    def erase_history(self, name: str) -> None:
        """Push a parameter's earlier values out of its history, if it exists and has any.

        AWS deletes no single version. Deleting the parameter would leave its readers without it for 30 s.
        """
        try:
            present = self.connection.invoke("GetParameter", Name=name, WithDecryption=True)["Parameter"]
        except NotFound:
            return
        if present["Version"] > 1:
            for _ in range(KEPT_VERSIONS - 1):
                self.put_parameter(name, present["Value"], {}, replace=True)

    def delete_parameters(self, names: list[str]) -> None:
        """Delete the existing parameters among `names`."""
        for start in range(0, len(names), DELETED_AT_ONCE):
            self.connection.invoke("DeleteParameters", Names=names[start : start + DELETED_AT_ONCE])
