"""libcloud's S3 driver with the features of our other AWS drivers: every region, credentials, retries, typed errors.

All of libcloud's methods for containers and objects work.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, ClassVar, cast

from libcloud.http import LibcloudConnection
from libcloud.storage.base import Container
from libcloud.storage.drivers.s3 import BaseS3Connection, BaseS3StorageDriver, S3RawResponse, S3Response
from libcloud.storage.types import ContainerAlreadyExistsError, ContainerIsNotEmptyError, InvalidContainerNameError

from primetime.drivers.aws.connection import AwsConnection, AwsDriver, AwsResponse
from primetime.drivers.aws.errors import AlreadyThere, InUse

_S3Response: Any = S3Response  # not typed
_S3RawResponse: Any = S3RawResponse
_S3Driver: Any = BaseS3StorageDriver


class StorageResponse(_S3Response):  # type: ignore[misc]
    """An answer of S3 with our typed errors: libcloud takes 400 and 409 for success and loses their messages."""

    valid_response_codes: ClassVar[list[int]] = [206, 404]
    parse_error = AwsResponse.parse_error
    _code_and_message = AwsResponse._code_and_message
    _skew_s = AwsResponse._skew_s
    _action = AwsResponse._action


class StorageRawResponse(StorageResponse, _S3RawResponse):  # type: ignore[misc]
    """The same for a streamed body."""


class BoundedConnection(LibcloudConnection):
    """Adds a time limit to uploads, which libcloud lacks: a lost answer would block for ever."""

    def prepared_request(self, *words: Any, **named: Any) -> None:
        cast(Any, self).request(*words, **named)  # not typed


class StorageConnection(AwsConnection):
    """S3 uses HTTP's verbs. They are idempotent, so every call may be retried."""

    service_name = "s3"
    version = "2006-03-01"
    responseCls = StorageResponse
    rawResponseCls = StorageRawResponse
    host = BaseS3Connection.host
    conn_class = BoundedConnection

    def request(self, action: str, params: Mapping[str, Any] | None = None, **rest: Any) -> Any:
        method = rest.get("method", "GET")
        return self._patiently({"Action": method, "path": action, "params": params, "rest": rest})

    def send(self, asked: dict[str, Any]) -> Any:
        if hasattr(asked["rest"].get("data"), "seek"):
            asked["rest"]["data"].seek(0)  # rewind a file that a failed call has partly read
        return super(AwsConnection, self).request(asked["path"], params=asked["params"], **asked["rest"])


class StorageDriver(AwsDriver, _S3Driver):  # type: ignore[misc]
    """Amazon S3 in one region."""

    connectionCls: Any = StorageConnection
    service = "s3"

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.ex_location_name = "" if self.region_name == "us-east-1" else self.region_name

    def create_container(self, container_name: str) -> Container:
        """Create a bucket. Raises libcloud's error if the name is taken, and AWS's own error otherwise."""
        try:
            made: Container = super().create_container(container_name)
            return made
        except AlreadyThere as error:
            mine = error.code == "BucketAlreadyOwnedByYou"
            kind: Any = ContainerAlreadyExistsError if mine else InvalidContainerNameError
            raise kind(str(error), self, container_name) from error

    def delete_container(self, container: Container) -> bool:
        try:
            return bool(super().delete_container(container))
        except InUse as error:
            raise ContainerIsNotEmptyError(str(error), cast(Any, self), container.name) from error
