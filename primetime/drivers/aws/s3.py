"""libcloud's S3 driver with the features of our other AWS drivers: every region, credentials, retries, typed errors.

All of libcloud's methods for containers and objects work.
"""

from __future__ import annotations

import base64
import hashlib
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any, cast
from urllib.parse import quote, urlencode

from libcloud.common.types import InvalidCredsError
from libcloud.storage.base import Container
from libcloud.storage.drivers.s3 import BaseS3StorageDriver, S3RawResponse, S3Response
from libcloud.storage.types import (
    ContainerAlreadyExistsError,
    ContainerDoesNotExistError,
    ContainerIsNotEmptyError,
    InvalidContainerNameError,
)

from primetime.drivers.aws import parameters
from primetime.drivers.aws.connection import AwsConnection, AwsDriver
from primetime.drivers.aws.errors import (
    AlreadyExists,
    AwsError,
    InUse,
    NotAws,
    NotFound,
    PermissionMissing,
    Refusal,
    WrongRegion,
)

_S3Response: Any = S3Response  # not typed
_S3RawResponse: Any = S3RawResponse
_S3Driver: Any = BaseS3StorageDriver


class StorageForbidden(PermissionMissing, InvalidCredsError):
    """libcloud's S3 driver raises InvalidCredsError for every 403."""


class StorageConnection(AwsConnection):
    """Serves libcloud's methods, which use HTTP's verbs. These are idempotent, so every call may be retried."""

    carrier = "ListBuckets"
    last_headers: Mapping[str, str] = {}  # of the last answer, which libcloud's methods drop

    def request(
        self,
        action: str,
        params: Mapping[str, Any] | None = None,
        data: Any = None,
        headers: Mapping[str, Any] | None = None,
        method: str = "GET",
        raw: bool = False,
        stream: bool = False,
    ) -> Any:
        """libcloud's answer. It may be a 404, but for a PUT, where libcloud would report a wrong checksum."""
        path = self.morph_action_hook(action)
        if params:
            path += ("&" if "?" in path else "?") + urlencode(params, doseq=True, quote_via=quote)
        texts = {name: str(value) for name, value in (headers or {}).items()}
        try:
            response = self.relay(method, method, path, texts, data or b"", stream=stream)
        except AwsError as error:
            if error.http_code != 404 or method == "PUT":
                raise
            response = self.http.getresponse()
        answer = _S3RawResponse(self, response) if raw else _S3Response(response, self)
        self.last_headers = answer.headers
        return answer

    def read(self, path: str) -> Any:
        """The whole answer to a GET. NotFound if S3 says so."""
        response = self.relay("GET", "GET", path, {}, b"")
        self.last_headers = response.headers
        return response

    def error_for(self, refusal: Refusal, response: Any) -> AwsError:
        region = response.headers.get("x-amz-bucket-region")
        if region and region != self.driver.region_name:
            return WrongRegion(refusal, region)
        if refusal.code == "HTTP 404":  # a proxy's error page says nothing about an object
            return NotAws(refusal)
        error = super().error_for(refusal, response)
        return StorageForbidden(refusal) if isinstance(error, PermissionMissing) else error


class StorageDriver(AwsDriver, _S3Driver):  # type: ignore[misc]
    """Amazon S3 in one region."""

    connectionCls: Any = StorageConnection
    service = "s3"

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.ex_location_name = "" if self.region_name == "us-east-1" else self.region_name

    def _to_obj(self, element: Any, container: Container) -> Any:
        """An object of a listing, with `storage_class` in its `extra`."""
        item = super()._to_obj(element, container)
        item.extra["storage_class"] = element.findtext("{*}StorageClass") or "STANDARD"
        return item

    def ex_read_object(self, bucket: str, key: str) -> bytes | None:
        """An object's content, with one GET. None only if S3 says that the object or its bucket does not exist.

        PermissionMissing also for a missing object, if the caller lacks s3:ListBucket.
        """
        path = self._get_object_path(Container(bucket, {}, self), key)
        try:
            response = self.connection.read(self.connection.morph_action_hook(path))
        except NotFound:
            return None
        return bytes(response.content)

    def ex_check_container(self, bucket: str, prefix: str) -> None:
        """Check that the caller may list a prefix. NotFound if there is no such bucket, WrongRegion if it is elsewhere.

        Unlike a HEAD request, this is allowed by a policy for the prefix alone, and its errors have codes.
        """
        self.connection.read(f"/{bucket}?max-keys=1&prefix={quote(prefix, safe='')}")

    def ex_container_tags(self, bucket: str) -> dict[str, str]:
        """A bucket's tags. NotFound if there is no such bucket."""
        try:
            return parameters.untagged(self.connection.invoke("GetBucketTagging", Bucket=bucket)["TagSet"])
        except NotFound as error:
            if error.code == "NoSuchTagSet":
                return {}
            raise

    def ex_tag_container(self, bucket: str, tags: Mapping[str, str], without: Collection[str] = ()) -> None:
        """Set tags of a bucket, and remove the keys `without`. Its other tags stay, though S3 replaces them all."""
        merged = {**self.ex_container_tags(bucket), **tags}
        kept = {key: value for key, value in merged.items() if key not in without}
        if kept:
            self.connection.invoke("PutBucketTagging", Bucket=bucket, Tagging={"TagSet": parameters.tags(kept)})
        else:
            self.connection.invoke("DeleteBucketTagging", Bucket=bucket)

    def upload_object(self, file_path: str, container: Container, object_name: str, *more: Any, **named: Any) -> Any:
        """Upload a file with its MD5 digest. S3 verifies it, and requires it in buckets with Object Lock."""
        with Path(file_path).open("rb") as file:
            digest = hashlib.file_digest(file, lambda: hashlib.md5(usedforsecurity=False)).digest()
        named["headers"] = {**(named.get("headers") or {}), "Content-MD5": base64.b64encode(digest).decode()}
        return super().upload_object(file_path, container, object_name, *more, **named)

    def get_container(self, container_name: str) -> Container:
        """An existing bucket. Raises if access is denied, where libcloud would assume that the bucket exists."""
        if self.connection.request(f"/{container_name}", method="HEAD").status == 404:
            raise ContainerDoesNotExistError(cast(Any, None), cast(Any, self), container_name)
        return Container(container_name, {}, self)

    def create_container(self, container_name: str) -> Container:
        """Create a bucket. Raises libcloud's error if the name is taken, and AWS's own error otherwise."""
        try:
            made: Container = super().create_container(container_name)
            return made
        except AlreadyExists as error:
            is_own = error.code == "BucketAlreadyOwnedByYou"
            kind: Any = ContainerAlreadyExistsError if is_own else InvalidContainerNameError
            raise kind(str(error), self, container_name) from error

    def delete_container(self, container: Container) -> bool:
        try:
            return bool(super().delete_container(container))
        except InUse as error:
            raise ContainerIsNotEmptyError(str(error), cast(Any, self), container.name) from error
